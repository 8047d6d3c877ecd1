// Lets the owner change readings, and see the model's answer, its interval and its reasons.

import { button, find, html } from "./elements.js";
import { call, offers } from "./server.js";

// Milliseconds without a key press before the model is asked.
const PAUSE_MS = 150;
// Milliseconds before a device without a model is asked again.
const RETRY_MS = 5000;
// Inputs and reasons beyond this number are folded, and classes become a list.
const SHOWN_MAX = 8;
const NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 });
const result = html("div", { id: "trial-answer", "aria-live": "polite" });
let machine = "";
let fields = [];
let rows = 1;
let explain = true;
let timer = 0;
let newest = 0;
let retryAt = Infinity;

/** Makes the form for a machine, and again when a model that was missing may have come. */
export function offerTrial(name) {
  find("trial").hidden = !offers("calls");
  if (!offers("calls") || (name === machine && performance.now() < retryAt)) return;
  if (name !== machine) find("trial-body").replaceChildren();
  machine = name;
  retryAt = Infinity;
  open();
}

async function open() {
  const name = machine;
  // Until the model arrives, the former machine's form must neither answer nor teach.
  newest += 1;
  clearTimeout(timer);
  result.replaceChildren();
  const model = await call("model", { machine });
  if (name !== machine) return;
  if (model.error) {
    find("trial-body").replaceChildren(html("p", { class: "quiet" }, model.error));
    retryAt = performance.now() + RETRY_MS;
    return;
  }
  rows = model.rows;
  explain = model.inputs.every(({ importance }) => importance !== null);
  const inputs = [...model.inputs].sort((first, second) => second.importance - first.importance);
  fields = inputs.map((input) => ({ input, element: makeField(input) }));
  const labels = fields.map(({ input, element }) => html("label", {}, titleOf(input), element));
  const steady = rows > 1 ? ` The model sees these readings in each of its ${rows} rows.` : "";
  const form = html("form", { oninput: askSoon, onsubmit: (event) => event.preventDefault() },
    fold(labels, "inputs", (part) => html("div", { class: "fields" }, part)),
    html("p", { class: "quiet" }, `The input that matters most comes first. An empty one counts as missing.${steady}`));
  find("trial-body").replaceChildren(form, result, makeTeaching(model));
  ask();
}

function fold(items, noun, wrap) {
  const rest = items.slice(SHOWN_MAX);
  if (rest.length < 2) return [wrap(items)];
  return [wrap(items.slice(0, SHOWN_MAX)), html("details", {}, html("summary", {}, `${rest.length} more ${noun}`), wrap(rest))];
}

function readForm() {
  return Object.fromEntries(fields.map(({ input, element }) => [input.name, element.value || null]));
}

function titleOf({ name, unit }) {
  return unit && !name.includes(unit) ? `${name} (${unit})` : name;
}

function makeField({ name, kind, values, example }) {
  if (kind === "number") return html("input", { name, type: "number", step: "any", value: example });
  if (kind === "flag") return makeChoice(name, ["off", "on"], example ? "on" : "off");
  return makeChoice(name, values, example);
}

function makeChoice(name, values, chosen) {
  return html("select", { name }, ["", ...values].map((value) => html("option", { value, selected: value === chosen }, value)));
}

function askSoon() {
  clearTimeout(timer);
  timer = setTimeout(ask, PAUSE_MS);
}

async function ask() {
  newest += 1;
  const number = newest;
  const answer = await call("predict", {}, { readings: Array(rows).fill(readForm()), explain, machine });
  if (number !== newest) return;
  if (answer.error) {
    result.replaceChildren(html("p", { class: "failed" }, answer.error));
    return;
  }
  const doubts = [
    ...answer.missing.map((name) => `${name} is missing, so the answer is less sure.`),
    ...answer.outside.map((name) => `${name} is unlike all that the cluster has met.`),
    ...answer.warnings ?? [],
  ];
  result.replaceChildren(...(answer.targets ?? [answer]).flatMap(describe), ...doubts.map((text) => html("p", { class: "doubt" }, text)));
}

