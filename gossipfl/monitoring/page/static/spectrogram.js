// Draws all bands of a fast signal as one picture: time to the right, frequency upwards, and the level as colour.

import { withoutWild } from "./axes.js";
import { Chart } from "./chart.js";
import { html, setText } from "./elements.js";

// From quiet to loud. The lightness rises steadily, so the order needs no colour vision.
const RAMP = [[22, 18, 62], [84, 30, 124], [170, 52, 120], [240, 110, 92], [253, 190, 120], [252, 246, 190]];
const SHADES = Array.from({ length: 64 }, (_, place) => mix(place / 63));
// The colours span at least this many decibels, so that the noise of a steady signal stays faint.
const SPAN_MIN_DB = 20;
const STEP_DB = 5;
const TICKS_MAX = 13;

export class Spectrogram extends Chart {
  limits = [];

  constructor() {
    super();
    const ramp = html("span", { class: "ramp" });
    ramp.style.background = `linear-gradient(to right, ${SHADES})`;
    this.quietest = html("span", {});
    this.loudest = html("span", {});
    this.key = html("p", { class: "key more" }, this.quietest, ramp, this.loudest);
    this.element.classList.add("spectrogram");
    this.element.append(this.key);
  }

  /** The first argument is a `Spectrogram` of curve_routes.py.  columns: those of `Chart`, by name. */
  set({ place, bands, totals }, grid, columns) {
    // The highest level of a point keeps a short noise visible in a month.
    const withLevels = (part) => {
      const { mean, max = mean, newest } = columns.get(part.name);
      return { ...part, levels: max, newest };
    };
    this.bands = bands.map(withLevels);
    this.totals = totals.map(withLevels);
    this.grid = grid;
    this.names = [...totals, ...bands].map(({ name }) => name);
    this.column = { name: place ? `Spectrogram of ${place}` : "Spectrogram", unit: "dB" };
    const edges_hz = [...bands.map((band) => band.edges_hz[0]), bands.at(-1).edges_hz[1]];
    const every = Math.ceil(edges_hz.length / TICKS_MAX);
    const ticks = edges_hz.map((edge_hz, row) => [row, hertz(edge_hz)]).filter(([row]) => row % every === 0);
    this.scale = { low: 0, high: bands.length, ticks, digits: 0 };
    setText(this.name, this.column.name);
    setText(this.unit, "Hz");
  }

  frame(view) {
    this.findPoints(view, this.bands[0].levels.length);
    const known = this.bands.flatMap(({ levels }) => levels.slice(this.first, this.end)).filter((level) => level !== null);
    const usual = withoutWild(known);
    this.isEmpty = !known.length;
    this.low_db = STEP_DB * Math.floor(Math.min(...usual) / STEP_DB);
    this.high_db = Math.max(this.low_db + SPAN_MIN_DB, STEP_DB * Math.ceil(Math.max(...usual) / STEP_DB));
    this.summary = this.isEmpty ? "no readings" : `${this.bands.length} bands`;
    this.key.hidden = this.isEmpty;
    setText(this.quietest, this.write(this.low_db));
    setText(this.loudest, this.write(this.high_db));
    this.canvas.setAttribute("aria-label", `${this.column.name}: ${this.summary}`);
  }

  /** Writes the whole level and the loudest band: at a time, or else of the newest row if the view follows it. */
  tell(time_s, followsNewest = false) {
    const levelOf = (part) => (time_s === null ? part.newest : part.levels[this.placeOf(time_s)] ?? null);
    const isKnown = (part) => (time_s !== null || followsNewest) && levelOf(part) !== null;
    const [loudest] = this.bands.filter(isKnown).sort((a, b) => levelOf(b) - levelOf(a));
    const totals = this.totals.filter(isKnown).map((part) => `${part.reading} ${this.number(levelOf(part))}`);
    const lack = time_s === null ? this.summary : "no reading";
    setText(this.more, loudest ? [...totals, "loudest:"].join(" · ") : lack);
    setText(this.value, loudest ? `${loudest.edges_hz.map(hertz).join("–")} Hz, ${this.write(levelOf(loudest))}` : "");
  }

  /** A gap stays empty. Cells end on whole pixels, or seams would show between them. */
  drawCurve({ pen, x, y }) {
    const { start_s, step_s } = this.grid;
    const snap = (pixels) => Math.round(pixels * devicePixelRatio) / devicePixelRatio;
    const edge = (place) => snap(x(start_s + place * step_s));
    pen.globalAlpha = 1;
    this.bands.forEach(({ levels }, row) => {
      const top = snap(y(row + 1));
      const height = snap(y(row)) - top;
      for (let place = this.first; place < this.end; place += 1) {
        if (levels[place] === null) continue;
        const share = (levels[place] - this.low_db) / (this.high_db - this.low_db);
        pen.fillStyle = SHADES[Math.round((SHADES.length - 1) * Math.min(1, Math.max(0, share)))];
        pen.fillRect(edge(place), top, edge(place + 1) - edge(place), height);
      }
    });
  }
}

function hertz(frequency) {
  return frequency >= 1000 ? `${Number((frequency / 1000).toPrecision(3))}k` : String(frequency);
}

/** The colour at a share of the ramp. */
function mix(share) {
  const position = share * (RAMP.length - 1);
  const below = Math.min(RAMP.length - 2, Math.floor(position));
  const parts = RAMP[below].map((part, channel) => part + (position - below) * (RAMP[below + 1][channel] - part));
  return `rgb(${parts.map(Math.round).join(" ")})`;
}
