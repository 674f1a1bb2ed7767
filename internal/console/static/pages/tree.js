// The tree of namespaces.

import { div, fill, h } from "../lib/dom.js";
import { address } from "../lib/routes.js";
import { showName } from "../lib/text.js";
import { muted } from "../lib/widgets.js";

const MAX_SIBLINGS = 200;
const SMALL_TREE = 30;

/** A small tree is all open, and a large one only down to current. @param {string[]} namespaces @param {string} current */
export function namespaceTree(namespaces, current) {
  /** @param {string[]} names @param {number} depth @returns {HTMLElement} */
  function level(names, depth) {
    const groups = [...Map.groupBy(names, (name) => name.split("/", depth).join("/"))];
    const hidden = groups.length - MAX_SIBLINGS;
    return h(
      "ul",
      {},
      groups.slice(0, MAX_SIBLINGS).map(([namespace, group]) =>
        branch(
          namespace,
          group.filter((name) => name !== namespace),
          depth,
        ),
      ),
      hidden > 0 && h("li", {}, muted(`Search to see ${hidden} more.`)),
    );
  }

  /** @param {string} namespace @param {string[]} below @param {number} depth */
  function branch(namespace, below, depth) {
    const label = showName(namespace.slice(namespace.lastIndexOf("/") + 1));
    const anchor = h(
      "a",
      { href: address("secrets", { namespace }), "aria-current": namespace === current && "page" },
      label,
    );
    if (below.length === 0) return h("li", {}, anchor);
    const children = div("children");
    const toggle = h("button", { type: "button", "aria-label": `Namespaces in ${label}` });
    const setOpen = (/** @type {boolean} */ open) => {
      toggle.ariaExpanded = String(open);
      fill(children, open && level(below, depth + 1));
    };
    toggle.onclick = () => setOpen(toggle.ariaExpanded !== "true");
    setOpen(namespaces.length <= SMALL_TREE || `${current}/`.startsWith(`${namespace}/`));
    return h("li", {}, toggle, anchor, children);
  }

  return level(namespaces, 1);
}
