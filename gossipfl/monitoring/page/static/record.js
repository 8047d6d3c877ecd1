// What the readings did during the alarm of a limit. The node has found these facts, see `AlarmRecord`.

import { clock, date, instant, now } from "./words.js";

// A shorter stretch is written with seconds.
const BRIEF_S = 120;

/** Such as "began at 9.4 °C, no readings from 11:32 to 11:36", as `describe_record` in the node. */
export function describeRecord(record, hasEnded = false) {
  if (!record) return "";
  const { limit_scale, value, extreme, extreme_s, is_below, crossings, gaps, until_s, unread_s } = record;
  const unit = limit_scale?.[0] ?? record.unit;
  const amount = (number) => `${String(likeLimit(number, limit_scale)).replace(/^-/, "−")}${unit && `\u00a0${unit}`}`;
  return [
    value !== null && `began at ${amount(value)}`,
    extreme !== null && extreme !== value && `${is_below ? "lowest" : "highest"} ${amount(extreme)} at ${time(extreme_s)}`,
    crossings > 1 && `crossed the limit ${crossings.toLocaleString("en")} times`,
    gaps.length > 0 && `no readings ${gaps.map(fromTo).join(" and ")}`,
    until_s !== null && !hasEnded && `within the limit since ${time(until_s)}`,
    unread_s !== null && `no readings since ${time(unread_s)}`,
  ].filter(Boolean).join(", ");
}

/** As `like_limit` in the node. */
function likeLimit(reading, scale) {
  if (!scale) return reading;
  const [, factor, offset] = scale;
  const number = (reading - offset) / factor;
  return Number(number.toFixed(offset || Math.abs(number) >= 1 ? 3 : 7));
}

function fromTo([since_s, until_s]) {
  const hasSeconds = until_s - since_s < BRIEF_S;
  return `from ${time(since_s, hasSeconds)} to ${time(until_s, hasSeconds)}`;
}

function time(time_s, hasSeconds = false) {
  return (date(time_s) === date(now()) ? clock : instant)(time_s, hasSeconds);
}
