// The readings of one machine: curves and spectrograms, all on one time axis. Only a device's own page has them.

import { timeTicks } from "./axes.js";
import { Bar, SPANS_S } from "./bar.js";
import { Chart, GUTTER, redrawWith } from "./chart.js";
import { isPast } from "./day.js";
import { arrange, button, html, isNew, setText } from "./elements.js";
import { alarmsOf } from "./events.js";
import { followGestures } from "./gestures.js";
import { get, offers } from "./server.js";
import { Spectrogram } from "./spectrogram.js";
import { instant, now, withoutUnit } from "./words.js";

const DAY_S = 86_400;
const SPAN_MIN_S = 60;
const YOUNG_S = 600;
const SPAN_MAX_S = 62 * DAY_S;
// Pixels of a point. It has its lowest and highest reading, so more points would show little more.
const POINT_WIDTH = 2;
const POINTS_MIN = 300;
const POINTS_MAX = 1000;
// Further columns are shown on request, and drawn only within NEAR pixels of the screen.
const COLUMNS_SHOWN = 12;
const NEAR = 200;
// Seconds between two requests for new rows: a share of the view, within these limits.
const REFRESH_SHARE = 1e-4;
const REFRESH_S = [2, 30];
const STUDY_S = 12;
// Milliseconds between two requests while the view moves.
const MOVE_MS = 120;
const LEGEND = { curve: "reading", extremes: "lowest to highest", band: "expected", wild: "beyond the scale", bad: "unusual or alarm", warn: "recognised", serving: "labelled" };

export class Curves {
  span_s = DAY_S;
  // The end of the view. null follows the newest row.
  until_s = null;
  // Columns that stand first, in this order: of an event that the user has opened, of lasting alarms, of the latest event.
  opened = "";
  alarming = [];
  unusual = "";
  cursor_s = null;
  marked = null;
  // While a finger or a button is down, the view does not move by itself.
  isHeld = false;
  canMark = offers("labels");
  charts = new Map();
  spectrograms = new Map();
  stretches = [];
  sensors = [];
  data = null;
  readAt = -Infinity;

  /** onData: gets each answer of the server.  onMark: gets a stretch that was chosen.  signal: ends it. */
  constructor(name, { onData, onMark, signal }) {
    Object.assign(this, { name, onData, onMark, signal });
    this.build();
    this.watcher = new IntersectionObserver(() => this.redraw(), { rootMargin: `${NEAR}px` });
    followGestures(this.stack, this);
    redrawWith(this.stack, () => this.redraw(), signal);
    const timer = setInterval(() => this.refresh(), 1000);
    signal.addEventListener("abort", () => clearInterval(timer));
  }

  build() {
    this.bar = new Bar(this);
    this.note = html("p", { class: "note", role: "status" }, "Loading…");
    this.list = html("div", {});
    this.cursor = html("div", { class: "cursor", hidden: true });
    this.mark = html("div", { class: "mark", hidden: true });
    this.stack = html(
      "div", { class: "stack", tabindex: "0", role: "group", "aria-label": "Curves. Arrow keys move them, plus and minus zoom, Shift with an arrow key reads values." },
      this.list, html("div", { class: "over" }, this.mark, this.cursor),
    );
    this.rest = button("", () => {
      this.showsAll = true;
      this.redraw();
    });
    this.legend = Object.entries(LEGEND).map(([tone, text]) => html("span", { "data-tone": tone, hidden: true }, text));
    this.element = html(
      "section", { class: "curves", "aria-label": "Readings" },
      this.bar.element, this.note, this.stack, this.rest,
      html("p", { class: "legend more" }, this.legend),
      html("p", { class: "more by-mouse" }, `${this.canMark ? "Drag to mark a stretch. " : ""}Shift and drag moves. Ctrl and the wheel zoom.`),
      html("p", { class: "more by-touch" }, `Swipe to move, pinch to zoom, tap for values.${this.canMark ? " Hold and drag to mark a stretch." : ""}`),
    );
  }

  /** The end of the newest view: now, or the last row of an old file. */
  end() {
    const last_s = this.data?.last_s ?? this.reading_s ?? null;
    return isPast(last_s) ? last_s : Math.max(now(), last_s);
  }

  timeAt(place) {
    return this.view.since_s + place * this.span_s;
  }

  placeAt(time_s) {
    return (time_s - this.view.since_s) / this.span_s;
  }

