// The form in which a person names a stretch of a machine, and the answers of the device.

import { button, html, isNew, prose, setText } from "./elements.js";
import { offers, post } from "./server.js";
import { now } from "./words.js";

export const NORMAL = "normal";
// Known words that get a button. Typing finds the others.
const WORDS_MAX = 8;
// Seconds of a stretch below which its times have seconds.
const SHORT_S = 600;

/** It is built once and only hidden, so no update of the page touches what is being typed. */
export class LabelForm {
  // `since_s`, and `until_s` or null for now. With a `number`, it is a label that is corrected.
  stretch = null;
  known = [];

  /** onMove: gets the stretch, or null.  onChange: is called after labels have changed.  onZoom: null without curves. */
  constructor(name, { onMove, onChange, onZoom }) {
    Object.assign(this, { name, onMove, onChange });
    const time = (key) => html("input", { type: "datetime-local", name: key, oninput: ({ target }) => this.edit(key, target) });
    [this.since, this.until] = [time("since_s"), time("until_s")];
    this.word = html("input", {
      name: "word", autocomplete: "off", autocapitalize: "none", enterkeyhint: "done", placeholder: "a new word", "aria-label": "This was",
      oninput: () => this.showWords(),
    });
    this.title = html("h3", {});
    this.words = html("div", { class: "words" });
    this.fields = html(
      "fieldset", {},
      html(
        "div", { class: "times" }, this.title, html("label", {}, html("span", {}, "From"), this.since), html("label", {}, html("span", {}, "Until"), this.until),
        onZoom && button("Zoom in", () => onZoom(this.stretch), "plain"),
      ),
      html("div", { class: "naming" }, this.words, html("div", {}, this.word, html("button", { class: "action main" }, "Save"))),
    );
    this.answer = html("p", { class: "answer", role: "status" });
    this.element = html(
      "form",
      {
        id: "label", hidden: true, novalidate: true, "aria-label": `Label for ${name}`,
        onsubmit: (event) => {
          event.preventDefault();
          this.save(this.word.value.trim());
        },
      },
      this.fields, this.answer, html("button", { type: "button", class: "close", "aria-label": "Close", onclick: () => this.close() }, "×"),
    );
  }

  setWords(words) {
    this.known = words;
    this.showWords();
  }

  showWords() {
    const typed = this.word.value === this.stretch?.word ? "" : this.word.value.trim().toLowerCase();
    const fitting = this.known.filter((word) => word !== NORMAL && word.toLowerCase().includes(typed));
    const words = [NORMAL, ...fitting.slice(0, WORDS_MAX)];
    if (!isNew(this.words, words)) return;
    this.words.replaceChildren(...words.map((word) => button(word === NORMAL ? "This was normal" : word, () => this.save(word), "word")));
  }

  /** Opens it for an event or a label. */
  open({ since_s, until_s, number, word }) {
    this.opener = document.activeElement;
    this.word.value = number === undefined ? "" : word;
    this.stretch = { number, word };
    this.move({ since_s, until_s });
    // On a phone, the keyboard would cover the curves and the known words.
    if (!matchMedia("(pointer: coarse)").matches) this.word.focus({ preventScroll: true });
    this.element.scrollIntoView({ block: "nearest" });
  }

  /** Gives it other times, and keeps the word. */
  move({ since_s, until_s }) {
    this.stretch = { ...this.stretch, since_s, until_s };
    const hasSeconds = (until_s ?? now()) - since_s < SHORT_S;
    for (const [input, time_s] of [[this.since, since_s], [this.until, until_s ?? now()]]) {
      input.step = hasSeconds ? 1 : 60;
      input.value = new Date(1000 * time_s - 60_000 * new Date(1000 * time_s).getTimezoneOffset()).toISOString().slice(0, hasSeconds ? 19 : 16);
    }
    setText(this.title, this.stretch.number === undefined ? "This was …" : "Correct the label");
    this.fields.hidden = false;
    this.tell("");
    this.showWords();
    this.onMove(this.stretch);
  }

  /** A time that is not edited keeps its exact value, also in the hour that a night in autumn has twice. */
  edit(key, input) {
    this.stretch[key] = new Date(input.value) / 1000;
    if (this.hasTimes()) this.onMove(this.stretch);
  }

  hasTimes() {
    const { since_s, until_s } = this.stretch;
    return since_s > 0 && (until_s === null || since_s <= until_s);
  }

  close() {
    const hadFocus = this.element.contains(document.activeElement);
    this.stretch = null;
    this.word.value = "";
    this.element.hidden = true;
    this.onMove(null);
    if (hadFocus) this.opener?.focus({ preventScroll: true });
  }

  tell(sentence, isDone = true, ...more) {
    this.element.hidden = false;
    this.answer.replaceChildren(...(sentence ? [html("span", {}, prose(sentence)), ...more] : []));
    this.answer.classList.toggle("failed", !isDone);
  }

  save(word) {
    if (!word) this.tell("Type a word, or choose one.", false);
    else if (!this.hasTimes()) this.tell("Give two whole times, of which the first is the earlier one.", false);
    else this.send(this.stretch.number === undefined ? "label" : "correct", { ...this.stretch, word });
  }

  /** event: without one, the latest of the machine. */
  accept(event = {}) {
    this.close();
    this.send(offers("labels") ? "label" : "normal", { since_s: event.since_s, until_s: event.until_s, word: NORMAL });
  }

  withdraw(label) {
    this.close();
    this.send("withdraw", { number: label.number }, button("Undo", () => this.send("label", label), "plain"));
  }

  /** After a failure the form stays as it is, so nothing has to be typed again. */
  async send(path, { word, number, since_s, until_s }, ...more) {
    if (this.fields.disabled) return;
    this.fields.disabled = true;
    this.fields.hidden = !this.stretch;
    this.tell("Saving…");
    const { isDone, sentence } = await post(path, { name: this.name, word, number, since: since_s, until: until_s });
    this.fields.disabled = false;
    if (isDone) this.close();
    this.fields.hidden = !this.stretch;
    this.tell(sentence, isDone, ...(isDone ? more : []));
    this.element.scrollIntoView({ block: "nearest" });
    this.onChange();
  }
}
