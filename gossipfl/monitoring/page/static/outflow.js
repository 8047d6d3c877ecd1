// What leaves the device, and what its owner can release. Only the device's own page has it.

import { button, find, html, prose } from "./elements.js";
import { get, offers } from "./server.js";
import { openDialog } from "./steering.js";

/** The list is read each time it is opened. */
export function offerOutflow() {
  find("outflow").hidden = !offers("outflow");
  find("outflow").addEventListener("toggle", () => find("outflow").open && show());
}

async function show() {
  const { found, sentence } = await get("outflow");
  if (!found) {
    find("outflow-list").replaceChildren(html("p", { class: "failed" }, prose(sentence)));
    return;
  }
  const list = (leaves) => html("ul", {}, ...found.leaves.filter((each) => each.leaves === leaves).map(
    ({ what, to, form }) => html("li", {}, what, html("div", { class: "quiet" }, `to ${to}: ${form}`))));
  find("outflow-list").replaceChildren(
    html("div", { class: "actions" }, ...found.choices.filter((each) => each.is_released || !each.obstacle).map(choose)),
    html("p", { class: "quiet" }, "Links between members are always encrypted. “plain” means that the receiver gets this device's own values, without noise and not as part of a sum."),
    list(true), html("h3", {}, "What does not"), list(false),
  );
}

function choose({ name, title, key, sentence, is_released }) {
  const change = is_released
    ? { action: "Take back", text: "The device stops sending it. What others have seen cannot be undone." }
    : { action: "Release", text: sentence, key, isGrave: true };
  const words = `${change.action} ${title}`;
  return button(`${words}…`, () => openDialog({ ...change, title: `${words}?`, path: "disclose", name, onDone: show }));
}
