// The fields in which the owner types readings and results.

import { button, fold, html, isNew } from "./elements.js";
import { taughtTimes } from "./words.js";

const DECIMAL = /^[-+]?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i;
// In 1,500 the comma can also separate thousands.
const AMBIGUOUS = /^[-+]?[1-9]\d{0,2},\d{3}$/;
// Characters of a name or a text that the node accepts.
const TEXT_MAX = 128;

/** kind: "number", "word", or "text" for a field that takes both a number and a word. */
export function makeTextField(name, kind, value = null) {
  // A field of the type "number" drops keys silently, so that 3,5 becomes 35.
  return html("input", { name, type: "text", autocomplete: "off", autocapitalize: "none", maxlength: TEXT_MAX, "data-kind": kind, value });
}

/** The values of fields by their names. `findMistake` must have accepted them. */
export function readFields(fields) {
  return Object.fromEntries(fields.map((field) => [field.name, readField(field)]));
}

function readField(field) {
  const text = field.value.trim();
  if (!text) return null;
  return isNumber(field) ? Number(text.replace(",", ".")) : text;
}

function isNumber({ dataset: { kind }, value }) {
  return kind === "number" || (kind === "text" && DECIMAL.test(value.trim()));
}

/** A sentence about the first field whose text is not clearly one number, or "". */
export function findMistake(fields) {
  for (const field of fields) {
    const text = field.value.trim();
    if (!text || !isNumber(field)) continue;
    if (AMBIGUOUS.test(text)) return `${field.name}: “${text}” can mean two numbers. Write ${text.replace(",", "")} or ${text.replace(",", ".")}.`;
    if (!DECIMAL.test(text) || !Number.isFinite(readField(field))) return `${field.name}: “${text}” is not a number such as 1234.5.`;
  }
  return "";
}

/** A field for each reading that the node knows, and for those that the owner names. */
export class Readings {
  known = [];
  // Each has a field for the `name` and one for the `value`, in a `row`.
  added = [];

  constructor(onChange) {
    this.list = html("div", {});
    this.addedList = html("div", {});
    this.adder = button("+ Add a reading", () => this.add().focus(), "plain");
    this.hint = html("p", { class: "more" });
    this.element = html("div", { id: "readings", oninput: onChange }, this.list, this.addedList, this.adder, this.hint);
  }

  /** What the owner has typed stays when the node's readings change. */
  show({ inputs, rows, takes_new_readings, lessons }) {
    this.newest = new Map(lessons[0]?.readings);
    for (const { name, kind } of inputs) if (kind === "time") taughtTimes.add(name);
    this.adder.hidden = !takes_new_readings;
    const sentences = [inputs.length ? "An empty reading counts as missing." : "Name what you measure, and type its present value."];
    if (rows > 1) sentences.push(`The model sees these readings in each of its ${rows} rows.`);
    this.hint.textContent = sentences.join(" ");

    if (isNew(this, inputs.map(({ name, kind, unit, values }) => [name, kind, unit, values]))) this.rebuild(inputs);
    if (takes_new_readings && !inputs.length && !this.added.length) this.add();
  }

  rebuild(inputs) {
    const former = new Map(this.fields().map((field) => [field.name, field]));
    const focused = document.activeElement;
    const isUnfolded = this.list.querySelector("details")?.open ?? false;
    // Fields stay in their places. Of new ones, the most important comes first.
    const names = [...former.keys()];
    const placeOf = ({ name }) => (former.has(name) ? names.indexOf(name) : names.length);
    const sorted = inputs.toSorted((first, second) => placeOf(first) - placeOf(second) || second.importance - first.importance);
    // Only a blank form gets the model's examples. Beside typed readings, an empty one means that it is missing.
    const isBlank = this.fields().every(({ value }) => !value);
    // Undo can take away the only lesson with a reading.
    const dropped = this.known.filter((field) => field.value && !this.adder.hidden && !inputs.some(({ name }) => name === field.name));
    for (const field of dropped) this.add(field);
    this.known = sorted.map((input) => this.makeField(input, isBlank ? null : former.get(input.name)));
    const labels = sorted.map((input, place) => html("label", {}, titleOf(input), this.known[place]));
    this.list.replaceChildren(...fold(labels, "inputs", (part) => html("div", { class: "fields" }, part)));
    this.list.querySelector("details")?.toggleAttribute("open", isUnfolded);
    for (const { row, value } of this.added) {
      if (inputs.some(({ name }) => name === value.name)) row.remove();
    }
    this.added = this.added.filter(({ row }) => row.parentElement);
    this.known.find(({ name }) => former.get(name) === focused)?.focus({ preventScroll: true });
  }

  /** The node reads texts such as "6 °C", "7:30" and "open".  former: the field that it replaces, if there is one. */
  makeField({ name, kind, values = [], example }, former) {
    if (former instanceof HTMLInputElement) return former;
    const textKind = kind === "category" ? "word" : "text";
    // A switch keeps the owner's words, such as "open".
    if (kind === "flag" && !former && typeof this.newest.get(name) === "string") return makeTextField(name, textKind, this.newest.get(name));
    if (kind === "flag") [values, example] = [["off", "on"], example ? "on" : "off"];
    const value = former?.value ?? example;
    if (!values.length || (value && !values.includes(value))) return makeTextField(name, textKind, value);
    const choice = html("select", { name }, ["", ...values].map((each) => html("option", { value: each, selected: each === value }, each)));
    if (this.adder.hidden) return choice;
    const other = html("option", { value: "" }, "another…");
    choice.append(other);
    choice.addEventListener("change", () => {
      if (!other.selected) return;
      const field = makeTextField(name, "word");
      this.known[this.known.indexOf(choice)] = field;
      choice.replaceWith(field);
      field.focus();
    });
    return choice;
  }

  /** Returns the field for the name of the new reading. */
  add(value = makeTextField("", "text")) {
    const name = makeTextField(null, "word", value.name);
    name.placeholder = "such as air";
    name.addEventListener("input", () => { value.name = name.value.trim(); });
    const row = html("div", { class: "fields added" }, html("label", {}, "name of the reading", name), html("label", {}, "its value", value));
    this.added.push({ row, value });
    this.addedList.append(row);
    return name;
  }

  fields() {
    return [...this.known, ...this.added.map(({ value }) => value).filter(({ name }) => name)];
  }

  /** A sentence, or "" if `read` can be called. */
  findMistake() {
    const unnamed = this.added.find(({ value }) => !value.name && value.value.trim());
    if (unnamed) return `Give the reading “${unnamed.value.value.trim()}” a name.`;
    if (!this.fields().some(({ value }) => value.trim())) return "Type at least one reading.";
    const names = this.fields().map(({ name }) => name);
    const twice = names.find((name, place) => names.indexOf(name) !== place);
    return twice ? `Two readings have the name “${twice}”.` : findMistake(this.fields());
  }

  read() {
    return readFields(this.fields());
  }
}

function titleOf({ name, unit }) {
  return unit && !name.includes(unit) ? `${name} (${unit})` : name;
}
