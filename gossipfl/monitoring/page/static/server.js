// Requests to the program that serves the page.

const NO_ANSWER = "gossipfl does not answer. Is it still running?";
// Milliseconds after which a request counts as lost.
const READ_MS = 60_000;
const FORBIDDEN = 403;
const UNAVAILABLE = 503;
let offered = document.querySelector("meta[name=offers]").content.split(" ");
let token = document.querySelector("meta[name=token]").content;

/** Whether the server has a group of routes: steering, normal, labels, alarms, curves, answers, profile, timeline, outflow, pictures or calls. */
export function offers(name) {
  return offered.includes(name);
}

/** Takes the token and the offers of a server that may have restarted. They are in the page, so this needs the rights of a reload. */
export async function renew() {
  const page = await send("", {}, { signal: AbortSignal.timeout(READ_MS) }).then((answer) => answer.text()).catch(() => "");
  const readMeta = (name) => page.match(new RegExp(`<meta name="${name}" content="([^"]*)">`))?.[1];
  if (readMeta("token") === undefined) return;
  // The scripts of another release have another address.
  if (!page.includes(document.querySelector("script[src]").getAttribute("src"))) {
    location.reload();
    return;
  }
  token = readMeta("token");
  offered = readMeta("offers").split(" ");
}

/** Reads JSON. The result has either `found`, or the `sentence` of the failure. */
export async function get(path, query = {}, options = {}) {
  try {
    const answer = await send(path, query, { ...options, signal: AbortSignal.timeout(READ_MS) });
    return answer.ok ? { found: await answer.json() } : { sentence: await sentenceOf(answer) };
  } catch {
    return { sentence: NO_ANSWER };
  }
}

/** The same for what only those may read who may also change something. */
export function getPrivate(path, query) {
  return get(path, query, { method: "POST" });
}

/** Changes something. The result has `isDone`, and the server's `sentence`. */
export async function post(path, query = {}, body = undefined) {
  try {
    const answer = await send(path, query, { method: "POST", body });
    return { isDone: answer.ok, sentence: await sentenceOf(answer) };
  } catch {
    return { isDone: false, sentence: NO_ANSWER };
  }
}

/** Makes a call as programs do. The result is its reply. After a failure it has `error`, and `isLost` if no reply came. */
export async function call(path, request) {
  try {
    const answer = await send(path, {}, { method: "POST", body: JSON.stringify(request), signal: AbortSignal.timeout(READ_MS) });
    if (answer.headers.get("Content-Type") === "application/json") return await answer.json();
    const error = await sentenceOf(answer);
    return { error, isLost: error === NO_ANSWER };
  } catch {
    return { error: NO_ANSWER, isLost: true };
  }
}

/** Whether a call has failed for a reason that usually ends by itself. */
export function isPassing({ isLost, status }) {
  return isLost || status === UNAVAILABLE;
}

/** Like `fetch`, but it repeats a request once if that is harmless and can help. */
async function send(path, query, options) {
  const address = beside(path, query);
  // A new definition ends the reads that are under way. The server holds further ones until it is ready.
  if (options.method !== "POST") return fetch(address, options).catch(() => fetch(address, options));
  const sendWithToken = () => fetch(address, { ...options, headers: { "X-Gossipfl-Token": token } });
  const used = token;
  const answer = await sendWithToken();
  if (answer.status !== FORBIDDEN) return answer;
  // Each start of the server has its own token. The refused request has changed nothing.
  await renew();
  return token === used ? answer : sendWithToken();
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
