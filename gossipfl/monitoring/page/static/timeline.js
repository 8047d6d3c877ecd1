// Draws each device's error over time, the means with the cluster and alone, and marks for what has happened.

import { timeTicks, valueScale, withoutWild } from "./axes.js";
import { svg } from "./elements.js";
import { NONE, clock, reading } from "./words.js";

// Pixels around the curves: for values, the newest means, the texts of marks, and times.
const [LEFT, RIGHT, TOP, FOOT] = [36, 62, 24, 22];
const [HEIGHT_MIN, HEIGHT_MAX] = [250, 350];
// Pixels of a letter, and of the two lines beside a mean.
const [LETTER, END_HEIGHT] = [6.4, 32];
const SPAN_MIN_S = 10;
const MEAN_STEPS = 90;
// A smaller share of the devices with an error alone does not speak for the fleet.
const PAIRED_SHARE = 0.75;
// With more devices, the error alone is drawn only for the one that is pointed at.
const FEW = 4;
const MANY = 30;
// The places in a point.
const [TIME, TOGETHER, ALONE] = [0, 1, 2];
const HAPPENINGS = { joined: "joined", silent: "fell silent", back: "came back" };

export function writeError(error, unit) {
  return error === null ? NONE : `${unit === "%" ? error.toFixed(1) : reading(error)} ${unit}`.trim();
}

export function drawTimeline({ curves, marks, unit }, width, colourOf) {
  const height = Math.round(Math.min(HEIGHT_MAX, Math.max(HEIGHT_MIN, width / 2.3)));
  const [right, bottom] = [width - RIGHT, height - FOOT];
  const first_s = Math.min(...curves.map(({ points }) => points[0][TIME]));
  const until_s = Math.max(...curves.map(({ points }) => points.at(-1)[TIME]), ...marks.map(({ time_s }) => time_s));
  const since_s = Math.min(first_s, until_s - SPAN_MIN_S);
  const means = Array.from({ length: MEAN_STEPS + 1 }, (_, step) => meanAt(curves, first_s + ((until_s - first_s) * step) / MEAN_STEPS));
  const scale = scaleOf(curves);
  const x = (time_s) => LEFT + ((right - LEFT) * (time_s - since_s)) / (until_s - since_s);
  const y = (error) => bottom - (bottom - TOP) * Math.min(1, (error - scale.low) / (scale.high - scale.low));
  const lines = (points) => [
    svg("path", { class: "alone", d: trace(points, ALONE, x, y) }),
    svg("path", { class: "together", d: trace(points, TOGETHER, x, y) }),
  ];
  const [began, together, alone] = [means[0][TOGETHER], ...means.at(-1).slice(TOGETHER)].map((error) => writeError(error, unit));
  const label = `The mean error went from ${began} to ${together}. Alone: ${alone}.`;
  const crowd = curves.length <= FEW ? "few" : curves.length > MANY ? "many" : "";
  return svg(
    "svg", { class: `plot ${crowd}`, viewBox: `0 0 ${width} ${height}`, height, role: "img", "aria-label": label },
    scale.ticks.flatMap(([error, text]) => [
      svg("line", { x1: LEFT, x2: right, y1: y(error), y2: y(error) }),
      svg("text", { x: LEFT - 6, y: y(error) + 4, "text-anchor": "end" }, unit === "%" ? `${text}%` : text),
    ]),
    timeTicks({ since_s, until_s }, right - LEFT).filter(([time_s, text]) => x(time_s) + (LETTER * text.length) / 2 < right)
      .map(([time_s, text]) => svg("text", { x: x(time_s), y: height - 4, "text-anchor": "middle" }, text)),
    shadeBetween(means, x, y),
    drawMarks(marks.filter(({ time_s }) => time_s >= since_s), x, bottom, width),
    curves.map(({ name, points }) => {
      const last = points.findLast((point) => point[TOGETHER] !== null);
      const dot = last && svg("circle", { cx: x(last[TIME]), cy: y(last[TOGETHER]), r: 2.5 });
      return svg("g", { class: "curve", "data-name": name, "data-colour": colourOf(name) }, svg("title", {}, name), lines(points), dot);
    }),
    svg("g", { class: "mean" }, lines(means), writeEnds(means.at(-1), unit, right, y)),
  );
}

