// Draws a few lines, or classes, over moments that need not be evenly spaced.

import { gutterOf, gutterOfNames, timeTicks, valueScale, withoutWild } from "./axes.js";
import { html, svg } from "./elements.js";
import { shorten } from "./words.js";

// Pixels for the values at the left, and for the moments below.
const GUTTER = 44;
const FOOT = 20;
const EDGE = 6;
// A line is broken at a pause of this many usual steps.
const PAUSE_STEPS = 8;
// More classes than this have no room for their names.
const NAMES_MAX = 10;

/** lines: by the class of the style sheet. null is a gap.  frame: `width`, `height`, `moments`, `isDated` and `label`. */
export function plotLines(lines, frame, least = []) {
  const values = [...withoutWild(Object.values(lines).flat().filter((value) => value !== null)), ...least];
  const scale = valueScale(Math.min(...values), Math.max(...values));
  const bottom = frame.height - FOOT;
  const y = (value) => bottom - (bottom - EDGE) * Math.min(1, Math.max(0, (value - scale.low) / (scale.high - scale.low)));
  const gutter = Math.max(GUTTER, gutterOf(scale));
  const { x, marks } = axis(frame, gutter);
  const levels = scale.ticks.map(([value, text]) => drawLevel(y(value), text.replace("-", "−"), gutter, frame.width));
  const paths = Object.entries(lines).map(([name, line]) => svg("path", { class: name, d: trace(frame.moments, line, x, y, pauseOf(frame.moments)) }));
  const wild = Object.values(lines).flatMap((line) => markWild(frame.moments, line, scale, x, y));
  return picture(frame, levels.flat(), marks, paths, wild);
}

/** An arrow at the edge for each point beyond the scale. The furthest one also gets its value. */
function markWild(moments, values, { low, high }, x, y) {
  const excesses = values.map((value) => (value === null ? 0 : Math.max(value - high, low - value)));
  const furthest = excesses.indexOf(Math.max(...excesses));
  return values.flatMap((value, place) => {
    if (excesses[place] <= 0) return [];
    const arrow = value > high ? "▲" : "▼";
    const number = place === furthest ? value.toLocaleString("en", { maximumSignificantDigits: 4 }) : "";
    const isLate = x(moments[place]) > x(moments.at(-1)) / 2;
    const position = { x: x(moments[place]) + (isLate ? 4 : -4), y: y(value) + 4, "text-anchor": isLate ? "end" : "start" };
    return svg("text", position, isLate ? `${number} ${arrow}` : `${arrow} ${number}`);
  });
}

/** A line for each class. Rows stand side by side, whatever their times.  measured, predicted: places in `classes`. */
export function plotClasses({ classes, measured, predicted }, frame) {
  const shown = [...new Set([...measured, ...predicted])].sort((a, b) => a - b);
  const lane = (frame.height - FOOT - EDGE) / shown.length;
  const y = (code) => EDGE + lane * (shown.indexOf(code) + 0.5);
  const name = (code) => (shown.length > NAMES_MAX ? "" : shorten(classes[code]));
  const gutter = Math.max(GUTTER, gutterOfNames(shown.map(name)));
  const cell = (frame.width - gutter) / measured.length;
  const height = Math.min(0.7 * lane, 26);
  const truths = measured.map((code, place) => `M${(gutter + cell * place).toFixed(1)} ${(y(code) - height / 2).toFixed(1)}h${cell.toFixed(2)}v${height}h${-cell.toFixed(2)}z`);
  const dots = predicted.map((code, place) => svg("circle", {
    class: code === measured[place] ? "predicted" : "wrong", cx: (gutter + cell * (place + 0.5)).toFixed(1), cy: y(code), r: Math.min(3.2, Math.max(1.4, 0.42 * cell)),
  }));
  const ends = [[gutter, "start", "earlier"], [frame.width, "end", "newest"]];
  const marks = ends.map(([x, anchor, text]) => svg("text", { x, y: frame.height - 5, "text-anchor": anchor }, text));
  return picture(frame, shown.flatMap((code) => drawLevel(y(code), name(code), gutter, frame.width)), marks, svg("path", { class: "cells", d: truths.join("") }), dots);
}

/** keys: the text for each class of the style sheet. */
export function caption(title, keys) {
  const legend = Object.entries(keys).map(([key, text]) => html("span", { "data-key": key }, text));
  return html("figcaption", {}, title, html("span", { class: "keys more" }, legend));
}

function picture({ width, height, label }, ...parts) {
  return svg("svg", { class: "plot", viewBox: `0 0 ${width} ${height}`, height, role: "img", "aria-label": label }, ...parts);
}

/** A line across a plot, with its text at the left. */
export function drawLevel(y, text, left, right) {
  const at = Math.round(y) + 0.5;
  return [svg("line", { x1: left, x2: right, y1: at, y2: at }), svg("text", { x: left - 7, y: at + 4, "text-anchor": "end" }, text)];
}

/** The place of a moment, and the texts below the picture. */
function axis({ width, height, moments, isDated }, gutter) {
  const [first, last] = [moments[0], Math.max(moments.at(-1), moments[0] + 1)];
  const x = (moment) => gutter + ((width - gutter - EDGE) * (moment - first)) / (last - first);
  const numbers = () => valueScale(first, last).ticks.filter(([value]) => Number.isInteger(value)).map(([value]) => [value, `row ${value.toLocaleString("en")}`]);
  const ticks = isDated ? timeTicks({ since_s: first, until_s: last }, width - gutter) : numbers();
  // The texts of years of rows would overlap.
  let free = gutter;
  const fits = ([moment, text]) => {
    const half = 3.4 * text.length;
    if (x(moment) - half < free - gutter / 2 || x(moment) + half > width) return false;
    free = x(moment) + half + gutter;
    return true;
  };
  return { x, marks: ticks.filter(fits).map(([moment, text]) => svg("text", { x: x(moment), y: height - 5, "text-anchor": "middle" }, text)) };
}

function pauseOf(moments) {
  const steps = moments.slice(1).map((moment, place) => moment - moments[place]).sort((a, b) => a - b);
  return PAUSE_STEPS * steps[steps.length >> 1] || Infinity;
}

/** A single point is a dot, because the ends of lines are round.  pause: a longer one breaks the line. */
export function trace(moments, values, x, y, pause = Infinity) {
  return values.map((value, place) => {
    if (value === null) return "";
    const point = `${x(moments[place]).toFixed(1)} ${y(value).toFixed(1)}`;
    return place && values[place - 1] !== null && moments[place] - moments[place - 1] <= pause ? `L${point}` : `M${point}h0`;
  }).join("");
}
