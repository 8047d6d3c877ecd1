// The newest lessons of the node's store, each with a button that withdraws it.

import { button, fold, html, isNew } from "./elements.js";
import { instant, period } from "./words.js";

// Further lessons are folded.
const SHOWN_MAX = 4;

export class Lessons {
  element = html("section", { id: "lessons", "aria-label": "Newest lessons", hidden: true });

  /** onUndo: gets a lesson and its button. */
  constructor(onUndo) {
    this.onUndo = onUndo;
  }

  show({ lessons, count }) {
    if (!isNew(this, [lessons, count])) return;
    const isUnfolded = this.element.querySelector("details")?.open ?? false;
    this.element.hidden = !lessons.length;
    this.element.replaceChildren(
      html("h3", {}, "Newest lessons ", html("span", { class: "more" }, `${count.toLocaleString("en")} stored`)),
      ...fold(lessons.map((lesson) => this.describe(lesson)), "lessons", (part) => html("ul", {}, part), SHOWN_MAX),
    );
    this.element.querySelector("details")?.toggleAttribute("open", isUnfolded);
  }

  describe(lesson) {
    const { given_s, values, readings, unlisted, stretch } = lesson;
    const parts = readings.map(([name, cell]) => html("span", {}, `${name} `, html("b", {}, writeCell(cell))));
    if (unlisted) parts.push(html("span", {}, `and ${unlisted} more`));
    if (stretch) parts.push(html("span", {}, `for the readings of ${period(...stretch)}`));
    const undo = button("Undo", () => this.onUndo(lesson, undo), "plain");
    undo.setAttribute("aria-label", `Undo ${writeValues(values)} of ${instant(given_s, true)}`);
    return html("li", {},
      html("strong", {}, writeValues(values)),
      html("span", { class: "cells" }, parts),
      html("time", { class: "more", datetime: new Date(given_s * 1000).toISOString() }, instant(given_s, true)),
      undo);
  }
}

export function writeValues(values) {
  return values.filter((value) => value !== null).map(writeCell).join(", ");
}

/** Programs send numbers such as 0.30000000000000004. */
function writeCell(cell) {
  return String(typeof cell === "number" ? Number(cell.toPrecision(10)) : cell);
}
