// Draws the devices on one circle in the order of their names, and their links. A seed that they exchange with is in the centre.

import { addressOf } from "./address.js";
import { find, html, isNew, prose, setText, svg } from "./elements.js";
import { offers } from "./server.js";
import { INVITE, byName, shorten } from "./words.js";

// Pixels: of the circle, which grows with each device, and for a name outside it.
const RADIUS_MIN = 56;
const RADIUS_STEP = 8;
const RADIUS_MAX = 116;
const NAME_ROOM = 88;
// As `#mesh text` in the style sheet, and the pixels between a name and the centre of its dot.
const FONT_SIZE = 12.5;
const NAME_DISTANCE = 14;
// More names than this do not fit around the circle, so only some are written.
const NAMES_MAX = 56;
// With more devices than this, dots and lines are finer.
const BOLD_MAX = 28;
// Up to this number, names are written horizontally.
const LEVEL_MAX = 12;
// Pixels above and below horizontal names.
const LEVEL_ROOM = 28;
const WATCH_PORT = "7480";
const PROBLEMS = new Set(["silent", "troubled", "alone"]);

/** Draws devices and links, if anything has changed since the last call. */
export function showMesh(devices, selected) {
  const clients = devices.filter((device) => device.mode === "central" && device.is_current && device.condition !== "serving");
  const seeds = devices.filter(({ name, condition }) => condition === "serving" && clients.some(({ neighbours }) => neighbours.includes(name)));
  const centre = seeds.length === 1 && devices.length > 2 ? seeds[0].name : null;
  setText(find("mesh-mode"), clients.length ? `${counted(clients.length, "device")} now exchange${clients.length === 1 ? "s" : ""} through a seed.` : "");
  const points = place(devices, centre);
  const links = findLinks(points);
  if (!isNew(find("mesh"), [selected, centre, [...points].map(([name, { condition }]) => [name, condition]), links])) return;
  const count = `${counted(points.size, "device")}, ${counted(links.length, "link")}`;
  setText(find("mesh-count"), offers("curves") ? "This device and its neighbours" : count);
  find("mesh").hidden = !points.size;
  if (!points.size) return;
  if (offers("curves")) writeHints(links);
  const picture = svg(
    "svg",
    { ...frame(points), role: "img", "aria-label": [count, ...links.map((pair) => pair.join(" to "))].join("; ") },
    links.map(([from, to]) => drawLink(points, from, to)),
    [...points.keys()].map((name) => drawDevice(points, name, selected)),
  );
  picture.classList.toggle("many", points.size > BOLD_MAX);
  picture.classList.toggle("central", centre !== null);
  find("mesh-picture").replaceChildren(picture);
  highlight(picture, selected);
  picture.addEventListener("pointerover", ({ target }) => {
    highlight(picture, target.closest("a")?.dataset.name ?? selected);
  });
  picture.addEventListener("pointerleave", () => highlight(picture, selected));
}

function counted(count, noun) {
  return `${count || "no"} ${noun}${count === 1 ? "" : "s"}`;
}

/** A node knows only its own links. */
function writeHints(links) {
  // This page has the usual port of `watch`.
  const watch = location.port === WATCH_PORT ? "gossipfl watch --page 7481" : "gossipfl watch";
  const hint = links.length ? `For all devices, run \`${watch}\` where the cluster was made.` : "It is linked to no other device.";
  find("mesh-own").replaceChildren(...prose(hint), html("span", { class: "invite" }, " ", prose(INVITE)));
}

function radiusOf(count) {
  return count > 1 ? Math.min(RADIUS_MAX, RADIUS_MIN + RADIUS_STEP * count) : 0;
}

/** The size of a picture that has just room for the devices and their names. Its origin is the centre of the circle. */
function frame(points) {
  const heights = [...points.values()].map(({ y }) => y);
  const pen = new OffscreenCanvas(1, 1).getContext("2d");
  pen.font = `bold ${FONT_SIZE}px ${getComputedStyle(find("mesh")).fontFamily}`;
  const nameRoom = Math.max(NAME_ROOM, ...[...points.keys()].map((name) => NAME_DISTANCE + pen.measureText(shorten(name)).width));
  const room = points.size > LEVEL_MAX ? nameRoom : LEVEL_ROOM;
  const top = Math.min(...heights) - room;
  const height = Math.max(...heights) + room - top;
  const width = 2 * (radiusOf(points.size) + nameRoom);
  return { width, viewBox: `${-width / 2} ${top} ${width} ${height}` };
}

