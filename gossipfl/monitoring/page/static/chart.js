// Draws one column over time: its curve, the expected range, axes, and stretches behind it.

import { hourScale, valueScale, withoutWild } from "./axes.js";
import { html, setText } from "./elements.js";
import { hoursAndMinutes, percent, taughtTimes } from "./words.js";

// Pixels for the values at the left, as --gutter in curves.css, and for the times below.
export const GUTTER = 44;
const FOOT = 19;
const TOP = 5;
// A limit widens the scale if it has an alarm in view, or is at most so many times the span of the curve away from it.
const LIMIT_SPANS = 4;
// Significant digits of a reading.
const DIGITS_MAX = 7;
const SWITCH = { low: 0, high: 1, ticks: [], digits: 2 };
const COMPASS = { low: 0, high: 360, ticks: [0, 90, 180, 270, 360].map((each) => [each, String(each)]), digits: 0 };

/**
 * column: name, unit, kind, and the points `mean`, with `min`, `max`, `low` and `high` if they are known. null is a gap.
 * grid: `start_s` and `step_s` of the points.  limits: each has a `rule`, its `value` or null, its `alarms` and their `records`.
 */
export class Chart {
  // The records of the alarms whose extreme is in view.
  extremes = [];

  constructor() {
    this.name = html("strong", {});
    this.unit = html("span", { class: "more" });
    this.more = html("span", { class: "more" });
    this.value = html("span", { class: "value" });
    this.canvas = html("canvas", { role: "img" });
    this.element = html(
      "figure", { class: "chart" },
      html("figcaption", {}, html("span", {}, this.name, " ", this.unit), html("span", {}, this.more, " ", this.value)), this.canvas,
    );
  }

  set(column, grid, limits = []) {
    const { name, kind, mean, min = mean, max = mean } = column;
    this.isTime = column.unit === "s" && taughtTimes.has(name);
    const unit = this.isTime ? "" : column.unit;
    [this.column, this.grid] = [{ ...column, unit, min, max }, grid];
    this.isMerged = "min" in column;
    // A mode or a stage has further values. Once seen, they count also where the view has only 0 and 1.
    this.hasStages ||= min.some((each) => each < 0) || max.some((each) => each > 1);
    this.isSwitch = kind === "state" && !this.hasStages;
    this.isStepped = ["state", "amount", "total"].includes(kind);
    // The limit of a meter is about its reading, and the curve shows increases.
    this.limits = this.isSwitch || kind === "total" ? [] : limits.filter(({ value }) => value !== null);
    this.element.classList.toggle("switch", this.isSwitch);
    setText(this.name, name);
    setText(this.unit, [unit, kind === "total" && "increase per row"].filter(Boolean).join(", "));
  }

  /** Finds the points and the scale of a view, which has `since_s` and `until_s`. */
  frame(view) {
    const { kind, mean, min, max, low = [], high = [] } = this.column;
    this.findPoints(view, mean.length);
    const known = (...lists) => lists.flatMap((list) => list.slice(this.first, this.end)).filter((each) => each !== null);
    const [values, means] = [known(min, max), known(mean)];
    const usual = [...known(low, high), ...(this.isStepped || !values.length ? [0] : [])];
    const all = [...withoutWild(values, usual), ...usual];
    const [least, most] = [Math.min(...all), Math.max(...all)];
    const reach = LIMIT_SPANS * (most - least) || Infinity;
    const isSeen = ([since_s, until_s]) => since_s <= view.until_s && (until_s ?? Infinity) >= view.since_s;
    const near = this.limits.filter(({ value, alarms }) => alarms.some(isSeen) || (value >= least - reach && value <= most + reach));
    all.push(...near.map(({ value }) => value));
    // The extreme of an alarm is what the owner looks for, however far it is from the other readings.
    this.extremes = this.limits.flatMap(({ records }) => records).filter((record) => record?.extreme_s && isSeen([record.extreme_s, record.extreme_s]));
    all.push(...this.extremes.map(({ extreme }) => extreme));
    this.scale = this.isSwitch ? SWITCH : kind === "angle" ? COMPASS : (this.isTime ? hourScale : valueScale)(Math.min(...all), Math.max(...all));
    this.isEmpty = !values.length;
    this.hasWild = !this.isSwitch && values.some((each) => each < this.scale.low || each > this.scale.high);
    this.isConstant = !this.isEmpty && values.every((each) => each === values[0] && !(this.isSwitch && each % 1));
    this.constant = this.isConstant ? values[0] : null;
    this.summary = this.isEmpty ? "no readings"
      : this.isSwitch && this.isConstant ? `always ${this.write(values[0])}`
      : this.isSwitch ? `on ${share(means.reduce((sum, each) => sum + each) / means.length)} of the time`
      : this.range(Math.min(...values), Math.max(...values));
    this.canvas.setAttribute("aria-label", `${this.column.name}: ${this.summary} ${this.column.unit}`.trim());
  }