/** One device that has diverged does not flatten the curves of a large fleet. */
function scaleOf(curves) {
  const errors = curves.map(({ points }) => points.flatMap((point) => point.slice(TOGETHER)).filter((error) => error !== null));
  return valueScale(Math.min(0, ...errors.map((own) => Math.min(...own))), Math.max(0, ...withoutWild(errors.map((own) => Math.max(0, ...own)))));
}

/** Both means are of the same devices, so that they can be compared. */
function meanAt(curves, time_s) {
  const present = curves.map(({ points }) => pointAt(points, time_s)).filter((point) => point[TOGETHER] !== null);
  const paired = present.filter((point) => point[ALONE] !== null);
  const mean = (points, place) => (points.length ? points.reduce((sum, point) => sum + point[place], 0) / points.length : null);
  if (paired.length < PAIRED_SHARE * present.length) return [time_s, mean(present, TOGETHER), null];
  return [time_s, mean(paired, TOGETHER), mean(paired, ALONE)];
}

/** The last point holds until the next report. */
function pointAt(points, time_s) {
  const place = points.findLastIndex((point) => point[TIME] <= time_s);
  const [before, after] = [points[place], points[place + 1]];
  if (!before || !after) return before ?? [time_s, null, null];
  const share = (time_s - before[TIME]) / (after[TIME] - before[TIME]);
  return before.map((value, part) => (value === null || after[part] === null ? value : value + share * (after[part] - value)));
}

function trace(points, part, x, y) {
  return points.map((point, place) => {
    if (point[part] === null) return "";
    const spot = `${x(point[TIME]).toFixed(1)} ${y(point[part]).toFixed(1)}`;
    return place && points[place - 1][part] !== null ? `L${spot}` : `M${spot}h0`;
  }).join("");
}

/** The error that the cluster saves, and that it adds. */
function shadeBetween(means, x, y) {
  const steps = means.slice(1).map((point, place) => [means[place], point]).filter((ends) => ends.every((point) => point[ALONE] !== null));
  return Object.entries({ saved: Math.min, lost: Math.max }).map(([name, choose]) => {
    const alone = (point) => `${x(point[TIME]).toFixed(1)} ${y(point[ALONE]).toFixed(1)}`;
    const other = (point) => `${x(point[TIME]).toFixed(1)} ${y(choose(point[TOGETHER], point[ALONE])).toFixed(1)}`;
    return svg("path", { class: name, d: steps.map(([from, to]) => `M${alone(from)}L${alone(to)}L${other(to)}L${other(from)}Z`).join("") });
  });
}

/** The newest means stand beside their lines. The higher one gives way. */
function writeEnds([, together, alone], unit, right, y) {
  const ends = Object.entries({ together, alone }).filter(([, error]) => error !== null).sort((a, b) => a[1] - b[1]);
  let level = Infinity;
  return ends.flatMap(([name, error], place) => {
    level = Math.min(Math.max(y(error), place ? 0 : TOP + END_HEIGHT), level - END_HEIGHT);
    return [
      svg("circle", { class: name, cx: right, cy: y(error), r: 4 }),
      svg("text", { class: `end ${name}`, x: right + 9, y: level }, writeError(error, unit)),
      svg("text", { x: right + 9, y: level + 13 }, name),
    ];
  });
}

/** Where texts would overlap, a definition or else the newest mark has one. All have a tooltip. */
function drawMarks(marks, x, bottom, width) {
  const taken = [];
  const ordered = marks.toReversed().sort((a, b) => (b.kind === "definition") - (a.kind === "definition"));
  return ordered.map(({ time_s, kind, subject }) => {
    const text = kind === "definition" ? `definition ${subject}` : `${subject} ${HAPPENINGS[kind]}`;
    const half = (LETTER * text.length) / 2;
    const middle = Math.min(width - half, Math.max(half, x(time_s)));
    const fits = taken.every(([from, to]) => middle + half < from || middle - half > to);
    if (fits) taken.push([middle - half, middle + half]);
    return svg(
      "g", { class: "happening", "data-kind": kind }, svg("title", {}, `${clock(time_s)} ${text}`),
      svg("circle", { cx: x(time_s), cy: TOP - 5, r: 2.5 }),
      fits ? [svg("line", { x1: x(time_s), x2: x(time_s), y1: TOP - 5, y2: bottom }), svg("text", { x: middle, y: 11, "text-anchor": "middle" }, text)] : null,
    );
  });
}
