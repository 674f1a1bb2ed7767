// The parts that all pages display.

/** @import {Content} from "./dom.js" */
/** @import {Query} from "./api.js" */
/** @import {Authored, Labels, Path} from "./types.js" */
/** @typedef {"good" | "warn" | "bad" | "accent" | "plain"} Tone */
import { div, fill, h } from "./dom.js";
import { withManualLinks } from "./manual.js";
import { address } from "./routes.js";
import { lacksGateway } from "./session.js";
import { dateTime, daysUntil, fromNow, number, showName } from "./text.js";

export const ROWS_AT_ONCE = 100;

/** @param {...Content} content */
export const muted = (...content) => h("span", { class: "muted" }, content);

/** @param {Content} text @param {Tone} tone */
export const badge = (text, tone = "plain") => h("span", { class: `badge ${tone}` }, text);

/** @param {Tone} tone @param {...Content} content */
export const notice = (tone, ...content) => h("div", { class: `notice ${tone}`, role: "alert" }, content);

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** @param {unknown} error */
export const failure = (error) => notice("bad", withManualLinks(messageOf(error)));

/** @param {string} namespace @param {Error} refusal */
export const refusedLayers = (namespace, refusal) =>
  notice("warn", `The secrets that ${showName(namespace)} inherits are not shown. ${refusal.message}.`);

/** @param {string} verb */
export const needs = (verb) =>
  lacksGateway(verb)
    ? h("p", { class: "muted" }, "This is not available in end-to-end mode. Run dsvctl ui with an ordinary context.")
    : h("p", { class: "muted" }, "This needs the ", h("code", {}, verb), " right, which you do not have here.");

/** @param {Content} text @param {string} page @param {Query} query @param {string} [classes] */
export const link = (text, page, query = {}, classes) => h("a", { href: address(page, query), class: classes }, text);

/** Lets a long name wrap between its words. @param {string} name */
export const wrappable = (name) =>
  name.length > 20 ? name.split(/(?<=[_/:.])/).flatMap((word) => [word, h("wbr")]) : name;

/** @param {Path} path @param {string} text */
export const secretLink = ({ namespace, key }, text = showName(key)) =>
  link(wrappable(text), "secret", { namespace, key }, "name");

/** @param {string} time */
export const when = (time) => h("time", { datetime: time, title: dateTime(time) }, fromNow(time));

/** @param {Authored} change */
export const authorOf = ({ author, author_name: name }) =>
  h("bdi", { title: [name, author].filter(Boolean).join(", ") }, name || author || "unknown");

/** @param {string} time @returns {Tone} */
function urgency(time) {
  const days = daysUntil(time);
  if (days < 0) return "bad";
  return days < 14 ? "warn" : "plain";
}

/** @param {?string} [time] */
export function expiry(time) {
  if (!time) return muted("never");
  const tone = urgency(time);
  return tone === "plain" ? when(time) : badge(when(time), tone);
}

/** @param {{expires?: string, due?: string}} secret */
export function deadlines({ expires, due }) {
  return [
    expires && badge([daysUntil(expires) < 0 ? "expired " : "expires ", when(expires)], urgency(expires)),
    due && badge(["due ", when(due)], urgency(due)),
  ];
}

/** @param {Labels} labels */
export const labelBadges = (labels = {}) => Object.entries(labels).map(([name, value]) => badge(`${name}=${value}`));

/** @param {Labels} [labels] */
export const labelList = (labels) => div("chips", labelBadges(labels));

/** @param {string} title @param {Content} subtitle @param {...Content} actions */
export function heading(title, subtitle, ...actions) {
  return div("heading", div("titles", h("h1", {}, title), muted(subtitle)), div("actions", actions));
}

/** @param {string} title @param {...Content} content */
export const card = (title, ...content) =>
  h("section", { class: "card", "aria-label": title }, h("h2", {}, title), content);

/** @param {string} title @param {Content} advice @param {...Content} steps */
export const emptyState = (title, advice, ...steps) => div("empty", h("h2", {}, title), muted(advice), steps);

/** @param {[string, Content][]} pairs */
export const facts = (pairs) =>
  h(
    "dl",
    {},
    pairs.map(([name, value]) => [h("dt", {}, name), h("dd", {}, value)]),
  );

/** @param {string} text @param {Tone} tone */
export function toast(text, tone = "good") {
  const element = div(`notice ${tone}`, text);
  document.getElementById("toasts")?.replaceChildren(element);
  setTimeout(() => element.remove(), tone === "bad" ? 15_000 : 4000);
}

/**
 * Runs an action, unless the element still runs one. The element stays enabled, so it keeps the focus.
 * @param {Element} element @param {() => unknown} action @param {(error: unknown) => void} report
 */
export async function whileBusy(element, action, report) {
  if (element.ariaBusy) return;
  element.ariaBusy = "true";
  try {
    await action();
  } catch (error) {
    const leftPage = error instanceof DOMException && error.name === "AbortError";
    if (!leftPage) report(error);
  } finally {
    element.ariaBusy = null;
  }
}

/** @param {string} text @param {() => unknown} action @param {string} classes */
export function button(text, action, classes = "") {
  const element = h("button", { type: "button", class: classes }, text);
  element.onclick = () => whileBusy(element, action, (error) => toast(messageOf(error), "bad"));
  return element;
}

/** @param {string} text */
export async function copy(text) {
  await navigator.clipboard.writeText(text);
  toast("Copied.");
}

/** @param {string} line */
export const command = (line) =>
  div(
    "command",
    h("code", {}, line),
    button("Copy", () => copy(line), "small"),
  );

/** Returns an element that shows the content once it is loaded, or else the error. @param {() => Promise<Content>} load */
export function deferred(load) {
  const element = div("stack");
  const report = (/** @type {unknown} */ error) =>
    fill(element, failure(error), div("actions", button("Try again", start)));
  function start() {
    fill(element, muted("Loading…"));
    whileBusy(element, async () => fill(element, await load()), report);
  }
  start();
  return element;
}

/** How many more rows the tables of this page were asked for, by their columns. A save must not fold them again. */
const unfolded = new Map();
addEventListener("hashchange", ({ oldURL, newURL }) => oldURL === newURL || unfolded.clear());

/**
 * Returns a table that builds its rows only when they are to be seen. A column without a name has actions.
 * @template Item
 * @param {string[]} columns @param {Item[]} items @param {(item: Item) => Content[]} cells @param {number} step
 */
export function table(columns, items, cells, step = ROWS_AT_ONCE) {
  const body = h("tbody");
  const more = button("", unfold, "more");
  const id = columns.join();
  function unfold() {
    unfolded.set(id, (unfolded.get(id) ?? 0) + step);
    extend();
  }
  function extend() {
    for (const item of items.slice(body.rows.length, step + (unfolded.get(id) ?? 0))) {
      body.append(
        h(
          "tr",
          {},
          cells(item).map((cell, i) => h("td", { "data-column": columns[i] }, cell)),
        ),
      );
    }
    more.textContent = `Show more (${number(items.length - body.rows.length)} left)`;
    more.hidden = body.rows.length === items.length;
  }
  extend();
  const head = h(
    "thead",
    {},
    h(
      "tr",
      {},
      columns.map((name) => h("th", { scope: "col" }, name || h("span", { class: "unseen" }, "Actions"))),
    ),
  );
  return div("table", h("table", {}, head, body), more);
}

export function lockBadge() {
  return h(
    "span",
    { class: "badge plain", title: "No version in this namespace can be destroyed or purged." },
    "locked",
  );
}
