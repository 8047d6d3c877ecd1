// The form in which the owner teaches a true result, and the node's receipt for it.

import { rewordRefusal } from "./answer.js";
import { button, html, isNew, prose } from "./elements.js";
import { findMistake, makeTextField, readFields } from "./fields.js";
import { capitalise } from "./gain.js";
import { writeValues } from "./lessons.js";
import { call } from "./server.js";
import { clock, now } from "./words.js";

// More classes are suggested by the field instead.
const BUTTONS_MAX = 8;
// Begins the id of each lesson; see sources/taught.py.
const LESSON_ID = "gossipfl-page-";
const NOT_FOUND = 404;
const LOST = "The node has not replied. Teach the same again: it is stored only once.";

/** A result is for the readings of the form, or for those that the device has stored at a time. */
export class Teaching {
  values = [];
  isSending = false;
  // The lesson that has no receipt yet, as `content` and `id`. A retry has the same id, so the node stores it once.
  pending = null;

  /** readings: the `Readings` of the form.  onChange: is called when the node's lessons may have changed. */
  constructor(machine, readings, onChange) {
    Object.assign(this, { machine, readings, onChange });
    this.title = html("h3", {});
    this.classes = html("div", { class: "actions" });
    this.typed = html("div", { class: "fields" });
    this.submit = html("button", { type: "submit", class: "action main" }, "Teach");
    this.time = html("input", { name: "time", type: "datetime-local", step: 1 });
    this.zone = html("span", {});
    this.timeField = html("div", { class: "fields" }, html("label", { class: "wide" }, this.zone, this.time));
    const ontoggle = () => { if (!this.earlier.open) this.time.value = ""; };
    this.earlier = html("details", { ontoggle }, html("summary", {}, "It belongs to an earlier time instead"));
    this.receipt = html("div", { id: "receipt", role: "status", tabindex: -1 });
    const onsubmit = (event) => {
      event.preventDefault();
      this.teachTyped();
    };
    this.element = html("form", { id: "teach", novalidate: true, onsubmit }, this.title, this.classes, this.typed, this.earlier, this.receipt);
  }

  show({ targets, classes, has_classes, rows, has_log, takes_lessons, time_zone }) {
    if (!isNew(this, [targets, classes, has_classes, rows, has_log, takes_lessons, time_zone])) return;

    // A window of equal rows has never been measured, so it would be a false lesson.
    this.needsTime = rows > 1;
    this.element.hidden = !takes_lessons || (this.needsTime && !has_log);
    this.title.textContent = this.needsTime ? "Teach it a true result" : "Teach it the true result of these readings";
    this.zone.textContent = `time of the sample (${time_zone ?? "as on the device"})`;
    this.earlier.hidden = this.needsTime || !has_log;
    if (this.needsTime) this.title.after(this.timeField);
    else this.earlier.append(this.timeField);
    this.showChoices(targets, classes, has_classes);
  }

  /** hasClasses: null if the first lesson decides it. */
  showChoices(targets, classes, hasClasses) {
    const focused = document.activeElement;
    const hasButtons = targets.length === 1 && classes.length > 0 && classes.length <= BUTTONS_MAX;
    const buttons = (hasButtons ? classes.toSorted() : []).map((name) => button(name, () => this.teach({ [targets[0]]: name })));
    const focusedClass = this.classes.contains(focused) ? focused.textContent : null;
    this.classes.replaceChildren(...buttons);
    this.classes.hidden = !hasButtons;

    this.values = targets.map((name) => this.values.find((field) => field.name === name) ?? makeTextField(name, "text"));
    const labels = this.values.map((field) => {
      field.dataset.kind = hasClasses === null ? "text" : hasClasses ? "word" : "number";
      field.placeholder = hasClasses === null ? "class or number" : "";
      field.setAttribute("list", hasButtons ? "" : "known-classes");
      return html("label", {}, hasButtons ? "or a new class" : field.name, field);
    });
    const suggestions = html("datalist", { id: "known-classes" }, classes.map((value) => html("option", { value })));
    this.typed.replaceChildren(...labels, this.submit, suggestions);
    const kept = [...this.values, this.submit].find((each) => each === focused);
    (kept ?? buttons.find(({ textContent }) => textContent === focusedClass))?.focus({ preventScroll: true });
  }

  teachTyped() {
    const empty = this.values.find(({ value }) => !value.trim());
    const mistake = empty ? `Type the true ${empty.name}.` : findMistake(this.values);
    if (mistake) this.refuse(mistake);
    else this.teach(readFields(this.values));
  }

  async teach(value) {
    if (this.isSending) return;
    const { machine } = this;
    const time = this.time.value;
    const lacksTime = !time && (this.needsTime || this.earlier.open);
    const mistake = lacksTime ? "Give the whole time of the sample." : !time && this.readings.findMistake();
    if (mistake) {
      this.refuse(mistake);
      return;
    }
    const lesson = time ? { time, value } : { readings: this.readings.read(), value };
    const address = time ? { time, machine } : { id: this.idFor(lesson), machine };
    const reply = await this.send("learn", { ...lesson, ...address });
    if (reply.error) {
      this.refuse(reply.isLost ? LOST : rewordRefusal(reply.error));
      return;
    }
    this.pending = null;
    const values = writeValues(Object.values(value));
    const undo = button("Undo", () => this.withdraw("learn", { ...address, withdraw: true }, values, undo), "plain");
    // It tells the receipts of equal lessons apart.
    const stamp = html("span", { class: "more" }, clock(now(), true));
    const remarks = [reply.note, reply.ignored && `Not stored: ${reply.ignored.join(", ")}`].filter(Boolean);
    this.report(
      remarks.length ? "noted" : "stored",
      html("p", {}, "Stored ", html("strong", {}, values), ` for ${time ? "the readings of that time" : "these readings"}. `, stamp, " ", undo),
      ...remarks.map((text) => html("p", { class: "doubt" }, prose(`${capitalise(text)}.`))),
    );
  }

  /** A new definition can change the order of the fields between two tries. */
  idFor({ readings, value }) {
    const content = JSON.stringify([Object.entries(readings).sort(), value]);
    if (this.pending?.content !== content) this.pending = { content, id: LESSON_ID + crypto.getRandomValues(new BigUint64Array(1))[0] };
    return this.pending.id;
  }

  /** Withdraws a lesson of the list. */
  undo({ key, values }, control) {
    this.withdraw("undo", { key, machine: this.machine }, writeValues(values), control);
  }

  async withdraw(path, request, values, control) {
    if (this.isSending) return;
    const { error, status } = await this.send(path, request);
    // A lesson that is not found has been withdrawn before.
    if (!error || status === NOT_FOUND) this.report("stored", html("p", {}, "Withdrawn: ", html("strong", {}, values), ". The model no longer trains on it."));
    else this.report("failed", html("p", {}, prose(error), " ", control.closest("li") ? null : control));
    this.receipt.focus(); // the button is gone
  }

  /** One request is under way at a time, and the buttons show that. */
  async send(path, request) {
    const body = this.element.parentElement;
    this.isSending = true;
    body.classList.add("sending");
    const reply = await call(path, request);
    this.isSending = false;
    body.classList.remove("sending");
    this.onChange();
    return reply;
  }

  refuse(sentence) {
    this.report("failed", html("p", {}, prose(sentence)));
  }

  /** outcome: a class of the style sheet. */
  report(outcome, ...parts) {
    this.receipt.className = outcome;
    this.receipt.replaceChildren(...parts);
  }
}
