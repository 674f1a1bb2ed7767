// What a leaked token or login has read, written or made, and which secrets need a new value. The verdicts are dsvctl's.

/** @import {AuditUse, Caller, Coverage, Path, Visit} from "../lib/types.js" */
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, submit, timeField } from "../lib/forms.js";
import { addressableCaller, readCaller } from "../lib/names.js";
import { parseTime } from "../lib/parse.js";
import { go } from "../lib/routes.js";
import { may } from "../lib/session.js";
import { dateTime, number, shellWord, showName, showPath, someOf } from "../lib/text.js";
import { ask, leftOut } from "../lib/verdicts.js";
import {
  badge,
  button,
  card,
  command,
  deferred,
  emptyState,
  heading,
  link,
  muted,
  needs,
  notice,
  secretLink,
  table,
  when,
} from "../lib/widgets.js";
import { callerBadge, completeness, coverageNotice, markOf, namesakes } from "./audit.js";
import { editButton } from "./editor.js";

/**
 * @typedef {AuditUse & Partial<Path> & {state?: string, moved_to?: string, written?: string, may_be_current: boolean,
 *   replaced?: boolean, live?: number, kept?: string[], unread?: string}} Exposed
 * @typedef {{caller: Caller, exposed: Exposed[], coverage: Coverage}} Leak
 *
 * The suffix tells apart the cards of several callers. compare shows the report again, with its values compared.
 * @typedef {Visit & {omitted: string[], suffix: string, isCompared: boolean, compare: () => void}} Context
 */

/** @param {Visit} visit */
export function exposedPage(visit) {
  const { query } = visit;
  const top = heading("After a leak", "What a token or login has read or written, and what needs a new value.");
  if (!may("audit")) return [top, div("card", needs("audit"))];
  const caller = input({ value: query.caller, required: true, placeholder: "name, id, or a leaked DSV token" });
  const since = timeField("Since (optional)", "past", query.since);
  const show = async () => go("exposed", { caller: await addressableCaller(caller.value), since: await since.read() });
  return [
    top,
    div(
      "card",
      form(show, div("fields", field("Caller", caller), since.element, submit("Show reads"))),
      muted("If you paste a DSV token, only its id is sent. Child tokens count as their parent."),
    ),
    query.caller && reportView(visit),
  ];
}

/** No address asks for a comparison, since no link may read a value. @param {Visit} visit */
function reportView(visit) {
  const element = div("stack");
  /** @param {boolean} isCompared */
  function show(isCompared) {
    const compare = () => show(may("read"));
    fill(
      element,
      deferred(() => report(visit, isCompared, compare)),
    );
  }
  show(false);
  return element;
}

/** @param {Visit} visit @param {boolean} isCompared @param {() => void} compare */
async function report(visit, isCompared, compare) {
  const { query, signal } = visit;
  const since = query.since ? await parseTime("Since", query.since, "past") : undefined;
  /** @type {[{leaks: Leak[]}, string[]]} */
  const [{ leaks }, omitted] = await Promise.all([
    ask("leaks", { caller: readCaller(query.caller), since, compare: isCompared }, signal),
    leftOut(["audit"], { below: true }, signal),
  ]);
  const caveats = [
    omitted.map((text) => notice("warn", text)),
    since && notice("warn", `What was read or written before ${dateTime(since)} is left out.`),
  ];
  if (leaks.length === 0) return [caveats, unknownCaller()];
  return [
    caveats,
    namesakes(
      leaks.map((leak) => leak.caller),
      "exposed",
      query,
    ),
    leaks.map((leak) => {
      const suffix = leaks.length > 1 ? ` (${leak.caller.id})` : "";
      return leakCards(leak, { ...visit, omitted, suffix, isCompared, compare });
    }),
  ];
}

function unknownCaller() {
  return [
    div(
      "card",
      emptyState(
        "No such caller is known",
        "Check the name. This covers the audit log as far as it goes back and you may see it.",
      ),
    ),
    card(
      "Has a value leaked?",
      muted("To learn which secrets have it, run this and paste it there:"),
      command("dsvctl scan -r /: -"),
    ),
  ];
}

/** @param {Leak} leak @param {Context} context */
function leakCards({ caller, exposed, coverage }, context) {
  const { query, omitted, suffix } = context;
  const open = exposed.filter((one) => !one.replaced);
  const replaced = exposed.filter((one) => one.replaced);
  const subject = caller.id || caller.name;
  const sinceFlag = query.since ? ` --since ${shellWord(query.since)}` : "";
  return [
    coverageNotice(coverage, "Only the node that served a write records it, so values that it wrote may be missing."),
    accessCard(caller, suffix),
    madeCard(caller, suffix),
    exposed.length === 0 && div("card", nothingExposed(coverage, omitted)),
    open.length > 0 && card("Needs a new value" + suffix, comparer(open, context), exposedTable(open, context)),
    replaced.length > 0 &&
      card(
        "Replaced in DSV" + suffix,
        muted("These secrets have another value now. The old one works until you revoke it where it is accepted."),
        exposedTable(replaced, context),
      ),
    exposed.length > 0 &&
      card(
        "Find every copy" + suffix,
        muted("Other secrets may have the same values. To list each secret and field that has one of them, run:"),
        command(`dsvctl audit exposed ${shellWord(subject)} --compare${sinceFlag}`),
      ),
    h(
      "p",
      { class: "muted" },
      completeness(coverage, omitted),
      " Look for deletes and unknown addresses in ",
      link("all events of this caller", "audit", { caller: subject, since: query.since }),
      ".",
    ),
  ];
}

