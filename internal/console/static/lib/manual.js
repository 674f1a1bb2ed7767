// Links the pages of the manual that a message names.

import { h } from "./dom.js";

const MANUAL = "https://github.com/dsvault/dsv/blob/main/";
const PAGE = /\b(docs(?:\/[\w-]+)+\.md(?:#[\w-]+)?)/;

/** @param {string} text */
export function withManualLinks(text) {
  const linkTo = (/** @type {string} */ page) => h("a", { href: MANUAL + page, target: "_blank" }, page);
  return text.split(PAGE).map((piece, i) => (i % 2 === 1 ? linkTo(piece) : piece));
}
