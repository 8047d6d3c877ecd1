// Receives the state of the fleet, and shows it.

import { addressOf, deviceOf, readAddress } from "./address.js";
import { setColours } from "./day.js";
import { showDevice } from "./device.js";
import { find, html, isNew, prose, setText } from "./elements.js";
import { showExchanges } from "./exchanges.js";
import { showHeadline, showLoss } from "./headline.js";
import { focusRow, showList } from "./list.js";
import { closeForm, expectNews, showMachine } from "./machine.js";
import { focusMachine, showMachines } from "./machines.js";
import { showMesh } from "./mesh.js";
import { offerOutflow } from "./outflow.js";
import { showReward } from "./reward.js";
import { get, offers, renew } from "./server.js";
import { readTimeline, showTogether } from "./together.js";
import { offerTrial } from "./trial.js";
import { showReleases } from "./steering.js";
import { describeZones, setClock } from "./words.js";

// Devices from which a search field helps.
const SEARCH_MIN = 12;
// Milliseconds between two updates of the times.
const TICK_MS = 10_000;
// Milliseconds without an event after which the page fetches the state: after connecting, and later, when the server
// sends something every 15 s. Some proxies hold events back, such as that of Home Assistant up to 2026.2.
const FIRST_EVENT_MS = 5_000;
const NEXT_EVENT_MS = 25_000;
// Milliseconds between two tries to connect again, and until the page reports a loss. A restart is usually quicker.
const RETRY_MS = 1_000;
const GRACE_MS = 8_000;
const RECONNECTING = "reconnecting";
const LOST = "not connected";
// Each condition and its meaning, the worst first.
const CONDITIONS = {
  silent: "do not answer",
  troubled: "report a problem, or need a new certificate soon",
  alone: "have no neighbours, and train alone",
  waiting: "are starting, have no model yet, or have not answered yet",
  resting: "have paused training",
  learning: "train",
  serving: "are running seed nodes",
};

const devices = new Map();
let order = [];
let words = [];
let newest = null;
// The machines that this page has shown, and that are gone.
const gone = new Set();
// The devices that are listed only on request.
let folded = new Set();
let isUnfolded = false;
// The machine that is shown if the address names none. It stays when another one becomes the worst.
let usual = "";
// The stretch of the address, until its machine has been shown.
let stretch = readAddress().stretch;
// Whether the page was opened with a link to a machine that has not been shown yet.
let isLinked = Boolean(readAddress().name);
// Unix time of the last update.
let heard_s = 0;
let wanted = "";
let only = null;
let stream = null;
let patience = null;
// The `performance.now()` since which the server has not answered, or null.
let brokenAt = null;

function receive(news) {
  setClock(news.now_s);
  setColours(news.colours);
  for (const device of news.devices) devices.set(device.name, device);
  ({ order, words } = news);
  newest = news;
  folded = new Set(news.folded);
  const present = new Set(order);
  for (const name of devices.keys()) if (!present.has(name) && devices.delete(name)) gone.add(name);
  setText(find("cluster"), news.cluster);
  find("unshown").replaceChildren(...prose(news.unshown));
  find("unshown").hidden = !news.unshown;
  find("notice").replaceChildren(...prose(news.notice));
  find("notice").hidden = !news.notice;
  setText(find("budget"), news.privacy);
  find("budget").hidden = !news.privacy;
  setText(find("zones"), describeZones(news.utc_offset));
  heard_s = news.now_s;
  showHeadline(news.headline);
  document.title = `${news.problems ? `(${news.problems}) ` : ""}${news.cluster} – gossipfl`;
  show();
  if (offers("timeline")) readTimeline();
}

function show(isLater = false) {
  const all = order.map((name) => devices.get(name));
  const chosen = choose(all);
  const members = oneForEachDevice(all);
  // The button that would end this filter goes with its last device.
  if (!members.some(({ condition }) => condition === only)) only = null;
  const member = chosen ? deviceOf(chosen) : "";
  const isListed = (device) => isUnfolded || wanted !== "" || deviceOf(device) === member || !folded.has(deviceOf(device));
  const fitting = members.filter((device) => fits(device) && (only !== null || isListed(device)));
  const isOwn = offers("curves") || all.length === 1;
  document.body.classList.toggle("own", isOwn);
  document.body.classList.toggle("single", all.length === 1);
  document.body.classList.toggle("has-device", chosen !== null);
  document.body.classList.toggle("has-alarm", all.some(({ alarms, fault }) => alarms.length || fault));
  showConditions(members);
  const hasMachines = showMachines(all, chosen?.name, isFound, show, isListed, newest?.withholding);
  showFolding();
  showList(fitting, member, usualVersion(members), isLater);
  find("nothing").hidden = fitting.length > 0;
  find("search").hidden = all.length < SEARCH_MIN;
  // Both belong to the first list. A moved field would lose the focus.
  const tools = find(hasMachines ? "classes" : "conditions").parentElement;
  if (find("search").parentElement !== tools) tools.append(find("search"));
  find(hasMachines ? "sheet" : "nothing").after(find("unshown"));
  showReleases(members, newest);
  showMesh(members, member);
  showExchanges(members);
  showTogether(members, ({ name }) => isUnfolded || !folded.has(name));
  showMachine(chosen, words, stretch);
  if (offers("answers")) showReward(members[0]);
  offerTrial(chosen?.name ?? "", expectNews);
  // On a phone, the list of machines would hide what a link leads to.
  if (chosen && (stretch || isLinked) && find("device").getBoundingClientRect().top > innerHeight / 3) requestAnimationFrame(() => find("device").scrollIntoView());
  if (chosen) [stretch, isLinked] = [null, false];
  showDevice(chosen);
}