  /** Shows a span of time up to an end, or up to the newest row. The view stays near the rows. */
  look(span_s, until_s = null) {
    this.span_s = Math.min(SPAN_MAX_S, Math.max(SPAN_MIN_S, span_s));
    const earliest_s = Math.min(this.view?.until_s ?? 0, (this.data?.first_s ?? 0) + this.span_s / 10);
    this.until_s = until_s === null || until_s >= this.end() ? null : Math.max(until_s, earliest_s);
    this.isChosen = true;
    this.advance();
  }

  /** Shows a stretch with the time before and after it, and the column of its event first. */
  lookAt({ since_s, until_s }, margin_s = 1800) {
    const length_s = (until_s ?? this.end()) - since_s;
    const around_s = Math.max(length_s / 2, margin_s);
    const end_s = Math.min(this.end(), since_s + length_s + around_s);
    this.wanted = { since_s, until_s };
    this.chooseLead();
    this.view = null;
    this.look(end_s - since_s + around_s, until_s === null || end_s >= this.end() - 1 ? null : end_s);
  }

  /** The event that is nearest to the middle of the wanted stretch names the first column. */
  chooseLead() {
    if (!this.wanted || !this.data) return;
    const { since_s, until_s } = this.wanted;
    const middle_s = (since_s + (until_s ?? since_s)) / 2;
    const distance = (each) => Math.max(0, each.since_s - middle_s, middle_s - (each.until_s ?? Infinity));
    const met = [...this.data.episodes, ...alarmsOf(this.data.limits)].filter((each) => each.since_s <= (until_s ?? Infinity) + 1 && (each.until_s ?? Infinity) >= since_s);
    this.opened = met.sort((a, b) => distance(a) - distance(b))[0]?.column ?? this.opened;
    this.wanted = null;
  }

  pan(share) {
    this.look(this.span_s, this.view.until_s + share * this.span_s);
  }

  /** The time at `place` stays where it is. */
  zoom(factor, place = this.until_s === null ? 1 : 0.5) {
    const span_s = Math.min(SPAN_MAX_S, Math.max(SPAN_MIN_S, this.span_s * factor));
    this.look(span_s, place === 1 && this.until_s === null ? null : this.timeAt(place) + (1 - place) * span_s);
  }

  advance() {
    const until_s = this.until_s ?? this.end();
    this.view = { since_s: until_s - this.span_s, until_s };
    this.redraw();
    this.read();
  }

  /** reading_s: of the newest row.  event: the present one, or null.  stretch: one to show, or null. */
  follow({ reading_s, alarms, sensors }, event, stretch) {
    this.reading_s = reading_s;
    this.sensors = sensors;
    this.drawOverlay();
    const rules = JSON.stringify(alarms.map(({ rule }) => rule));
    if (isNew(this, alarms.map(({ record }) => record))) this.expectNews(REFRESH_S[0] + 2);
    if (event?.since_s !== this.event?.since_s || rules !== this.rules) {
      this.readAt = -Infinity;
      if (event && this.canReorder()) {
        this.opened = "";
        this.unusual = event.column;
      }
    }
    this.rules = rules;
    this.event = event;
    if (stretch) this.lookAt(stretch);
    if (this.view) return;
    if (event && this.end() - event.since_s > 0.8 * DAY_S) this.span_s = SPANS_S.Week;
    this.advance();
  }

  /** Curves stay in place while the user works on them. */
  canReorder() {
    return !this.isHeld && !this.marked;
  }

  refresh() {
    const [least_s, most_s] = REFRESH_S;
    const time_s = performance.now() / 1000;
    const isNew = this.until_s === null && this.reading_s !== this.readFor;
    const pause_s = this.failure || time_s < this.expectsUntil ? least_s : isNew ? Math.max(least_s, this.span_s * REFRESH_SHARE) : most_s;
    if (!document.hidden && !this.isHeld && !this.isReading && time_s - this.readAt >= Math.min(pause_s, most_s)) this.advance();
  }

  /** The device needs some seconds to follow a lesson, or to find the other stretches that a new label fits. */
  expectNews(length_s = STUDY_S) {
    this.expectsUntil = Math.max(this.expectsUntil ?? 0, performance.now() / 1000 + length_s);
  }

