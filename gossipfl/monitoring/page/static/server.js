// Requests to the program that serves the page.

const OFFERS = document.querySelector("meta[name=offers]").content.split(" ");
const TOKEN = document.querySelector("meta[name=token]").content;
const PROTECTED = { method: "POST", headers: { "X-Gossipfl-Token": TOKEN } };
const NO_ANSWER = "gossipfl does not answer. Is it still running?";
// Milliseconds after which a request counts as lost.
const READ_MS = 60_000;

/** Whether the server has a group of routes: steering, normal, labels, alarms, curves, answers, profile, timeline, outflow, pictures or calls. */
export function offers(name) {
  return OFFERS.includes(name);
}

/** Reads JSON. The result has either `found`, or the `sentence` of the failure. */
export async function get(path, query = {}, options = {}) {
  try {
    const answer = await fetch(beside(path, query), { ...options, signal: AbortSignal.timeout(READ_MS) });
    return answer.ok ? { found: await answer.json() } : { sentence: await sentenceOf(answer) };
  } catch {
    return { sentence: NO_ANSWER };
  }
}

/** The same for what only those may read who may also change something. */
export function getPrivate(path, query) {
  return get(path, query, PROTECTED);
}

/** Changes something. The result has `isDone`, and the server's `sentence`. */
export async function post(path, query = {}, body = undefined) {
  try {
    const answer = await fetch(beside(path, query), { ...PROTECTED, body });
    return { isDone: answer.ok, sentence: await sentenceOf(answer) };
  } catch {
    return { isDone: false, sentence: NO_ANSWER };
  }
}

/** Makes a call as programs do. The result is its reply, which has `error` if it has failed. */
export async function call(path, query, request = undefined) {
  const options = request ? { ...PROTECTED, body: JSON.stringify(request) } : {};
  try {
    const answer = await fetch(beside(path, query), { ...options, signal: AbortSignal.timeout(READ_MS) });
    return answer.headers.get("Content-Type") === "application/json" ? await answer.json() : { error: await sentenceOf(answer) };
  } catch {
    return { error: NO_ANSWER };
  }
}

/** A proxy answers with a page of its own if gossipfl is away. */
async function sentenceOf(answer) {
  return answer.headers.get("Content-Type")?.startsWith("text/plain") ? (await answer.text()).trim() : NO_ANSWER;
}

/** The address of a path beside the page. An address with a password in it cannot be fetched. */
function beside(path, query) {
  const address = new URL(path, location.origin + location.pathname);
  for (const [name, value] of Object.entries(query)) if (value !== null && value !== undefined) address.searchParams.set(name, value);
  return address;
}
