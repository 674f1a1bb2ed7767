// The addresses of pages, like #/secrets?namespace=shop. They may have names, but never a value or a token.

/** @import {Query} from "./api.js" */
import { queryString } from "./api.js";
import { session } from "./session.js";

const PLACEHOLDER = /~[0-9a-f]{8}\b/g;

/** The texts that placeholders stand for, with who has typed them. @type {Map<string, {text: string, by?: string}>} */
const concealed = new Map();

/**
 * Returns what stands in an address for a typed text that may be a value. The text stays in the memory of this tab, so
 * the browser's history never gets it, and a reload drops it.
 * @param {string} text
 */
export function conceal(text) {
  if (!text) return "";
  const placeholder = `~${crypto.randomUUID().slice(0, 8)}`;
  concealed.set(placeholder, { text, by: session.me?.name });
  return placeholder;
}

/** @param {string} written */
function reveal(written) {
  return written.replace(PLACEHOLDER, (placeholder) => {
    const entry = concealed.get(placeholder);
    return entry && entry.by === session.me?.name ? entry.text : "";
  });
}

function writtenRoute() {
  const [page, query] = location.hash.slice("#/".length).split("?");
  return { page, parameters: [...new URLSearchParams(query)] };
}

/** A parameter that the current address conceals stays concealed. @param {string} page @param {Query} query */
export function address(page, query = {}) {
  const kept = writtenRoute().parameters.filter(([name, written]) => query[name] === reveal(written) && query[name]);
  const text = queryString({ ...query, ...Object.fromEntries(kept) });
  return `#/${page}${text.replace(/%2F|%2C|%7E/g, decodeURIComponent)}`;
}

/** The query has the concealed texts. The route is partial if this tab no longer has one of them. */
export function currentRoute() {
  const { page, parameters } = writtenRoute();
  const query = Object.fromEntries(parameters.map(([name, written]) => [name, reveal(written)]));
  return { page, query, partial: parameters.some(([name, written]) => written && !query[name]) };
}

/** Shows the current page afresh. */
export function reload() {
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** @param {string} page @param {Query} query */
export function go(page, query) {
  if (location.hash === address(page, query)) reload();
  else location.hash = address(page, query);
}