  /** Sets the first point of a view and the end of its points.  count: of all points. */
  findPoints(view, count) {
    this.view = view;
    this.first = Math.max(0, this.placeOf(view.since_s) - 1);
    this.end = Math.max(0, Math.min(count, this.placeOf(view.until_s) + 2));
  }

  placeOf(time_s) {
    return Math.floor((time_s - this.grid.start_s) / this.grid.step_s);
  }

  /** Writes the values at a time above the curve. Without a time, writes the range of the view, and the newest value if it follows that. */
  tell(time_s, followsNewest = false, sensors = []) {
    let newest = followsNewest ? this.findNewest(sensors) : null;
    const place = time_s === null ? -1 : this.placeOf(time_s);
    const [mean, min, max, low, high] = ["mean", "min", "max", "low", "high"].map((key) => this.column[key]?.[place] ?? null);
    // The last row of a switch that has just changed does not show which way.
    if (this.isSwitch && newest % 1) newest = null;
    const details = [
      !this.isSwitch && low !== null && high !== null && `expected ${this.range(low, high)}`,
      !this.isSwitch && min !== max && `was ${this.range(min, max)} · mean`,
    ];
    const isAlways = this.isConstant && this.write(newest) === this.write(this.constant);
    // "last 0 h" would read as a span of time.
    setText(this.more, time_s !== null ? details.filter(Boolean).join(" · ") : newest === null ? this.summary : isAlways ? "always" : `${this.summary} · newest:`);
    setText(this.value, time_s === null ? this.write(newest) : this.write(mean) || "no reading");
  }

  /** The present reading of the column's sensor, which is ahead of the rows. null while it has none. */
  findNewest(sensors) {
    const { sensor, newest } = this.column;
    const value = sensor ? sensors.find(({ name }) => name === sensor.name)?.value : undefined;
    if (value === undefined || typeof value === "string") return newest;
    return value === null ? null : value * sensor.factor + sensor.offset;
  }

  write(value) {
    if (value === null) return "";
    if (this.isSwitch) return value === 0 ? "off" : value === 1 ? "on" : `on ${share(value)}`;
    return `${this.number(value)} ${this.column.unit}`.trim();
  }

  /** With the digits of the scale, or with more if rounding would reach or cross a limit. */
  number(value) {
    if (this.isTime) return hoursAndMinutes(value);
    const exact = Number(value.toPrecision(DIGITS_MAX));
    const keepsSides = (rounded) => this.limits.every((limit) => Math.sign(rounded - limit.value) === Math.sign(exact - limit.value));
    let digits = this.scale.digits;
    while (digits < 2 * DIGITS_MAX && !keepsSides(Number(value.toFixed(digits)))) digits += 1;
    return String(Number(value.toFixed(digits))).replace(/^-/, "−");
  }

  range(low, high) {
    return [...new Set([low, high].map((each) => this.number(each)))].join(" to ");
  }

