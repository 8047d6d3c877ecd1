// The top of the page: what needs attention, or that all is well. The server writes the sentences.

import { button, find, html, isNew, keepFocus, prose, setText } from "./elements.js";
import { offers, post } from "./server.js";
import { since } from "./words.js";

// Further concerns would push the lists off the screen.
const CONCERNS_MAX = 6;
// Keeps the parts of a name such as attic-1 on one line.
const JOINER = "\u2060";

export function showHeadline(headline) {
  if (!isNew(find("summary"), headline)) return;
  const { concerns, well, wait, rest } = headline;
  const entries = concerns.map((concern, place) => entry(concern.is_urgent ? "urgent" : "warning", concern, place));
  const folded = concerns.slice(CONCERNS_MAX);
  const more = html("details", { open: find("summary").querySelector("details")?.open }, html("summary", {}, count(folded)), entries.splice(CONCERNS_MAX));
  const parts = [...(well ? [entry("well", { text: well })] : wait ? [entry("waiting", { text: wait })] : entries), ...(folded.length ? [more] : []), html("p", { class: "rest" }, rest)];
  keepFocus(() => find("summary").replaceChildren(...parts), find("summary"));
}

/** Such as "2 more alarms and 1 more problem". */
function count(concerns) {
  const alarms = concerns.filter(({ is_alarm }) => is_alarm).length;
  const counts = Object.entries({ alarm: alarms, problem: concerns.length - alarms }).filter(([, number]) => number);
  return counts.map(([noun, number]) => `${number} more ${noun}${number > 1 ? "s" : ""}`).join(" and ");
}

/** Without its server, the page cannot know that all is still well.  heard_s: Unix time of the last update. */
export function showLoss(heard_s) {
  const text = "This page has lost its connection.";
  const advice = `It shows the state of ${since(heard_s)}. Check the network, and that gossipfl still runs at this address.`;
  showHeadline({ concerns: [{ text, advice, is_urgent: true }], well: "", rest: "" });
}

/** The server's next headline lacks them. */
async function markSeen(unseen, control) {
  for (const [name, rule] of unseen) {
    const { isDone, sentence } = await post("alarm", { name, rule, action: "acknowledge" });
    if (!isDone) setText(control, sentence);
  }
}

function entry(tone, { text, advice = "", unseen = [] }, place = 0) {
  const seen = unseen.length && offers("alarms") ? button("Seen", () => markSeen(unseen, seen), "seen") : null;
  const words = prose(text).map((part) => (typeof part === "string" ? part.replace(/\b-\b/g, `-${JOINER}`) : part));
  return html("div", { "data-tone": tone }, html(place ? "h2" : "h1", {}, words), advice ? html("p", {}, prose(advice)) : null, seen);
}
