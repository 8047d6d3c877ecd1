// The top of the fleet's page: whether the cluster helps, each device's error over time, and what it has learnt from others.

import { addressOf } from "./address.js";
import { redrawWith } from "./chart.js";
import { arrange, find, html, isNew, keepFocus, prose, setText } from "./elements.js";
import { get } from "./server.js";
import { drawTimeline, writeError } from "./timeline.js";
import { NONE, byName, percent } from "./words.js";

// Milliseconds between two requests, for each device. The curves of a large fleet are long, and change little.
const PAUSE_MS = 50;
// More devices than colours share one.
const COLOURS = 8;
const DIGIT_REM = 0.66;
// As in learning/verdicts.py.
const NEGLIGIBLE = 0.05;
const MEASURES = { share: "Wrong answers", error: "Typical error", loss: "Loss" };
const HIDDEN = "Errors, gains, learnt classes, progress in training and problems with rows stay on each device, because they describe its rows. Its own page and `gossipfl status` show them there.";
const EMPTY = "No device has measured its error yet. That needs a model, and rows with a label that it has not learnt from.";
const UNNAMED = "A range of readings is a situation that only other devices have met, such as “outside below -2”. A device's own page names its ranges and classes. It shares only their number.";
const TESTED = "The demo tests with rows that no device has. A real device measures its gain on its own rows, where it can be smaller.";
const UNKNOWN = { outcome: "unknown", summary: "not known yet" };
const SILENT = { outcome: "silent", summary: "does not answer" };
const rows = new Map();
let learners = [];
let listed = [];
let timeline = null;
let pointed = "";
let isReading = false;
let isOutdated = false;

/** isListed: false for a folded device. */
export function showTogether(devices, isListed) {
  learners = devices.filter(({ roles }) => !roles.includes("seed") && !roles.includes("viewer")).sort((a, b) => byName(a.name, b.name));
  listed = learners.filter(isListed);
  if (timeline) draw();
}

/** Reads the curves after news. Only one request is under way. */
export async function readTimeline() {
  isOutdated = true;
  if (isReading) return;
  isReading = true;
  while (isOutdated) {
    isOutdated = false;
    const { found } = await get("timeline");
    if (found && !timeline) redrawWith(find("errors"), drawChart, new AbortController().signal);
    timeline = found ?? timeline;
    if (found) draw();
    await new Promise((done) => { setTimeout(done, PAUSE_MS * learners.length); });
  }
  isReading = false;
}

function draw() {
  const { headline, rest, curves, measure, tested_on, is_hidden, has_ended } = timeline;
  place();
  document.body.classList.toggle("ended", has_ended);
  if (find("verdict").textContent !== `${headline.join(" ")} `) find("verdict").replaceChildren(...headline.map((text) => html("span", {}, `${text} `)));
  setText(find("verdict-rest"), rest);
  find("errors").hidden = !curves.length;
  find("no-errors").hidden = curves.length > 0;
  find("no-errors").replaceChildren(...prose(is_hidden ? HIDDEN : EMPTY));
  setText(find("errors-title"), `${MEASURES[measure]} ${tested_on ? `of the shared model on ${tested_on}` : "on each device's own rows"}`);
  find("key-alone").hidden = !curves.some(({ points }) => points.some(([, , alone]) => alone !== null));
  drawChart();
  drawTable();
}

/** Machines come first in a cluster without a target, and while one of them has an alarm. */
function place() {
  const [section, main, { classList }] = [find("together"), document.querySelector("main"), document.body];
  section.hidden = classList.contains("has-device") || !(timeline.has_target || timeline.curves.length);
  const leads = !section.hidden && timeline.has_target && !classList.contains("has-alarm");
  classList.toggle("together-first", leads);
  if (leads !== (section.nextElementSibling === main)) keepFocus(() => main[leads ? "before" : "after"](section));
  if (leads && find("mesh").parentElement !== section) find("learnt").before(find("mesh"));
  if (!leads && find("mesh").parentElement === section) find("cards").append(find("mesh"));
}