  /** Only one request is under way, so a slow device gets no queue, and an old answer never replaces a newer one. */
  async read() {
    if (this.isReading) return;
    this.isReading = true;
    for (let asked = null; asked !== this.view && !this.signal.aborted;) {
      asked = this.view;
      this.readFor = this.reading_s;
      const points = Math.round(Math.min(POINTS_MAX, Math.max(POINTS_MIN, this.stack.clientWidth / POINT_WIDTH)));
      const query = { name: this.name, since: Math.max(0, Math.floor(asked.since_s)), until: Math.ceil(asked.until_s), points };
      const { found, sentence } = await get("curves", query);
      this.readAt = performance.now() / 1000;
      this.failure = sentence;
      if (found && !this.signal.aborted) this.receive(found);
      this.redraw();
      if (asked !== this.view) await new Promise((done) => { setTimeout(done, MOVE_MS); });
    }
    this.isReading = false;
  }

  receive(data) {
    const isFirst = !this.data;
    this.data = data;
    // The server names the middle of a point.
    this.grid = { start_s: data.start_s - data.step_s / 2, step_s: data.step_s };
    const known = this.charts;
    this.charts = new Map(data.columns.map((column) => {
      const key = `${column.name}\n${column.unit}`;
      const chart = known.get(key) ?? new Chart();
      chart.set(column, this.grid, data.limits.filter((each) => each.column === column.name));
      this.watcher.observe(chart.element);
      return [key, chart];
    }));
    const columns = new Map(data.columns.map((column) => [column.name, column]));
    this.spectrograms = new Map(data.spectrograms.map((signal) => {
      const spectrogram = this.spectrograms.get(signal.place) ?? new Spectrogram();
      spectrogram.set(signal, this.grid, columns);
      this.watcher.observe(spectrogram.element);
      return [signal.place, spectrogram];
    }));
    const lasting = alarmsOf(data.limits).filter(({ until_s }) => until_s === null);
    if (this.canReorder()) this.alarming = lasting.sort((a, b) => b.since_s - a.since_s).map(({ column }) => column);
    this.onData(data);
    this.chooseLead();
    if (!isFirst || this.isChosen || data.first_s === null) return;
    // A device that has just begun would have all its rows in the last pixels of a day.
    if (this.end() - data.first_s < YOUNG_S) this.look(YOUNG_S);
    else if (this.end() - data.first_s < 2 * SPANS_S.Hour) this.look(SPANS_S.Hour);
    else if (Math.abs(this.end() - this.view.until_s) > SPANS_S.Hour) this.look(this.span_s);
  }

  /** stretches: each has `since_s`, `until_s` or null, `tone`, `text`, `isShaded`, and `choose` for a click. */
  setStretches(stretches) {
    this.stretches = stretches;
    this.element.classList.toggle("eventful", stretches.length > 0);
    this.redraw();
  }

  setMark(stretch) {
    this.marked = stretch && { since_s: stretch.since_s, until_s: stretch.until_s ?? this.end() };
    this.drawOverlay();
  }

  dragMark(from_s, to_s) {
    // The form shows minutes, and a pixel is seldom less.
    const unit_s = this.span_s > SPANS_S.Hour ? 60 : 1;
    const [since_s, until_s] = [from_s, to_s].map((each) => unit_s * Math.round(each / unit_s)).sort((a, b) => a - b);
    this.setMark({ since_s, until_s });
  }

  markMiddle() {
    this.dragMark(this.timeAt(0.4), this.timeAt(0.6));
    this.finishMark();
  }

  finishMark() {
    this.onMark(this.marked);
  }

  point(time_s) {
    this.cursor_s = time_s;
    this.drawOverlay();
  }

  stepCursor(way) {
    const time_s = (this.cursor_s ?? this.timeAt(0.5)) + way * (this.data?.step_s ?? 0);
    this.point(Math.min(this.view.until_s, Math.max(this.view.since_s, time_s)));
  }

  redraw() {
    this.frame ??= requestAnimationFrame(() => {
      this.frame = null;
      if (this.view && !this.signal.aborted) this.draw();
    });
  }

  /** Columns without a reading are left out. They stay in a view of the past, which is moved by dragging them. */
  filledCharts() {
    return [...this.charts.values()].filter(({ column }) => this.until_s !== null || column.mean.some((value) => value !== null));
  }

