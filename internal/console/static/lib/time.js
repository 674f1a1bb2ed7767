// Reads times as package internal/base/parse does, whose comments list the spellings. Both run its testdata/cases.json.

const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
const [MONTH, YEAR] = [30 * DAY, 365 * DAY];
const LONGEST = 2 ** 63 / 1e6;

const NO_TIME = "must be a time such as 2026-12-15 14:30, 2026-12-15, 2 hours ago or in 7 days.";
const NO_SUCH = "must be a date and a time of day that exist.";

/** @param {string} cause @returns {never} */
function refuse(cause) {
  throw new Error(cause);
}

/** @type {[RegExp, number][]} */
const UNITS = [
  [/^(ns|nsec|nanoseconds?)$/, 1e-6],
  [/^([u\u00b5\u03bc]s|usec|microseconds?)$/, 1e-3],
  [/^(ms|msec|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, SECOND],
  [/^(m|mins?|minutes?)$/, MINUTE],
  [/^(h|hrs?|hours?)$/, HOUR],
  [/^(d|days?)$/, DAY],
  [/^(w|wks?|weeks?)$/, 7 * DAY],
  [/^(mo|months?)$/, MONTH],
  [/^(y|yrs?|years?)$/, YEAR],
];

/** @param {string} name */
const unitOf = (name) => UNITS.find(([names]) => names.test(name.toLowerCase()))?.[1];

const AMOUNT = String.raw`(\d+(?:\.\d*)?|\.\d+)`;
const TERM = new RegExp(`^(?:${AMOUNT} *|an? +)([a-z\u00b5\u03bc]+)(?:,? +and +|, *| *)`, "i");
const ISO = new RegExp("^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$".replaceAll("#", AMOUNT), "i");

/** @typedef {{amount: string, unit: number}} Term */

/** Splits a duration without a sign, or returns null. @param {string} text @returns {Term[] | null} */
function termsOf(text) {
  const timer = /^(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$/.exec(text);
  if (timer) return [HOUR, MINUTE, SECOND].map((unit, i) => ({ amount: timer[i + 1], unit }));
  const iso = /\d/.test(text) && ISO.exec(text);
  if (iso)
    return [YEAR, MONTH, 7 * DAY, DAY, HOUR, MINUTE, SECOND].map((unit, i) => ({ amount: iso[i + 1] ?? "0", unit }));
  const terms = [];
  while (text) {
    const [whole = "", amount = "1", name = ""] = TERM.exec(text) ?? [];
    const unit = unitOf(name);
    if (name === "M") refuse("must not use the unit M. Write m for minutes or mo for months.");
    text = text.slice(whole.length);
    if (!unit || (!text && !whole.endsWith(name))) return null;
    terms.push({ amount, unit });
  }
  return terms;
}

/** @param {Term[]} terms */
const sum = (terms) => terms.reduce((total, { amount, unit }) => total + Number(amount) * unit, 0);

/** Whole months and years follow the calendar. @param {Date} now @param {Term[]} terms @param {number} direction */
function shift(now, terms, direction) {
  if (sum(terms) > LONGEST) refuse("must be at most 292 years away.");
  const inMonths = terms.filter(({ amount, unit }) => unit >= MONTH && !amount.includes("."));
  const months = inMonths.reduce((total, { amount, unit }) => total + Number(amount) * (unit === YEAR ? 12 : 1), 0);
  const moved = new Date(now);
  if (months) moved.setMonth(now.getMonth() + direction * months);
  if (moved.getDate() !== now.getDate()) moved.setDate(0);
  return new Date(moved.getTime() + direction * sum(terms.filter((term) => !inMonths.includes(term))));
}

const MONTHS = "january february march april may june july august september october november december".split(" ");
const WEEKDAYS = "sunday monday tuesday wednesday thursday friday saturday".split(" ");

/** @param {string[]} names @param {string} word */
const indexOfName = (names, word = "") => names.findIndex((name) => word.length >= 3 && name.startsWith(word));

// prettier-ignore
const ZONE_HOURS = new Map(Object.entries({
  z: 0, ut: 0, utc: 0, gmt: 0, wet: 0, west: 1, cet: 1, cest: 2, eet: 2, eest: 3, msk: 3,
  hkt: 8, sgt: 8, awst: 8, jst: 9, kst: 9, aest: 10, aedt: 11, nzst: 12, nzdt: 13,
  edt: -4, est: -5, cdt: -5, mdt: -6, mst: -7, pdt: -7, pst: -8,
}));

/** The parts of a date and time, by the names of the groups in PARTS. @typedef {Record<string, string>} Calendar */

const PARTS = [
  /^(?<year>\d{4})(?<month>\d\d)(?<day>\d\d)(?:t?(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/,
  /^(?<year>\d{4})[/-](?<month>\d\d?)[/-](?<day>\d\d?)(?:t(?=\d))?/,
  /^(?<day>\d\d?)[/-](?<month>[a-z]{3})[/-](?<year>\d{4}):?/,
  /^(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/,
  /^(?<hour>\d\d?) ?(?<half>[ap]m)\b/,
  /^(?:utc|gmt)?(?<offset>[+-](?:\d\d:?\d\d|\d\d?))/,
  /^(?<year>\d{4})\b/,
  /^(?<day>\d\d?)(?:st|nd|rd|th)?\b/,
  /^[a-z]+/,
];

/** @param {string} word @returns {Calendar} */
function partsOfWord(word) {
  if (word === "at") return {};
  if (word === "noon") return { hour: "12", half: "pm" };
  if (word === "am" || word === "pm") return { half: word };
  if (["today", "yesterday", "tomorrow"].includes(word)) return { word };
  if (indexOfName(MONTHS, word) >= 0) return { month: word };
  if (indexOfName(WEEKDAYS, word) >= 0) return { weekday: word };
  return ZONE_HOURS.has(word) || /^(wib|wita|[a-z]{1,4}t)$/.test(word) ? { zone: word } : refuse(NO_TIME);
}

/** Finds the parts in any order. None may come twice. @param {string} text */
function readCalendar(text) {
  if (/^\d\d?[./-]\d\d?[./-]\d{2,4}\b/.test(text)) refuse("must begin with the year, as in 2026-12-15.");
  text = text
    .toLowerCase()
    .replace(/^not(?:after|before)=| m=[+-][\d.]+$/g, "")
    .replace(/([+-]\d\d:?\d\d) ?(?:\([^()]*\)|\[[^[\]]*\]| [+-]\d\d(?:\d\d)?)$/, "$1");
  /** @type {Calendar} */
  const c = {};
  while (text) {
    const match = PARTS.map((syntax) => syntax.exec(text)).find(Boolean) ?? refuse(NO_TIME);
    const parts = match.groups ?? partsOfWord(match[0]);
    text = text.slice(match[0].length);
    const splitsNumber = /\d$/.test(match[0]) && /^\d/.test(text);
    const mayBeDistance = parts.offset && (!c.hour || c.zone || /^[a-z]/.test(text));
    const found = Object.entries(parts).filter(([, value]) => value);
    if (splitsNumber || mayBeDistance || found.some(([name]) => c[name])) refuse(NO_TIME);
    Object.assign(c, Object.fromEntries(found));
    text = text.replace(/^[, ]+/, "");
  }
  const hasDate = c.year || c.month || c.day;
  const complete = hasDate ? c.month && c.day && !c.word : (c.word || c.weekday || c.hour) && !(c.word && c.weekday);
  return complete && (c.hour || !c.half) ? c : refuse(NO_TIME);
}

/** Returns the offset of the text's zone, or undefined for the browser's. @param {Calendar} c */
function offsetOf({ offset, zone }) {
  if (offset) {
    const [hours, minutes = 0] = (offset.match(/\d\d?/g) ?? []).map(Number);
    if (hours > 23 || minutes > 59) refuse(NO_SUCH);
    return (offset[0] === "-" ? -1 : 1) * (hours * HOUR + minutes * MINUTE);
  }
  if (!zone) return undefined;
  return (
    HOUR * (ZONE_HOURS.get(zone) ?? refuse("must name its zone by an offset such as +01:00, not that abbreviation."))
  );
}

/** Returns the day, as midnight in UTC. @param {Calendar} c @param {Date} today @param {number} direction */
function dayOf(c, today, direction) {
  const after = (/** @type {number} */ days) => new Date(today.getTime() + days * DAY);
  const weekday = indexOfName(WEEKDAYS, c.weekday);
  if (c.word === "yesterday") return after(-1);
  if (c.word === "tomorrow") return after(1);
  if (!c.month && c.weekday) return after(direction * ((direction * (weekday - today.getUTCDay()) + 7) % 7 || 7));
  if (!c.month) return today;
  const month = Number(c.month) ? Number(c.month) - 1 : indexOfName(MONTHS, c.month);
  const inYear = (/** @type {number} */ year) => new Date(new Date(0).setUTCFullYear(year, month, Number(c.day)));
  const year = Number(c.year ?? today.getUTCFullYear());
  const onWrongSide = !c.year && Math.sign(inYear(year).getTime() - today.getTime()) === -direction;
  const date = inYear(onWrongSide ? year + direction : year);
  if (date.getUTCMonth() !== month || date.getUTCDate() !== Number(c.day)) refuse(NO_SUCH);
  if (c.weekday && date.getUTCDay() !== weekday) refuse("must name the weekday on which its date falls.");
  return date;
}

/** Takes the parts that are missing from now. @param {Calendar} c @param {Date} now @param {number} direction */
function resolve(c, now, direction) {
  const offset = offsetOf(c);
  const wallClock = now.getTime() + (offset ?? -now.getTimezoneOffset() * MINUTE);
  const day = dayOf(c, new Date(wallClock - (wallClock % DAY)), direction);
  const [hour, minute, second] = [c.hour, c.minute, c.second].map((digits) => Number(digits ?? 0));
  if (hour > 23 || minute > 59 || second > 59 || (c.half && (hour < 1 || hour > 12))) refuse(NO_SUCH);
  const hours = c.half ? (hour % 12) + (c.half === "pm" ? 12 : 0) : hour;
  const keepsClock = !c.hour && !c.month && c.word !== "today";
  const clock = keepsClock ? wallClock % DAY : hours * HOUR + minute * MINUTE + second * SECOND + millis(c.fraction);
  const wall = new Date(day.getTime() + clock);
  return offset === undefined ? new Date(wall.toISOString().slice(0, -1)) : new Date(wall.getTime() - offset);
}

/** Reads the digits after a decimal point. */
const millis = (fraction = "") => Number(fraction.padEnd(3, "0").slice(0, 3));

/** @param {string} text @param {Date} now @param {number} direction */
function readSpelling(text, now, direction) {
  if (text.toLowerCase() === "now") return now;
  const unix = /^(?:@(\d{1,11})|(\d{9,10}))(?:\.(\d+))?$|^@?(\d{10})(\d{3})$/.exec(text);
  if (unix) return new Date(Number(unix[1] ?? unix[2] ?? unix[4]) * SECOND + millis(unix[3] ?? unix[5]));
  const [, before = "", body, after = ""] =
    /^(last |next |in |(?:now ?)?[+-] ?)?(.+?)( ago| from now)?$/i.exec(text) ?? refuse(NO_TIME);
  const back = /last|-|ago/i.test(before + after);
  const ahead = /next|in |\+|from/i.test(before + after);
  if (back && ahead) refuse(NO_TIME);
  if (back || ahead) direction = back ? -1 : 1;
  const isTimeOfDay = !back && !ahead && /^\d\d?:\d\d:/.test(body);
  const terms = !isTimeOfDay && termsOf(/last|next/i.test(before) && unitOf(body) ? "1" + body : body);
  if (terms) return shift(now, terms, direction);
  const c = readCalendar(body);
  const takesDirection = !c.month && (c.weekday || (c.word === "yesterday" && back));
  return (back || ahead) && !takesDirection ? refuse(NO_TIME) : resolve(c, now, direction);
}

/**
 * Returns the time that a text stands for. The message of an error continues a sentence that names the input.
 * @param {string} text @param {"past" | "future"} side where the text leaves that open, as 48h or friday do
 */
export function parseTime(text, side, now = new Date()) {
  if (text.length > 256) refuse(NO_TIME);
  const time = readSpelling(text.trim().replace(/\s+/g, " "), now, side === "past" ? -1 : 1);
  const year = time.getUTCFullYear();
  return year >= 1970 && year <= 9999 ? time : refuse("must be a time in the years 1970 to 9999.");
}
