// The list of all devices, the worst first.

import { addressOf } from "./address.js";
import { arrange, find, html, isNew, prose, setText } from "./elements.js";
import { drawTrend } from "./trend.js";
import { NONE, bytes, moment, percent, seen, traffic } from "./words.js";

let rows = new Map();

/**
 * Shows these devices in this order.
 *
 * usual: the version that most of them have. isLater: times have to be written again.
 */
export function showList(devices, selected, usual, isLater) {
  rows = new Map(devices.map(({ name }) => [name, rows.get(name) ?? new Row(name)]));
  for (const device of devices) {
    const row = rows.get(device.name);
    const state = [device, device.name === selected, usual];
    if (isLater || state.some((value, part) => value !== row.shown[part])) row.show(...state);
  }
  arrange(find("rows"), devices.map((device) => rows.get(device.name).element));
  for (const column of ["quality", "drift", "certificate"]) {
    const isEmpty = [...rows.values()].every((row) => row[column].textContent === NONE);
    find("devices").classList.toggle(`no-${column}`, isEmpty);
  }
}

/** Focuses the link of a device in the list. */
export function focusRow(name) {
  rows.get(name)?.link.focus();
}

class Row {
  // The arguments of the last call of `show`.
  shown = [];

  constructor(name) {
    this.link = html("a", { href: addressOf(name) }, name);
    this.problem = cell("problem");
    this.gain = cell("gain");
    this.quality = html("span", {});
    this.trend = html("span", { class: "spark" });
    this.state = cell("state");
    this.heard = cell("heard");
    this.drift = cell("drift");
    this.traffic = cell("traffic");
    this.version = cell("version");
    this.certificate = cell("certificate");
    this.element = html(
      "tr", { role: "row" },
      html("th", { role: "rowheader", scope: "row" }, this.link),
      this.state, this.heard, html("td", { role: "cell", class: "quality" }, this.quality, this.trend),
      this.drift, this.traffic, this.version, this.certificate, this.gain, this.problem,
    );
  }

  show(device, isSelected, usual) {
    this.shown = [device, isSelected, usual];
    this.element.dataset.condition = device.condition;
    this.element.classList.toggle("stale", !device.is_current);
    this.element.classList.toggle("selected", isSelected);
    this.link.ariaCurrent = isSelected ? "true" : null;
    const problem = device.problem || device.advice;
    if (isNew(this.problem, problem)) this.problem.replaceChildren(...prose(problem).filter(Boolean));
    setText(this.state, device.condition + (device.hides_alarms ? ", alarms hidden" : ""));
    this.element.classList.toggle("hides-alarms", device.hides_alarms);
    setText(this.heard, seen(device));
    this.heard.title = device.was_seen ? moment(device.heard_s) : "";
    const [text, meaning] = device.score;
    setText(this.quality, text || NONE);
    this.quality.title = meaning;
    setText(this.gain, device.is_current ? device.gain?.sentence ?? "" : "");
    this.showTrend(device.trend);
    setText(this.drift, device.drift === null ? NONE : percent(device.drift));
    setText(this.traffic, bytes(traffic(device)));
    setText(this.version, device.version ?? NONE);
    this.version.classList.toggle("unusual", device.version !== null && device.version !== usual);
    setText(this.certificate, device.certificate_left || NONE);
    this.certificate.classList.toggle("warning", device.is_certificate_due);
  }

  showTrend(values) {
    if (isNew(this.trend, values)) this.trend.replaceChildren(drawTrend(values, 64, 20));
  }
}

function cell(name) {
  return html("td", { role: "cell", class: name });
}
