// Makes random values with the browser's cryptographic generator.

const DIGITS = "0123456789";
const ALPHANUMERIC = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" + DIGITS;

export const MIN_LENGTH = 4;
export const MAX_LENGTH = 4096;

/** @typedef {{unit: string, make: (length: number) => string}} Kind */

/** @param {number} count */
const randomBytes = (count) => crypto.getRandomValues(new Uint8Array(count));

/** @param {string} alphabet @param {RegExp[]} required Each value matches all of these. @returns {Kind} */
function characters(alphabet, required = []) {
  const unbiased = 256 - (256 % alphabet.length); // Greater bytes would favor the first characters.
  /** @param {number} length @returns {string} */
  function make(length) {
    let text = "";
    while (text.length < length) {
      const bytes = randomBytes(length - text.length).filter((byte) => byte < unbiased);
      text += Array.from(bytes, (byte) => alphabet[byte % alphabet.length]).join("");
    }
    return required.every((pattern) => pattern.test(text)) ? text : make(length);
  }
  return { unit: "characters", make };
}

/** The symbols are those that need no escape in a URL. @type {Record<string, Kind>} */
export const KINDS = {
  "Letters and digits": characters(ALPHANUMERIC),
  "With symbols": characters(ALPHANUMERIC + "-._~", [/^[^-~]/, /[A-Z]/, /[a-z]/, /\d/, /[-._~]/]),
  Hex: characters(DIGITS + "abcdef"),
  Digits: characters(DIGITS),
  Base64: { unit: "bytes", make: (length) => btoa(String.fromCharCode(...randomBytes(length))) },
};

/** @param {string} kind @param {number} length */
export function generate(kind, length) {
  const allowed = Number.isInteger(length) && length >= MIN_LENGTH && length <= MAX_LENGTH;
  if (!allowed) throw new Error(`The length must be from ${MIN_LENGTH} to ${MAX_LENGTH}.`);
  return KINDS[kind].make(length);
}
