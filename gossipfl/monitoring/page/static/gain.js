// What the cluster gains the chosen device: its error with the cluster and alone, as two bars.

import { find, html, isNew } from "./elements.js";

export function capitalise(text) {
  return text[0].toUpperCase() + text.slice(1);
}

/** Such as "60 % less error than alone". If the outcome is unknown, `estimate` has the reason. */
export function headingOf({ outcome, estimate, summary }) {
  if (outcome === "unknown") return "Cannot tell yet whether the cluster helps";
  return capitalise(estimate || `${summary} with the cluster`);
}

/** Shows the gain of a device, or with null hides it. */
export function showGain(gain) {
  const section = find("gain");
  section.hidden = gain === null;
  if (gain === null || !isNew(section, gain)) return;
  section.dataset.outcome = gain.outcome;
  section.replaceChildren(html("h3", {}, headingOf(gain)), ...bars(gain), html("p", { class: "quiet" }, `${capitalise(gain.sentence)}.`));
}

function bars({ together, alone, texts }) {
  if (together === null || alone === null) return [];
  const longest = Math.max(together, alone) || 1;
  const rows = [["together", together], ["alone", alone]].flatMap(([name, error], place) => {
    const bar = html("span", { class: `bar ${name}` });
    bar.style.width = `${(100 * error) / longest}%`;
    return [html("span", {}, name), bar, html("span", {}, texts[place])];
  });
  // The sentence says the same.
  return [html("div", { class: "bars", "aria-hidden": "true" }, ...rows)];
}
