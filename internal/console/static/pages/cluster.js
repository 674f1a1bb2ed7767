// The state of the cluster, which the page asks for again and again.

/** @import {Finding, Member, Status, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { Problem, request } from "../lib/api.js";
import { div, h, refill } from "../lib/dom.js";
import { withManualLinks } from "../lib/manual.js";
import { may, session } from "../lib/session.js";
import { dateTime, number } from "../lib/text.js";
import { badge, card, command, expiry, heading, messageOf, muted, needs, notice, table, when } from "../lib/widgets.js";
import { domainsCard } from "./domains.js";
import { condition, quorumPicture } from "./quorum.js";

const POLL_MS = 2000;
const PATIENCE_MS = 6000;

/** The states of a cluster and the severities of findings. @type {Record<string, [string, Tone]>} */
const STATES = {
  healthy: ["Healthy", "good"],
  notice: ["Notice", "plain"],
  warning: ["Warning", "warn"],
  degraded: ["Degraded", "warn"],
  "read-only": ["Read-only", "bad"],
  "key-at-risk": ["Key at risk", "bad"],
  unavailable: ["Unavailable", "bad"],
};

/** @param {string} state @returns {[string, Tone]} */
const describe = (state) => STATES[state] ?? [state, "warn"];

/** @param {Visit} visit */
export function clusterPage({ signal }) {
  if (!may("observe")) return [heading("Cluster", ""), div("card", needs("observe"))];
  const [contact, findings, picture, nodes, certificates, backups] = Array.from({ length: 6 }, () => div("stack"));
  const summary = h("div", { "aria-live": "polite" }, heading("Cluster", "Loading…"));
  const body = div("stack", summary, findings, picture, nodes, div("columns", certificates, backups));
  /** @type {LastContact | undefined} */
  let last;
  /** The newest error that a node has answered with. It may give advice, so a mere timeout does not replace it. */
  let refusal = "";

  /** @param {Status} status */
  function show(status) {
    status.members.sort((a, b) => a.node.localeCompare(b.node, "en", { numeric: true }));
    last = { status, time: Date.now() };
    refusal = "";
    body.classList.remove("stale");
    const [state, tone] = describe(status.state);
    const answering = `${status.reachable} of ${status.members.length} nodes answer, as ${status.node} sees it.`;
    refill(contact, null);
    refill(summary, heading("Cluster", answering, div(`state dot ${tone}`, state)));
    refill(findings, findingsCard(status));
    refill(picture, div("card", quorumPicture(status)));
    refill(nodes, [card("Nodes", nodeTable(status)), status.domains && domainsCard(status.domains)]);
    refill(certificates, card("Certificates", certificateTable(status)));
    refill(backups, card("Backups", backupTable(status)));
  }

  /** @param {unknown} error */
  function showLost(error) {
    body.classList.add("stale");
    if (error instanceof Problem && error.code && error.code !== "unreachable") refusal = error.message;
    refill(summary, heading("Cluster", "", div("state dot warn", "Unknown")));
    refill(contact, lostContact(messageOf(error), refusal, last));
  }

  async function poll() {
    if (signal.aborted) return;
    if (!document.hidden) {
      // The request goes on after this, because dsvctl may be about to try another node.
      const overdue = setTimeout(() => showLost("The answer is overdue."), PATIENCE_MS);
      await request("/v1/cluster", { signal, timeoutMs: 30_000 }).then(show).catch(showLost);
      clearTimeout(overdue);
    }
    setTimeout(poll, POLL_MS);
  }
  poll();
  return [contact, body];
}

/** @typedef {{status: Status, time: number}} LastContact */

/** @param {string} reason @param {string} refusal @param {LastContact} [last] */
function lostContact(reason, refusal, last) {
  const others = session.settings.relay ? [] : (last?.status.members.filter((m) => m.node !== last.status.node) ?? []);
  return notice(
    "bad",
    h("strong", {}, "Lost contact. "),
    withManualLinks(reason),
    refusal && refusal !== reason && h("p", {}, "The last answer was: ", withManualLinks(refusal)),
    last && h("p", {}, `This is the state as of ${dateTime(last.time)}. The page keeps trying.`),
    others.length > 0 &&
      div(
        "actions",
        "Other nodes:",
        others.map((m) => h("a", { href: `https://${m.addr}/ui/#/cluster` }, m.node)),
      ),
  );
}

/** @param {Status} status */
function findingsCard(status) {
  const all = status.findings ?? [];
  const causes = all.filter((f) => !f.caused_by).map((f) => findingRow(f, all));
  return causes.length > 0 && card("Findings", causes);
}

/** Shows a cause with the effects that follow it in the list. @param {Finding} cause @param {Finding[]} all */
function findingRow(cause, all) {
  const isLastOfKind = all.findLast((f) => f.id === cause.id) === cause;
  const effects = all.filter((f) => isLastOfKind && f.caused_by === cause.id);
  return div(
    "finding",
    badge(...describe(cause.severity)),
    div(
      "titles",
      h("strong", {}, withManualLinks(cause.text)),
      effects.map((f) => muted(`Effect: ${f.text}`)),
      muted(cause.since && `Since ${dateTime(cause.since)}. `, cause.next, " See ", withManualLinks(cause.runbook)),
    ),
  );
}

/** Without the log, nobody knows where it ends. @param {Status} status */
function nodeTable({ members, log }) {
  return table(
    ["Node", "State", "Address", "Lag", "Free disk", "Software", "May be stopped"],
    members,
    (m) => [
      h("strong", {}, m.node),
      badge(...condition(m)),
      h("code", {}, m.addr),
      log.available && m.shards >= 0 ? number(m.lag) : "?",
      freeDisk(m),
      m.software,
      m.must_run?.length
        ? div(
            "titles",
            "no",
            m.must_run.map((reason) => muted(reason)),
          )
        : "yes",
    ],
    Infinity,
  );
}

/** @param {Member} member */
function freeDisk({ disk_free_bytes: free, disk_floor_bytes: floor }) {
  const inMemory = free === 0 && floor === 0;
  if (free < 0) return "?";
  return inMemory ? "–" : `${(free / 2 ** 30).toFixed(1)} GiB`;
}

/** Has one row for the certificates that expire on the same day. @param {Status} status */
function certificateTable({ certificates = [] }) {
  if (certificates.length === 0) return muted("This node reports none.");
  const sorted = certificates.toSorted((a, b) => a.expires.localeCompare(b.expires));
  const days = [...Map.groupBy(sorted, (c) => c.expires.slice(0, 10)).values()];
  return [
    table(
      ["Subject", "Expires"],
      days,
      (group) => [
        div(
          "chips",
          group
            .map((c) => c.subject)
            .sort()
            .map((name) => badge(name)),
        ),
        expiry(group[0].expires),
      ],
      Infinity,
    ),
    muted("These are the certificates of the node that answered, and of the peers that it has recently talked to."),
    command("dsvctl certs renew --dir DIR --push"),
  ];
}

/** @param {Status} status */
function backupTable({ backup, members, k }) {
  const backedUp = members.filter((m) => m.last_backup);
  return [
    backup?.restorable
      ? h("p", {}, "The newest complete set: ", when(backup.restorable))
      : muted(`Too few backups are known to restore the cluster. That needs backups of ${k} nodes.`),
    backedUp.length > 0 &&
      table(["Node", "Newest backup"], backedUp, (m) => [m.node, m.last_backup && when(m.last_backup)], Infinity),
    backedUp.length > 0 && muted("The nodes cannot see whether the files still exist."),
    command("dsvctl backup NODE --out DIR --cluster cluster.yaml"),
  ];
}