function describe(answer) {
  const isClass = "class" in answer;
  const write = (value) => (isClass ? `${Math.round(100 * value)} %` : `${NUMBER.format(value)} ${answer.unit}`.trim());
  let trust = "It has no interval yet, which needs more rows with a true value.";
  if (isClass) trust = `${write(answer.probability)} sure`;
  else if (answer.interval) trust = `Between ${answer.interval.map(write).join(" and ")} in 9 of 10 cases`;
  const head = [
    html("h2", {}, `${answer.target}: `, html("output", {}, isClass ? answer.class ?? "not sure" : write(answer.value))),
    html("p", { class: "trust" }, trust),
  ];
  if (!answer.contributions) return head;
  const reasons = Object.entries(answer.contributions).sort((a, b) => Math.abs(b[1]) - Math.abs(a[1]));
  const largest = Math.max(...reasons.map(([, size]) => Math.abs(size))) || 1;
  return [
    ...head,
    html("p", { class: "quiet" }, `Usually ${write(answer.baseline)}. The readings change that by:`),
    ...fold(reasons.map(([name, size]) => html("li", {},
      html("span", {}, name), makeBar(size / largest), html("span", {}, `${size < 0 ? "−" : "+"}${write(Math.abs(size))}`))), "reasons", (part) => html("ul", {}, part)),
  ];
}

/** share: from -1 to 1. */
function makeBar(share) {
  const bar = html("span", {});
  bar.style.width = `${50 * Math.abs(share)}%`;
  bar.style.marginLeft = `${50 + 50 * Math.min(share, 0)}%`;
  return html("span", { class: "reason", "aria-hidden": "true" }, bar);
}

/** A result is for the readings of the form, or for those that the device has stored at a time. */
function makeTeaching({ targets, classes, time_zone }) {
  // A window of equal rows has never been measured, so it would be a false lesson.
  const takesReadings = rows === 1;
  const time = html("input", { name: "time", type: "datetime-local", step: 1, required: !takesReadings });
  const timeField = html("div", { class: "fields" }, html("label", { class: "wide" }, `time of the sample (${time_zone ?? "as on the device"})`, time));
  const earlier = html("details", { ontoggle: () => { if (!earlier.open) time.value = ""; } }, html("summary", {}, "It belongs to an earlier time instead"));
  if (takesReadings) earlier.append(timeField);
  const values = targets.map((name) => (classes.length ? makeChoice(name, classes, "") : makeField({ name, kind: "number" })));
  const outcome = html("p", { role: "status" });
  for (const element of values) element.required = true;
  let taught = "";
  async function teach(value) {
    const lesson = { ...(time.value ? { time: time.value } : { readings: readForm() }), value, machine };
    // A double click teaches once.
    if (!form.reportValidity() || JSON.stringify(lesson) === taught) return;
    taught = JSON.stringify(lesson);
    const reply = await call("learn", {}, lesson);
    if (reply.error) taught = "";
    outcome.className = reply.error ? "failed" : "";
    outcome.textContent = reply.error ?? `Stored. The model learns ${Object.values(value).join(", ")} for the readings ${lesson.time ? "of that time" : "that you tried"}.`;
  }
  const hasButtons = targets.length === 1 && classes.length > 0 && classes.length <= SHOWN_MAX;
  const choice = hasButtons
    ? html("div", { class: "actions" }, classes.map((name) => button(name, () => teach({ [targets[0]]: name }))))
    : html("div", { class: "fields" }, values.map((element) => html("label", {}, element.name, element)),
      button("Teach", () => teach(Object.fromEntries(values.map((element) => [element.name, element.value]))), "main"));
  const form = html("form", { id: "teach", onsubmit: (event) => event.preventDefault() },
    html("h3", {}, takesReadings ? "Teach it the true result of these readings" : "Teach it a true result"),
    takesReadings ? [choice, earlier] : [timeField, choice], outcome);
  return form;
}