/** The machine in the address, or the worst one of the device in it. A device's own page always shows one. */
function choose(all) {
  const { name } = readAddress();
  if (!devices.has(usual) || !offers("curves")) usual = offers("curves") || all.length === 1 ? all[0]?.name ?? "" : "";
  const named = devices.get(name || usual) ?? all.find(({ device }) => name && device === name) ?? null;
  if (named?.device === name && name) history.replaceState(null, "", addressOf(named.name));
  find("unknown").hidden = !name || named !== null;
  setText(find("unknown"), gone.has(name) ? `${name} is no longer part of the cluster.` : `There is no machine “${name}” here.`);
  return named ?? (all.length === 1 ? all[0] : null);
}

/** A device with several machines is listed once, with the state of its worst one. */
function oneForEachDevice(all) {
  const found = new Map();
  const rank = ({ condition }) => Object.keys(CONDITIONS).indexOf(condition);
  for (const each of all) {
    const known = found.get(deviceOf(each));
    if (!known || rank(each) < rank(known)) found.set(deviceOf(each), each.device ? { ...each, name: each.device } : each);
  }
  return [...found.values()];
}

function showFolding() {
  for (const button of document.querySelectorAll(".unfold")) {
    button.hidden = !folded.size || wanted !== "";
    button.setAttribute("aria-expanded", String(isUnfolded));
    setText(button, isUnfolded ? "Show fewer" : `Show ${folded.size} more without a known problem`);
    button.onclick = () => {
      isUnfolded = !isUnfolded;
      show();
    };
  }
}

function fits(device) {
  return isFound(device) && (only === null || device.condition === only);
}

function isFound({ name, device }) {
  return `${name}\n${device}`.toLowerCase().includes(wanted);
}

function usualVersion(all) {
  const counts = new Map();
  for (const { version } of all) counts.set(version, (counts.get(version) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1])[0]?.[0];
}

/** A button for each condition that shows only these devices. */
function showConditions(all) {
  const counts = Object.keys(CONDITIONS).map((name) => [name, all.filter((each) => each.condition === name).length]);
  const present = counts.filter(([, count]) => count);
  if (!isNew(find("conditions"), [present, only])) return;
  const focused = document.activeElement?.dataset.filter;
  find("conditions").replaceChildren(...present.map(([name, count]) => html(
    "button",
    {
      type: "button",
      title: `Devices that ${CONDITIONS[name]}`,
      "data-condition": name,
      "data-filter": name,
      "aria-pressed": String(only === name),
      onclick: () => filter(name),
    },
    `${count} ${name}`,
  )));
  if (focused) find("conditions").querySelector(`[data-filter="${focused}"]`)?.focus();
}

function filter(name) {
  only = only === name ? null : name;
  show();
}

/** Hidden tabs receive nothing, because browsers limit the connections to one server. */
function connect() {
  stream?.close();
  stream = null;
  clearTimeout(patience);
  if (document.hidden) return;
  stream = new EventSource("events");
  let wasLive = false;
  // Each new definition ends the stream. Only a request that fails shows that the server is away.
  stream.onerror = ({ target }) => {
    target.close();
    if (!wasLive) return;
    tell(RECONNECTING);
    fetchAfter(RETRY_MS);
  };
  stream.onmessage = ({ data }) => {
    wasLive = true;
    brokenAt = null;
    receive(JSON.parse(data));
    tell("live");
    fetchAfter(NEXT_EVENT_MS);
  };
  fetchAfter(FIRST_EVENT_MS);
}

function fetchAfter(time) {
  clearTimeout(patience);
  patience = setTimeout(fetchState, time);
}

async function fetchState() {
  const before = stream;
  const askedAt = performance.now();
  const { found: news } = await get("fleet");
  const isClosed = before?.readyState === EventSource.CLOSED;
  if (news && isClosed) await renew();
  if (stream !== before || !stream) return;
  if (!news) {
    brokenAt ??= askedAt;
    tell(performance.now() - brokenAt < GRACE_MS ? RECONNECTING : LOST);
    fetchAfter(RETRY_MS);
    return;
  }
  brokenAt = null;
  receive(news);
  tell("updated every 10 s");
  if (isClosed) connect();
  else fetchAfter(TICK_MS);
}

function tell(state) {
  setText(find("live"), state);
  find("live").classList.toggle("lost", state === LOST);
  find("live").classList.toggle("reconnecting", state === RECONNECTING);
  document.body.classList.toggle("outdated", state === LOST);
  if (state === LOST) showLoss(heard_s);
}

/** Returns to the place in the list. */
function leaveDevice() {
  const { name } = readAddress();
  if (!name || offers("curves")) return;
  history.pushState(null, "", location.pathname);
  show();
  if (!focusMachine(name)) focusRow(name);
}

find("search").addEventListener("input", ({ target }) => {
  wanted = target.value.trim().toLowerCase();
  show();
});
addEventListener("hashchange", () => {
  ({ stretch } = readAddress());
  show();
  if (readAddress().name) find("device-name")?.focus();
});
find("device").addEventListener("click", (event) => {
  if (!event.target.closest(".back")) return;
  event.preventDefault();
  leaveDevice();
});
addEventListener("keydown", ({ key, target }) => {
  if (key === "Escape" && !target.closest("dialog") && !closeForm() && !target.closest("input")) leaveDevice();
});
document.addEventListener("visibilitychange", connect);
setInterval(() => document.hidden || show(true), TICK_MS);
offerOutflow();
receive(JSON.parse(find("fleet").textContent));
connect();
