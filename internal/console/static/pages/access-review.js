// The review for an auditor: who had which right in a period, and who has used it. It is that of dsvctl access review.

/** @import {Visit} from "../lib/types.js" */
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, submit, timeField } from "../lib/forms.js";
import { may } from "../lib/session.js";
import { dateTime, number, readPath } from "../lib/text.js";
import { ask } from "../lib/verdicts.js";
import { badge, button, card, facts, heading, muted, needs, notice, table } from "../lib/widgets.js";
import { saveFile } from "./download.js";
import { claimTexts } from "./rights.js";

/**
 * @typedef {{caller: string, name: string, logins: number, last_login: ?string, uses: number, last_used: ?string}} User
 * @typedef {{kind: string, id: string, name: string, verbs: string[], role?: string, rule: string, layer?: string,
 *   claims?: Record<string, string[]>, notes?: string[], from: ?string, until: ?string, expires: ?string,
 *   reason?: string, granted_by: string, granted_by_name?: string, ended_by?: string, ended_by_name?: string,
 *   used?: string, users: User[]}} HeldRight
 * @typedef {{target: string, since: string, until: string, node: string, known_since: ?string, witnesses: string[],
 *   gaps: {detail: string}[], rights: HeldRight[]}} Review
 */

/** @param {Visit} visit */
export function accessReviewPage({ signal }) {
  const top = heading("Access review", "Who had which right in a period, who used it, and which rights nobody used.");
  const lacking = ["observe", "audit"].find((verb) => !may(verb));
  if (lacking) return [top, div("card", needs(lacking))];
  const target = input({ placeholder: "all, or */prod:" });
  const verbs = input({ placeholder: "all, or read,list" });
  const since = timeField("Since (a year ago, if empty)", "past");
  const until = timeField("Until (optional)", "past");
  const result = div("stack");
  async function show() {
    const question = {
      target: readTarget(target.value),
      verbs: verbs.value.match(/[^\s,]+/g),
      since: (await since.read()) || undefined,
      until: (await until.read()) || undefined,
    };
    fill(result, muted("Reading the audit log. That can take minutes…"));
    try {
      fill(result, reviewCards(await ask("review", question, signal)));
    } catch (error) {
      fill(result);
      throw error;
    }
  }
  const fields = [field("Secrets", target), field("Rights", verbs), since.element, until.element];
  return [top, div("card", form(show, div("filters", fields, submit("Review")))), result];
}

/** Returns the pattern for NS, NS: or NS:KEY, any of which may have * in it. @param {string} text */
function readTarget(text) {
  const { namespace, key } = readPath(text);
  return (key ? `${namespace}:${key}` : namespace).replaceAll("%2A", "*");
}

/** The files have the very review that is shown. @param {{review: Review, verdict: string, csv: string}} answer */
function reviewCards({ review, verdict, csv }) {
  const { rights, gaps } = review;
  const uses = rights.flatMap((right) => right.users.filter((user) => user.uses > 0).map((user) => ({ right, user })));
  const unused = rights.filter((right) => right.used !== "yes");
  const name = `access-review-${review.until.slice(0, 10)}`;
  const none = (/** @type {string} */ text) =>
    muted(gaps.length > 0 ? "None is known, but the record has gaps." : text);
  return [
    card(
      "Summary",
      facts([
        ["Review of", h("code", {}, review.target)],
        ["Period", `${dateTime(review.since)} to ${dateTime(review.until)}`],
        ["History since", timeCell(review.known_since)],
        ["Computed by", review.node],
        ["The record is", badge(verdict, gaps.length === 0 ? "good" : "bad")],
      ]),
      gaps.map((gap) => notice("warn", gap.detail)),
      div(
        "actions",
        button("Download CSV", () => saveFile(`${name}.csv`, csv)),
        button("Download JSON", () => saveFile(`${name}.json`, JSON.stringify(review, null, 2) + "\n")),
      ),
    ),
    card(
      "Rights",
      rights.length > 0
        ? table([...RIGHT_COLUMNS, "Granted by", "Note"], rights, (right) => [
            ...rightCells(right),
            h("bdi", {}, right.granted_by_name || right.granted_by),
            muted(notesOf(right).join("; ")),
          ])
        : none("Nobody had a right."),
    ),
    card(
      "Used",
      uses.length > 0
        ? table(["Who", "By rule", "Used by", "Uses", "Last"], uses, ({ right, user }) => [
            holderCell(right),
            ruleCell(right),
            h("bdi", {}, user.name || user.caller),
            number(user.uses),
            timeCell(user.last_used),
          ])
        : none("Nobody has used a right."),
    ),
    card(
      "Not used",
      unused.length > 0
        ? table([...RIGHT_COLUMNS, "Note"], unused, (right) => [
            ...rightCells(right),
            right.used !== "no" && badge("uncertain: the audit log has a gap", "warn"),
          ])
        : none("Each right was used."),
    ),
  ];
}

const RIGHT_COLUMNS = ["Who", "Rights", "By rule", "From", "Until"];

/** @param {HeldRight} right */
const rightCells = (right) => [
  holderCell(right),
  right.verbs.join(", "),
  ruleCell(right),
  timeCell(right.from),
  right.until ? timeCell(right.until) : "still held",
];

/** Unlike a time element, this may wrap, so that a row with two times fits the page. @param {?string} time */
const timeCell = (time) => (time ? dateTime(time) : "unknown");

/** @param {HeldRight} right */
const holderCell = ({ kind, id, name }) => div("titles", h("strong", {}, name), muted(`${kind} ${id}`));

/** @param {HeldRight} right */
const ruleCell = ({ rule, role, layer }) =>
  div("titles", h("code", {}, rule), role && muted(`role ${role}`), layer && muted(`in the layer ${layer}`));

/** @param {HeldRight} right */
function notesOf({ kind, claims, notes = [], reason, expires, users, ...right }) {
  const people = kind === "binding" ? [...new Set(users.map((user) => user.name || user.caller))] : [];
  return [
    ...claimTexts(claims),
    ...notes,
    reason && `reason: ${reason}`,
    right.ended_by ? `ended by ${right.ended_by_name || right.ended_by}` : expires && `expires ${dateTime(expires)}`,
    people.length > 0 && `logged in: ${people.join(", ")}`,
  ].filter(Boolean);
}
