// The events of the audit log.

/** @import {AuditEvent, AuditGap, AuditUse, Coverage, Visit} from "../lib/types.js" */
import { pages } from "../lib/api.js";
import { readCaller } from "../lib/callers.js";
import { div, h } from "../lib/dom.js";
import { field, form, input, submit, timeField } from "../lib/forms.js";
import { go } from "../lib/routes.js";
import { may } from "../lib/session.js";
import { dateTime, number, showName, spellKey, spellNamespace } from "../lib/text.js";
import { badge, deferred, emptyState, heading, link, muted, needs, notice, secretLink, table } from "../lib/widgets.js";

const OPERATIONS = `read compare metadata list watch create update put delete undelete destroy purge import configure
  login admin audit backup repair unseal start stop request`.split(/\s+/);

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

/** @param {Record<string, string>} query */
function filters(query) {
  const namespace = input({ value: showName(query.namespace ?? ""), placeholder: "all" });
  const key = input({ value: showName(query.key ?? ""), placeholder: "all" });
  const caller = input({ value: query.caller, placeholder: "name or id" });
  const operation = h(
    "select",
    {},
    ["", ...OPERATIONS].map((value) => h("option", { value, selected: value === query.operation }, value || "all")),
  );
  const outcome = input({ value: query.outcome, placeholder: "ok, failed, denied…" });
  const since = timeField("Since", "past", query.since);
  const until = timeField("Until", "past", query.until);
  const apply = async () =>
    go("audit", {
      namespace: spellNamespace(namespace.value),
      key: spellKey(key.value),
      caller: readCaller(caller.value),
      operation: operation.value,
      outcome: outcome.value.trim(),
      since: await since.read(),
      until: await until.read(),
    });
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
  );
}

/** @param {Record<string, string>} query @param {AbortSignal} signal */
async function eventList(query, signal) {
  let page;
  let lacking; // Each page tells only of the time that it covers.
  for await (page of pages("/v1/audit/events", { ...query, limit: 50 }, signal)) {
    if (page.gaps?.length && (!lacking || !page.reads_complete)) lacking = page;
    if (page.events?.length) break; // A page can be empty, and still have a next one.
  }
  return [
    coverageNotice(lacking ?? page),
    page.events?.length
      ? table(["Time", "Caller", "Operation", "Subject", "Outcome", "Through"], page.events, eventCells)
      : lacking
        ? emptyState("No remaining record matches", "Look for the missing records in your export of the audit log.")
        : emptyState("No events match", "Clear a filter, or choose a longer time."),
    div(
      "heading",
      muted(page.reads_complete_since && `Every read since ${dateTime(page.reads_complete_since)} is on record.`),
      page.next && link("Older events", "audit", { ...query, after: page.next }, "button"),
    ),
  ];
}

/** @param {AuditEvent} event */
function eventCells(event) {
  const { namespace = "", key, version, holders } = event;
  const subject = key
    ? secretLink({ namespace, key }, `${showName(namespace)}:${showName(key)}`)
    : namespace && h("code", {}, showName(namespace));
  return [
    h("time", { datetime: event.time }, dateTime(event.time)),
    div("titles", callerOf(event), muted(event.address)),
    div("chips", event.operation, event.count > 1 && badge(`×${number(event.count)}`)),
    div("chips", subject, version && muted(`v${version}`), muted(event.detail)),
    badge(event.outcome, event.outcome === "ok" ? "good" : "bad"),
    div("titles", event.gateway, holders && muted(`shards of ${holders.join(", ")}`)),
  ];
}

/** @param {AuditUse} use */
export function callerOf({ caller, caller_name: name, mark, summed }) {
  return div(
    "chips",
    h("bdi", { title: caller }, name || caller || "–"),
    mark && badge(mark.replace("_", " "), "warn"),
    summed && badge("only counted", "warn"),
  );
}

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

/** Says which records an answer lacks, if any. @param {Coverage} coverage */
export function coverageNotice({ gaps, reads_complete }) {
  const missing = gaps?.map(gapText) ?? [];
  const reads = reads_complete ? "The other nodes still show each read." : "Reads may be missing too.";
  return missing.length > 0 && notice("warn", [...missing, reads].join(" "));
}
