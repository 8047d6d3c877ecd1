// Changes to the cluster, where the server offers them. Each is explained and confirmed first.

import { button, find, fold, html, isNew, keepFocus, setProse, setText } from "./elements.js";
import { capitalise } from "./gain.js";
import { offers, post } from "./server.js";
import { byName, instant } from "./words.js";

const [NAMES_SHOWN, STEPS_SHOWN] = [12, 4];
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

/** Which devices use and test which release, what has become of each, and buttons to change it.  steps: the oldest first. */
export function showReleases(devices, { releases: steps, revocable }) {
  const groups = Map.groupBy(devices.filter((each) => each.release_state), (each) => each.release_state);
  const section = find("releases");
  // The page of a single node says it among its other values.
  section.hidden = !canSteer && !steps.length && (devices.length === 1 || !groups.size);
  const lines = [...groups].map(([state, own]) => `${capitalise(state)}: ${nameAll(own)}`).sort().reverse();
  const history = steps.map(({ time_s, text }) => [instant(time_s), `${text}.`]).reverse();
  if (!isNew(section, [lines, history, revocable])) return;
  const list = (items) => html("ul", {}, items.map(([time, text]) => html("li", {}, html("time", {}, time), " ", text)));
  keepFocus(() => section.replaceChildren(
    html("h2", {}, "Releases"),
    ...(lines.length ? lines : ["No release is in use. The devices use the model that they learn together."]).map((line) => html("p", {}, line)),
    ...fold(history, "steps", list, STEPS_SHOWN),
    !canSteer ? "" : html(
      "div", { class: "actions" },
      button("Release a model…", () => openDialog(publication())),
      revocable ? button(`Take back release ${revocable}…`, () => openDialog(withdrawal(revocable)), "grave") : null,
    ),
  ), section);
}

function nameAll(devices) {
  const names = devices.map(({ name }) => name).sort(byName);
  return names.slice(0, NAMES_SHOWN).join(", ") + (names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : "");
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

const withdrawal = (number) => ({
  title: `Take back release ${number}?`,
  text: "All devices stop using it, also those that have adopted it already. They go on with the model from before.",
  action: "Take back",
  isGrave: true,
  path: "roll-back",
  name: number,
});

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
  // The change can remove the button that has opened the dialog.
  const heir = document.activeElement.closest("#releases") ?? find("summary");
  const onclose = () => {
    dialog.remove();
    if (document.activeElement === document.body) heir.focus();
  };
  const dialog = html(
    "dialog", { "aria-label": title, onclose },
    html("h2", {}, title), explanation, file ?? null, html("div", { class: "actions" }, cancel, confirm),
  );
  document.body.append(dialog);
  dialog.showModal();
}
