// What a leaked token or login has read or written, and which of it needs a new value.

/** @import {AuditUse, Path, Visit} from "../lib/types.js" */
import { request } from "../lib/api.js";
import { readCaller } from "../lib/callers.js";
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, submit, timeField } from "../lib/forms.js";
import { go } from "../lib/routes.js";
import { may, mayEverywhere } from "../lib/session.js";
import { dateTime, number, shellWord, showName, showPath } from "../lib/text.js";
import {
  badge,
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
import { callerOf, coverageNotice } from "./audit.js";
import { editButton } from "./editor.js";

/** A node may search a large log for five minutes. */
const PATIENCE_MS = 310_000;

/** @typedef {AuditUse & Partial<Path> & {state?: string, moved_to?: string, written?: string}} Read */

/** @param {Visit} visit */
export function exposedPage({ query, signal }) {
  const top = heading("After a leak", "What a token or login has read or written, and what needs a new value.");
  if (!may("audit")) return [top, div("card", needs("audit"))];
  const caller = input({ value: query.caller, required: true, placeholder: "name, id, or a leaked DSV token" });
  const since = timeField("Since (optional)", "past", query.since);
  const result = div("stack", query.caller && deferred(() => exposure(readCaller(query.caller), query.since, signal)));
  const ask = async () => {
    const asked = { caller: readCaller(caller.value), since: await since.read() };
    const answer = await readsOf(asked.caller, asked.since, signal);
    // Text that names no caller may be a leaked value, which must stay out of the browser's history.
    if (showsCaller(answer.reads ?? [], asked.caller)) go("exposed", asked);
    else fill(result, await exposure(asked.caller, asked.since, signal, answer));
  };
  return [
    top,
    div(
      "card",
      form(ask, div("fields", field("Caller", caller), since.element, submit("Show reads"))),
      muted("If you paste a DSV token, only its id is sent. Child tokens count as their parent."),
    ),
    result,
  ];
}

/** @param {string} caller @param {string | undefined} since @param {AbortSignal} signal */
function readsOf(caller, since, signal) {
  return request("/v1/audit/reads", { query: { caller, since, by: "exposure" }, signal, timeoutMs: PATIENCE_MS });
}

/** @param {Read[]} reads @param {string} caller */
const showsCaller = (reads, caller) => reads.some((read) => read.caller === caller || read.caller_name === caller);

/** @param {string} caller @param {string | undefined} since @param {AbortSignal} signal @param {any} [answer] */
async function exposure(caller, since, signal, answer) {
  answer ??= await readsOf(caller, since, signal);
  /** @type {Read[]} */
  const reads = answer.reads ?? [];
  const current = reads.filter(mayBeCurrent);
  const past = reads.filter((read) => !mayBeCurrent(read));
  const caveats = [
    coverageNotice(answer),
    !mayEverywhere("audit") && notice("warn", "You may audit only some secrets. The others are left out."),
  ];
  const footer = h(
    "p",
    { class: "muted" },
    answer.reads_complete_since && `Every read since ${dateTime(answer.reads_complete_since)} is on record. `,
    "Look for deletes and unknown addresses in ",
    showsCaller(reads, caller)
      ? link("all events of this caller", "audit", { caller, since })
      : link("the audit log", "audit", { since }),
    ".",
  );
  if (reads.length === 0)
    return [
      caveats,
      div(
        "card",
        emptyState(
          "No read is on record",
          "No write is on record either. Check the name, because a mistyped one gives the same result.",
        ),
      ),
      card(
        "Has a value leaked?",
        muted("To learn which secrets have it, run this and paste it there:"),
        command("dsvctl scan -r /: -"),
      ),
      footer,
    ];
  const commands = revocations(await withoutRevoked(reads, signal));
  return [
    caveats,
    commands.length === 0
      ? muted("This token is revoked already.")
      : card(
          "End its access first",
          muted("Otherwise it reads the new values too. If that has not been done yet, ask an administrator to run:"),
          commands.map(command),
        ),
    current.length > 0 && card("Needs a new value", readTable(current, signal)),
    past.length > 0 &&
      card(
        "May still be live",
        muted("These versions are no longer current, but a rollback or a copy may have stored the same value again."),
        readTable(past, signal),
      ),
    card(
      "Find every copy",
      muted("This page does not compare values. To list each secret and field that still has one of them, run:"),
      command(`dsvctl audit exposed ${shellWord(caller)} --compare${since ? ` --since ${shellWord(since)}` : ""}`),
    ),
    footer,
  ];
}

/** Is also true for a version that an undelete would bring back, and for one of unknown state. @param {Read} read */
const mayBeCurrent = ({ state }) => state !== "past" && state !== "destroyed";

/** Leaves out the reads of tokens that are known to be revoked. @param {Read[]} reads @param {AbortSignal} signal */
async function withoutRevoked(reads, signal) {
  if (!may("observe")) return reads;
  const revoked = new Set();
  for (const [caller, name] of new Map(reads.map((read) => [read.caller, read.caller_name]))) {
    if (!caller?.startsWith("token:") || !name) continue;
    /** @type {?{tokens: ?{id: string}[], next?: string}} */
    const page = await request("/v1/tokens", { query: { where: `name=${name}` }, signal }).catch(() => null);
    if (page && !page.next && !page.tokens?.some(({ id }) => caller === `token:${id}`)) revoked.add(caller);
  }
  return reads.filter((read) => !revoked.has(read.caller));
}

/** @param {Read[]} reads */
function revocations(reads) {
  const lines = reads.map(({ caller = "", caller_name: name = "NAME" }) =>
    caller.startsWith("token:")
      ? `dsvctl token revoke ${shellWord(caller.slice("token:".length))}`
      : `dsvctl access logout --issuer ISSUER --name ${shellWord(name)}`,
  );
  return [...new Set(lines)];
}

/** @param {Read[]} reads @param {AbortSignal} signal */
function readTable(reads, signal) {
  return table(["Secret", "Version", "Reads", "Last", "Caller", ""], reads, (read) => {
    const { version = 0, state = "unknown" } = read;
    const asRead = { namespace: read.namespace ?? "", key: read.key ?? "" };
    const [namespace, key] = read.moved_to?.split(":") ?? [asRead.namespace, asRead.key];
    const name = { namespace, key, version, deleted: state !== "current" };
    const isOneSecret = key !== "" && !read.summed;
    const knowsWhatToReplace = version > 0 || may("read", namespace, key);
    const replaceable = isOneSecret && knowsWhatToReplace && ["current", "deleted", "expired"].includes(state);
    return [
      isOneSecret ? secretLink(name, showPath(name)) : `Any secret${namespace && ` of ${showName(namespace)}`}`,
      div(
        "chips",
        version > 0 && `v${version}`,
        badge(state, mayBeCurrent(read) ? "bad" : "warn"),
        read.written && muted("written by it"),
        read.moved_to && muted(`${read.written ? "written" : "read"} as ${showPath(asRead)}`),
      ),
      read.count > 0 || read.written ? number(read.count) : muted("only compared, or failed"),
      when(read.last),
      callerOf(read),
      div("tools", replaceable && editButton(name, showPath(name), signal)),
    ];
  });
}
