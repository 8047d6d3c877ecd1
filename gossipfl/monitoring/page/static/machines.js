// The list of machines: what the model of each device says, now and in the last day.

import { addressOf } from "./address.js";
import { colourOf, dayStart, isPast, knownClasses } from "./day.js";
import { arrange, find, html, isNew } from "./elements.js";
import { drawHours, showAlarms, showAnswer, showFault, showPrediction, showSilences } from "./prediction.js";
import { seen } from "./words.js";

// Predictions in the list. The view of a device has all of them.
const SHOWN_MAX = 3;
// Hours between two marks of the time axis.
const AXIS_H = 6;
const rows = new Map();
let only = null;

/**
 * Shows what the models of these devices say. If none says anything, the list is hidden, and the result is false.
 *
 * fits: whether a device is searched for.  change: is called after another class was selected.
 * isListed: false for a folded device. A selected class shows those too.  withholding: the devices that hide predictions.
 */
export function showMachines(devices, selected, fits, change, isListed, withholding = []) {
  const machines = devices.filter(({ condition }) => condition !== "serving");
  const isEmpty = machines.every(({ predictions, alarms, fault, device }) => !predictions.length && !alarms.length && !fault && !device);
  find("machines").hidden = isEmpty;
  document.body.classList.toggle("has-machines", !isEmpty);
  if (isEmpty) return false;
  showLegend(machines, change);
  showAxis(machines.filter(({ predictions }) => predictions.some(({ day }) => day.length)));
  const names = new Set(machines.map(({ name }) => name));
  find("sheet").style.setProperty("--letters", Math.max(...machines.map(({ name }) => name.length)));
  for (const name of rows.keys()) if (!names.has(name)) rows.delete(name);
  const fitting = machines.filter((device) => fits(device) && (only === null ? isListed(device) : labelsOf(device).has(only)));
  arrange(find("machine-rows"), fitting.map((device) => {
    if (!rows.has(device.name)) rows.set(device.name, new Row(device.name));
    const row = rows.get(device.name);
    row.show(device, device.name === selected, withholding.includes(device.device || device.name));
    return row.element;
  }));
  return true;
}

/** A day of old rows ends with the newest one. Hours are written only if they hold for all machines that answer. */
function showAxis(drawn) {
  const current = drawn.filter((device) => device.is_current);
  const readings = (current.length ? current : drawn).map(({ reading_s }) => reading_s);
  const starts = new Set(readings.map((reading_s) => dayStart(reading_s)));
  const marks = starts.size > 1 ? [html("span", { class: "various" }, "each machine's last 24 hours of rows")]
    : starts.size ? drawHours(AXIS_H, readings[0]) : [];
  find("hours").replaceChildren(...marks);
  find("sheet").classList.toggle("past", readings.some((reading_s) => isPast(reading_s)));
}

/** Focuses the link of a device in the list. Returns whether it is there. */
export function focusMachine(name) {
  const link = rows.get(name)?.link;
  link?.focus();
  return link !== undefined && document.activeElement === link;
}

/** Each class with its colour and the number of machines. It selects only these machines. */
function showLegend(machines, change) {
  const counts = new Map(knownClasses().map((label) => [label, 0]));
  for (const device of machines) for (const label of labelsOf(device)) counts.set(label, counts.get(label) + 1);
  if (!counts.get(only)) only = null;
  const legend = find("classes");
  if (!isNew(legend, [[...counts].map(([label, count]) => [label, count, colourOf(label)]), only])) return;
  const buttons = [...counts].map(([label, count]) => html(
    "button",
    {
      type: "button", class: `class ${colourOf(label)}`, "aria-pressed": String(only === label), disabled: !count,
      onclick: () => {
        only = only === label ? null : label;
        change();
      },
    },
    html("strong", {}, label), " ", html("span", { class: "more" }, count),
  ));
  const focused = [...legend.children].indexOf(document.activeElement);
  legend.replaceChildren(...buttons);
  buttons[focused]?.focus();
}

/** The classes that a device is in now. With an alarm or a fault, it does not count as normal. */
function labelsOf(device) {
  const labels = new Set(device.is_silent ? [] : device.predictions.map(({ label }) => label).filter((label) => label !== null));
  if (device.alarms.length || device.fault) labels.delete("normal");
  return labels;
}

class Row {
  constructor(name) {
    this.link = html("a", { href: addressOf(name) }, name);
    this.says = html("div", { class: "says" });
    this.element = html("li", {}, this.link, this.says);
  }

  show(device, isSelected, isHidden) {
    this.element.classList.toggle("selected", isSelected);
    this.link.ariaCurrent = isSelected ? "true" : null;
    const { condition, predictions, alarms, silences, fault, reading_s } = device;
    const heard = condition === "silent" || !predictions.length ? seen(device) : "";
    if (!isNew(this, [device.is_current, predictions, alarms, silences, fault, device.answer, device.hides_alarms, isHidden, condition, heard, isPast(reading_s) && reading_s, knownClasses(), dayStart()])) return;
    this.emphasiseChange([...labelsOf(device)].join("\n"));
    this.element.classList.toggle("alarmed", alarms.length + silences.length > 0);
    this.element.classList.toggle("silent", !device.is_current);
    this.says.replaceChildren(...[
      ...showAlarms(alarms),
      ...showSilences(silences),
      ...showFault(device),
      ...showAnswer(device),
      condition === "silent" ? html("p", { class: "absent" }, device.was_seen ? `silent, last seen ${heard}` : "silent") : null,
      ...predictions.slice(0, SHOWN_MAX).map((each) => showPrediction(device, each)),
      predictions.length > SHOWN_MAX ? html("p", { class: "more" }, `and ${predictions.length - SHOWN_MAX} more`) : null,
      condition !== "silent" && !predictions.length
        ? html("p", { class: "more" }, heard === "never" ? "not seen yet" : device.hides_alarms ? "alarms hidden" : isHidden ? "predictions hidden" : "no prediction") : null,
    ].filter((part) => part));
  }

  /** A machine whose class has changed stands out for a moment. */
  emphasiseChange(labels) {
    const hasChanged = this.labels !== undefined && this.labels !== labels;
    this.labels = labels;
    if (!hasChanged) return;
    this.element.classList.remove("changed");
    requestAnimationFrame(() => this.element.classList.add("changed"));
  }
}