/** The places of all devices, also of neighbours that are no devices of the list. */
function place(devices, centre) {
  const conditions = new Map(devices.flatMap((device) => device.neighbours.map((name) => [name, "unknown"])));
  for (const device of devices) conditions.set(device.name, device.condition);
  const neighbours = new Map(devices.map((device) => [device.name, device.neighbours]));
  const names = [...conditions.keys()].filter((name) => name !== centre).sort(byName);
  const radius = radiusOf(names.length);
  const firstAngle = names.length === 2 ? Math.PI : -Math.PI / 2;
  return new Map([...names, ...(centre === null ? [] : [centre])].map((name, index) => {
    const angle = (2 * Math.PI * index) / names.length + firstAngle;
    const point = name === centre ? { angle: Math.PI / 2, x: 0, y: 0 } : { angle, x: radius * Math.cos(angle), y: radius * Math.sin(angle) };
    return [name, { ...point, condition: conditions.get(name), neighbours: neighbours.get(name) ?? [] }];
  }));
}

function findLinks(points) {
  const found = new Map();
  for (const [name, { neighbours }] of points) {
    for (const other of neighbours) {
      const pair = [name, other].sort();
      if (name !== other && points.get(other).condition !== "silent") found.set(pair.join("\n"), pair);
    }
  }
  return [...found.values()];
}

/** A curve that bends to the centre, the more the longer it is, so that links can be told apart. */
function drawLink(points, from, to) {
  const [start, end] = [points.get(from), points.get(to)];
  const straight = 1 - (0.6 * Math.hypot(start.x - end.x, start.y - end.y)) / (2 * RADIUS_MAX);
  const bend = (a, b) => (((a + b) / 2) * straight).toFixed(1);
  const path = `M${start.x.toFixed(1)} ${start.y.toFixed(1)}Q${bend(start.x, end.x)} ${bend(start.y, end.y)} ${end.x.toFixed(1)} ${end.y.toFixed(1)}`;
  const line = svg("path", { d: path, class: "link", "data-from": from, "data-to": to });
  line.classList.toggle("to-seed", [start, end].some(({ condition }) => condition === "serving"));
  return line;
}

function drawDevice(points, name, selected) {
  const { x, y, angle, condition } = points.get(name);
  const isKnown = condition !== "unknown";
  const isNamed = points.size <= NAMES_MAX || PROBLEMS.has(condition) || name === selected;
  const radius = points.size > BOLD_MAX ? 3.2 : 5.5;
  const device = svg(
    "a", { href: isKnown ? addressOf(name) : null, tabindex: "-1", "data-condition": condition, class: isNamed ? "named" : null },
    svg("title", {}, name),
    svg("circle", { cx: x, cy: y, r: radius + 4, class: "target" }),
    svg("circle", { cx: x, cy: y, r: radius }),
    points.size > LEVEL_MAX ? writeTurned(name, x, y, angle, points.size) : writeLevel(name, x, y, angle),
  );
  device.dataset.name = name;
  return device;
}

/** The name stands beside, above or below the device. */
function writeLevel(name, x, y, angle) {
  const [right, down] = [Math.cos(angle), Math.sin(angle)];
  const anchor = Math.abs(right) < 0.3 ? "middle" : right < 0 ? "end" : "start";
  const rise = anchor === "middle" ? 17 * Math.sign(down || 1) : 6 * down;
  return svg("text", {
    x: x + (anchor === "middle" ? 0 : 11 * Math.sign(right)), y: y + rise, "text-anchor": anchor, "dominant-baseline": "central",
  }, shorten(name));
}

/** The name points away from the centre, and is never upside down. */
function writeTurned(name, x, y, angle, count) {
  const isLeft = Math.cos(angle) < -1e-9;
  const distance = count > BOLD_MAX ? 8 : 11;
  const degrees = (angle * 180) / Math.PI + (isLeft ? 180 : 0);
  return svg("text", {
    transform: `translate(${x.toFixed(1)} ${y.toFixed(1)}) rotate(${degrees.toFixed(1)})`,
    x: isLeft ? -distance : distance,
    "text-anchor": isLeft ? "end" : "start",
    "dominant-baseline": "central",
  }, shorten(name));
}

/** Emphasises one device, its links and its neighbours. */
function highlight(picture, name) {
  const near = new Set([name]);
  for (const line of picture.querySelectorAll(".link")) {
    const { from, to } = line.dataset;
    const isOwn = from === name || to === name;
    line.classList.toggle("own", isOwn);
    if (isOwn) near.add(from).add(to);
  }
  picture.classList.toggle("focused", near.size > 1);
  for (const device of picture.querySelectorAll("a")) {
    device.classList.toggle("near", near.has(device.dataset.name));
  }
}
