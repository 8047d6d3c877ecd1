// The device of the chosen machine: sensors, quality and journal. They are folded away if there is more to see.

import { deviceOf } from "./address.js";
import { find, html, isNew, prose, setText } from "./elements.js";
import { capitalise, showGain } from "./gain.js";
import { showSensors } from "./sensors.js";
import { get } from "./server.js";
import { deviceActions } from "./steering.js";
import { drawTrend } from "./trend.js";
import { NONE, ago, bytes, clock, day, moment, percent, seen } from "./words.js";

// Seconds between two requests for the journal of the same device.
const JOURNAL_S = 15;
let shown = null;

/** Shows the device of a machine, or with null hides the fold. */
export function showDevice(device) {
  find("details").hidden = device === null;
  showGain(device && device.is_current ? device.gain : null);
  find("quick-layer").hidden = !device?.quick_layer;
  if (device?.quick_layer) setText(find("quick-layer"), `${capitalise(device.quick_layer)}.`);
  if (device === null) {
    shown = null;
    return;
  }
  if (shown?.name !== deviceOf(device)) {
    shown = new Panel(deviceOf(device));
    find("facts").replaceChildren(...shown.parts);
    find("details").open = !device.predictions.length;
  }
  setText(find("details").firstElementChild, `${device.sources.length ? "Sensors, learning" : "Learning"} and journal`);
  shown.show(device);
}

class Panel {
  constructor(name) {
    this.name = name;
    this.readAt = -Infinity;
    this.state = html("p", { class: "state" });
    this.quality = html("div", { class: "measure" });
    this.sensors = html("div", { class: "sensors" });
    this.facts = html("dl", {});
    this.journal = html("div", { class: "journal" }, html("p", { class: "quiet" }, "Loading…"));
    this.parts = [
      this.state, this.sensors, this.quality, this.facts,
      html("h3", {}, "Journal"), this.journal,
      deviceActions(name),
    ].filter((part) => part);
  }

  show(device) {
    this.state.dataset.condition = device.condition;
    const heard = seen(device);
    setText(this.state, `${this.name}: ${device.condition}${heard === "now" ? "" : `, last seen ${heard}`}`);
    this.state.title = device.was_seen ? moment(device.heard_s) : "";
    this.sensors.replaceChildren(...showSensors(device));
    if (isNew(this, { ...device, sensors: null })) this.showContent(device);
    if (performance.now() / 1000 - this.readAt > JOURNAL_S) this.readJournal();
  }

  showContent(device) {
    const [text, meaning] = device.score;
    this.quality.replaceChildren(
      html("p", {}, html("strong", {}, text || NONE), ` ${meaning || "not evaluated yet"}`),
      device.trend.length > 1 ? drawTrend(device.trend, 360, 80, `Trend of the ${meaning}`) : "",
    );
    this.quality.hidden = device.condition === "serving" && !text;
    this.facts.replaceChildren(...facts(device).flatMap(([name, value]) => [html("dt", {}, name), html("dd", {}, value)]));
  }

  async readJournal() {
    this.readAt = performance.now() / 1000;
    const { found } = await get("notes", { name: this.name });
    if (found) showNotes(this.journal, found);
    else if (!this.journal.content) setText(this.journal.firstChild, "The journal cannot be read now.");
  }
}

/** What is known about the device, as pairs of a name and a text. */
function facts(device) {
  const drift = device.drift === null ? null : percent(device.drift);
  return [
    ["Role", device.roles.join(", ")],
    ["Newest reading", device.reading_s === null ? null : ago(device.reading_s)],
    ["Drift of readings", drift && device.drift_feature ? `${drift}, most in ${device.drift_feature}` : drift],
    ["Weakest class", device.weakest_share === null ? null : `${percent(device.weakest_share)} recognised`],
    ["Training rounds", device.rounds?.toLocaleString("en")],
    ["Model exchanges", device.exchanges?.toLocaleString("en")],
    ["Sent", device.sent_bytes === null ? null : bytes(device.sent_bytes)],
    ["Received", device.received_bytes === null ? null : bytes(device.received_bytes)],
    ["Battery", device.battery === null ? null : percent(device.battery)],
    ["Free disk", device.disk_free_bytes === null ? null : bytes(device.disk_free_bytes)],
    ["Releases", device.release_state && capitalise(device.release_state)],
    ["Version", device.version],
    ["Certificate lasts", device.certificate_left],
  ].filter(([, value]) => value !== null && value !== undefined && value !== "");
}

/** The newest first, with a title for each day. */
function showNotes(element, notes) {
  if (!isNew(element, notes)) return;
  const parts = [];
  let last = null;
  for (const note of [...notes].reverse()) {
    if (note.day !== last) parts.push(html("h4", {}, day(note.last_s)), html("ul", {}));
    last = note.day;
    parts.at(-1).append(describe(note));
  }
  element.replaceChildren(...(parts.length ? parts : [html("p", { class: "quiet" }, "Nothing has been noted.")]));
}

function describe(note) {
  const more = note.remark && ` (${note.remark})`;
  return html(
    "li", { class: note.is_problem ? "problem" : null },
    html("time", { datetime: new Date(note.last_s * 1000).toISOString() }, clock(note.last_s)),
    html("span", {}, prose(note.text + more), note.is_problem && note.advice ? html("em", {}, prose(note.advice)) : null),
  );
}
