// The events and labels of one machine: as a list, and as stretches for its curves.

import { linkTo } from "./address.js";
import { arrange, button, html, prose, setText } from "./elements.js";
import { NORMAL } from "./labels.js";
import { isUnusual, stuckAt } from "./prediction.js";
import { get, offers } from "./server.js";
import { duration, instant, keepUnits, now, period, since } from "./words.js";

// Entries that the list has at first, and that each request for more adds.
const SHOWN = 5;
const MORE = 20;
// Seconds between two requests for the labels. Others can give some, too.
const LABELS_S = 10;
// A label lasts at most 31 days. One of an older change has this many seconds, so that it can grow.
const NAMED_MAX_S = 28 * 86_400;

/** What is wrong with a machine now, as a stretch, or null. */
export function presentEvent({ predictions, fault, alarms }) {
  const unusual = predictions.find(isUnusual);
  const times_s = [unusual?.since_s, fault?.since_s].filter(Boolean);
  if (!unusual && !fault && !alarms.length) return null;
  const since_s = Math.min(...(times_s.length ? times_s : alarms.map((each) => each.since_s)));
  return { since_s: Number.isFinite(since_s) ? since_s : null, until_s: null, column: unusual?.column ?? "" };
}

/** The stretches in which limits had an alarm. */
export function alarmsOf(limits) {
  return limits.flatMap(({ rule, column, alarms, records, texts }) => alarms.map(([since_s, until_s], place) => (
    { rule, column, since_s, until_s, record: records[place] ?? null, course: texts[place] }
  )));
}

export class Events {
  labels = [];
  episodes = [];
  faults = [];
  alarms = [];
  count = SHOWN;
  rows = new Map();
  readAt = -Infinity;

  /** form: a `LabelForm`.  curves: null on the page of a viewer.  cameras: null without one. */
  constructor(name, form, curves, cameras) {
    Object.assign(this, { name, form, curves, cameras });
    this.list = html("ul", {});
    this.note = html("p", { class: "more" });
    this.rest = button("Show earlier ones", () => {
      this.count += MORE;
      this.draw();
    }, "plain");
    const earlier = () => form.open({ since_s: now() - 3600, until_s: now() });
    this.parts = [
      html("h3", {}, curves ? "Events and labels" : "Past alarms and labels"), this.list, this.note, this.rest,
      !curves && offers("labels") ? button("Label an earlier time…", earlier, "plain") : "",
    ];
    this.draw();
  }

  follow(device) {
    this.device = device;
    if (!this.curves && device.ended_alarms !== this.ended) {
      this.ended = device.ended_alarms;
      this.alarms = this.ended.map((each) => ({ ...each, column: "", record: null }));
      this.draw();
    }
    if (performance.now() / 1000 - this.readAt > LABELS_S) this.read();
  }

  async read() {
    if (!offers("labels")) return;
    const asked = performance.now() / 1000;
    this.readAt = asked;
    const { found, sentence } = await get("labels", { name: this.name });
    if (asked < this.answeredAt) return;
    [this.answeredAt, this.labels, this.failure] = [asked, found ?? this.labels, sentence];
    this.draw();
  }

  /** Takes an answer of `/curves`. */
  receive({ episodes, faults, limits }) {
    Object.assign(this, { episodes, faults, alarms: alarmsOf(limits) });
    this.draw();
  }

  draw() {
    const { labels, episodes, faults, alarms } = this;
    // A label stands for the events that it covers.
    const open = episodes.filter((each) => !labels.some((label) => covers(label, each)));
    const entries = [...labels, ...open, ...alarms, ...faults.filter((fault) => ![...labels, ...episodes].some((each) => overlap(each, fault) >= 0))]
      .sort((a, b) => isPresent(b) - isPresent(a) || b.since_s - a.since_s);
    const known = this.rows;
    const listed = entries.slice(0, this.count).map((entry) => {
      const fault = episodes.includes(entry) ? faults.findLast((each) => overlap(each, entry) >= 0) : null;
      return { entry, fault, stretch: toName(entry), ...headline(entry, fault) };
    });
    this.rows = new Map(listed.map((each) => {
      const key = JSON.stringify([each.entry, each.fault, this.cameras?.timeOf(each.entry)]);
      return [key, known.get(key) ?? this.describe(each)];
    }));
    this.cameras?.set({ events: listed });
    arrange(this.list, [...this.rows.values()]);
    this.rest.hidden = entries.length <= this.count;
    setText(this.note, this.failure ?? (entries.length ? "" : "None so far."));
    const stretch = (tone, text) => (each) => ({
      ...each, tone, text: text(each), isShaded: entries.includes(each), choose: () => offers("labels") && this.form.open(toName(each)),
    });
    this.curves?.setStretches([
      ...[...episodes, ...alarms].map(stretch("bad", nameEvent)),
      ...faults.map(stretch("warn", nameFault)),
      ...labels.map(stretch("serving", ({ word }) => word)),
    ]);
  }

