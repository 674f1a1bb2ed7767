// The versions of a secret, as bars on a time line.

/** @import {Content} from "../lib/dom.js" */
/** @import {History, Interval, Version} from "../lib/types.js" */
import { div, h } from "../lib/dom.js";
import { dateTime } from "../lib/text.js";
import { badge, muted, table, when } from "../lib/widgets.js";

/** @param {History} history @param {(version: Version) => Content} actions */
export function timeline({ versions, authors = {} }, actions) {
  const starts = versions
    .flatMap((version) => version.intervals ?? [])
    .map((interval) => Date.parse(interval.valid_from));
  const begin = starts[0] ?? Date.now();
  const end = Math.max(Date.now(), (starts.at(-1) ?? begin) + 1); // The browser's clock may be behind.
  const percent = (/** @type {?string} */ time) =>
    time ? Math.min(100, (100 * (Date.parse(time) - begin)) / (end - begin)) : 100;

  /** @param {Interval} interval */
  function bar({ valid_from: from, valid_to: to }) {
    const title = `${dateTime(from)} to ${to ? dateTime(to) : "now"}`;
    const element = h("span", { role: "img", title, "aria-label": title });
    element.style.left = `${Math.min(99, percent(from))}%`;
    element.style.width = `${Math.max(1, percent(to) - percent(from))}%`;
    return element;
  }

  /** @param {Version} version */
  function cells(version) {
    const intervals = version.intervals ?? [];
    const state = version.deleted_at && version.state !== "destroyed" ? "deleted" : version.state;
    return [
      div(
        "chips",
        h("strong", {}, `v${version.version}`),
        state !== "past" && badge(state, state === "current" ? "good" : "bad"),
      ),
      div(state === "current" ? "track current" : "track", intervals.map(bar)),
      div(
        "titles",
        Object.hasOwn(authors, version.author) ? authors[version.author] : version.author,
        intervals.length > 0 && muted(when(intervals[0].valid_from)),
      ),
      div("actions end", state !== "destroyed" && actions(version)),
    ];
  }

  const element = table(["Version", "Valid", "Written by", ""], versions.toReversed(), cells, 10);
  element.querySelector("th:nth-child(2)")?.replaceChildren(div("heading", muted(dateTime(begin)), muted("now")));
  return div("timeline", element);
}
