// Who still uses an old version of a secret. The node gives the verdict.

/** @import {AuditReader, AuditReaders, Path} from "../lib/types.js" */
import { request } from "../lib/api.js";
import { div } from "../lib/dom.js";
import { shellWord } from "../lib/text.js";
import { badge, command, muted, notice, table, when } from "../lib/widgets.js";
import { callerOf, coverageNotice } from "./audit.js";

/** @param {Path} path @param {AbortSignal} signal */
export async function readersBehind({ namespace, key }, signal) {
  /** @type {AuditReaders} */
  const answer = await request("/v1/audit/readers", { query: { namespace, key }, signal });
  const { verdict, behind, ended, uncertain } = answer;
  /** @param {string} reason @param {(reader: AuditReader) => boolean | undefined} applies */
  const doubt = (reason, applies) =>
    uncertain.some(applies) && notice("warn", `${reason}: ${names(uncertain.filter(applies))}.`);
  const name = (namespace.startsWith("-") ? "-- " : "") + shellWord(`${namespace}:${key}`);
  return [
    verdict === "nobody_behind" && notice("good", "Nobody is behind."),
    verdict === "undecided" &&
      notice("warn", "No caller is known to use an old version, but the audit log cannot rule it out."),
    behind.length > 0 && [
      notice("warn", "These callers last read a version that is no longer current, and may still use it."),
      table(["Caller", "Replica", "Version", "Last read"], behind, cells, 10),
    ],
    !answer.reads_complete && coverageNotice(answer),
    doubt("Some reads are not on record", ({ summed }) => summed),
    doubt("Programs that share a token or login cannot be told apart", ({ shared }) => shared),
    doubt("Replicas have fallen silent, but may still run", ({ summed, shared }) => !summed && !shared),
    ended.length > 0 && muted(`Other replicas have taken the place of ${names(ended)}.`),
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