  /** The charts in their order, and the leading ones. A band has a curve of its own only if it leads, or on request. */
  chooseCharts() {
    const curves = this.filledCharts();
    const curvesOf = (wanted) => curves.filter(({ column: { name } }) => name === wanted || name === withoutUnit(wanted));
    const leads = new Set([this.opened, ...this.alarming, this.unusual].filter(Boolean).flatMap(curvesOf));
    const spectrograms = [...this.spectrograms.values()];
    const pictured = new Set(spectrograms.flatMap(({ names }) => names).flatMap(curvesOf));
    const plain = curves.filter((chart) => !pictured.has(chart));
    const ordered = [...new Set([...leads, ...spectrograms, ...plain, ...(this.showsAll ? pictured : [])])];
    return { leads, charts: this.showsAll ? ordered : ordered.slice(0, Math.max(COLUMNS_SHOWN, leads.size)) };
  }

  draw() {
    const { view, data } = this;
    const { leads, charts } = this.chooseCharts();
    const curves = charts.filter((chart) => !(chart instanceof Spectrogram));
    this.shown = charts;
    arrange(this.list, charts.map(({ element }) => element));
    const filled = this.filledCharts().length;
    this.rest.hidden = curves.length === filled;
    setText(this.rest, `Show all ${filled} columns`);
    const stretches = this.stretches.map((each) => ({ ...each, until_s: each.until_s ?? this.end() }))
      .filter(({ since_s, until_s }) => since_s <= view.until_s && until_s >= view.since_s);
    for (const chart of charts) chart.element.classList.toggle("lead", leads.has(chart));
    const ticks = timeTicks(view, this.stack.clientWidth - GUTTER);
    this.shown = this.shown.filter((chart, place) => place < COLUMNS_SHOWN || isNear(chart));
    const paint = (chart) => chart.draw(ticks, stretches.filter(({ isShaded }) => isShaded));
    const far = this.shown.filter((chart) => !isNear(chart));
    for (const chart of this.shown) chart.frame(view);
    this.shown.filter((chart) => !far.includes(chart)).forEach(paint);
    // Curves off the screen wait until the view rests. A print needs them too.
    clearTimeout(this.resting);
    this.resting = setTimeout(() => far.forEach(paint), 2 * MOVE_MS);
    this.bar.draw(stretches, this.stack.clientWidth);
    this.drawOverlay();
    const drawn = {
      curve: curves.length, extremes: curves.some((each) => each.isMerged), band: curves.some((each) => each.column.low), wild: curves.some((each) => each.hasWild),
    };
    for (const key of this.legend) key.hidden = !drawn[key.dataset.tone] && !stretches.some(({ tone }) => tone === key.dataset.tone);
    setText(this.note, this.describeLack());
    this.element.classList.toggle("empty", data?.first_s === null);
    if (data) this.element.dataset.drawn = `${data.since_s} ${data.until_s}`;
  }

  describeLack() {
    const { data, view } = this;
    if (this.failure || !data) return this.failure ?? "Loading…";
    if (data.first_s === null) return "No curves yet. They need rows with a date and a time.";
    if (view.since_s > data.last_s) return `No rows since ${instant(data.last_s)}.`;
    return view.until_s < data.first_s ? `The rows begin on ${instant(data.first_s)}.` : "";
  }

  /** Returns the share of the axis that the element covers. */
  place(element, { since_s, until_s }) {
    const [left, right] = [since_s, until_s].map((time_s) => Math.min(1, Math.max(0, this.placeAt(time_s))));
    Object.assign(element.style, { left: `${100 * left}%`, width: `${100 * (right - left)}%` });
    element.hidden = since_s > this.view.until_s || until_s < this.view.since_s;
    return right - left;
  }

  drawOverlay() {
    const { view, cursor_s } = this;
    if (!view) return;
    this.mark.hidden = !this.marked;
    if (this.marked) this.place(this.mark, this.marked);
    this.cursor.hidden = cursor_s === null;
    if (cursor_s !== null) this.place(this.cursor, { since_s: cursor_s, until_s: cursor_s });
    for (const chart of this.shown ?? []) chart.tell(cursor_s, this.until_s === null, this.sensors);
    this.bar.tell(this.shown?.some(({ isMerged }) => isMerged));
  }
}

function isNear({ element }) {
  const { top, bottom } = element.getBoundingClientRect();
  return top <= innerHeight + NEAR && bottom >= -NEAR;
}