/** @param {Coverage} coverage @param {string[]} omitted */
function nothingExposed({ complete }, omitted) {
  return complete && omitted.length === 0
    ? emptyState("No read or write of a value is on record", "It may still have listed, changed or deleted something.")
    : emptyState("What it has read or written is not known", "The records that you can see show none.");
}

/** @param {Caller} caller @param {string} suffix */
function accessCard(caller, suffix) {
  const { id, name, access } = caller;
  if (access === "revoked" || access === "expired")
    return card("Its access has ended" + suffix, callerBadge(caller), muted("It reads none of the new values."));
  const isToken = !id || id.startsWith("token:");
  return card(
    "End its access first" + suffix,
    callerBadge(caller),
    muted(
      access === "active" ? "It still works, and would read the new values too." : "It may still work.",
      " Ask an administrator to run:",
    ),
    command(
      isToken
        ? `dsvctl token revoke ${shellWord(id.slice("token:".length) || name)}`
        : `dsvctl access logout --issuer ISSUER --name ${shellWord(name || "NAME")}`,
    ),
  );
}

/** @param {Caller} caller @param {string} suffix */
function madeCard({ id, name, admin, made }, suffix) {
  if (made?.length === 0 && !admin) return null;
  const events = link("its changes of access", "audit", { caller: id || name, operation: "admin" });
  const title = "What it has made" + suffix;
  if (!made) return card(title, muted("This is not known. If it is an admin token, see ", events, "."));
  return card(
    title,
    made.length > 0 && [
      notice("warn", "It has created or last changed these. They outlast its revocation, so check each of them."),
      table(["Kind", "Name", ""], made, ({ kind, id, name }) => [
        kind,
        h("bdi", {}, name),
        kind === "token" && link("Reads", "exposed", { caller: `token:${id}` }, "button small"),
      ]),
    ],
    muted("What was revoked, deleted or changed again since is left out: see ", events, "."),
  );
}

/** Offers the comparison without which no secret counts as replaced. @param {Exposed[]} open @param {Context} context */
function comparer(open, { isCompared, compare }) {
  if (isCompared || open.every((one) => one.may_be_current)) return null;
  return div(
    "heading",
    muted("A newer version can have the same value, so a secret stays here until its values are compared."),
    may("read") && button("Read and compare values", compare),
  );
}

/** @param {Exposed} exposed */
function comparison({ may_be_current: mayBeCurrent, replaced, live, kept = [], unread }) {
  if (mayBeCurrent) return null;
  if (replaced) return `replaced by v${live}`;
  if (kept.length === 0) return unread ? `not compared: ${unread}` : "not compared";
  return kept[0] === "" ? `v${live} has the same value` : `v${live} has the same ${someOf(kept)}`;
}

/** @param {Exposed[]} rows @param {Context} context */
function exposedTable(rows, { compare, signal }) {
  return table(["Secret", "Version", "Reads", "Last", ""], rows, (row) => {
    const { version = 0, state = "unknown" } = row;
    const asRead = { namespace: row.namespace ?? "", key: row.key ?? "" };
    const [namespace, key] = row.moved_to?.split(":") ?? [asRead.namespace, asRead.key];
    const isOneSecret = key !== "" && !row.summed;
    const deleted = ["deleted", "expired"].includes(state);
    const name = { namespace, key, version: row.live ?? version, deleted };
    const knowsWhatToReplace = name.version > 0 || may("read", namespace, key);
    const replaceable = isOneSecret && knowsWhatToReplace && (deleted || state === "current" || row.kept !== undefined);
    return [
      isOneSecret ? secretLink(name, showPath(name)) : `Any secret${namespace && ` of ${showName(namespace)}`}`,
      div(
        "chips",
        version > 0 && `v${version}`,
        badge(state, row.may_be_current ? "bad" : "warn"),
        markOf(row),
        muted(comparison(row)),
        row.written && muted("written by it"),
        row.moved_to && muted(`${row.written ? "written" : "read"} as ${showPath(asRead)}`),
      ),
      row.count > 0 || row.written ? number(row.count) : muted("only compared, or failed"),
      when(row.last),
      div("tools", replaceable && editButton(name, showPath(name), signal, compare)),
    ];
  });
}
