// What people do about the alarms of one machine: acknowledge, snooze, and maintenance.

import { button, html, isNew, setProse } from "./elements.js";
import { showAlarms, showSilences } from "./prediction.js";
import { offers, post } from "./server.js";
import { clock, date, duration, instant, now, period, since } from "./words.js";

const SILENT = "silent";
const LENGTHS = ["30 min", "2 h", "8 h", "1 day"];

export class Delivery {
  constructor(name) {
    this.name = name;
    this.cards = html("div", { class: "cards" });
    this.failure = html("p", { class: "failed", role: "alert" });
    this.element = html("div", { class: "delivery", tabindex: "-1", hidden: true }, this.cards, this.failure);
    this.opener = button("Maintenance …", () => this.ask({ action: "maintenance" }), "maintain");
    // The order whose duration is being chosen, or null.
    this.asked = null;
  }

  /** Whether it shows this alarm or the silences, so that they need no other line. */
  has(subject) {
    return Boolean(this.state?.alarms.some((each) => each.subject === subject));
  }

  show(device) {
    this.device = device;
    this.state = offers("alarms") ? device.delivery : null;
    this.opener.hidden = !this.state || this.state.is_maintained;
    if (!isNew(this, [this.state, device.alarms, device.silences, this.asked, date(now())])) return;
    const hadFocus = this.element.contains(document.activeElement);
    const { alarms = [], snoozes = [], maintenance = [] } = this.state ?? {};
    this.cards.replaceChildren(
      ...(this.asked?.action === "maintenance" ? [this.drawPlanning()] : []),
      ...maintenance.map((window, place) => this.drawWindow(window, place)),
      ...alarms.map((each) => this.drawAlarm(each)),
      ...snoozes.filter(([subject]) => !this.has(subject)).map((each) => this.drawSnooze(each)),
    );
    this.element.hidden = !this.cards.childElementCount && !this.failure.textContent;
    if (hadFocus) this.element.focus({ preventScroll: true });
  }

  drawAlarm(alarm) {
    const { subject, since_s, is_acknowledged } = alarm;
    const lines = subject === SILENT ? showSilences(this.device.silences) : showAlarms(this.device.alarms.filter(({ rule }) => rule === subject));
    if (!lines.length) lines.push(html("p", { class: "alarm" }, html("strong", {}, "Alarm"), ` since ${since(since_s)}: ${subject}`));
    const snooze = { action: "snooze", rule: subject };
    const isSnoozed = this.state.snoozes.some(([each]) => each === subject);
    const actions = this.asked?.rule === subject ? this.drawLengths("Snooze for") : [
      isSnoozed ? button("End snooze", () => this.send({ ...snooze, for: "off" }), "wake") : null,
      isSnoozed || is_acknowledged ? null : button("Snooze …", () => this.ask(snooze), "snooze"),
      is_acknowledged ? null : button("Acknowledge", () => this.send({ action: "acknowledge", rule: subject }), "main acknowledge"),
    ];
    return card(is_acknowledged ? "acknowledged" : "open", lines, this.describe(alarm), actions);
  }

  describe({ subject, is_acknowledged, is_held, repeat_s }) {
    const ends = this.state.snoozes.filter(([each]) => each === subject || !each).map(([, until_s]) => until_s);
    if (is_acknowledged) return "✓ Acknowledged. No more reminders.";
    if (ends.length) return `Snoozed until ${until(Math.max(...ends))}.`;
    if (this.state.is_maintained) return "No messages during maintenance.";
    if (is_held && this.state.is_quiet) return "The message waits for the end of the quiet hours.";
    return repeat_s ? `A reminder comes every ${duration(repeat_s)} until you acknowledge it.` : "Not acknowledged.";
  }

  drawSnooze([subject, until_s]) {
    const line = html("p", {}, html("strong", {}, "Snoozed"), ` until ${until(until_s)}: ${subject || "all alarms"}`);
    return card("muted", [line], "", [button("End snooze", () => this.send({ action: "snooze", rule: subject || null, for: "off" }), "wake")]);
  }

  drawWindow([since_s, until_s], place) {
    const isPresent = this.state.is_maintained && !place;
    const line = html("p", {}, html("strong", {}, "Maintenance"), isPresent ? ` until ${until(until_s)}` : ` ${period(since_s, until_s)}`);
    const end = button(isPresent ? "End now" : "Cancel planned maintenance", () => this.send({ action: "maintenance", for: "off" }), "finish");
    return card("muted", [line], isPresent ? "No messages are sent, and the model does not learn from these rows." : "", place ? [] : [end]);
  }

  drawPlanning() {
    const line = html("p", {}, html("strong", {}, "Maintenance"));
    return card("muted", [line], "No messages are sent, and the model does not learn from the rows.", this.drawLengths("From now, for"));
  }

  drawLengths(question) {
    return [
      html("span", { class: "more" }, question),
      ...LENGTHS.map((length) => button(length, () => this.send({ ...this.asked, for: length }), "length")),
      button("Cancel", () => this.ask(null), "plain"),
    ];
  }

  ask(order) {
    this.asked = order;
    this.show(this.device);
    this.element.querySelector(".length")?.focus();
  }

  async send(order) {
    const { isDone, sentence } = await post("alarm", { name: this.name, ...order });
    setProse(this.failure, isDone ? "" : sentence);
    this.content = null;
    this.ask(null);
  }
}

function card(kind, lines, note, actions) {
  return html(
    "div", { class: `card ${kind}` },
    html("div", {}, lines, note ? html("p", { class: "more" }, note) : null),
    html("div", { class: "choices" }, actions),
  );
}

function until(time_s) {
  return date(time_s) === date(now()) ? clock(time_s) : instant(time_s);
}
