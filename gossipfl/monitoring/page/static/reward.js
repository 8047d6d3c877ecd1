// The top of a device's own page: its gain, its answers beside the measurements, and its errors over time.

import { redrawWith } from "./chart.js";
import { find, html, prose } from "./elements.js";
import { HEADINGS, belowHeading } from "./gain.js";
import { plotClasses, plotLines } from "./plot.js";
import { get } from "./server.js";
import { INVITE } from "./words.js";

// Pixels of a plot.
const HEIGHT = 190;
const words = html("div", { class: "words" });
const targets = html("div", { class: "targets" });
const errors = html("figure", { class: "errors" });
let shown = "";
let asked = "";
let found = null;
let faultyRows = 0;
let isReading = false;

/** The answers are read again when the figures of the device have changed. */
export function showReward(device) {
  if (!device) return;
  if (!words.isConnected) {
    find("reward").append(words, targets, errors);
    redrawWith(find("reward"), draw, new AbortController().signal);
  }
  const content = JSON.stringify([device.gain, device.neighbours.length > 0]);
  if (content !== shown) write(device);
  shown = content;
  faultyRows = device.faulty_rows;
  read(JSON.stringify([device.gain, device.accuracy, device.error, device.validation_rows, device.rounds > 0, faultyRows]));
}

async function read(figures) {
  if (isReading || figures === asked) return;
  isReading = true;
  const answer = await get("answers");
  isReading = false;
  if (answer.sentence) return;
  [asked, { found }] = [figures, answer];
  find("reward").hidden = !found;
  document.body.classList.toggle("has-reward", Boolean(found));
  draw();
}

function write({ gain, neighbours }) {
  find("reward").dataset.verdict = gain?.verdict ?? "";
  const [heading, ...sentences] = gain?.rows ? describe(gain)
    : neighbours.length ? ["The gain is not measured yet", "It needs rows with a label that the device has not learnt from."]
    : ["This device learns alone", "With others like it, it also learns from what they have seen. No row leaves a device."];
  words.replaceChildren(
    html("h2", {}, heading),
    ...sentences.filter(Boolean).map((text) => html("p", {}, `${text[0].toUpperCase()}${text.slice(1)}`)),
    html("p", { class: "more" }, prose(INVITE)),
  );
}

function describe({ verdict, summary, estimate, tested, texts: [together, alone], others }) {
  // The heading of a gain is the estimate, so the sentence needs only its range.
  const opening = HEADINGS[verdict] ? belowHeading(estimate) : estimate.split(", ")[1];
  const comparison = `${opening ? `${opening}, ` : ""}on ${tested}: error ${together} with the cluster, ${alone} alone.`;
  // The device's own rows lack these cases, so its errors cannot show that gain.
  const isUndecided = verdict === "no gain" || verdict === "too few rows";
  if (others && isUndecided) return [`This device ${others}`, `For its own cases: ${comparison}`];
  return [HEADINGS[verdict] ?? `${summary} than alone`, comparison, others && `it ${others}.`];
}

/** Which rows a chart has, and why it can differ from the log. */
function describeRows({ classes }) {
  const sentences = [`On ${found.rows}. The model answered each before it learnt from it.`];
  if (classes && found.is_held_out) sentences.push("They are picked for each class, so adjacent dots can be far apart in the log.");
  if (!classes && faultyRows) sentences.push(`Faulty rows in the log: ${faultyRows.toLocaleString("en")}. Here they can be left out, or clipped to a plausible value.`);
  return sentences.join(" ");
}

function draw() {
  if (!found) return;
  targets.hidden = !found.targets.length;
  errors.hidden = !found.errors;
  const frame = (element, moments, label) => ({ width: element.clientWidth, height: HEIGHT, moments, isDated: found.is_dated, label });
  targets.replaceChildren(...found.targets.map((target) => {
    const { name, unit, classes, measured, predicted } = target;
    const sheet = frame(targets, found.moments, `${name}, measured and predicted, on ${found.rows}`);
    const keys = classes ? { cells: "label", predicted: "answer", wrong: "wrong" } : { measured: "measured", predicted: "predicted" };
    return html(
      "figure", {}, caption(name, unit, keys), classes ? plotClasses(target, sheet) : plotLines({ measured, predicted }, sheet),
      html("p", { class: "more" }, describeRows(target)),
    );
  }));
  if (!found.errors) return;
  const { unit, moments, together, alone } = found.errors;
  const hasTwin = alone.some((error) => error !== null);
  const sheet = frame(errors, moments, `The error over time${hasTwin ? ", together and alone" : ""}`);
  errors.replaceChildren(caption("Error", unit, hasTwin ? { together: "together", alone: "alone" } : {}), plotLines({ alone, together }, sheet, [0]));
}

/** keys: the text for each class of the style sheet. */
function caption(name, unit, keys) {
  return html(
    "figcaption", {},
    html("span", {}, html("strong", {}, name), " ", html("span", { class: "more" }, unit ?? "")),
    html("span", { class: "keys more" }, Object.entries(keys).map(([key, text]) => html("span", { "data-key": key }, text))),
  );
}
