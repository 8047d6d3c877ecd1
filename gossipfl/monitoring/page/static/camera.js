// The cameras of a machine: the picture of an event, where it differs, and the words that name it.

import { arrange, button, html, isNew, setProse, setText } from "./elements.js";
import { NORMAL } from "./labels.js";
import { Picture, readPicture } from "./picture.js";
import { RegionForm } from "./region.js";
import { getPrivate, post } from "./server.js";
import { instant, now } from "./words.js";

// Milliseconds between two looks for new pictures, and after a refusal.
const LOOK_MS = 2000;
const REFUSED_MS = 30_000;
const WORDS_MAX = 8;
// Decoded pictures that are remembered for each camera.
const REMEMBERED = 12;
// Seconds after which the newest picture is not called "now".
const OLD_S = 120;

export class Cameras {
  all = new Map();
  // What the list of events has: each with `entry`, `title`, `tone`, and `stretch` for the form.
  events = [];
  words = [];
  // The start of the event that is shown: one that a person has chosen, or one that has begun since.
  chosen = null;

  /** form: a `LabelForm`.  onNews: is called when other pictures are kept.  signal: ends it. */
  constructor(name, form, { onNews, signal }) {
    Object.assign(this, { name, form, onNews, signal });
    this.list = html("div", {});
    this.note = html("p", { class: "more" });
    this.element = html("section", { class: "cameras", "aria-label": "Cameras", hidden: true }, this.list, this.note);
    this.follow();
  }

  async follow() {
    while (!this.signal.aborted) {
      const isRead = (document.hidden && this.all.size) || await this.read();
      await new Promise((done) => { setTimeout(done, isRead || this.all.size ? LOOK_MS : REFUSED_MS); });
    }
  }

  async read() {
    const { found, sentence } = await getPrivate("cameras", { name: this.name });
    setProse(this.note, found ? found.problem : `No pictures. ${sentence}`);
    this.element.hidden = found?.cameras.length === 0;
    if (!found) return false;
    this.all = new Map(found.cameras.map((each) => [each.name, Object.assign(this.all.get(each.name) ?? new Camera(this), each)]));
    arrange(this.list, [...this.all.values()].map(({ element }) => element));
    if (isNew(this, found.cameras.map(({ kept_ms }) => kept_ms))) this.onNews();
    await this.draw();
    return true;
  }

  /** Takes new `events` or `words`. */
  set(news) {
    Object.assign(this, news);
    this.draw();
  }

  choose(entry) {
    for (const each of this.all.values()) each.view = "Event";
    this.set({ chosen: entry.since_s, isAutomatic: false });
  }

  draw() {
    const pictured = this.events.filter(({ entry }) => this.timeOf(entry));
    const present = pictured.find(({ entry }) => entry.until_s === null);
    // An event that begins or ends replaces what was shown, but not while a person names that.
    if (present?.entry.since_s !== this.present_s && !this.form.stretch) {
      this.present_s = present?.entry.since_s;
      if (present || this.isAutomatic) [this.chosen, this.isAutomatic] = [this.present_s, true];
    }
    const event = pictured.find(({ entry }) => entry.since_s === this.chosen);
    return Promise.all([...this.all.values()].map((camera) => camera.draw(event)));
  }

  /** The time of the picture that stands for an event or a label in the list, or undefined. */
  timeOf(entry) {
    return [...this.all.values()].map((camera) => camera.timeOf(entry)).find(Boolean);
  }

  /** A small picture for the list, or null. */
  thumbnail(entry) {
    const camera = [...this.all.values()].find((each) => each.timeOf(entry));
    if (!camera) return null;
    const picture = new Picture();
    camera.readKept(camera.timeOf(entry)).then((found) => found && picture.show(found.bitmap, found.region, found.marks, "Show its picture"));
    const onclick = () => {
      this.choose(entry);
      this.element.scrollIntoView({ block: "nearest" });
    };
    return html("button", { type: "button", class: "thumbnail", onclick }, picture.element);
  }
}

/** It also has the fields of its entry in `/cameras`. */
class Camera {
  view = "Event";
  remembered = new Map();
  picture = new Picture();

  constructor(cameras) {
    this.cameras = cameras;
    this.framing = new RegionForm(this.picture, {
      save: (region) => post("region", { name: cameras.name, camera: this.name, region: region.join() }),
      onClose: (sentence) => {
        setText(this.answer, sentence);
        this.side.hidden = false;
        this.opener.focus({ preventScroll: true });
        cameras.read();
      },
    });
    this.views = ["Event", "Usual", "Now"].map((view) => html("button", { type: "button", onclick: () => this.look(view) }, view));
    this.switch = html("div", { class: "group", role: "group", "aria-label": "Picture" }, this.views);
    [this.title, this.when, this.says] = [html("h4", {}), html("p", { class: "more" }), html("p", { class: "more" })];
    this.words = html("div", { class: "words", role: "group", "aria-label": "Name it" });
    this.answer = html("p", { role: "status" });
    this.opener = button("Choose the region…", () => {
      this.side.hidden = true;
      this.framing.open(this.region);
      this.look("Now");
    }, "plain");
    this.side = html("div", {}, this.switch, this.title, this.when, this.says, this.words, this.answer, this.opener);
    this.element = html("div", { class: "camera" }, this.picture.element, this.side, this.framing.element);
  }

