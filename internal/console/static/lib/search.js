// Matches names with what a person has typed into a search or a filter. Each of its words must occur.

/** @import {Labels, Path} from "./types.js" */
import { contains, showName, showPath } from "./text.js";

/** @param {string} wanted */
const wordsOf = (wanted) => wanted.match(/\S+/g) ?? [];

/**
 * Reports whether each word is in a secret's key or in one of its labels. One with a colon may also be in its NS:KEY,
 * and everywhere any word may.
 * @param {Path & {labels?: Labels}} name @param {string} wanted
 */
export function mentions(name, wanted, everywhere = false) {
  const labels = Object.entries(name.labels ?? {}).map((label) => label.join("="));
  return wordsOf(wanted).every((word) => {
    const title = everywhere || word.includes(":") ? showPath(name) : showName(name.key);
    return [title, ...labels].some((text) => contains(text, word));
  });
}

/** Reports whether each word is in a namespace. Of NS:KEY, only NS counts. @param {string} namespace @param {string} wanted */
export const mentionsNamespace = (namespace, wanted) =>
  wordsOf(wanted).every((word) => contains(showName(namespace), word.split(":")[0]));
