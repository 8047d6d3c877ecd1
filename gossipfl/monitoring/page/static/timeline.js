// Draws each device's error over time, the means with the cluster and alone, and marks for what has happened.

import { gutterOf, timeTicks, valueScale, withoutWild } from "./axes.js";
import { svg } from "./elements.js";
import { drawLevel, trace } from "./plot.js";
import { NONE, clock, fixed, reading, shorten } from "./words.js";

// Least pixels around the curves: for values, the newest means, the texts of marks, and times.
const [LEFT, RIGHT, TOP, FOOT] = [36, 72, 24, 22];
const [HEIGHT_MIN, HEIGHT_MAX] = [250, 350];
// Pixels of a letter, and of the two lines beside a mean.
const [LETTER, END_HEIGHT] = [6.4, 32];
// Pixels of a bold digit, of a line of marks' texts, and within which marks of one kind share a text.
const [END_DIGIT, LINE, NEAR] = [9, 13, 60];
// Pixels from the end of a mean to its text, which a line bridges.
const LEADER = 19;
const LINES_MAX = 3;
const SPAN_MIN_S = 10;
const MEAN_STEPS = 90;
// A smaller share of the devices with an error alone does not speak for the fleet.
const PAIRED_SHARE = 0.75;
// With more devices, the error alone is drawn only for the one that is pointed at.
const FEW = 4;
const MANY = 30;
// The places in a point.
const [TIME, TOGETHER, ALONE, OUTCOME] = [0, 1, 2, 3];
const HAPPENINGS = { joined: "joined", silent: "fell silent", back: "came back", revoked: "revoked" };

export function writeError(error, unit) {
  return error === null ? NONE : `${unit === "%" ? fixed(error, 1) : reading(error)} ${unit}`.trim();
}

export function drawTimeline({ curves, marks, unit, tested_on }, width, colourOf) {
  const height = Math.round(Math.min(HEIGHT_MAX, Math.max(HEIGHT_MIN, width / 2.3)));
  const bottom = height - FOOT;
  const first_s = Math.min(...curves.map(({ points }) => points[0][TIME]));
  const until_s = Math.max(...curves.map(({ points }) => points.at(-1)[TIME]), ...marks.map(({ time_s }) => time_s));
  const since_s = Math.min(first_s, until_s - SPAN_MIN_S);
  const means = Array.from({ length: MEAN_STEPS + 1 }, (_, step) => meanAt(curves, first_s + ((until_s - first_s) * step) / MEAN_STEPS));
  const scale = scaleOf(curves);
  const [began, together, alone] = [means[0][TOGETHER], ...means.at(-1).slice(TOGETHER, OUTCOME)].map((error) => writeError(error, unit));
  const left = Math.max(LEFT, gutterOf(scale) + (unit === "%" ? 2 * LETTER : 0));
  const right = width - Math.max(RIGHT, LEADER + END_DIGIT * Math.max(together.length, alone.length));
  const x = (time_s) => left + ((right - left) * (time_s - since_s)) / (until_s - since_s);
  const groups = placeTexts(groupMarks(marks.filter(({ time_s }) => time_s >= since_s), x), x, width);
  const above = LINE * Math.max(0, ...groups.map(({ line }) => line));
  const y = (error) => bottom - (bottom - TOP) * Math.min(1, (error - scale.low) / (scale.high - scale.low));
  const line = (points, part) => trace(points.map((point) => point[TIME]), points.map((point) => point[part]), x, y);
  const lines = (points) => [
    svg("path", { class: "alone", d: line(points, ALONE) }),
    svg("path", { class: "together", d: line(points, TOGETHER) }),
  ];
  const label = `The mean error went from ${began} to ${together}. Alone: ${alone}.`;
  const crowd = curves.length <= FEW ? "few" : curves.length > MANY ? "many" : "";
  return svg(
    "svg", { class: `plot ${crowd}`, viewBox: `0 ${-above} ${width} ${height + above}`, height: height + above, role: "img", "aria-label": label },
    scale.ticks.flatMap(([error, text]) => drawLevel(y(error), unit === "%" ? `${text}%` : text, left, right)),
    timeTicks({ since_s, until_s }, right - left).filter(([time_s, text]) => x(time_s) + (LETTER * text.length) / 2 < right)
      .map(([time_s, text]) => svg("text", { x: x(time_s), y: height - 4, "text-anchor": "middle" }, text)),
    shadeBetween(means, x, y),
    groups.map((group) => drawMarks(group, x, bottom)),
    curves.map(({ name, points }) => {
      const last = points.findLast((point) => point[TOGETHER] !== null);
      const dot = last && svg("circle", { cx: x(last[TIME]), cy: y(last[TOGETHER]), r: 2.5 });
      return svg("g", { class: "curve", "data-name": name, "data-colour": colourOf(name) }, svg("title", {}, name), lines(points), dot);
    }),
    svg("g", { class: "mean" }, lines(means), writeEnds(means.at(-1), unit, right, y, tested_on ? "shared" : "together")),
  );
}

/** One device that has diverged does not flatten the curves of a large fleet. */
function scaleOf(curves) {
  const errors = curves.map(({ points }) => points.flatMap((point) => point.slice(TOGETHER, OUTCOME)).filter((error) => error !== null));
  return valueScale(Math.min(0, ...errors.map((own) => Math.min(...own))), Math.max(0, ...withoutWild(errors.map((own) => Math.max(0, ...own)))));
}

