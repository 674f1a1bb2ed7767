// Who still uses an old version of a secret. The node gives the verdict.

/** @import {AuditReader, AuditReaders, Path} from "../lib/types.js" */
import { hasStatus, request } from "../lib/api.js";
import { div } from "../lib/dom.js";
import { shellWord } from "../lib/text.js";
import { badge, command, muted, notice, table, when } from "../lib/widgets.js";
import { callerOf, coverageNotice } from "./audit.js";

/** @param {Path} path @param {AbortSignal} signal */
export async function readersBehind({ namespace, key }, signal) {
  /** @type {AuditReaders | undefined} */
  const answer = await request("/v1/audit/readers", { query: { namespace, key }, signal }).catch((error) => {
    if (!hasStatus(error, 404)) throw error;
  });
  if (!answer) return muted("This node is too old to show this. Upgrade it.");
  const { verdict, behind, current, ended, uncertain } = answer;
  const shared = current.filter((reader) => reader.shared);
  const name = (namespace.startsWith("-") ? "-- " : "") + shellWord(`${namespace}:${key}`);
  return [
    verdict === "nobody_behind" &&
      notice("good", ended.length > 0 ? "No active caller is using an old version." : "Nobody is behind."),
    verdict === "undecided" &&
      notice("warn", "No caller is known to use an old version, but the audit log cannot rule it out."),
    behind.length > 0 && [
      notice("warn", "These callers last read a version that is no longer current, and may still use it."),
      table(["Caller", "Replica", "Version", "Last read"], behind, cells, 10),
    ],
    !answer.reads_complete && coverageNotice(answer),
    uncertain.length > 0 && notice("warn", `Some reads or logins are not on record for ${names(uncertain)}.`),
    ended.length > 0 &&
      muted(
        `Replicas whose logins have expired are not counted, but any that is still running has the old value: ${names(ended)}.`,
      ),
    shared.length > 0 &&
      muted(
        `Replicas cannot be told apart for ${names(shared)}. `,
        "If several programs share one identity, some may still have the old value.",
      ),
    muted(
      "DSV cannot see fallback files or copies, nor whether a program has exited. To exclude callers, or wait until all have the current version, use:",
    ),
    command(`dsvctl audit readers --behind ${name}`),
  ];
}

/** @param {AuditReader} reader */
function cells(reader) {
  const { replica, version, state = "unknown", token_ended: tokenEnded, last } = reader;
  return [
    div("chips", callerOf(reader), tokenEnded && badge("revoked or expired")),
    replica ?? "–",
    div("chips", version, state !== "past" && badge(state)),
    when(last),
  ];
}

/** Lists the first few different readers, and counts the others. @param {AuditReader[]} readers */
function names(readers) {
  const most = 5;
  const nameOf = (/** @type {AuditReader} */ { replica, caller, caller_name: name }) =>
    (replica ? `${replica} of ` : "") + (name || caller || "a caller");
  const all = [...new Set(readers.map(nameOf))];
  return all.slice(0, most).join(", ") + (all.length > most ? ` and ${all.length - most} more` : "");
}
