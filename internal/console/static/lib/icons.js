// Buttons that show a picture, for actions that repeat in every row.

import { fill, svg } from "./dom.js";
import { button } from "./widgets.js";

const EYE = "M1.5 10Q5 4.5 10 4.5T18.5 10Q15 15.5 10 15.5T1.5 10ZM7.5 10a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0";
const CROSS = "M6 6l8 8M14 6l-8 8";

const PATHS = {
  Reveal: EYE,
  Hide: `${EYE}M3 17L17 3`,
  Copy: "M7 7h10v10H7ZM4 13H3V3h10v1",
  Edit: "M3 17l1-4L14 3l3 3L7 16ZM12 5l3 3",
  Delete: "M3 5h14M8 5V3h4v2M5 5l1 12h8l1-12M8.5 9v4M11.5 9v4",
  Undo: "M7 4L3 8l4 4M3 8h10a4 4 0 0 1 0 8H9",
  Remove: CROSS,
  Clear: CROSS,
};

/** @param {HTMLElement} element @param {keyof typeof PATHS} verb @param {string} subject */
export function setIcon(element, verb, subject) {
  element.title = verb;
  element.ariaLabel = `${verb} ${subject}`;
  fill(element, svg("svg", { viewBox: "0 0 20 20", "aria-hidden": "true" }, svg("path", { d: PATHS[verb] })));
}

/** @param {keyof typeof PATHS} verb @param {string} subject @param {() => unknown} action */
export function iconButton(verb, subject, action) {
  const element = button("", action, "icon");
  setIcon(element, verb, subject);
  return element;
}
