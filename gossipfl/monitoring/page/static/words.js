// Numbers and times in plain words.

const MINUTE_S = 60;
const HOUR_S = 60 * MINUTE_S;
const DAY_S = 24 * HOUR_S;
export const NONE = "–";
// Devices that answer report at least every 90 s.
const REPORTED_S = 150;
const NAME_LENGTH = 12;
export const INVITE = "To add a device, run `gossipfl cluster invite` where the cluster was made.";

// Making a format takes longer than using it a hundred times.
const TIME = { hour: "2-digit", minute: "2-digit" };
const DAY = { weekday: "long", day: "numeric", month: "long" };
const CLOCK = new Intl.DateTimeFormat("en-GB", TIME);
const DATE = new Intl.DateTimeFormat("en-GB", DAY);
const MOMENT = new Intl.DateTimeFormat("en-GB", { ...DAY, ...TIME });
const WEEKDAY = new Intl.DateTimeFormat("en-GB", { weekday: "long" });
const SHORT_DATE = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });
const SECONDS = new Intl.DateTimeFormat("en-GB", { ...TIME, second: "2-digit" });
const NEAR_DATE = new Intl.DateTimeFormat("en-GB", { weekday: "short", day: "numeric", month: "short" });
const FAR_DATE = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", year: "numeric" });
// The unit at the end of a column's name.
const UNIT = /\s*[[(][^\])]*[\])]$/;

// The difference of the server's clock from this one's.
let ahead_s = 0;

// The names of the readings that the owner teaches as "6:15", and that the model has in seconds.
export const taughtTimes = new Set();

export const byName = new Intl.Collator("en", { numeric: true }).compare;

export function setClock(now_s) {
  ahead_s = now_s - Date.now() / 1000;
}

export function now() {
  return Date.now() / 1000 + ahead_s;
}

/** Names the time zones of the server and the browser if they differ.  offset: the server's, such as "+0530". */
export function describeZones(offset) {
  const minutes = 60 * Number(offset.slice(1, 3)) + Number(offset.slice(3, 5));
  const server = nameZone(offset.startsWith("-") ? -minutes : minutes);
  const browser = nameZone(-new Date(now() * 1000).getTimezoneOffset());
  return server === browser ? "" : `Times in the sentences at the top and about alarms are in ${server}. Charts, lists and forms use your browser's ${browser}.`;
}

function nameZone(minutes) {
  const hours = new Date(Math.abs(minutes) * MINUTE_S * 1000).toISOString().slice(11, 16);
  return minutes ? `UTC${minutes < 0 ? "−" : "+"}${hours}` : "UTC";
}

/** Keeps the end, in which the names of a fleet usually differ. */
export function shorten(name, length = NAME_LENGTH) {
  return name.length > length ? `${name.slice(0, length - 5)}…${name.slice(-4)}` : name;
}

/** How long ago, or the day if it is longer than a day. */
export function ago(time_s) {
  if (time_s === null) return "never";
  const passed_s = now() - time_s;
  if (passed_s < MINUTE_S) return "now";
  if (passed_s < HOUR_S) return `${Math.floor(passed_s / MINUTE_S)} min ago`;
  if (passed_s < DAY_S) return `${Math.floor(passed_s / HOUR_S)} h ago`;
  return pastDay(time_s);
}

/** The same, with seconds during the first minute. */
export function age(time_s) {
  return now() - time_s < MINUTE_S ? `${Math.max(0, Math.round(now() - time_s))} s ago` : ago(time_s);
}

/** The time of something that lasts until now, with its day if that is not today. */
export function since(time_s) {
  const today_s = new Date(now() * 1000).setHours(0, 0, 0, 0) / 1000;
  if (time_s >= today_s) return clock(time_s);
  if (time_s >= today_s - DAY_S) return `yesterday ${clock(time_s)}`;
  return pastDay(time_s);
}

function pastDay(time_s) {
  return now() - time_s < 6 * DAY_S ? WEEKDAY.format(time_s * 1000) : date(time_s);
}

