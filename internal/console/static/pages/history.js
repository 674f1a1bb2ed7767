// The changes of a namespace, newest first. The page reads no value.

/** @import {Entry, Inherits, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { request } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { dialogActions, form, openDialog, submit, timeField } from "../lib/forms.js";
import { namespaceURL } from "../lib/secrets.js";
import { isProtected, may } from "../lib/session.js";
import { dateTime, fromNow, number, showName } from "../lib/text.js";
import { leftOut } from "../lib/verdicts.js";
import {
  ROWS_AT_ONCE,
  authorOf,
  badge,
  button,
  deferred,
  emptyState,
  heading,
  link,
  muted,
  needs,
  notice,
  secretLink,
} from "../lib/widgets.js";
import { protectedNotice } from "./protected.js";
import { openRollback } from "./rollback.js";

const FIRST_KEYS = 8;

/** @type {Record<string, Tone>} */
const TONES = { created: "good", undeleted: "good", updated: "warn", deleted: "bad", destroyed: "bad", purged: "bad" };

/** @param {string} namespace */
const mayWrite = (namespace) => ["create", "update", "delete", "undelete"].some((verb) => may(verb, namespace));

/** @param {Visit} visit */
export function historyPage({ query: { namespace = "" }, signal }) {
  if (!namespace) return heading("History", link("Choose a namespace", "secrets"));
  const lacking = ["list", "history"].find((verb) => !may(verb, namespace));
  const top = heading(
    "History",
    ["of ", link(showName(namespace), "secrets", { namespace })],
    !lacking && mayWrite(namespace) && button("Roll back to a time…", () => askForTime(namespace, signal)),
  );
  if (isProtected(namespace)) return [top, protectedNotice(namespace)];
  return [top, div("card", lacking ? needs(lacking) : deferred(() => entryList(namespace, signal)))];
}

/** @param {string} namespace @param {AbortSignal} signal */
function askForTime(namespace, signal) {
  const time = timeField("As it was at", "past");
  async function next() {
    const at = await time.read();
    if (!at) throw new Error("Enter a time, such as 2h or yesterday.");
    return openRollback(namespace, at, dateTime(at), signal);
  }
  openDialog(
    `Roll back ${showName(namespace)}`,
    form(next, time.element, dialogActions("Cancel", submit("Show the plan"))),
  );
}

/** @param {string} namespace @param {AbortSignal} signal */
async function entryList(namespace, signal) {
  const list = h("ol", { class: "history" });
  const more = button("Show older changes", extend, "more");
  let before = "";
  async function extend() {
    /** @type {{entries: Entry[], next?: string}} */
    const { entries, next = "" } = await request(namespaceURL(namespace) + "/history", { query: { before }, signal });
    list.append(...entries.map((entry) => entryView(namespace, entry, signal)));
    before = next;
    more.hidden = !next;
  }
  const omitted = await leftOut(["list", "history"], { namespace }, signal);
  do await extend();
  while (before && list.children.length === 0); // A page can be empty, and still have a next one.
  return [
    omitted.length > 0 && notice("warn", "You may not see the history of all keys here. The others are left out."),
    list.children.length > 0
      ? [list, more]
      : emptyState(
          "No changes that you may see",
          "Each layer, and each namespace below this one, has its own history.",
        ),
  ];
}

/** @param {string} namespace @param {Entry} entry @param {AbortSignal} signal */
function entryView(namespace, entry, signal) {
  const { from, before, changes, inherits } = entry;
  const undo = () => openRollback(namespace, before, `just before ${dateTime(from)}`, signal);
  const groups = [...Map.groupBy(changes ?? [], (change) => change.action)].sort(([a], [b]) => a.localeCompare(b));
  return h(
    "li",
    {},
    div(
      "titles",
      div("chips", h("strong", {}, authorOf(entry)), muted(fromNow(from))),
      h("time", { class: "note muted", datetime: from }, dateTime(from)),
    ),
    div(
      "pairs",
      inherits && div("effect", badge("layers", "accent"), layersText(inherits)),
      groups.map(([action, group]) => div("effect", badge(action, TONES[action]), keyList(namespace, group))),
    ),
    mayWrite(namespace) && button("Roll back to before", undo, "small"),
  );
}

/** @param {Inherits} change */
function layersText({ recorded, inherits }) {
  if (!recorded) return "No longer an environment";
  return `Inherits from ${inherits?.map(showName).join(", ") || "no other namespace"}`;
}

/** @param {string} namespace @param {{key: string}[]} changes */
function keyList(namespace, changes) {
  const rest = [...changes];
  const more = button("", () => extend(ROWS_AT_ONCE), "small");
  const element = div("chips", more);
  /** @param {number} count */
  function extend(count) {
    more.before(...rest.splice(0, count).map(({ key }) => secretLink({ namespace, key })));
    more.textContent = `${number(rest.length)} more`;
    more.hidden = rest.length === 0;
  }
  extend(FIRST_KEYS);
  return element;
}
