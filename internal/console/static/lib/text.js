// Converts names, values and numbers between the API's form and what people read and type.

const relative = new Intl.RelativeTimeFormat("en");

/** @type {[Intl.RelativeTimeFormatUnit, number][]} */
const UNITS = [
  ["year", 365 * 86400],
  ["day", 86400],
  ["hour", 3600],
  ["minute", 60],
];

/** Returns the local time with its zone, in a form that every input and flag reads back. @param {string | number} time */
export function dateTime(time) {
  const date = new Date(time);
  const minutesAhead = -date.getTimezoneOffset();
  const local = new Date(date.getTime() + minutesAhead * 60_000).toISOString().slice(0, 19).replace("T", " ");
  const offset = new Date(Math.abs(minutesAhead) * 60_000).toISOString().slice(11, 16);
  return minutesAhead === 0 ? `${local} UTC` : `${local} ${minutesAhead > 0 ? "+" : "-"}${offset}`;
}

/** @param {string} time */
export const daysUntil = (time) => (Date.parse(time) - Date.now()) / 86_400_000;

/** Returns a text like "in 3 days". @param {string} time */
export function fromNow(time) {
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  const [unit, size] = UNITS.find(([, size]) => Math.abs(seconds) >= 1.5 * size) ?? ["second", 1];
  return Math.abs(seconds) < 2 ? "just now" : relative.format(Math.round(seconds / size), unit);
}

/** Returns a text like "90 days", in the largest unit that is exact. @param {number} seconds */
export function duration(seconds) {
  const [unit, size] = UNITS.find(([, size]) => seconds % size === 0) ?? ["second", 1];
  return plural(seconds / size, unit);
}

/** @param {string} text @param {string} wanted */
export const contains = (text, wanted) => text.toLowerCase().includes(wanted.trim().toLowerCase());

/** A negative count is unknown. @param {number} count */
export const number = (count) => (count < 0 ? "?" : count.toLocaleString("en"));

/** @param {number} count @param {string} noun */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** Names the first few of a list, and counts the rest. @param {string[]} texts */
export function someOf(texts, most = 5) {
  const first = texts.slice(0, most).join(", ");
  return texts.length > most ? `${first} and ${number(texts.length - most)} more` : first;
}

/** Returns a stored name for people. Invisible characters and % itself stay escaped. @param {string} name */
export function showName(name) {
  try {
    return decodeURIComponent(name).replace(
      /^ | $|(?! )[%\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/gu,
      encodeURIComponent,
    );
  } catch {
    return name; // It is not UTF-8.
  }
}

/** Is showName with colons escaped too, so that readPath takes it for one name. @param {string} name */
export const showAlone = (name) => showName(name).replaceAll(":", "%3A");

/** @param {{namespace: string, key: string}} path */
export const showPath = ({ namespace, key }) => `${showAlone(namespace)}:${showName(key)}`;

/** Is the inverse of showName. @param {string} text */
export function spellNamespace(text) {
  const escapeByte = (/** @type {number} */ byte) => "%" + byte.toString(16).toUpperCase().padStart(2, "0");
  return text
    .trim()
    .replace(/%(?![0-9A-F]{2})|[^\w./%-]/gu, (c) => Array.from(new TextEncoder().encode(c), escapeByte).join(""));
}

/** @param {string} text */
export const spellKey = (text) => spellNamespace(text).replace(/^\./, "%2E");

/**
 * Returns the stored names for the fields of a namespace and a key. Either may have NS:KEY or NS: instead.
 * @param {string} namespaceText @param {string} keyText
 */
export function readPath(namespaceText, keyText = "") {
  const split = (/** @type {string} */ text) => /^([^:]*):(.*)$/s.exec(text)?.slice(1);
  const [namespace, pastedKey] = split(namespaceText) ?? [namespaceText, ""];
  const [ownNamespace, key] = (!pastedKey.trim() && split(keyText)) || ["", pastedKey.trim() || keyText];
  return { namespace: spellNamespace(ownNamespace.trim() || namespace).replace(/^\/+|\/+$/g, ""), key: spellKey(key) };
}

/** Quotes text as one word of a POSIX shell. @param {string} text */
export const shellWord = (text) => (/^[\w./:@%=,-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);

/** @param {Uint8Array} bytes */
export const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** @param {string} value */
export const fromBase64 = (value) => Uint8Array.from(atob(value), (c) => c.charCodeAt(0));

/** @param {string} text */
export const encodeValue = (text) => toBase64(new TextEncoder().encode(text));

/** Returns the text of a value, or null if it is binary. @param {string} value */
export function decodeValue(value) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(fromBase64(value));
    return text.includes("\0") ? null : text;
  } catch {
    return null;
  }
}