  look(view) {
    this.view = view;
    this.cameras.draw();
  }

  /** A row's time is its end, so the first row of an event can have an earlier picture. */
  timeOf({ since_s, until_s }) {
    return this.kept_ms.find((each) => since_s - this.row_s < each / 1000 && each / 1000 <= (until_s ?? Infinity));
  }

  readKept(time_ms) {
    const { remembered } = this;
    if (!remembered.has(time_ms)) {
      const reading = readPicture(this.cameras.name, this.name, time_ms);
      remembered.set(time_ms, reading);
      reading.then((found) => found ?? remembered.delete(time_ms));
      if (remembered.size > REMEMBERED) remembered.delete(remembered.keys().next().value);
    }
    return remembered.get(time_ms);
  }

  readNewest() {
    if (this.newest?.time_s !== this.newest_s) {
      this.newest = { time_s: this.newest_s, reading: this.newest_s && readPicture(this.cameras.name, this.name) };
    }
    return this.newest.reading;
  }

  async draw(event) {
    const time_ms = event && this.timeOf(event.entry);
    if (time_ms && time_ms !== this.event_ms) this.view = "Event";
    this.event_ms = time_ms;
    const turn = this.turn = {};
    const kept = time_ms ? await this.readKept(time_ms) : null;
    const view = !kept || this.framing.region ? "Now" : this.view;
    const shown = view === "Now" ? await this.readNewest() : view === "Usual" ? kept.usual ?? kept : kept;
    if (turn !== this.turn) return;
    this.switch.hidden = !kept;
    this.views[1].hidden = !kept?.usual;
    for (const each of this.views) each.setAttribute("aria-pressed", each.textContent === view);
    this.picture.element.hidden = this.opener.hidden = !shown;
    this.describe(view, shown, event, kept);
    this.offerWords(view === "Now" ? null : event);
    if (!shown) return;
    const region = view === "Now" ? this.framing.region ?? this.region : shown.region;
    this.picture.show(shown.bitmap, region, view === "Now" ? [] : kept.marks, `${this.title.textContent}. ${this.says.textContent}`);
    Object.assign(this.element.dataset, { view, tone: view === "Event" ? event.tone : "curve" });
  }

  describe(view, shown, event, kept) {
    const newest = !shown ? "No picture yet" : now() - shown.time_s > OLD_S ? "The last picture" : "Now";
    setText(this.title, { Event: event?.title, Usual: "The usual scene", Now: newest }[view]);
    setText(this.when, [this.name.replace(/[\W_]+$/, ""), shown && instant(shown.time_s, true)].filter(Boolean).join(" · "));
    const isFramed = view === "Event" && Math.abs(event.entry.since_s - this.changed_s) <= 3 * this.row_s;
    setText(this.says, view === "Now" ? (this.region ? "The device reads the bright part." : "")
      : view === "Usual" ? "The marks are those of the event."
      : isFramed ? "It began when the region was changed. If the scene is as usual, call it normal."
      : !kept.usual ? "The device had no usual picture to compare it with."
      : kept.marks.length ? "The marks show where it differs from the usual scene." : "No part of it differs clearly from the usual scene.");
  }

  /** One click names the event. */
  offerWords(event) {
    const { form, words } = this.cameras;
    const stretch = event?.stretch;
    if (!isNew(this, [stretch?.since_s, stretch?.until_s, stretch?.number, stretch?.word, words])) return;
    const name = (word) => {
      this.cameras.choose(event.entry);
      form.close();
      form.send(stretch.number === undefined ? "label" : "correct", stretch.number === undefined ? { ...stretch, word } : { number: stretch.number, word });
    };
    const known = [...words.filter((word) => word !== NORMAL).slice(0, WORDS_MAX), ...(stretch?.rule ? [] : [NORMAL])];
    const others = known.filter((word) => stretch?.number === undefined || word !== stretch.word);
    this.words.replaceChildren(...(event ? [
      ...others.map((word) => button(word === NORMAL ? "This was normal" : word, () => name(word), "word")),
      button(words.length ? "Another word…" : "Name it…", () => form.open(stretch), words.length ? "word" : "word main"),
    ] : []));
  }
}
