// The chosen machine: what its models say, its curves and forecast, and what people say about it.

import { deviceOf, linkTo } from "./address.js";
import { Forecast } from "./ahead.js";
import { Cameras } from "./camera.js";
import { Curves } from "./curves.js";
import { dayStart, knownClasses } from "./day.js";
import { Delivery } from "./delivery.js";
import { button, find, html, isNew, prose, setText } from "./elements.js";
import { Events, presentEvent } from "./events.js";
import { LabelForm } from "./labels.js";
import { drawHours, showAlarms, showAnswer, showFault, showPrediction, showSilences } from "./prediction.js";
import { offers } from "./server.js";
import { Spectrum } from "./spectrum.js";
import { Successors } from "./successors.js";
import { now } from "./words.js";

// Hours between two marks of the time axis.
const AXIS_H = 6;
let shown = null;

/** Shows a machine, or with null hides the panel.  stretch: one that the address has newly named, or null. */
export function showMachine(device, words, stretch) {
  if (shown?.name !== device?.name) {
    shown?.life.abort();
    shown = device && new Panel(device.name);
    find("device").replaceChildren(...(shown?.parts ?? []));
    find("events").replaceChildren(...(shown?.events.parts ?? []));
  }
  find("device").hidden = !device;
  find("events").hidden = !device || device.condition === "serving" || !(offers("labels") || offers("curves"));
  shown?.show(device, words, stretch);
}

/** The rows of the machine have changed, although it has no newer one. */
export function expectNews() {
  shown?.curves?.expectNews();
}

/** Closes the form for labels. Returns whether it was open. */
export function closeForm() {
  const isOpen = shown?.form.element.hidden === false;
  if (isOpen) shown.form.close();
  return isOpen;
}

class Panel {
  life = new AbortController();

  constructor(name) {
    const { signal } = this.life;
    this.name = name;
    this.curves = !offers("curves") ? null : new Curves(name, {
      signal,
      onData: (data) => this.events.receive(data),
      onMark: (stretch) => (this.form.stretch ? this.form.move(stretch) : this.form.open(stretch)),
    });
    this.form = new LabelForm(name, {
      onMove: (stretch) => this.curves?.setMark(stretch),
      onZoom: this.curves && ((stretch) => this.curves.lookAt(stretch, 0)),
      onChange: () => {
        this.events.read();
        this.curves?.expectNews();
      },
    });
    this.cameras = offers("pictures") ? new Cameras(name, this.form, { signal, onNews: () => this.events.draw() }) : null;
    this.events = new Events(name, this.form, this.curves, this.cameras);
    this.forecast = new Forecast(signal);
    this.spectrum = new Spectrum(signal);
    this.delivery = new Delivery(name);
    this.successors = new Successors(name);
    this.owner = html("span", { class: "more" });
    this.says = html("div", { class: "says" });
    this.advice = html("div", { class: "advice" });
    this.link = html("a", { class: "action", hidden: true });
    this.answers = [
      // Without a time the device takes its latest event, whose start it knows best.
      button("This was normal", () => this.form.accept(this.event.column ? {} : this.event)),
      button("This was …", () => this.form.open({ since_s: this.event.since_s ?? now() - 3600, until_s: null }), "main"),
    ];
    this.drawings = html("div", { class: "drawings" }, this.cameras?.element, this.spectrum.element, this.curves?.element, this.forecast.element);
    this.parts = [
      html("a", { href: "#", class: "back" }, "All devices"),
      html("div", { class: "name" }, html("h2", { id: "device-name", tabindex: "-1" }, name), this.owner),
      this.delivery.element, this.says, this.advice, this.successors.element,
      html("div", { class: "actions" }, this.answers, this.link, this.delivery.opener), this.drawings, this.form.element,
    ];
  }

  show(device, words, stretch) {
    this.event = presentEvent(device);
    this.form.setWords(words);
    this.cameras?.set({ words });
    this.successors.show(device.successions ?? []);
    this.events.follow(device);
    this.delivery.show(device);
    this.curves?.follow(device, this.event, stretch);
    const { predictions, alarms, silences, fault, problem, advice, page, condition } = device;
    if (isNew(this, [predictions, alarms, silences, fault, device.answer, device.delivery, problem, advice, page, condition, knownClasses(), dayStart(device.reading_s)])) this.showContent(device);
  }

  showContent(device) {
    const { predictions, alarms, silences, problem, advice } = device;
    setText(this.owner, device.device ? `on ${device.device}` : "");
    this.says.replaceChildren(
      ...showAlarms(alarms.filter(({ rule }) => !this.delivery.has(rule))),
      ...showSilences(this.delivery.has("silent") ? [] : silences),
      ...showFault(device),
      ...showAnswer(device),
      ...predictions.map((each) => showPrediction(device, each)),
    );
    const pictured = [...this.says.children].findLast((each) => each.querySelector("svg"));
    pictured?.after(html("div", { class: "hours", "aria-hidden": "true" }, drawHours(AXIS_H, device.reading_s)));
    this.says.hidden = !this.says.childElementCount;
    this.advice.replaceChildren(...[problem, advice].filter((text) => text).map((text) => html("p", {}, prose(text))));
    this.advice.hidden = !problem && !advice;
    const [normal, named] = this.answers;
    named.hidden = !this.event || !offers("labels");
    normal.hidden = named.hidden && !(this.event?.column && offers("normal"));
    const address = this.curves ? null : linkTo(device, this.event?.since_s ? this.event : null);
    this.link.hidden = !address;
    if (address) this.link.href = address;
    setText(this.link, `Curves on ${deviceOf(device)} ↗`);
    this.drawings.classList.toggle("ahead-first", predictions.length === 1);
    this.spectrum.show(predictions.find(({ bands }) => bands));
    this.forecast.show(predictions.find(({ ahead }) => ahead?.values.length));
  }
}
