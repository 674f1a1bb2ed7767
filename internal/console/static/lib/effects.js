// Says what a new value does to a secret besides replacing the old one.

/** @import {Found, Labels, Limits} from "./types.js" */
import { dateTime, duration, plural } from "./text.js";

/** The label that names the program which rotates a secret. */
export const RENEWED_BY = "renewed-by";

/**
 * Returns the expiry that a writer has given a value. One that a limit has set must not be written back, and only a
 * read tells the two apart.
 * @param {Partial<Found>} secret
 */
export const ownExpiry = (secret) => (secret.ttl_seconds || secret.value === undefined ? undefined : secret.expires);

/** @param {Partial<Found>} secret */
export function expiryNote(secret) {
  if (!secret.expires) return "";
  const date = dateTime(secret.expires);
  if (ownExpiry(secret)) return `The new value keeps the expiry of ${date}.`;
  return secret.ttl_seconds
    ? "A limit on its lifetime gives the new value a fresh expiry."
    : `The new value does not keep the expiry of ${date}.`;
}

/** @param {{labels?: Labels}} secret */
export function rotationNote({ labels = {} }) {
  const program = labels[RENEWED_BY];
  return program ? `${program} renews this secret. A change by hand can stop that, or be overwritten.` : "";
}

/** Reports whether dsvctl rotate writes a secret, which may be its record. @param {{labels?: Labels}} secret */
export const isRotated = ({ labels = {} }) =>
  labels[RENEWED_BY] === "dsvctl-rotate" || "dsv.record-under" in labels || "dsv.attached-under" in labels;

/** @param {Limits} limits */
export function limitNotes({ ttl_seconds: ttl, max_versions: most, no_destroy: locked }) {
  const notes = [];
  if (ttl) notes.push(`Under a limit, a new value expires after ${duration(ttl)} at the latest.`);
  if (most && !locked)
    notes.push(`A limit keeps ${plural(most, "version")} of a secret, and a write destroys older ones.`);
  return notes;
}

/** Names what a reader cannot see in a text. @param {string} text */
export function whitespaceNote(text) {
  const notes = [];
  if (/^\s/.test(text)) notes.push("Begins with white space.");
  if (/\s$/.test(text)) notes.push(/[\r\n]$/.test(text) ? "Ends with a newline." : "Ends with white space.");
  if (text.includes("\r\n")) notes.push("Has CRLF line ends.");
  return notes.join(" ");
}
