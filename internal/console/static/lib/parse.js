// Has the program that serves the pages parse a text, so that it means what it means to dsvctl.

/** @import {Name, Operation} from "./types.js" */
import { hasStatus, request } from "./api.js";
import { isProtected, refuseProtected } from "./session.js";
import { decodeValue } from "./text.js";

/** How many bytes one request takes. */
const MAX_BODY = 1 << 20;

/** How many characters of labels one request takes. Even at three bytes each, they fit the server's 1 MiB. */
const MAX_LABELS = 200_000;

/**
 * Returns the time that a text stands for, as RFC 3339.
 * @param {string} label names the input in an error @param {string} text
 * @param {"past" | "future"} side where the text leaves that open, as 48h or friday do @returns {Promise<string>}
 */
export async function parseTime(label, text, side) {
  const body = { text, future: side === "future", zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
  try {
    const { time } = await request("/ui/parse/time", { body });
    return new Date(time).toISOString();
  } catch (error) {
    throw hasStatus(error, 400) ? new Error(`"${label}" ${error.message.replace(/^Must/, "must")}.`) : error;
  }
}

/** Returns the secrets whose labels a selector finds. @param {string} text @param {Name[]} names @param {AbortSignal} signal */
export async function selectByLabels(text, names, signal) {
  if (!/[=!<>,("]/.test(text)) return []; // A plain word finds only labels that contain it.
  const byLabels = Map.groupBy(names, (name) => JSON.stringify(name.labels ?? {}));
  const left = [...byLabels.keys()];
  /** @type {Name[]} */
  let selected = [];
  while (left.length > 0) {
    let size = 0;
    const firstBeyond = left.findIndex((labels) => (size += labels.length) > MAX_LABELS);
    const batch = left.splice(0, firstBeyond < 0 ? left.length : Math.max(firstBeyond, 1));
    const body = { text: text.trim(), labels: batch.map((labels) => JSON.parse(labels)) };
    const { matches } = await request("/ui/parse/selector", { body, signal });
    selected = selected.concat(batch.flatMap((labels, i) => (matches[i] && byLabels.get(labels)) || []));
  }
  return selected;
}

/** A download has this line if it needs its exact bytes. A field for text turns each carriage return into LF. */
export const CARRIAGE_RETURN_NOTE = "# A value has a carriage return, which a paste would lose.\n";

/**
 * Returns the values of a file by name.
 * @param {string} namespace is where the values are to go @param {string} text @param {AbortSignal} [signal]
 */
export async function parseFile(namespace, text, signal, dialect = "smart") {
  refuseProtected(namespace);
  if (text.includes(CARRIAGE_RETURN_NOTE) && !text.includes("\r"))
    throw new Error(
      "A value of this download has a carriage return, which the paste has lost. Use dsvctl secret import.",
    );
  /** @type {{variables: {key: string, value?: string}[]}} */
  const { variables } = await request(`/ui/parse/file.${dialect}`, { body: new Blob([text]), signal });
  const values = new Map();
  for (const { key, value = "" } of variables) {
    const decoded = decodeValue(value);
    if (decoded === null) throw new Error(`The value of ${key} is not text. Use dsvctl secret import.`);
    values.set(key, decoded);
  }
  return /** @type {Map<string, string>} */ (values);
}

/**
 * Throws if an operation would store another tool's ciphertext or pointer, unless the secret has that value already.
 * @param {string} namespace @param {Operation} operation
 */
export async function checkValue(namespace, { key, value, seen }) {
  const isStored = seen && "value" in seen && seen.value === value;
  if (!value || isStored || isProtected(namespace)) return; // The write refuses a protected namespace.
  const bytes = Uint8Array.from(atob(value), (byte) => byte.charCodeAt(0));
  await request("/ui/parse/value", { body: new Blob([`${key}\n`, bytes]).slice(0, MAX_BODY) });
}