  describe({ entry, title, tone }) {
    const { since_s, until_s, column, unit, numbers: [measured, expected] = [], is_increase, is_lasting, unused } = entry;
    // An event that lasts has a way only if its sensor is stuck. It is no change yet.
    const way = until_s === null ? "" : entry.way;
    const isStuck = entry.way === "frozen";
    const sequel = isStuck ? "counts as missing until its reading moves" : "taken as the new level";
    const amount = measured && `${measured}${unit && `\u00a0${unit}`}`;
    const detail = entry.rule ? entry.course && keepUnits(entry.course)
      : isStuck ? stuckAt(amount, is_increase)
      : expected && `${way ? "at first" : column}: ${is_increase ? `added ${amount} in one row, expected ${expected}` : `expected ${expected}, was ${amount}`}`;
    const isLabel = "number" in entry;
    // The end of a change is not known, only that of its alarm.
    const times = way ? `${is_lasting ? "began" : "for a day or more, from"} ${instant(since_s)}${is_lasting ? ` · ${sequel}, no more alarms` : ""}`
      : until_s === null ? `since ${instant(since_s)}`
      : period(since_s, until_s) + (until_s - since_s >= 1 ? ` · ${duration(until_s - since_s)}` : "");
    const link = this.curves ? null : linkTo(this.device, entry);
    const show = () => {
      this.curves.lookAt(toName(entry));
      this.cameras?.choose(entry);
      this.curves.element.scrollIntoView({ block: "nearest" });
    };
    const name = () => {
      this.curves?.lookAt(toName(entry));
      this.cameras?.choose(entry);
      this.form.open(toName(entry));
    };
    const verb = is_lasting ? "is" : "was";
    const actions = isLabel
      ? [button("Correct", name, "plain"), button("Withdraw", () => this.form.withdraw(entry), "plain")]
      : [entry.rule ? null : button(`This ${verb} normal`, () => this.form.accept(entry), "plain"), button(`This ${verb} …`, name, "plain")];
    return html(
      "li", { "data-tone": tone },
      this.cameras?.thumbnail(entry),
      this.curves ? html("button", { type: "button", class: "title", title: "Show its curves", onclick: show }, title)
        : html(link ? "a" : "span", { class: "title", href: link }, title),
      html("p", { class: "more" }, isLabel ? "label · " : "", times),
      detail ? html("p", { class: "more" }, detail) : null,
      unused ? html("p", { class: "unused" }, prose(unused)) : null,
      offers("labels") ? html("p", { class: "answers" }, actions) : null,
    );
  }
}

/** fault: the one that was recognised in this event, if any. */
function headline(entry, fault) {
  const way = entry.until_s === null ? "" : entry.way;
  if ("number" in entry) return { title: entry.word, tone: entry.word === NORMAL ? "good" : "serving" };
  if (entry.column === undefined) return { title: nameFault(entry), tone: "warn" };
  return { title: fault && !way ? nameFault(fault) : nameEvent(entry), tone: fault || way ? "warn" : "bad" };
}

/** Whether an event, an alarm or a change still lasts. Those come first in the list. */
function isPresent({ until_s, is_lasting }) {
  return until_s === null || Boolean(is_lasting);
}

/** A change that lasts is named up to now, and not only up to the end of its alarm. */
function toName(entry) {
  return entry.is_lasting ? { since_s: Math.max(entry.since_s, now() - NAMED_MAX_S), until_s: null } : entry;
}

function nameEvent({ rule, column, is_finding, text, is_lasting, since_s }) {
  if (text) return is_lasting ? `${text} since ${since(since_s)}` : text;
  return rule ? `alarm “${rule}”` : is_finding ? column : `unusual ${column}`;
}

function nameFault({ word, is_sure }) {
  return is_sure ? word : `looks like ${word}`;
}

/** Seconds that two stretches share. Negative if they do not meet. */
function overlap(one, other) {
  return Math.min(one.until_s ?? now(), other.until_s ?? now()) - Math.max(one.since_s, other.since_s);
}

function covers(label, episode) {
  return overlap(label, episode) >= ((episode.until_s ?? now()) - episode.since_s) / 2;
}
