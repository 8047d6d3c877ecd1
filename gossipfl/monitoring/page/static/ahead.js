// Draws the forecast of the next hours: a line, and around it the range that holds most readings.

import { timeTicks } from "./axes.js";
import { Chart, GUTTER, redrawWith } from "./chart.js";
import { html, setText } from "./elements.js";
import { instant, withoutUnit } from "./words.js";

export class Forecast {
  /** signal: ends it. */
  constructor(signal) {
    this.chart = new Chart();
    this.note = html("p", { class: "more" });
    this.element = html("section", { class: "ahead", hidden: true }, html("h3", {}, "Forecast"), this.chart.element, this.note);
    Object.assign(this.chart.canvas, { tabIndex: 0, ariaDescription: "Arrow keys read its values." });
    this.chart.canvas.addEventListener("keydown", (event) => this.step(event));
    this.chart.canvas.addEventListener("blur", () => this.read());
    this.chart.canvas.addEventListener("pointermove", (event) => this.point(event));
    this.chart.canvas.addEventListener("pointerdown", (event) => this.point(event));
    this.chart.canvas.addEventListener("pointerleave", ({ pointerType }) => pointerType === "mouse" && this.read());
    redrawWith(this.element, () => this.draw(), signal);
  }

  /** prediction: one with `ahead`, or none. */
  show(prediction) {
    this.element.hidden = !prediction;
    this.ahead = prediction?.ahead;
    if (!prediction) return;
    const { target, unit, quality } = prediction;
    const { times_s, step_s, values, low, high, level } = this.ahead;
    const column = { name: unit ? withoutUnit(target) : target, unit, kind: "amount", mean: values, low, high };
    this.chart.set(column, { start_s: times_s[0], step_s });
    this.chart.frame({ since_s: times_s[0], until_s: times_s[0] + values.length * step_s });
    this.read(this.place);
    setText(this.note, `The band is the ${level} % prediction interval. Quality: ${quality}.`);
    this.draw();
  }

  draw() {
    if (this.ahead) this.chart.draw(timeTicks(this.chart.view, this.chart.canvas.clientWidth - GUTTER));
  }

  point({ offsetX }) {
    const { since_s, until_s } = this.chart.view;
    const time_s = since_s + ((until_s - since_s) * (offsetX - GUTTER)) / (this.chart.canvas.clientWidth - GUTTER);
    this.read(this.chart.placeOf(time_s));
  }

  step(event) {
    const way = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!way || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.read(Math.min(this.ahead.values.length - 1, Math.max(0, this.place + way)));
  }

  /** Writes the values of a step above the chart. Without one, it writes their range. */
  read(place = -1) {
    this.place = place;
    const time_s = this.ahead?.times_s[place];
    this.chart.tell(time_s ? this.chart.view.since_s + (place + 0.5) * this.ahead.step_s : null);
    if (time_s) this.chart.more.prepend(`${instant(time_s)} · `);
  }
}
