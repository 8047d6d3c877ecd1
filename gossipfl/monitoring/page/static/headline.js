// The top of the page: what needs attention, or that all is well. The server writes the sentences.

import { find, html, prose } from "./elements.js";
import { since } from "./words.js";

// Further concerns would push the lists off the screen.
const CONCERNS_MAX = 6;
// Keeps the parts of a name such as attic-1 on one line.
const JOINER = "\u2060";
let shown = "";

export function showHeadline(headline) {
  const content = JSON.stringify(headline);
  if (content === shown) return;
  shown = content;
  const { concerns, well, wait, rest } = headline;
  const entries = concerns.slice(0, CONCERNS_MAX).map(({ text, advice, is_urgent }, place) => entry(is_urgent ? "urgent" : "warning", text, advice, place));
  const more = concerns.length > CONCERNS_MAX ? `And ${concerns.length - CONCERNS_MAX} more. ` : "";
  find("summary").replaceChildren(...(well ? [entry("well", well)] : wait ? [entry("waiting", wait)] : entries), html("p", { class: "rest" }, more + rest));
}

/** Without its server, the page cannot know that all is still well.  heard_s: Unix time of the last update. */
export function showLoss(heard_s) {
  const text = "This page has lost its connection.";
  const advice = `It shows the state of ${since(heard_s)}. Check the network, and that gossipfl still runs at this address.`;
  showHeadline({ concerns: [{ text, advice, is_urgent: true }], well: "", rest: "" });
}

function entry(tone, text, advice = "", place = 0) {
  const words = prose(text).map((part) => (typeof part === "string" ? part.replace(/\b-\b/g, `-${JOINER}`) : part));
  return html("div", { "data-tone": tone }, html(place ? "h2" : "h1", {}, words), advice ? html("p", {}, prose(advice)) : null);
}
