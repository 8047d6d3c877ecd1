// What the model of a device says about its machine.

import { colourOf, drawDay, hours, isClass, isPast, rangeOf } from "./day.js";
import { html, prose } from "./elements.js";
import { keepUnits, percent, reading, since, withoutUnit } from "./words.js";

/** A line in words for one of a device's predictions, with the last day beside it. */
export function showPrediction(device, prediction) {
  const { target, label, share, value, unit, since_s, day, unusual, learnt } = prediction;
  const { predictions, reading_s } = device;
  if (value === null && prediction.doubt) return html("div", { class: "prediction" }, html("p", {}, `${withoutUnit(target)}: ${prediction.doubt}`));
  const isLearning = label === null && learnt !== null;
  const isUnsure = label === null && share !== null;
  const hasClasses = isUnsure || isClass(prediction);
  // Classes such as 1 mean nothing alone.
  const isNamed = (predictions.length > 1 && learnt === null) || (label !== null && !/\p{L}/u.test(label));
  // Only an unusual state is worth its details.
  const isTimed = learnt === null || isUnusual(prediction);
  // Beside other tasks, a forecast is one line.
  const hasDay = day.length > 0 && !(prediction.outlook && predictions.length > 1);
  const range = hasClasses || prediction.outlook ? "" : rangeOf(day);
  const isCalm = learnt !== null && label === "normal";
  // "normal" would contradict the line above it.
  const isOutranked = isCalm && (device.alarms.length > 0 || Boolean(device.fault));
  const isChanged = isCalm && prediction.changes.length > 0;
  const more = [
    prediction.is_increase && learnt === null && "increase per row",
    prediction.is_young && (learnt === null ? "still learning" : isCalm && "still unsure, reports only gross deviations"),
    isPast(reading_s) ? since(reading_s).replace(/^(?!yesterday)/, "on ") : isTimed && !device.is_silent && since_s && `since ${since(since_s)}`,
    share !== null && `${percent(share)}${isUnsure ? "" : " sure"}`,
    range && `15-min averages ${range} ${unit}`.trim(),
    learnt !== null && learnt < 1 && (isLearning || !prediction.is_young) && `${isLearning ? "" : "still learning, "}${Math.floor(100 * learnt)} %`,
    unusual && `unusual: ${unusual}`,
  ].filter((text) => text);
  const cause = describeCause(prediction);
  const now = isLearning ? "learning what is normal"
    : isUnsure ? "not sure"
    : isOutranked ? "no anomaly in the newest row"
    : isChanged ? "no new event"
    : hasClasses ? label ?? "unknown"
    : measured(value, unit);
  return html(
    "div", { class: `prediction${isPast(reading_s) ? " past" : ""}${device.is_silent ? " stale" : ""}` },
    html(
      "p", {},
      prediction.ahead || prediction.outlook ? html("span", { class: "target" }, "forecast") : null,
      isNamed ? html("span", { class: "target" }, unit ? withoutUnit(target) : target) : null,
      device.is_silent ? html("span", { class: "target" }, "last known") : null,
      html("strong", { class: label === null || isOutranked || device.is_silent ? null : `class ${colourOf(label)}` }, now),
      more.length ? html("span", { class: "more" }, listed(more)) : null,
      cause ? html("span", { class: "more cause" }, cause) : null,
      prediction.changes.map(({ text, since_s }) => html("span", { class: "changed-level" }, `${text} since ${since(since_s)}`)),
      prediction.note ? html("span", { class: "more compared" }, prediction.note) : null,
      prediction.outlook ? html("span", { class: "outlook" }, prose(prediction.outlook)) : null,
    ),
    hasDay ? drawDay(prediction, reading_s) : null,
  );
}

/** A line breaks between the phrases, and within one only if it is wider than the line. */
function listed(phrases) {
  return phrases.flatMap((text, place) => (place < phrases.length - 1 ? [html("span", {}, `${text},`), " "] : [html("span", {}, text)]));
}

/** An anomaly has no column if only a word has made it one. */
export function isUnusual({ column, label, learnt }) {
  return Boolean(column) || (learnt !== null && label === "unusual");
}

/** Such as "stuck at 38.81". */
export function stuckAt(measured, isIncrease) {
  return `stuck at ${measured ? `${isIncrease ? "an increase of " : ""}${measured}` : "one value"}`;
}

/** The column that makes a row unusual. Only the page of the device itself knows its readings. */
function describeCause({ column, is_increase, is_stuck, numbers: [measured, expected] }) {
  if (column && is_stuck) return `${withoutUnit(column)} is ${stuckAt(measured, is_increase)}`;
  if (column && expected && is_increase) return `${withoutUnit(column)} added ${measured} in one row, expected ${expected}`;
  return column && expected ? `${withoutUnit(column)}, expected ${expected}, is ${measured}` : withoutUnit(column ?? "");
}

/** A line for the word that people have taught for the present state, if one fits. */
export function showFault(device) {
  if (!device.fault) return [];
  const { word, is_sure, since_s } = device.fault;
  return [html(
    "p", { class: `fault${device.is_silent ? " stale" : ""}` },
    device.is_silent ? "last known: " : null, is_sure ? null : "looks like ", html("strong", {}, word), " ",
    html("span", { class: "more" }, `since ${since(since_s)}`),
  )];
}

/** A line for what people have said about the latest event. */
export function showAnswer({ answer }) {
  return answer ? [html("p", { class: "answered" }, "Answered: this was ", html("strong", {}, answer))] : [];
}

/** A line for each alarm that holds now. */
export function showAlarms(alarms) {
  return alarms.map(({ text }) => html("p", { class: "alarm" }, html("strong", {}, "Alarm"), ` ${keepUnits(text)}`));
}

/** A line for the rows, or for each sensor, that have stopped coming. */
export function showSilences(silences) {
  return silences.filter(({ source }) => source !== "device").map(({ source, since_s, column, why }) => html(
    "p", { class: "alarm" }, html("strong", {}, "Silent"), ` since ${since(since_s)}: `,
    source === "rows" && !column ? "no new rows" : `no readings of ${column.replace(/\.\*$/, "") || "a sensor"}`,
    why ? `: ${why}` : null,
  ));
}

/** The hours below or above the pictures of a day. */
export function drawHours(every, reading_s) {
  return hours(every, reading_s).map(([text, place]) => {
    const hour = html("span", {}, text);
    hour.style.left = `${(100 * place).toFixed(2)}%`;
    return hour;
  });
}

function measured(value, unit) {
  return value === null ? "no value" : `${reading(value)} ${unit}`.trim();
}
