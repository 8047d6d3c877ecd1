// Draws the spectrum of the newest window of a fast signal, in front of its normal range.

import { valueScale } from "./axes.js";
import { GUTTER, redrawWith } from "./chart.js";
import { html, setText, svg } from "./elements.js";
import { drawLevel } from "./plot.js";

// Pixels above the plot, for the texts below it, and for half a text at its right.
const [TOP, FOOT, RIGHT] = [6, 20, 4];
// Pixels that the text of a frequency needs.
const TICK_WIDTH = 56;

export class Spectrum {
  /** signal: ends it. */
  constructor(signal) {
    this.name = html("strong", {});
    this.value = html("span", { class: "more" });
    this.plot = svg("svg", { role: "img" });
    this.finding = html("span", { "data-tone": "marked" });
    this.element = html(
      "figure", { class: "spectrum chart", hidden: true },
      html("figcaption", {}, html("span", {}, this.name, " ", html("span", { class: "more" }, "dB")), html("span", {}, this.value)),
      this.plot,
      html("p", { class: "legend more" }, html("span", { "data-tone": "curve" }, "newest window"), html("span", { "data-tone": "band" }, "normal"), this.finding),
    );
    for (const name of ["pointermove", "pointerdown"]) this.plot.addEventListener(name, (event) => this.point(event));
    this.plot.addEventListener("pointerleave", ({ pointerType }) => pointerType === "mouse" && this.point(null));
    redrawWith(this.element, () => this.draw(), signal);
  }

  /** prediction: one with `bands`, or none. */
  show(prediction) {
    this.element.hidden = !prediction;
    this.bands = prediction?.bands;
    if (!prediction) return;
    const { channel, marked } = this.bands;
    setText(this.name, channel ? `Spectrum of ${channel}` : "Spectrum");
    setText(this.finding, prediction.column);
    this.finding.hidden = marked === null;
    this.plot.setAttribute("aria-label", `${this.name.textContent}: ${prediction.column || "as normal"}`);
    this.draw();
  }

  draw() {
    const [width, height] = [this.plot.clientWidth, this.plot.clientHeight];
    if (!this.bands || width <= GUTTER) return;
    const { centres, now, low, high, marked } = this.bands;
    // A band reaches halfway to its neighbours.
    const edge = (place) => ((centres[place - 1] ?? 0) + (centres[place] ?? 2 * centres.at(-1) - centres.at(-2))) / 2;
    const end = edge(centres.length);
    // The scale changes in steps of 10 dB, so that it stays still from window to window.
    const scale = valueScale(10 * Math.floor(Math.min(...now, ...low) / 10), 10 * Math.ceil(Math.max(...now, ...high) / 10));
    const x = (frequency) => Math.round(10 * (GUTTER + ((width - GUTTER - RIGHT) * frequency) / end)) / 10;
    const y = (level) => Math.round(10 * (TOP + ((height - TOP - FOOT) * (scale.high - level)) / (scale.high - scale.low))) / 10;
    const points = (levels) => levels.map((level, place) => `${x(centres[place])},${y(level)}`);
    const ticks = valueScale(0, end).ticks.map(([frequency]) => frequency).filter((each) => x(each) < width - TICK_WIDTH / 2);
    const every = Math.ceil(TICK_WIDTH / (x(ticks[1] ?? end) - x(0)));
    const strip = (place, kind) => svg("rect", { class: kind, x: x(edge(place)), y: TOP, width: x(edge(place + 1)) - x(edge(place)), height: height - TOP - FOOT });
    const pointed = this.pointed_x === undefined ? null : nearest(centres.map(x), this.pointed_x);
    this.plot.replaceChildren(
      ...scale.ticks.flatMap(([level, text]) => drawLevel(y(level), text.replace("-", "−"), GUTTER, width)),
      ...ticks.filter((_, place) => place % every === 0).flatMap((each) => [
        svg("line", { x1: x(each), x2: x(each), y1: TOP, y2: height - FOOT + 3 }),
        svg("text", { x: x(each), y: height - 4, "text-anchor": "middle" }, this.write(each)),
      ]),
      ...(marked === null ? [] : [strip(marked, "marked")]),
      ...(pointed === null ? [] : [strip(pointed, "pointed")]),
      svg("polygon", { points: [...points(high), ...points(low).reverse()].join(" ") }),
      svg("polyline", { points: points(now).join(" ") }),
      ...(marked === null ? [] : [svg("circle", { cx: x(centres[marked]), cy: y(now[marked]), r: 4 })]),
    );
    const told = pointed ?? marked;
    const [level, least, most] = [now, low, high].map((levels) => String(Math.round(levels[told]) + 0).replace("-", "−"));
    setText(this.value, told === null ? "" : `${this.write(centres[told], 2)}: ${level}, normal ${least} to ${most}`);
  }

  write(frequency, digits = 4) {
    const [number, unit] = this.bands.unit !== "Hz" ? [frequency, "/row"] : frequency >= 995 ? [frequency / 1000, " kHz"] : [frequency, " Hz"];
    return `${Number(number.toPrecision(digits))}${unit}`;
  }

  point(event) {
    this.pointed_x = event ? event.clientX - this.plot.getBoundingClientRect().left : undefined;
    this.draw();
  }
}

/** The place of the number that is nearest to another. */
function nearest(numbers, wanted) {
  const distances = numbers.map((each) => Math.abs(each - wanted));
  return distances.indexOf(Math.min(...distances));
}