/** Both means are of the same devices, so that they can be compared. One with too few rows counts in neither. */
function meanAt(curves, time_s) {
  const present = curves.map(({ points }) => pointAt(points, time_s)).filter((point) => point[TOGETHER] !== null && point[OUTCOME] !== "few");
  const paired = present.filter((point) => point[ALONE] !== null);
  const mean = (points, place) => (points.length ? points.reduce((sum, point) => sum + point[place], 0) / points.length : null);
  if (paired.length < PAIRED_SHARE * present.length) return [time_s, mean(present, TOGETHER), null];
  return [time_s, mean(paired, TOGETHER), mean(paired, ALONE), paired.map((point) => point[OUTCOME])];
}

/** The last point holds until the next report. */
function pointAt(points, time_s) {
  const place = points.findLastIndex((point) => point[TIME] <= time_s);
  const [before, after] = [points[place], points[place + 1]];
  if (!before || !after) return before ?? [time_s, null, null];
  const share = (time_s - before[TIME]) / (after[TIME] - before[TIME]);
  return before.map((value, part) => (value === null || after[part] === null || part === OUTCOME ? value : value + share * (after[part] - value)));
}

/** The error that the cluster saves, and that it adds. As in the table, a difference that can be chance has no colour. */
function shadeBetween(means, x, y) {
  const steps = means.slice(1).map((point, place) => [means[place], point]).filter((ends) => ends.every((point) => point[ALONE] !== null));
  return [["saved", Math.min, "less"], ["lost", Math.max, "more"]].map(([name, choose, outcome]) => {
    const sure = steps.filter((ends) => ends.every((point) => point[OUTCOME].some((each) => (each ?? outcome) === outcome)));
    const alone = (point) => `${x(point[TIME]).toFixed(1)} ${y(point[ALONE]).toFixed(1)}`;
    const other = (point) => `${x(point[TIME]).toFixed(1)} ${y(choose(point[TOGETHER], point[ALONE])).toFixed(1)}`;
    return svg("path", { class: name, d: sure.map(([from, to]) => `M${alone(from)}L${alone(to)}L${other(to)}L${other(from)}Z`).join("") });
  });
}

/** The newest means. The higher one gives way, so a line leads from each dot to its text.  model: the word for the mean with the cluster. */
function writeEnds([, together, alone], unit, right, y, model) {
  const ends = Object.entries({ together, alone }).filter(([, error]) => error !== null).sort((a, b) => a[1] - b[1]);
  let level = Infinity;
  return ends.flatMap(([name, error], place) => {
    level = Math.min(Math.max(y(error), place ? 0 : TOP + END_HEIGHT), level - END_HEIGHT);
    return [
      svg("path", { class: `leader ${name}`, d: `M${right} ${y(error).toFixed(1)}L${right + LEADER - 3} ${(level - 4).toFixed(1)}` }),
      svg("circle", { class: name, cx: right, cy: y(error), r: 4 }),
      svg("text", { class: `end ${name}`, x: right + LEADER, y: level }, writeError(error, unit)),
      svg("text", { x: right + LEADER, y: level + 13 }, name === "alone" ? name : model),
    ];
  });
}

/** Marks of one kind that are near each other. Definitions come first, and then the newest. */
function groupMarks(marks, x) {
  const groups = [];
  for (const mark of marks.toReversed()) {
    const near = groups.find(([newest]) => newest.kind === mark.kind && x(newest.time_s) - x(mark.time_s) < NEAR);
    if (near) near.push(mark);
    else groups.push([mark]);
  }
  return groups.sort(([a], [b]) => (b.kind === "definition") - (a.kind === "definition"));
}

function describeMark(kind, subject) {
  if (kind === "release") return subject;
  return kind === "definition" ? "new columns or settings" : `${subject} ${HAPPENINGS[kind]}`;
}

/** The text of each group takes the lowest line with room. Without one, its `line` is -1. */
function placeTexts(groups, x, width) {
  const lines = Array.from({ length: LINES_MAX }, () => []);
  return groups.map((marks) => {
    const [{ time_s, kind, subject }] = marks;
    const count = new Set(marks.map((mark) => mark.subject)).size;
    const text = describeMark(kind, !HAPPENINGS[kind] ? subject : count > 1 ? `${count} devices` : shorten(subject));
    const half = (LETTER * (text.length + 1)) / 2;
    const middle = Math.min(width - half, Math.max(half, x(time_s)));
    const line = lines.findIndex((taken) => taken.every(([from, to]) => middle + half < from || middle - half > to));
    lines[line]?.push([middle - half, middle + half]);
    return { marks, text, middle, line };
  });
}

function drawMarks({ marks, text, middle, line }, x, bottom) {
  const tooltip = marks.map(({ time_s, kind, subject }) => `${clock(time_s)} ${describeMark(kind, subject)}`).join("\n");
  const newest = x(marks[0].time_s);
  return svg(
    "g", { class: "happening", "data-kind": marks[0].kind }, svg("title", {}, tooltip),
    marks.map(({ time_s }) => svg("circle", { cx: x(time_s), cy: TOP - 5, r: 2.5 })),
    line < 0 ? null : [
      svg("line", { x1: newest, x2: newest, y1: TOP - 5, y2: bottom }),
      svg("text", { x: middle, y: 11 - LINE * line, "text-anchor": "middle" }, text),
    ],
  );
}
