// The rows that are ticked in a list, and the bar with what can be done to all of them.

/** @import {Name} from "../lib/types.js" */
import { div, h, refill } from "../lib/dom.js";
import { input } from "../lib/forms.js";
import { iconButton } from "../lib/icons.js";
import { number, showName } from "../lib/text.js";
import { button } from "../lib/widgets.js";

/**
 * An action gets those selected secrets to which it applies, and is offered only if there are some.
 * @typedef {{text: string, applies: (name: Name) => boolean, run: (names: Name[]) => unknown, classes?: string}} Action
 */

/** @param {Action[]} actions */
export function rowSelection(actions) {
  /** @type {Name[]} */
  let offered = [];
  /** @type {Set<string>} */
  let keys = new Set();
  /** @type {Map<string, HTMLInputElement>} */
  const boxes = new Map();
  let lastClicked = "";

  const selected = () => offered.filter((name) => keys.has(name.key));
  const clear = () => select([]);
  const all = input({ type: "checkbox", "aria-label": "Select all" });
  all.onchange = () => select(all.checked ? offered : []);
  const count = h("strong", { role: "status" });
  const rest = button("Select all", () => select(offered), "small phone-only");
  const buttons = actions.map(({ text, applies, run, classes = "" }) =>
    button(text, () => run(selected().filter(applies)), classes),
  );
  const bar = div(
    "bar heading",
    div("actions", iconButton("Clear", "the selection", clear), count, rest),
    div("actions", buttons),
  );

  /** @param {Name[]} names */
  function select(names) {
    keys = new Set(names.map((name) => name.key));
    for (const [key, box] of boxes) box.checked = keys.has(key);
    all.checked = keys.size > 0 && keys.size === offered.length;
    all.indeterminate = keys.size > 0 && !all.checked;
    rest.hidden = all.checked;
    if (keys.size === 0 && bar.contains(document.activeElement)) all.focus({ preventScroll: true });
    bar.hidden = keys.size === 0;
    refill(count, `${number(keys.size)} selected`);
    for (const [i, { text, applies }] of actions.entries()) {
      const { length } = names.filter(applies);
      buttons[i].hidden = length === 0;
      refill(buttons[i], length === keys.size ? text : `${text} (${number(length)})`);
    }
  }

  /** Sets the rows in their order. Others leave the selection, so no action reaches what a filter hides. @param {Name[]} names */
  function offer(names) {
    offered = names;
    select(selected());
  }

  /** With Shift, a click covers all rows from the one that was clicked before. @param {Name} name */
  function checkbox({ key }) {
    const box = boxes.get(key) ?? input({ type: "checkbox", "aria-label": `Select ${showName(key)}` });
    boxes.set(key, box);
    box.checked = keys.has(key);
    box.onclick = (event) => {
      const ends = event.shiftKey ? [key, lastClicked] : [key];
      const first = offered.findIndex((name) => ends.includes(name.key));
      const last = offered.findLastIndex((name) => ends.includes(name.key));
      lastClicked = key;
      select(offered.filter((name, i) => (first <= i && i <= last ? box.checked : keys.has(name.key))));
    };
    return h("label", { class: "tick" }, box);
  }

  return { bar, all: h("label", { class: "tick" }, all), checkbox, offer, clear };
}
