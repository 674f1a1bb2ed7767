// Builds elements. A string always becomes a text node, so no name or value can be markup.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | ContentList} Content */
/** @typedef {Array<Leaf | Array<Leaf | Array<unknown>>>} ContentList */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

/**
 * Returns an HTML element. An attribute that is a function, such as onclick, becomes a listener.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {Attributes} attributes @param {...Content} content
 */
export function h(tag, attributes = {}, ...content) {
  return build(document.createElement(tag), attributes, content);
}

/** @param {string} tag @param {Attributes} attributes @param {...Content} content */
export function svg(tag, attributes, ...content) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, content);
}

/** @param {string} classes @param {...Content} content */
export function div(classes, ...content) {
  return h("div", { class: classes }, content);
}

/** Replaces the content of an element. @param {Element} element @param {...Content} content */
export function fill(element, ...content) {
  element.replaceChildren(...flatten(content));
}

/**
 * Is like fill, but leaves equal content alone, which keeps the focus and the selection.
 * @param {Element} element @param {Content} content
 */
export function refill(element, content) {
  const next = /** @type {Element} */ (element.cloneNode());
  fill(next, content);
  if (!next.isEqualNode(element)) element.replaceChildren(...next.childNodes);
}

/** @param {unknown} content @returns {(Node | string)[]} */
function flatten(content) {
  if (Array.isArray(content)) return content.flatMap(flatten);
  if (content === false || content === null || content === undefined) return [];
  return [content instanceof Node ? content : String(content)];
}

/** @template {Element} E @param {E} element @param {Attributes} attributes @param {Content} content */
function build(element, attributes, content) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.slice("on".length), value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== undefined) element.setAttribute(name, String(value));
  }
  fill(element, content);
  return element;
}