/** When the device was last seen, more exactly if it is missing. */
export function seen(device) {
  const { heard_s, was_seen } = device;
  if (heard_s !== null && !was_seen) return "unknown";
  if (heard_s !== null && !device.is_current) return age(heard_s);
  if (heard_s !== null && now() - heard_s < REPORTED_S) return "now";
  return ago(heard_s);
}

export function moment(time_s) {
  return time_s === null ? "never" : MOMENT.format(time_s * 1000);
}

export function clock(time_s, hasSeconds = false) {
  return (hasSeconds ? SECONDS : CLOCK).format(time_s * 1000);
}

function isNear(time_s) {
  return Math.abs(now() - time_s) < 180 * DAY_S;
}

/** A date that is half a year away has its year. */
export function date(time_s) {
  return (isNear(time_s) ? SHORT_DATE : FAR_DATE).format(time_s * 1000);
}

/** Such as "Tue 22 Dec 14:05". A time that is half a year away has its year. */
export function instant(time_s, hasSeconds = false) {
  return `${(isNear(time_s) ? NEAR_DATE : FAR_DATE).format(time_s * 1000)} ${clock(time_s, hasSeconds)}`;
}

/** Such as "Tue 22 Dec 14:05 – 16:30". */
export function period(since_s, until_s) {
  const hasSeconds = until_s - since_s < 2 * MINUTE_S && [since_s, until_s].some((each) => each % MINUTE_S >= 1);
  if (until_s - since_s < 1) return instant(since_s, hasSeconds);
  const isOneDay = until_s - since_s < DAY_S && date(since_s) === date(until_s);
  return `${instant(since_s, hasSeconds)} – ${(isOneDay ? clock : instant)(until_s, hasSeconds)}`;
}

/** Such as "6:15" for the seconds since midnight. */
export function hoursAndMinutes(length_s) {
  const minutes = Math.round(length_s / MINUTE_S);
  return `${Math.floor(minutes / 60)}:${String(minutes % 60).padStart(2, "0")}`;
}

export function duration(length_s) {
  if (Math.round(length_s) < MINUTE_S) return `${Math.round(length_s)} s`;
  if (length_s < 2 * HOUR_S) return `${Math.round(length_s / MINUTE_S)} min`;
  return length_s < 2 * DAY_S ? `${Math.round(length_s / HOUR_S)} h` : `${Math.round(length_s / DAY_S)} days`;
}

/** No line breaks between a reading and its unit in the record of an alarm. */
export function keepUnits(text) {
  return text.replace(/((?:began at|lowest|highest) \S*\d) /g, "$1\u00a0");
}

export function withoutUnit(name) {
  return name.replace(UNIT, "");
}

export function day(time_s) {
  return DATE.format(time_s * 1000);
}

export function bytes(count) {
  if (count === null) return NONE;
  for (const unit of ["B", "kB", "MB", "GB"]) {
    if (count < 1000) return `${count < 10 && unit !== "B" ? count.toFixed(1) : Math.round(count)} ${unit}`;
    count /= 1000;
  }
  return `${count.toFixed(1)} TB`;
}

export function traffic(device) {
  const { sent_bytes: sent, received_bytes: received } = device;
  return sent === null && received === null ? null : (sent ?? 0) + (received ?? 0);
}

/** Rounds an exact half to the even digit, as the server's sentences do. `toFixed` rounds it up. */
export function fixed(value, digits) {
  const isHalf = (value * 2 ** (digits + 1)) % 2 === 1;
  const even = (2 * Math.round((value * 10 ** digits) / 2)) / 10 ** digits;
  return (isHalf ? even : value).toFixed(digits);
}

export function percent(share, digits = 0) {
  return share === null ? NONE : `${fixed(100 * share, digits)} %`;
}

/** A value with three digits, as displays of sensors show it. Large numbers are whole. */
export function reading(value) {
  return Math.abs(value) >= 100 || value === 0 ? value.toFixed(0) : String(value.toPrecision(3));
}
