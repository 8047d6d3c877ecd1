// Round values and times for the axes of curves.

import { clock, date, hoursAndMinutes } from "./words.js";

const DAY_S = 86_400;
const STEPS_S = [10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200];
const STEPS_DAYS = [1, 2, 7, 14, 28];
// All time zones differ from UTC by a multiple of this.
const ZONE_S = 900;
// Pixels that the text of a time needs, and that of a date with its year.
const TIME_WIDTH = 62;
const YEAR_WIDTH = 84;
// 1 January 1970 was so many days before a Monday.
const MONDAY = 4;
const TICKS_MAX = 6;
// A reading is wild if it is so many times the span of the bulk away from it. The bulk lacks this share at each end.
const [WILD_SPANS, WILD_SHARE] = [10, 0.02];
// A wild reading that lasts for up to this share has to be so many times larger than the others. A motor is not, beside its standby.
const [LASTING_TIMES, LASTING_SHARE] = [1e5, 0.3];
// Pixels of a digit on an axis.
const DIGIT = 7;
const BULK_MIN = 10;
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 6 });

/** The readings without the wild ones, which would flatten the curve.  usual: values that count as part of the bulk. */
export function withoutWild(values, usual = []) {
  const within = (kept, share, reachOf) => {
    if (kept.length < BULK_MIN) return kept;
    const [sorted, left] = [kept.toSorted((a, b) => a - b), Math.max(2, Math.ceil(share * kept.length))];
    const [low, high] = [Math.min(sorted[left], ...usual), Math.max(sorted.at(-1 - left), ...usual)];
    const reach = reachOf(low, high);
    // A constant has no shape to lose.
    return high > low ? kept.filter((each) => each >= low - reach && each <= high + reach) : kept;
  };
  const possible = within(values, LASTING_SHARE, (low, high) => LASTING_TIMES * Math.max(-low, high));
  return within(possible, WILD_SHARE, (low, high) => WILD_SPANS * (high - low));
}

/** A scale that holds two values. It has `low`, `high`, its `ticks` with texts, and the `digits` that a reading needs. */
export function valueScale(least, most) {
  // Readings have about seven digits, so a smaller span is a constant.
  const room = most - least > 1e-6 * Math.abs(most) ? 0.06 * (most - least) : 0.05 * Math.abs(most) || 1;
  const [low, high] = [least >= 0 ? Math.max(0, least - room) : least - room, most + room];
  const power = 10 ** Math.floor(Math.log10((high - low) / TICKS_MAX));
  const step = power * [1, 2, 5, 10].find((factor) => (high - low) / (factor * power) <= TICKS_MAX + 1e-9);
  const digits = Math.min(12, Math.max(0, -Math.floor(Math.log10(step) + 1e-9)));
  const ticks = [];
  for (let count = Math.ceil(low / step); count * step <= high; count += 1) {
    ticks.push([count * step, step >= 1e4 ? COMPACT.format(count * step) : (count * step).toFixed(digits)]);
  }
  return { low, high, ticks, digits: step >= 50 ? 0 : digits + 1 };
}

/** The same for seconds that are written as "6:15". */
export function hourScale(least_s, most_s) {
  const { low, high, ticks } = valueScale(least_s / 3600, most_s / 3600);
  return { low: 3600 * low, high: 3600 * high, ticks: ticks.map(([hours]) => [3600 * hours, hoursAndMinutes(3600 * hours)]) };
}

/** Pixels for the texts of a scale, and their distance from the curves. */
export function gutterOf({ ticks }) {
  return DIGIT * (1 + Math.max(0, ...ticks.map(([, text]) => text.length)));
}

/** The same for names, whose letters differ in width. The font is that of `.plot text`. */
export function gutterOfNames(names) {
  const pen = document.createElement("canvas").getContext("2d");
  pen.font = "11px system-ui, sans-serif";
  return DIGIT + Math.ceil(Math.max(0, ...names.map((name) => pen.measureText(name).width))) + 1;
}

/** Round times of the browser's zone, each with its text and whether a day begins. They stay round when clocks change. */
export function timeTicks({ since_s, until_s }, width) {
  const room = /\d{4}/.test(date(since_s)) ? YEAR_WIDTH : TIME_WIDTH;
  const least_s = ((until_s - since_s) * room) / Math.max(width, room);
  const step_s = STEPS_S.find((each) => each >= least_s);
  if (!step_s) return dayTicks(since_s, until_s, STEPS_DAYS.find((days) => days * DAY_S >= least_s) ?? STEPS_DAYS.at(-1));
  const ticks = [];
  const base_s = Math.min(step_s, ZONE_S);
  for (let time_s = Math.ceil(since_s / base_s) * base_s; time_s <= until_s; time_s += base_s) {
    const time = new Date(time_s * 1000);
    const ofDay_s = 3600 * time.getHours() + 60 * time.getMinutes() + time.getSeconds();
    if (ofDay_s % step_s === 0) ticks.push([time_s, ofDay_s ? clock(time_s, step_s < 60) : date(time_s), !ofDay_s]);
  }
  return ticks;
}

function dayTicks(since_s, until_s, days) {
  const ticks = [];
  const first = new Date(since_s * 1000);
  for (let later = 0; ; later += 1) {
    const parts = [first.getFullYear(), first.getMonth(), first.getDate() + later];
    const time_s = new Date(...parts) / 1000;
    if (!(time_s <= until_s)) return ticks;
    if (time_s >= since_s && (Date.UTC(...parts) / 1000 / DAY_S - MONDAY) % days === 0) ticks.push([time_s, date(time_s), false]);
  }
}