  /** ticks: see `timeTicks`.  stretches: each has `since_s`, `until_s` and the `tone` of the style sheet. */
  draw(ticks, stretches = []) {
    const { canvas, view, scale } = this;
    const [width, height] = [canvas.clientWidth, canvas.clientHeight];
    if (width <= GUTTER) return;
    [canvas.width, canvas.height] = [width, height].map((each) => Math.round(each * devicePixelRatio));
    const style = getComputedStyle(canvas);
    const pen = canvas.getContext("2d");
    const bottom = height - FOOT;
    pen.scale(canvas.width / width, canvas.height / height);
    pen.font = `11px ${style.fontFamily}`;
    pen.lineJoin = pen.lineCap = "round";
    const x = (time_s) => GUTTER + ((width - GUTTER) * (time_s - view.since_s)) / (view.until_s - view.since_s);
    // A canvas drops a path with a point that is millions of pixels away.
    const y = (value) => bottom - (bottom - TOP) * Math.min(2, Math.max(-1, (value - scale.low) / (scale.high - scale.low)));
    const use = (tone, alpha = 1) => {
      pen.fillStyle = pen.strokeStyle = style.getPropertyValue(`--${tone}`);
      pen.globalAlpha = alpha;
    };
    const sheet = { pen, x, y, use, width, bottom };
    this.drawAxes(sheet, ticks);
    pen.rect(GUTTER, 0, width - GUTTER, bottom + 2);
    pen.clip();
    for (const { since_s, until_s, tone } of stretches) {
      use(tone, 0.11);
      pen.fillRect(x(since_s), TOP, Math.max(2, x(until_s) - x(since_s)), bottom - TOP);
    }
    if (this.isSwitch) this.drawSwitch(sheet);
    else this.drawCurve(sheet);
    this.drawLimits(sheet);
    this.markExtremes(sheet);
    if (this.hasWild) this.markWild(sheet);
  }

  /** A dot at the time of each alarm's extreme. The nearest point of the curve can be outside the alarm. */
  markExtremes({ pen, x, y, use }) {
    use("bad");
    for (const { extreme, extreme_s } of this.extremes) {
      pen.beginPath();
      pen.arc(x(extreme_s), y(extreme), 3, 0, 2 * Math.PI);
      pen.fill();
    }
  }

  /** A limit beyond the scale is only named, at the edge. */
  drawLimits({ pen, y, use, width, bottom }) {
    use("bad");
    [pen.textAlign, pen.lineWidth] = ["left", 1];
    pen.setLineDash([5, 4]);
    for (const { rule, value } of this.limits) {
      const beyond = value > this.scale.high ? "↑ " : value < this.scale.low ? "↓ " : "";
      const level = Math.round(Math.min(bottom, Math.max(TOP, y(value)))) + 0.5;
      if (!beyond) pen.stroke(new Path2D(`M${GUTTER} ${level}H${width}`));
      pen.fillText(beyond + rule, GUTTER + 4, level + (level < TOP + 14 ? 9 : -7));
    }
    pen.setLineDash([]);
  }

  /** An arrow at the edge for each point beyond the scale, with its reading where there is room. */
  markWild({ pen, x, use, width, bottom }) {
    const { start_s, step_s } = this.grid;
    use("ink");
    pen.textAlign = "left";
    for (const [values, end, edge, way] of [[this.column.max, this.scale.high, 0, 1], [this.column.min, this.scale.low, bottom, -1]]) {
      let free = 0;
      for (let place = this.first; place < this.end; place += 1) {
        if (values[place] === null || way * (values[place] - end) <= 0) continue;
        const [at, text] = [x(start_s + (place + 0.5) * step_s), this.number(values[place])];
        pen.fill(new Path2D(`M${at} ${edge}l4 ${7 * way}h-8z`));
        const room = pen.measureText(text).width + 7;
        const left = at + room > width ? at - room : at + 7;
        if (left < free) continue;
        pen.fillText(text, left, edge + 13 * way);
        free = left + 2 * room;
      }
    }
  }

