// The model's answer to the readings of the form, with its interval and its reasons.

import { fold, html, isNew, prose } from "./elements.js";
import { capitalise } from "./gain.js";
import { isPassing } from "./server.js";

const NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 });
// A smaller part of a probability is shown as 0 %.
const SHARE_MIN = 0.005;
const SOON = " It has enough lessons with it, and will add it soon.";
// The parts of refusals that are written for programs, and the same for the form.
const REWORDINGS = [
  [/^readings(\.|: )/, ""],
  [/^value: must/, "The result must"],
  [/^(value|time|id): /, ""],
  [/must be true or false.*/, "the model does not know this word yet."],
  ["or null if it is missing", "or empty"],
  [/ If they have new names, .*/, ""],
];

export function rewordRefusal(error) {
  return REWORDINGS.reduce((text, [part, words]) => text.replace(part, words), error);
}

export class Answer {
  element = html("div", { id: "trial-answer", "aria-live": "polite" });

  /** The replies of `/predict` and `/teaching`. */
  show(reply, { new_classes = {}, new_readings = {} }) {
    if (reply.error) {
      this.replace(reply, html("p", { class: isPassing(reply) ? "quiet" : "failed" }, prose(rewordRefusal(reply.error))));
      return;
    }
    const doubts = [
      ...reply.missing.map((name) => `${name} is missing, so the answer is less sure.`),
      ...reply.outside.map((name) => `${name} is unlike all that the cluster has met.`),
      ...(reply.ignored ?? []).map((name) => `The model does not use ${name} yet.${new_readings[name] === 0 ? SOON : countDown(new_readings[name])}`),
      ...Object.entries(new_classes).map(([name, missing]) => `The model does not know the class ${name} yet.${countDown(missing)}`),
      ...reply.warnings ?? [],
    ];
    this.replace([reply, doubts], ...(reply.targets ?? [reply]).flatMap(describe), ...doubts.map((text) => html("p", { class: "doubt" }, prose(text))));
  }

  /** Says why there is no answer yet.  count: the stored lessons. */
  showWait({ note, lessons_missing, count = 0 }) {
    const sentence = capitalise(note.endsWith(".") ? note : `${note}.`);
    const parts = [html("p", { class: "wait" }, prose(sentence))];
    if (lessons_missing) parts.push(html("progress", { value: count, max: count + lessons_missing, "aria-label": "Lessons for the first model" }));
    this.replace([note, count], ...parts);
  }

  /** A screen reader would repeat an equal answer. */
  replace(source, ...parts) {
    if (!isNew(this, source)) return;
    const unfolded = [...this.element.querySelectorAll("details")].map(({ open }) => open);
    this.element.replaceChildren(...parts);
    this.element.querySelectorAll("details").forEach((details, place) => { details.open = unfolded[place] ?? false; });
  }
}

function countDown(missing) {
  return missing > 0 ? ` It needs ${missing} more ${missing > 1 ? "lessons" : "lesson"} with it.` : "";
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
  const signOf = (size) => (write(Math.abs(size)) === write(0) ? "" : size < 0 ? "−" : "+");
  const largest = Math.max(...reasons.map(([, size]) => Math.abs(size))) || 1;
  return [
    ...head,
    html("p", { class: "quiet" }, `Usually ${write(answer.baseline)}. The readings change that by:`),
    ...fold(reasons.map(([name, size]) => html("li", {},
      html("span", {}, name), makeBar(size / largest), html("span", {}, `${signOf(size)}${write(Math.abs(size))}`))), "reasons", (part) => html("ul", {}, part)),
  ];
}

/** share: from -1 to 1. */
function makeBar(share) {
  const bar = html("span", {});
  bar.style.width = `${50 * Math.abs(share)}%`;
  bar.style.marginLeft = `${50 + 50 * Math.min(share, 0)}%`;
  return html("span", { class: "reason", "aria-hidden": "true" }, bar);
}
