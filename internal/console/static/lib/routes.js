// The addresses of pages, like #/secrets?namespace=shop. They may have names, but never a value or a token.

/** @import {Query} from "./api.js" */
import { queryString } from "./api.js";

/** @param {string} page @param {Query} query */
export const address = (page, query = {}) =>
  `#/${page}${queryString(query).replaceAll("%2F", "/").replaceAll("%2C", ",")}`;

export function currentRoute() {
  const [page, query] = location.hash.slice("#/".length).split("?");
  return { page, query: Object.fromEntries(new URLSearchParams(query)) };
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
