// The top of a device's own page: its gain, its profile, its answers beside the measurements, and its errors over time.

import { redrawWith } from "./chart.js";
import { find, html, isNew, prose } from "./elements.js";
import { capitalise, headingOf } from "./gain.js";
import { caption, plotClasses, plotLines } from "./plot.js";
import { drawProfile } from "./profile.js";
import { get, offers } from "./server.js";
import { INVITE } from "./words.js";

// Pixels of a plot.
const HEIGHT = 190;
// Least milliseconds between two requests for the profile.
const PROFILE_MS = 8000;
const words = html("div", { class: "words" });
const figure = html("figure", { class: "profile", hidden: true });
const targets = html("div", { class: "targets" });
const errors = html("figure", { class: "errors" });
let asked = "";
let found = null;
let profile = null;
let profileDue = 0;
let faultyRows = 0;
let isReading = false;

/** The answers are read again when the figures of the device have changed. */
export function showReward(device) {
  if (!device) return;
  if (!words.isConnected) {
    find("reward").append(words, figure, targets, errors);
    redrawWith(find("reward"), draw, new AbortController().signal);
  }
  if (isNew(words, [device.gain, device.neighbours.length > 0])) write(device);
  faultyRows = device.faulty_rows;
  read(JSON.stringify([device.gain, device.accuracy, device.error, device.validation_rows, device.rounds > 0, faultyRows]));
  readProfile();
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

/** The profile changes with each fit, which no figure has to show. So it is read again after a pause. */
async function readProfile() {
  if (!offers("profile") || performance.now() < profileDue) return;
  profileDue = Infinity;
  const answer = await get("profile");
  profileDue = performance.now() + PROFILE_MS;
  if (answer.sentence || JSON.stringify(answer.found) === JSON.stringify(profile)) return;
  profile = answer.found;
  draw();
}

function write({ gain, neighbours }) {
  const hasNews = Boolean(gain?.rows || gain?.others);
  find("reward").dataset.outcome = gain?.outcome ?? "";
  // Without a gain to show, the owner begins by trying and teaching the model.
  find("trial")[hasNews ? "before" : "after"](find("reward"));
  const [heading, ...sentences] = hasNews ? describe(gain)
    : neighbours.length ? ["The gain is not measured yet", "It needs rows with a label that the device has not learnt from."]
    : ["This device learns alone", "With others like it, it also learns from what they have seen. No row leaves a device."];
  words.replaceChildren(
    html("h2", {}, heading),
    ...sentences.filter(Boolean).map((text) => html("p", {}, capitalise(text))),
    html("p", { class: "more" }, prose(INVITE)),
  );
}

function describe(gain) {
  const { outcome, estimate, tested, texts: [together, alone], others } = gain;
  const errors = `${together} with the cluster, ${alone} alone`;
  // The device's own rows lack these cases, so its errors cannot show that gain.
  if (others && (outcome === "same" || outcome === "unknown")) {
    return [`This device ${others}`, alone && `For its own cases: ${estimate}, on ${tested} (error ${errors}).`];
  }
  const learnt = others && `it ${others}.`;
  if (outcome === "unknown") return [headingOf(gain), `${estimate}.`, alone && `Error on ${tested}: ${errors}.`];
  return [`${headingOf(gain)} on ${tested}`, alone && `Error: ${errors}.`, learnt];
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
  figure.hidden = !profile;
  targets.hidden = !found.targets.length;
  errors.hidden = !found.errors;
  figure.replaceChildren(...(profile ? drawProfile(profile, figure.clientWidth) : []));
  const frame = (element, moments, label) => ({ width: element.clientWidth, height: HEIGHT, moments, isDated: found.is_dated, label });
  targets.replaceChildren(...found.targets.map((target) => {
    const { name, unit, classes, measured, predicted } = target;
    const sheet = frame(targets, found.moments, `${name}, measured and predicted, on ${found.rows}`);
    const keys = classes ? { cells: "label", predicted: "answer", wrong: "wrong" } : { measured: "measured", predicted: "predicted" };
    return html(
      "figure", {}, caption(titleOf(name, unit), keys), classes ? plotClasses(target, sheet) : plotLines({ measured, predicted }, sheet),
      html("p", { class: "more" }, describeRows(target)),
    );
  }));
  if (!found.errors) return;
  const { unit, moments, together, alone } = found.errors;
  const hasTwin = alone.some((error) => error !== null);
  const sheet = frame(errors, moments, `The error over time${hasTwin ? ", together and alone" : ""}`);
  errors.replaceChildren(caption(titleOf("Error", unit), hasTwin ? { together: "together", alone: "alone" } : {}), plotLines({ alone, together }, sheet, [0]));
}

function titleOf(name, unit) {
  return html("span", {}, html("strong", {}, name), " ", html("span", { class: "more" }, unit ?? ""));
}
