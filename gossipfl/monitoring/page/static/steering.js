// Changes to the cluster, where the server offers them. Each is explained and confirmed first.

import { button, find, html, setProse, setText } from "./elements.js";
import { offers, post } from "./server.js";
import { isReleased, release as describe } from "./words.js";

const canSteer = offers("steering");

/** The buttons for one device, or null. */
export function deviceActions(name) {
  if (!canSteer) return null;
  const renewal = {
    title: `Renew the certificate of ${name}?`,
    text: "The device gets a new certificate over the network. Nothing else changes, and it goes on learning.",
    action: "Renew",
    path: "renew",
    name,
  };
  const revocation = {
    title: `Revoke ${name}, and remove it from the cluster?`,
    text: "All other devices end their links with it within seconds. Its data and its model stay on it, and it can "
      + "return only if you invite it again. Do this when a device is lost, stolen or given away.",
    action: "Revoke",
    isGrave: true,
    path: "revoke",
    name,
  };
  return html(
    "div", { class: "actions" },
    button("Renew certificate…", () => openDialog(renewal)),
    button("Revoke device…", () => openDialog(revocation), "grave"),
  );
}

/** The state of released models below the list, and buttons to change it. */
export function showReleases(devices) {
  const counts = new Map();
  for (const { release } of devices) {
    if (release) counts.set(release, (counts.get(release) ?? 0) + 1);
  }
  // The page of a single node says it among its other values.
  find("releases").hidden = !canSteer && (devices.length === 1 || !counts.size);
  const lines = [...counts].sort().reverse().map(
    ([release, count]) => `${describe(release)}: ${count} device${count === 1 ? "" : "s"}`,
  );
  const state = lines.join("\n");
  if (find("releases").dataset.state === state) return;
  find("releases").dataset.state = state;
  find("releases").replaceChildren(...[
    html("h2", {}, "Released models"),
    ...(lines.length ? lines : ["No model has been released. The devices use the one that they learn together."])
      .map((line) => html("p", {}, line)),
    canSteer && html(
      "div", { class: "actions" },
      button("Release a model…", () => openDialog(publication())),
      [...counts.keys()].some(isReleased) ? button("Take back the newest…", () => openDialog(withdrawal), "grave") : null,
    ),
  ].filter((part) => part));
}

function publication() {
  return {
    title: "Release a model to all devices?",
    text: "Choose a model file, as gossipfl train writes it. It is signed and goes to 5 % of the devices first, then to "
      + "25 %, then to all. Before each step the devices compare it with their present model on their own data. If it is "
      + "worse, they return to the present one.",
    action: "Release",
    path: "publish",
    file: html("input", { type: "file", "aria-label": "Model file", required: true }),
  };
}

const withdrawal = {
  title: "Take back the newest model?",
  text: "All devices stop using it, also those that have adopted it already. They go on with the model from before.",
  action: "Take back",
  isGrave: true,
  path: "roll-back",
};

/** Explains a change. The server's answer takes the place of the explanation. */
export function openDialog({ title, text, action, path, name, key, isGrave, file, onDone }) {
  const explanation = html("p", { role: "status" }, text);
  const cancel = button("Cancel", () => dialog.close());
  const confirm = button(action, async () => {
    if (file && !file.files.length) {
      file.focus();
      return;
    }
    confirm.disabled = true;
    const { isDone, sentence } = await post(path, { name, key }, file?.files[0]);
    onDone?.();
    setProse(explanation, sentence);
    explanation.className = isDone ? "" : "failed";
    confirm.hidden = isDone;
    confirm.disabled = false;
    if (file) file.hidden = isDone;
    setText(cancel, "Close");
    cancel.focus();
  }, isGrave ? "main grave" : "main");
  const dialog = html(
    "dialog", { "aria-label": title, onclose: () => dialog.remove() },
    html("h2", {}, title), explanation, file ?? null, html("div", { class: "actions" }, cancel, confirm),
  );
  document.body.append(dialog);
  dialog.showModal();
}
