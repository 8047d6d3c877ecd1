// Lets the owner try the model and teach it. The node says what the form has, and the page follows its changes.

import { Answer } from "./answer.js";
import { find } from "./elements.js";
import { Readings } from "./fields.js";
import { Lessons } from "./lessons.js";
import { call, isPassing, offers } from "./server.js";
import { Teaching } from "./teaching.js";

// Milliseconds without a key press before the model is asked.
const PAUSE_MS = 150;
// Milliseconds between two updates: usually, and while the node has no answer.
const UPDATE_MS = 10_000;
const WAITING_MS = 2000;
// Milliseconds between the updates after a lesson, each with a question. Its full effect needs the next rounds.
const FOLLOW_MS = [1000, 2000, 4000, 8000, 10_000, 10_000, 10_000, 10_000, 10_000];
let shown = null;

/** Shows the form of a machine.  onLesson: is called after a lesson or its withdrawal. */
export function offerTrial(machine, onLesson) {
  find("trial").hidden = !offers("calls");
  if (!offers("calls") || machine === shown?.machine) return;
  shown = new Trial(machine, onLesson);
  find("trial-body").replaceChildren(shown.answer.element);
  shown.update();
}

class Trial {
  // The node's newest reply to `/teaching`.
  model = null;
  // What the shown answer depends on, beside the readings. It is "" if the question has failed.
  answered = "";
  following = [];
  // Both count requests, so that an old reply never replaces a newer one.
  updates = 0;
  questions = 0;

  constructor(machine, onLesson) {
    this.machine = machine;
    this.answer = new Answer();
    this.readings = new Readings(() => this.askSoon());
    this.lessons = new Lessons((lesson, control) => this.teaching.undo(lesson, control));
    this.teaching = new Teaching(machine, this.readings, () => {
      this.following = [...FOLLOW_MS];
      this.update();
      onLesson();
    });
  }

  /** Other browsers and programs teach too, and a definition can come at any time. */
  async update() {
    clearTimeout(this.updateTimer);
    if (shown !== this) return;
    this.updates += 1;
    const number = this.updates;
    const isSeen = !document.hidden && find("trial").open && offers("calls");
    const reply = isSeen ? await call("teaching", { machine: this.machine }) : null;
    if (shown !== this || number !== this.updates) return;
    if (reply && !reply.error) this.show(reply);
    // The top of the page reports a node that is away.
    else if (reply && !(reply.isLost && this.model)) this.fail(reply);
    const isWaiting = !reply || reply.note || isPassing(reply);
    const pause = Math.min(this.following.shift() ?? UPDATE_MS, isWaiting ? WAITING_MS : UPDATE_MS);
    this.updateTimer = setTimeout(() => this.update(), pause);
  }

  fail(reply) {
    this.answered = "";
    this.answer.showWait({ note: reply.error });
  }

  show(model) {
    if (!this.model) {
      this.answer.element.before(this.readings.element);
      this.answer.element.after(this.teaching.element, this.lessons.element);
    }
    this.model = model;
    this.readings.show(model);
    this.teaching.show(model);
    this.lessons.show(model);
    const state = JSON.stringify([this.readings.content, model.classes, model.new_classes, model.lessons, model.note]);
    if (state === this.answered && !this.following.length) return;
    this.answered = state;
    this.ask();
  }

  askSoon() {
    clearTimeout(this.askTimer);
    this.askTimer = setTimeout(() => this.ask(), PAUSE_MS);
  }

  async ask() {
    this.questions += 1;
    const number = this.questions;
    const { machine, model } = this;
    if (model.note) {
      this.answer.showWait(model);
      return;
    }
    const error = this.readings.findMistake();
    const reply = error ? { error } : await call("predict", { readings: Array(model.rows).fill(this.readings.read()), explain: model.explains, machine });
    if (number !== this.questions) return;
    if (reply.error) this.answered = "";
    if (reply.note) this.answer.showWait({ ...reply, count: model.count });
    else this.answer.show(reply, model);
  }
}