  drawAxes({ pen, x, y, use, width, bottom }, ticks) {
    [pen.textAlign, pen.textBaseline] = ["right", "middle"];
    for (const [value, text] of this.isEmpty ? [] : this.scale.ticks) {
      use("line");
      pen.fillRect(GUTTER, Math.round(y(value)), width - GUTTER, 1);
      use("quiet");
      pen.fillText(text.replace("-", "−"), GUTTER - 7, y(value) + 1, GUTTER - 7);
    }
    pen.textAlign = "center";
    for (const [time_s, text, isDay] of ticks) {
      use("line", isDay ? 1 : 0.6);
      pen.fillRect(Math.round(x(time_s)), TOP, 1, bottom - TOP + 4);
      use(isDay ? "ink" : "quiet");
      if (x(time_s) + pen.measureText(text).width / 2 <= width) pen.fillText(text, x(time_s), bottom + 12);
    }
    use("line");
    pen.fillRect(GUTTER, bottom, width - GUTTER, 1);
  }

  /** Off is grey, and a gap is empty. The longer the switch was on within a point, the stronger is its colour. */
  drawSwitch({ pen, x, use, bottom }) {
    const { start_s, step_s } = this.grid;
    const { mean, max } = this.column;
    const edge = (place) => Math.round(x(start_s + place * step_s) * devicePixelRatio) / devicePixelRatio;
    for (let place = this.first; place < this.end; place += 1) {
      if (mean[place] === null) continue;
      if (max[place] > 0) use("curve", 0.45 + 0.55 * mean[place]);
      else use("quiet", 0.14);
      pen.fillRect(edge(place), TOP, Math.max(edge(place + 1) - edge(place), max[place] > 0 ? 1 : 0), bottom - TOP);
    }
  }

  drawCurve(sheet) {
    const { pen, use } = sheet;
    const { mean, min, max, low, high, kind } = this.column;
    if (low && high) {
      use("band", 0.16);
      pen.fill(this.trace(sheet, high, low));
    }
    // The extremes keep a short peak visible where a point has many rows.
    if (this.isMerged && kind !== "angle") {
      const extremes = this.trace(sheet, max, min);
      use("curve", 0.22);
      pen.fill(extremes);
      use("curve", 0.55);
      pen.lineWidth = 0.7;
      pen.stroke(extremes);
    }
    use("curve");
    pen.lineWidth = this.isMerged ? 1.25 : 1.6;
    pen.stroke(this.trace(sheet, mean));
  }

  /** A line for each part without gaps, or with `lower` the area between two. A single point is a short dash. */
  trace({ x, y }, upper, lower = null) {
    const { start_s, step_s } = this.grid;
    const path = new Path2D();
    const isKnown = (place) => place < this.end && upper[place] !== null && lower?.[place] !== null;
    const wraps = (place) => this.column.kind === "angle" && Math.abs(upper[place] - upper[place - 1]) > 180;
    for (let place = this.first; place < this.end;) {
      const run = [];
      while (isKnown(place) && !(run.length && wraps(place))) run.push(place++);
      if (!run.length) place += 1;
      const points = (values) => run.flatMap((each) => {
        const [left, right] = [x(start_s + each * step_s), x(start_s + (each + 1) * step_s)];
        const half = this.isStepped ? (right - left) / 2 : run.length === 1 ? 1.5 : 0;
        return (half ? [-half, half] : [0]).map((shift) => [(left + right) / 2 + shift, y(values[each])]);
      });
      [...points(upper), ...(lower ? points(lower).reverse() : [])].forEach((point, count) => (count ? path.lineTo(...point) : path.moveTo(...point)));
    }
    return path;
  }
}

/** A switch that has changed is never written as 0 % or 100 %. */
function share(value) {
  return value > 0 && value < 0.01 ? "< 1 %" : value < 1 && value > 0.99 ? "> 99 %" : percent(value);
}

/** Calls a function when an element has to be drawn again: at first, at another size, and in other colours. */
export function redrawWith(element, draw, signal) {
  const observer = new ResizeObserver(draw);
  observer.observe(element);
  signal.addEventListener("abort", () => observer.disconnect());
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw, { signal });
}