function colourOf(name) {
  return learners.length > COLOURS ? "all" : learners.findIndex((each) => each.name === name);
}

function drawChart() {
  const width = find("errors").clientWidth;
  if (!width || !isNew(find("errors"), [width, timeline, learners.length])) return;
  const picture = drawTimeline(timeline, width, colourOf);
  picture.onpointerover = ({ target }) => point(target.closest(".curve")?.dataset.name ?? "");
  picture.onpointerleave = () => point("");
  find("errors-picture").replaceChildren(picture);
  point(pointed);
}

/** Emphasises the curves of one device. */
function point(name) {
  pointed = name;
  find("errors").classList.toggle("pointing", name !== "");
  for (const each of find("together").querySelectorAll(".curve, tbody tr")) each.classList.toggle("pointed", each.dataset.name === name);
}

function drawTable() {
  const newest = new Map(timeline.curves.map(({ name, points }) => [name, points.findLast(([, together]) => together !== null)]));
  find("learnt").hidden = !newest.size;
  find("learnt").classList.toggle("no-cases", learners.every(({ gain }) => describeLearnt(gain) === NONE));
  arrange(find("learnt-rows"), listed.map((device) => {
    const { name, gain } = device;
    if (!rows.has(name)) rows.set(name, makeRow(name));
    const row = rows.get(name);
    const [, together = null, alone = null] = newest.get(name) ?? [];
    const result = !device.is_current ? SILENT : timeline.tested_on ? compare(together, alone) : gain ?? UNKNOWN;
    const staysUnknown = timeline.has_ended && !timeline.tested_on && result.outcome === UNKNOWN.outcome;
    const reason = gain?.estimate ?? "not measured";
    const texts = [writeError(together, timeline.unit), writeError(alone, timeline.unit), describeLearnt(gain)];
    row.querySelectorAll(".number, .cases").forEach((cell, place) => setText(cell, texts[place]));
    row.querySelector(".verdict").replaceChildren(staysUnknown ? reason : result.summary, html("span", {}, describeRows(result)));
    row.lastChild.classList.toggle("none", texts.at(-1) === NONE);
    Object.assign(row.dataset, { colour: colourOf(name), outcome: result.outcome });
    return row;
  }));
  const lengths = [...find("learnt-rows").querySelectorAll(".number")].map((cell) => cell.textContent.length);
  find("learnt").style.setProperty("--number", `${DIGIT_REM * Math.max(0, ...lengths)}rem`);
  setText(find("learnt-model"), timeline.tested_on ? "Shared" : "Together");
  setText(find("learnt-note"), timeline.tested_on ? TESTED : learners.some(({ gain }) => gain?.counted && !namesIn(gain).length) ? UNNAMED : "");
}

function describeRows({ outcome, rows: count }) {
  if (!count) return "";
  const counted = `${count.toLocaleString("en")} ${count === 1 ? "row" : "rows"}`;
  return outcome === UNKNOWN.outcome ? ` (${counted})` : ` on ${counted}`;
}

/** The gain in the test of a demo. */
function compare(together, alone) {
  if (!alone) return UNKNOWN;
  const saving = 1 - together / alone;
  if (Math.abs(saving) <= NEGLIGIBLE) return { outcome: "same", summary: "about the same" };
  const outcome = saving > 0 ? "less" : "more";
  return { outcome, summary: `${percent(Math.abs(saving))} ${outcome} error` };
}

function makeRow(name) {
  const [enter, leave] = [() => point(name), () => point("")];
  return html(
    "tr", { role: "row", "data-name": name, onpointerenter: enter, onfocusin: enter, onpointerleave: leave, onfocusout: leave },
    html("th", { role: "rowheader", scope: "row" }, html("a", { href: addressOf(name) }, name)),
    ["number", "number quiet", "verdict", "cases"].map((kind) => html("td", { role: "cell", class: kind })),
  );
}

function namesIn(gain) {
  return gain ? [...gain.classes_from_others, ...gain.ranges_from_others] : [];
}

function describeLearnt(gain) {
  return namesIn(gain).join(", ") || gain?.counted || NONE;
}
