// Shows exchanges in the picture of the links. Devices report how many they have made, but not with which neighbour.

import { find, setText, svg } from "./elements.js";

// Milliseconds for which an exchange is shown, as in together.css.
const SHOWN_MS = 1800;
// More moving dots would only be noise.
const DOTS_MAX = 24;
let counts = new Map();

/** A dot runs to each device whose count has grown, along the links that it can have used. */
export function showExchanges(devices) {
  const current = devices.filter((device) => device.is_current && device.exchanges !== null);
  const active = current.filter(({ name, exchanges }) => exchanges > counts.get(name));
  counts = new Map(current.map(({ name, exchanges }) => [name, exchanges]));
  const total = devices.reduce((sum, { exchanges }) => sum + (exchanges ?? 0), 0);
  setText(find("mesh-exchanges"), total ? `${total.toLocaleString("en")} model update${total === 1 ? "" : "s"} received so far` : "");
  if (!active.length) return;
  const modes = new Map(active.map(({ name, mode }) => [name, mode]));
  const carries = (link, name) => modes.has(name) && (modes.get(name) !== "central" || link.classList.contains("to-seed"));
  const links = [...find("mesh").querySelectorAll(".link:not(.busy)")].filter((link) => carries(link, link.dataset.to) || carries(link, link.dataset.from));
  const room = DOTS_MAX - find("mesh").querySelectorAll(".exchange").length;
  links.slice(0, room).forEach((link, place) => send(link, carries(link, link.dataset.to), place / DOTS_MAX));
}

function send(link, isForward, delay_s) {
  const dot = svg("path", { class: "exchange", d: link.getAttribute("d"), pathLength: 100 });
  Object.assign(dot.style, { animationDirection: isForward ? "normal" : "reverse", animationDelay: `${delay_s}s` });
  link.classList.add("busy");
  link.after(dot);
  setTimeout(() => {
    dot.remove();
    link.classList.remove("busy");
  }, SHOWN_MS + 1000 * delay_s);
}
