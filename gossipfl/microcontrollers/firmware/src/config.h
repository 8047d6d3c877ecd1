/* Sizes of a device's firmware. All static memory follows from them.
 *
 * Override them with -D flags, or in your own header, which GFL_CONFIG names. Without GFL_CONFIG, a
 * file gossipfl_cluster.h beside this one or in your project is used. */
#ifndef GFL_CONFIG_H
#define GFL_CONFIG_H

/* The headers of clusters that predict values refuse libraries without it. */
#define GFL_KNOWS_VALUES 1

#ifdef GFL_CONFIG
#include GFL_CONFIG
#elif defined __has_include
#if __has_include("gossipfl_cluster.h")
#include "gossipfl_cluster.h"
#endif
#endif

/* Arduino has no flags for single libraries, and ESPHome passes only definitions. Both ends of a link
 * must round identically. */
#if (defined ARDUINO || (defined GFL_CONTRACT_OFF && !defined __cplusplus)) && defined __GNUC__ \
    && !defined __clang__
#pragma GCC optimize("fp-contract=off")
#endif

/* 1: this chip cannot train. It sends its samples to the gateway instead, if the gateway's
 * operator permits this. The sizes of models below are then minimal. */
#ifndef GFL_UPLOAD
#define GFL_UPLOAD 0
#endif

#if GFL_UPLOAD
#undef GFL_PARAMETERS_MAX /* the cluster's description has larger ones */
#undef GFL_LAYERS_MAX
#undef GFL_UNITS_MAX
#undef GFL_BATCH_MAX
#undef GFL_ENTRIES_MAX
#define GFL_PARAMETERS_MAX 1
#define GFL_LAYERS_MAX 1
#define GFL_UNITS_MAX 1
#define GFL_BATCH_MAX 1
#define GFL_ENTRIES_MAX 1
#endif

/* Parameters of the largest model. A perceptron with widths a, b, c has (a + 1) b + (b + 1) c. */
#ifndef GFL_PARAMETERS_MAX
#define GFL_PARAMETERS_MAX 2410
#endif

/* Dense layers: 1 is softmax regression, 2 a perceptron with one hidden layer. */
#ifndef GFL_LAYERS_MAX
#define GFL_LAYERS_MAX 2
#endif

/* Features of a sample, and GFL_PIECES. */
#ifndef GFL_INPUTS_MAX
#define GFL_INPUTS_MAX 64
#endif

/* Units in all layers together, outputs included. */
#ifndef GFL_UNITS_MAX
#define GFL_UNITS_MAX 42
#endif

/* Samples in one training step. */
#ifndef GFL_BATCH_MAX
#define GFL_BATCH_MAX 16
#endif

/* 1: SGD stores a velocity, which needs memory for one more vector of the model's length. */
#ifndef GFL_MOMENTUM
#define GFL_MOMENTUM 0
#endif

/* 1: training computes with integers. This is five times as fast on chips without a floating-point
 * unit. Parameters are limited to -64 to 64, inputs and activations to -256 to 256. */
#ifndef GFL_FIXED_POINT
#define GFL_FIXED_POINT 0
#endif

/* GFL_MEANS, GFL_INVERSE_DEVIATIONS: lists of numbers by which the library standardises raw
 * readings, in clusters that do so. `gossipfl device header` writes them. Otherwise undefined. */

/* Stands for the columns and classes of a header, so that the gateway refuses firmware for others.
 * `gossipfl device header` writes it. */
#ifndef GFL_FINGERPRINT
#define GFL_FINGERPRINT 0
#endif

/* Inputs that the library adds to the features of a sample, each for a piece of a feature's range.
 * `gossipfl device header` writes GFL_PIECE_SIZES, five numbers for each, and GFL_PIECE_COLUMNS. */
#ifndef GFL_PIECES
#define GFL_PIECES 0
#endif

/* GFL_WINDOW_ROWS, GFL_WINDOW_CHANNELS, GFL_WINDOW_HZ, GFL_WINDOW_WORK, GFL_WINDOW_TABLES: the front
 * end, in clusters that have one; see window.h. GFL_WEIGHT_DECAY belongs to their training.
 * `gossipfl device header` writes them. Otherwise undefined. */

/* Numbers that the model predicts, see values.h; 0: it predicts a class. `gossipfl device header`
 * writes it, with GFL_VALUE_SCALES (a mean and a deviation for each), GFL_VALUE_REACH, GFL_HUBER,
 * GFL_CLIP_NORM and GFL_WEIGHT_DECAY. GFL_CLASSES is then a checksum of all these, which the gateway
 * compares with its own. For forecast.h, it adds GFL_AHEAD_S, GFL_LOW and GFL_HIGH, and
 * for temperatures GFL_POWER_ON, which a DS18B20 reads after it has lost power. */
#ifndef GFL_VALUES
#define GFL_VALUES 0
#endif

/* 0: the device sends no summaries of its samples, and their code is left out; see summary.h. */
#ifndef GFL_SUMMARIES
#if GFL_UPLOAD || defined GFL_AHEAD_S
#define GFL_SUMMARIES 0
#else
#define GFL_SUMMARIES 1
#endif
#endif

#if GFL_VALUES && GFL_UPLOAD
#error "GFL_UPLOAD sends only samples of classes: a device that predicts values has to train"
#endif

#if GFL_FIXED_POINT && (GFL_MOMENTUM || GFL_INPUTS_MAX > 511 || GFL_UNITS_MAX > 511)
#error "GFL_FIXED_POINT takes no GFL_MOMENTUM, and at most 511 inputs and units"
#endif

/* Entries of a delta, in both directions. */
#ifndef GFL_ENTRIES_MAX
#define GFL_ENTRIES_MAX 96
#endif

/* Bytes of a message before encryption: 128 to 2000. */
#ifndef GFL_MESSAGE_MAX
#define GFL_MESSAGE_MAX 320
#endif

/* Bytes that the flash memory programs at once. Each word is programmed only once between two
 * erasures. */
#ifndef GFL_FLASH_WORD
#ifdef GFL_ENCRYPTED_FLASH
#define GFL_FLASH_WORD 16
#else
#define GFL_FLASH_WORD 8
#endif
#endif

/* Bytes of each of the two slots for the state. A slot consists of whole flash pages. Firmware with
 * another size keeps key and counter, if the first slot stays at its address. If GFL_FLASH_WORD
 * changes, erase the flash memory and enrol the device again: it could repeat nonces. */
#ifndef GFL_SLOT_BYTES
#define GFL_SLOT_BYTES 49152
#endif

/* Exchanges between two checkpoints. A reset repeats at most this number from the journal. */
#ifndef GFL_EXCHANGES_PER_CHECKPOINT
#define GFL_EXCHANGES_PER_CHECKPOINT 32
#endif

#endif
