// Lets the owner change readings, and see the model's answer, its interval and its reasons.

import { button, find, html } from "./elements.js";
import { call, offers } from "./server.js";

// Milliseconds without a key press before the model is asked.
const PAUSE_MS = 150;
// Milliseconds before a device without a model is asked again.
const RETRY_MS = 5000;
// Milliseconds between the questions after a lesson. Its full effect needs the next rounds.
const FOLLOW_MS = [1000, 2000, 4000, 8000, 15000, 30000, 60000];
// Inputs and reasons beyond this number are folded, and classes become a list.
const SHOWN_MAX = 8;
const NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 });
const DECIMAL = /^[-+]?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i;
// In 1,500 the comma can also separate thousands.
const AMBIGUOUS = /^[-+]?[1-9]\d{0,2},\d{3}$/;
// Begins the id of each lesson; see jobs/calls/waiting.py.
const LESSON_ID = "gossipfl-page-";
// A smaller part of a probability is shown as 0 %.
const SHARE_MIN = 0.005;
const result = html("div", { id: "trial-answer", "aria-live": "polite" });
let machine = "";
let fields = [];
let rows = 1;
let explain = true;
let timer = 0;
let followTimer = 0;
let newest = 0;
let shown = "";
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
  clearTimeout(followTimer);
  shown = "";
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
  fields = inputs.map(makeField);
  const labels = inputs.map((input, place) => html("label", {}, titleOf(input), fields[place]));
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

/** The values of fields by their names. `findMistake` must have accepted them. */
function readFields(elements) {
  return Object.fromEntries(elements.map((element) => [element.name, readField(element)]));
}

function readField({ type, value }) {
  if (type !== "text") return value || null;
  return value.trim() ? Number(value.replace(",", ".")) : null;
}

/** A sentence about the first field whose text is not clearly one number, or "". */
function findMistake(elements) {
  for (const element of elements) {
    const text = element.value.trim();
    if (element.type !== "text" || !text) continue;
    if (AMBIGUOUS.test(text)) return `${element.name}: “${text}” can mean two numbers. Write ${text.replace(",", "")} or ${text.replace(",", ".")}.`;
    if (!DECIMAL.test(text) || !Number.isFinite(readField(element))) return `${element.name}: “${text}” is not a number such as 1234.5.`;
  }
  return "";
}

function titleOf({ name, unit }) {
  return unit && !name.includes(unit) ? `${name} (${unit})` : name;
}

function makeField({ name, kind, values, example }) {
  // A field of the type "number" drops keys silently, so that 3,5 becomes 35.
  if (kind === "number") return html("input", { name, type: "text", autocomplete: "off", value: example });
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

/** Asks now, and again while the model takes in a lesson or its withdrawal. */
function follow(step = 0) {
  clearTimeout(followTimer);
  if (step < FOLLOW_MS.length) followTimer = setTimeout(follow, FOLLOW_MS[step], step + 1);
  ask();
}

async function ask() {
  newest += 1;
  const number = newest;
  const error = findMistake(fields);
  const answer = error ? { error } : await call("predict", {}, { readings: Array(rows).fill(readFields(fields)), explain, machine });
  if (number !== newest) return;
  // A screen reader would repeat an equal answer.
  if (JSON.stringify(answer) === shown) return;
  shown = JSON.stringify(answer);
  if (answer.error) {
    result.replaceChildren(html("p", { class: "failed" }, answer.error));
    return;
  }
  const doubts = [
    ...answer.missing.map((name) => `${name} is missing, so the answer is less sure.`),
    ...answer.outside.map((name) => `${name} is unlike all that the cluster has met.`),
    ...answer.warnings ?? [],
  ];
  const unfolded = [...result.querySelectorAll("details")].map(({ open }) => open);
  result.replaceChildren(...(answer.targets ?? [answer]).flatMap(describe), ...doubts.map((text) => html("p", { class: "doubt" }, text)));
  result.querySelectorAll("details").forEach((details, place) => { details.open = unfolded[place] ?? false; });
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
  const reasons = Object.entries(answer.contributions);
  // Contributions add up to the probability before the node has lowered it.
  const lowered = isClass ? reasons.reduce((sum, [, size]) => sum + size, answer.baseline) - answer.probability : 0;
  if (lowered >= SHARE_MIN) reasons.push(["missing or unusual inputs", -lowered]);
  reasons.sort((a, b) => Math.abs(b[1]) - Math.abs(a[1]));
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
  function report(error, ...success) {
    outcome.className = error ? "failed" : "";
    outcome.replaceChildren(...(error ? [error] : success));
  }
  async function teach(value) {
    const mistake = findMistake(time.value ? values : [...fields, ...values]);
    if (mistake) {
      taught = "";
      report(mistake);
      return;
    }
    const lesson = { ...(time.value ? { time: time.value } : { readings: readFields(fields) }), value, machine };
    // A double click teaches once.
    if (!form.reportValidity() || JSON.stringify(lesson) === taught) return;
    taught = JSON.stringify(lesson);
    const address = lesson.time ? lesson : { id: LESSON_ID + crypto.getRandomValues(new BigUint64Array(1))[0], machine };
    const { error } = await call("learn", {}, { ...lesson, ...address });
    if (error) taught = "";
    else if (form.isConnected) follow();
    const receipt = `Stored. The model learns ${Object.values(value).join(", ")} for the readings ${lesson.time ? "of that time" : "that you tried"}. `;
    report(error, receipt, button("Undo", ({ target }) => undo(address, target)));
  }
  async function undo(address, control) {
    control.disabled = true;
    const { error } = await call("learn", {}, { ...address, withdraw: true });
    control.disabled = false;
    report(error, "Withdrawn. The model no longer trains on it.");
    if (error) outcome.append(" ", control);
    else taught = "";
    if (!error && form.isConnected) follow();
  }
  const hasButtons = targets.length === 1 && classes.length > 0 && classes.length <= SHOWN_MAX;
  const choice = hasButtons
    ? html("div", { class: "actions" }, classes.map((name) => button(name, () => teach({ [targets[0]]: name }))))
    : html("div", { class: "fields" }, values.map((element) => html("label", {}, element.name, element)),
      html("button", { type: "submit", class: "action main" }, "Teach"));
  function submit(event) {
    event.preventDefault();
    if (!hasButtons) teach(readFields(values));
  }
  // `teach` names a mistyped number first, and then lets the browser check the form.
  const form = html("form", { id: "teach", novalidate: true, onsubmit: submit },
    html("h3", {}, takesReadings ? "Teach it the true result of these readings" : "Teach it a true result"),
    takesReadings ? [choice, earlier] : [timeField, choice], outcome);
  return form;
}
