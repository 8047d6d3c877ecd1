// The device's answer over its most telling input: with the cluster, alone, and the range of its own rows.

import { gutterOf, gutterOfNames, hourScale, valueScale, withoutWild } from "./axes.js";
import { html, svg } from "./elements.js";
import { caption, drawLevel } from "./plot.js";
import { shorten, taughtTimes } from "./words.js";

// Pixels of the picture, and around its curves.
const [HEIGHT_MIN, HEIGHT_MAX] = [250, 380];
const [LEFT, TOP, RIGHT, FOOT] = [44, 22, 12, 38];
// Pixels of a letter: of a number, and of a title, which can have capitals.
const [LETTER, TITLE_LETTER] = [6.4, 7.5];
// Pixels by which the lines of classes pass each other.
const APART = 3;

/** The children of a figure.  profile: the JSON of the route. */
export function drawProfile(profile, width) {
  const { input, target, alone, sentence } = profile;
  const keys = { ...(alone ? { together: "with the cluster", alone: "alone" } : { together: "its answer" }), own: "its own rows" };
  return [
    caption(html("strong", {}, `${target.name} over ${input.name}`), keys),
    plot(profile, width),
    html("p", {}, sentence),
    html("p", { class: "more" }, "Any other inputs have typical values of its own rows. The lines are answers, not measurements."),
  ];
}

function plot(profile, width) {
  const { input, target, classes, readings, together, alone, own_range, own_rows, sentence } = profile;
  const scale = classes.length ? scaleOfClasses(profile) : scaleOfValues(profile);
  const height = Math.round(Math.min(HEIGHT_MAX, Math.max(HEIGHT_MIN, 0.65 * width)));
  const gutter = classes.length ? gutterOfNames(scale.ticks.map(([, name]) => name)) : gutterOf(scale);
  const [left, right, bottom] = [Math.max(LEFT, gutter), width - RIGHT, height - FOOT];
  const [first, last] = [readings[0], readings.at(-1)];
  const x = (reading) => left + ((right - left) * (reading - first)) / (last - first);
  const y = (answer) => bottom - ((bottom - TOP) * (scale.place(answer) - scale.low)) / (scale.high - scale.low);
  const spot = (reading, answer, shift = 0) => `${x(reading).toFixed(1)} ${(y(answer) + shift).toFixed(1)}`;
  const line = (name, answers, shift) => {
    const continues = (place) => place > 0 && (!classes.length || answers[place] === answers[place - 1]);
    const steps = answers.map((answer, place) => `${continues(place) ? "L" : "M"}${spot(readings[place], answer, classes.length ? shift : 0)}h0`);
    return svg("path", { class: name, d: steps.join("") });
  };
  const dots = own_rows.filter(([, answer]) => y(answer) >= TOP && y(answer) <= bottom).map(([reading, answer]) => `M${spot(reading, answer)}h0`);
  const isTime = input.unit === "s" && taughtTimes.has(input.name);
  const ticks = (isTime ? hourScale : valueScale)(first, last).ticks.filter(([reading]) => reading >= first && reading <= last);
  const isCrowded = ticks.reduce((sum, [, text]) => sum + LETTER * (text.length + 2), 0) > right - left;
  return svg(
    "svg", { class: "plot", viewBox: `0 0 ${width} ${height}`, height, role: "img", "aria-label": sentence },
    svg("rect", { class: "own", x: x(own_range[0]), y: TOP, width: Math.max(2, x(own_range[1]) - x(own_range[0])), height: bottom - TOP }),
    scale.ticks.flatMap(([answer, text]) => drawLevel(y(answer), text.replace(/^-/, "−"), left, right)),
    ticks.filter((_, place) => !isCrowded || place % 2 === 0).map(([reading, text]) => {
      const middle = Math.min(x(reading), width - (LETTER * text.length) / 2);
      return svg("text", { x: middle, y: bottom + 15, "text-anchor": "middle" }, text.replace(/^-/, "−"));
    }),
    svg("text", { class: "axis", x: 0, y: 11 }, titleOf(target, width)),
    svg("text", { class: "axis", x: (left + right) / 2, y: height - 4, "text-anchor": "middle" }, titleOf(isTime ? { name: input.name } : input, right - left)),
    svg("path", { class: "rows", d: dots.join("") }),
    alone && line("alone", alone, APART),
    line("together", together, -APART),
  );
}

/** room: pixels. The caption has the whole name. */
function titleOf({ name, unit }, room) {
  const ending = unit ? ` in ${unit}` : "";
  return shorten(name, Math.floor(room / TITLE_LETTER) - ending.length) + ending;
}

function scaleOfValues({ together, alone, own_rows }) {
  const values = [...together, ...(alone ?? []), ...withoutWild(own_rows.map(([, value]) => value))];
  return { ...valueScale(Math.min(...values), Math.max(...values)), place: (value) => value };
}

/** A level for each class that is an answer somewhere. Rows of other classes lie outside. */
function scaleOfClasses({ classes, together, alone }) {
  const shown = [...new Set([...together, ...(alone ?? [])])].sort((a, b) => b - a);
  return { low: -0.5, high: shown.length - 0.5, ticks: shown.map((code) => [code, shorten(classes[code])]), place: (code) => shown.indexOf(code) };
}
