# Builds the ports into OUT: mps2-an386.elf, riscv-virt.elf, device (POSIX), and esp-idf.o with stubs.
#
#   make OUT=build SAMPLES=rows.h [CONFIG=sizes.h] [PROGRAM=main.c] mps2-an386.elf ...
#
# The POSIX port can do without SAMPLES if CONFIG is a file of `gossipfl device header`. It then reads its
# rows from a file when it starts.
#
# For your own board, compile ../src with these FLAGS.  It needs -ffp-contract=off and must not have
# -ffast-math, because both ends of a link have to round identically. Otherwise gfl_start fails.
OUT ?= build
SAMPLES ?=
CONFIG ?=
# The main program of boards without an operating system.
PROGRAM ?= $(HERE)bare/main.c

HERE := $(dir $(lastword $(MAKEFILE_LIST)))
SOURCE := $(wildcard $(HERE)../src/*.c)
HEADERS := $(wildcard $(HERE)../src/*.h $(HERE)*.h $(HERE)*/*.h $(HERE)*/*/*.h) $(SAMPLES) $(CONFIG)
FLAGS := -std=c99 -O2 -ffp-contract=off -Wall -Wextra -Werror -I $(HERE)../src -I $(HERE)
FLAGS += $(if $(CONFIG),-DGFL_CONFIG='"$(abspath $(CONFIG))"')
ROWS = -DGFL_SAMPLES_FILE='"$(abspath $(or $(SAMPLES),$(error set SAMPLES to a header with \
	training rows: `gossipfl device samples` writes one)))"'

# Optimised for size. Without -fno-tree-loop-distribute-patterns, the loop in memcpy would become a call
# of memcpy.
BARE := -Os -ffreestanding -nostdlib -fno-tree-loop-distribute-patterns -ffunction-sections \
	-fdata-sections -Wl,--gc-sections -I $(HERE)bare
ARM := arm-none-eabi-gcc -mcpu=cortex-m4 -mthumb -mfloat-abi=hard -mfpu=fpv4-sp-d16
RISCV := riscv64-unknown-elf-gcc -march=rv32imc -mabi=ilp32

all: $(addprefix $(OUT)/,mps2-an386.elf riscv-virt.elf device esp-idf.o)

$(OUT)/mps2-an386.elf: $(SOURCE) $(HEADERS) $(PROGRAM) $(wildcard $(HERE)bare/*.c $(HERE)mps2-an386/*)
	@mkdir -p $(OUT)
	$(ARM) $(FLAGS) $(BARE) $(ROWS) -T $(HERE)mps2-an386/link.ld $(SOURCE) $(HERE)bare/memory.c $(PROGRAM) \
		$(HERE)mps2-an386/*.c -lgcc -o $@

$(OUT)/riscv-virt.elf: $(SOURCE) $(HEADERS) $(PROGRAM) $(wildcard $(HERE)bare/*.c $(HERE)riscv-virt/*)
	@mkdir -p $(OUT)
	$(RISCV) $(FLAGS) $(BARE) $(ROWS) -T $(HERE)riscv-virt/link.ld $(HERE)riscv-virt/start.S $(SOURCE) \
		$(HERE)bare/memory.c $(PROGRAM) $(HERE)riscv-virt/*.c -lgcc -o $@

$(OUT)/device: $(SOURCE) $(HEADERS) $(wildcard $(HERE)posix/*.c)
	@mkdir -p $(OUT)
	$(CC) $(FLAGS) $(if $(SAMPLES)$(if $(CONFIG),,none),$(ROWS)) $(SOURCE) $(HERE)posix/*.c -o $@

# Compiled but not linked, because the headers of ESP-IDF are replaced by stubs.
$(OUT)/esp-idf.o: $(SOURCE) $(HEADERS) $(HERE)esp-idf/gossipfl_esp.c
	@mkdir -p $(OUT)
	$(RISCV) $(FLAGS) -ffreestanding -I $(HERE)esp-idf/include -I $(HERE)esp-idf/stubs \
		-c $(HERE)esp-idf/gossipfl_esp.c -o $@

.PHONY: all
