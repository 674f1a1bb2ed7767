// The events of the audit log.

/** @import {Query} from "../lib/api.js" */
/** @import {AuditEvent, AuditGap, AuditUse, Caller, Coverage, Visit} from "../lib/types.js" */
import { pages, request } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { field, form, input, submit, timeField } from "../lib/forms.js";
import { inheritsOf } from "../lib/layers.js";
import { addressableCaller, addressablePath } from "../lib/names.js";
import { go } from "../lib/routes.js";
import { may, session } from "../lib/session.js";
import { dateTime, number, readPath, showAlone, showName, showPath } from "../lib/text.js";
import { ask, leftOut } from "../lib/verdicts.js";
import {
  badge,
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

/** @param {Visit} visit */
export function auditPage({ query, signal }) {
  const top = heading(
    "Audit",
    "Who did what, from the records of all nodes.",
    may("audit") && link("After a leak", "exposed", { caller: query.caller }, "button"),
  );
  if (!may("audit")) return [top, div("card", needs("audit"))];
  return [
    top,
    div("card", filters(query)),
    div(
      "card",
      deferred(() => eventList(query, signal)),
    ),
  ];
}

/** @param {string} outcome */
function checkOutcome(outcome) {
  const { outcomes = [] } = session.settings;
  if (outcome && !outcomes.includes(outcome)) throw new Error(`"Outcome" must be one of ${outcomes.join(", ")}.`);
  return outcome;
}

/** @param {Record<string, string>} query */
function filters(query) {
  const { operations = [], outcomes = [] } = session.settings;
  const namespace = input({ value: showAlone(query.namespace ?? ""), placeholder: "all, or NS:KEY" });
  const key = input({ value: showAlone(query.key ?? ""), placeholder: "all" });
  const caller = input({ value: query.caller, placeholder: "name or id" });
  const operation = h(
    "select",
    {},
    ["", ...operations].map((value) => h("option", { value, selected: value === query.operation }, value || "all")),
  );
  const outcome = input({ value: query.outcome, placeholder: "ok, failed, denied…", list: "outcomes" });
  const since = timeField("Since", "past", query.since);
  const until = timeField("Until", "past", query.until);
  async function apply() {
    const path = readPath(namespace.value, key.value);
    if (path.key && !path.namespace) throw new Error("A key needs its namespace, as in shop/prod:KEY.");
    go("audit", {
      ...(await addressablePath(path)),
      caller: await addressableCaller(caller.value),
      operation: operation.value,
      outcome: checkOutcome(outcome.value.trim().toLowerCase()),
      since: await since.read(),
      until: await until.read(),
    });
  }
  return form(
    apply,
    div(
      "filters",
      field("Namespace", namespace),
      field("Key", key),
      field("Caller", caller),
      field("Operation", operation),
      field("Outcome", outcome),
      since.element,
      until.element,
      div("actions", submit("Filter"), link("Clear", "audit", {}, "button")),
    ),
    h(
      "datalist",
      { id: "outcomes" },
      outcomes.map((value) => h("option", { value })),
    ),
  );
}

/** @param {Record<string, string>} query @param {AbortSignal} signal */
async function eventList(query, signal) {
  const { namespace, key, caller, outcome } = query;
  checkOutcome(outcome);
  const [{ page, coverage }, omitted, found, layers] = await Promise.all([
    firstEvents(query, signal),
    key ? [] : leftOut(["audit"], { namespace, below: true }, signal),
    caller && ask("callers", { caller }, signal),
    namespace ? inheritsOf(namespace, signal).catch(() => []) : [],
  ]);
  const isWhole = coverage.complete && omitted.length === 0 && layers.length === 0;
  return [
    coverageNotice(coverage),
    omitted.map((text) => notice("warn", text)),
    layersNotice(layers, query),
    found && namesakes(found.callers ?? [], "audit", { ...query, after: "" }),
    page.events?.length
      ? table(["Time", "Caller", "Operation", "Subject", "Outcome", "Through"], page.events, eventCells)
      : await noEvents(query, { isWhole, isCaller: !caller || found.callers?.length > 0 }, signal),
    div(
      "heading",
      muted(completeness(coverage, omitted)),
      page.next && link("Older events", "audit", { ...query, after: page.next }, "button"),
    ),
  ];
}

/** Returns the first page that has events, and the worst coverage up to it. @param {Query} query @param {AbortSignal} signal */
async function firstEvents(query, signal) {
  let page;
  let lacking; // Each page tells only of the time that it covers.
  for await (page of pages("/v1/audit/events", { ...query, limit: 50 }, signal)) {
    if (page.gaps?.length && (!lacking || !page.reads_complete)) lacking = page;
    if (page.events?.length) break; // A page can be empty, and still have a next one.
  }
  return { page, coverage: lacking ?? page };
}

/** @param {Query} query @param {{isWhole: boolean, isCaller: boolean}} known @param {AbortSignal} signal */
async function noEvents({ namespace, key, after }, { isWhole, isCaller }, signal) {
  const seen = "as far as the audit log goes back and you may see it";
  if (!isCaller) return emptyState("No such caller is known", `Check the name. It is unknown ${seen}.`);
  if (!isWhole) return emptyState("No event that you can see matches", "Others may: see above for what is left out.");
  const query = { namespace, key, since: new Date().toISOString() };
  if (namespace && (await request("/v1/audit/readers", { query, signal })).no_secret)
    return emptyState(
      key ? "No secret has or had this name" : "This namespace has never had a secret",
      "Check the name.",
    );
  return emptyState(after ? "No older events match" : "No events match", "Clear a filter, or choose a longer time.");
}

/** @param {string[]} layers @param {Query} query */
function layersNotice(layers, query) {
  const links = layers.map((namespace, i) => [
    i > 0 && ", ",
    link(showName(namespace), "audit", { ...query, namespace, after: "" }),
  ]);
  const text = "The events of inherited secrets are left out. They are recorded under their layer: ";
  return layers.length > 0 && notice("warn", text, links, ".");
}

/** Says if a name stands for several callers, and links each. @param {Caller[]} callers @param {string} page @param {Query} query */
export function namesakes(callers, page, query) {
  if (callers.length < 2) return null;
  const kind = callers.every(({ id }) => id.startsWith("token:")) ? "tokens" : "callers";
  const choices = callers.map((caller) =>
    div("chips", link(caller.id, page, { ...query, caller: caller.id }), callerBadge(caller)),
  );
  return notice("warn", `${number(callers.length)} ${kind} have had this name.`, div("pairs", choices));
}

/** @param {Caller} caller */
export function callerBadge({ name, access, admin, created }) {
  return div(
    "chips",
    h("bdi", {}, name),
    access !== "unknown" && badge(access, access === "active" ? "accent" : "plain"),
    admin && badge("admin", "warn"),
    created && muted("created ", when(created)),
  );
}

/** Says since when no read is missing, unless something is left out. @param {Coverage} coverage @param {string[]} omitted */
export function completeness({ reads_complete_since: since }, omitted) {
  return since && omitted.length === 0 ? `Every read since ${dateTime(since)} is on record.` : "";
}

/** @param {AuditEvent} event */
function eventCells(event) {
  const { namespace = "", key, version, holders } = event;
  const subject = key
    ? secretLink({ namespace, key }, showPath({ namespace, key }))
    : namespace && h("code", {}, showName(namespace));
  return [
    div(
      "titles",
      h("time", { datetime: event.time }, dateTime(event.time)),
      Date.parse(event.last) - Date.parse(event.time) > 60_000 && muted(`until ${dateTime(event.last)}`),
    ),
    div("titles", callerOf(event), muted(event.address)),
    div("chips", event.operation, event.count > 1 && badge(`×${number(event.count)}`)),
    div(
      "titles",
      div("chips", subject, version && muted(`v${version}`), muted(event.detail)),
      event.before && h("span", { class: "setting" }, muted("before: "), event.before),
      event.after && h("span", { class: "setting" }, muted("after: "), event.after),
    ),
    badge(event.outcome, event.outcome === "ok" ? "good" : "bad"),
    div("titles", event.gateway, holders && muted(`shards of ${holders.join(", ")}`)),
  ];
}

/** Shows the id of a token too, since several can have one name. @param {AuditUse} use */
export function callerOf(use) {
  const { caller, caller_name: name } = use;
  const id = name && caller?.startsWith("token:") && muted(caller.slice("token:".length));
  return div("chips", h("bdi", { title: caller }, name || caller || "–"), id, markOf(use));
}

/** @param {AuditUse} use */
export const markOf = ({ mark, summed }) => [
  mark && badge(mark.replace("_", " "), "warn"),
  summed && badge("only counted", "warn"),
];

const GAP_CAUSES = {
  ended: "a disk was lost or rolled back, or the cluster was restored",
  lost: "they were dropped early",
  expired: "they have expired",
  changed: "some are damaged",
  silent: "it does not answer",
  moved: "a secret was moved from a name that you may not audit",
  unrecorded: "it could not write its audit log",
};

/** @param {AuditGap} gap */
function gapText({ node, kind, from, until }) {
  const period = `${from ? ` from ${dateTime(from)}` : ""}${until ? ` until ${dateTime(until)}` : ""}`;
  return `Records${node && ` of ${node}`} are missing${period}: ${GAP_CAUSES[kind] ?? kind}.`;
}

/** Says which records an answer lacks, if any. @param {Coverage} coverage @param {string} more */
export function coverageNotice({ gaps, reads_complete }, more = "") {
  const missing = gaps?.map(gapText) ?? [];
  const reads = reads_complete ? "The other nodes still show each read." : "Reads may be missing too.";
  return missing.length > 0 && notice("warn", [...missing, reads, more].join(" "));
}
