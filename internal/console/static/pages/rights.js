// Who may use a secret, and why a caller may or may not. The nodes answer both, as for dsvctl access who and explain.

/** @import {Path, Token} from "../lib/types.js" */
import { pages, request } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { field, form, input, submit } from "../lib/forms.js";
import { addressablePath, readCaller } from "../lib/names.js";
import { conceal, go } from "../lib/routes.js";
import { may } from "../lib/session.js";
import { number, readPath, showAlone } from "../lib/text.js";
import { badge, card, deferred, facts, link, muted, needs, table } from "../lib/widgets.js";

/**
 * @typedef {{prefix: string, verbs: string[], role?: string, number: number, effect: string, detail?: string}} Effect
 * @typedef {{kind: string, id: string, name: string, verbs: string[], rules: Effect[], omitted: number,
 *   claims?: Record<string, string[]>, notes?: string[]}} Rights
 */

const KINDS = ["token", "binding", "role"];

/** Returns the cards with which the access page asks about one secret. @param {Record<string, string>} query @param {AbortSignal} signal */
export function questionCards(query, signal) {
  const { namespace = "", key = "", kind = "token", caller = "" } = query;
  const path = { namespace, key };
  const asked = namespace !== "" && key !== "";
  return [
    card(
      "Check a secret",
      question(path, kind, caller),
      asked && deferred(async () => explanation(path, await subject(kind, caller, signal), signal)),
    ),
    asked && whoCard(path, signal),
  ];
}

/** Returns the cards about rights for the page of a secret. @param {Path} path @param {AbortSignal} signal */
export function rightsCards(path, signal) {
  return [
    card(
      "Your rights",
      deferred(() => explanation(path, {}, signal)),
    ),
    whoCard(path, signal),
  ];
}

/** @param {Path} path @param {string} chosen @param {string} name */
function question(path, chosen, name) {
  const namespace = input({ value: showAlone(path.namespace), placeholder: "shop/prod, or NS:KEY" });
  const key = input({ value: showAlone(path.key) });
  const kind = h(
    "select",
    {},
    KINDS.map((value) => h("option", { value, selected: value === chosen }, value)),
  );
  const caller = input({ value: name, placeholder: "you" });
  async function ask() {
    const typed = readPath(namespace.value, key.value);
    if (!typed.namespace || !typed.key) throw new Error("Name one secret, as in shop/prod:KEY.");
    const who = conceal(readCaller(caller.value).replace(/^token:/, ""));
    go("access", { ...(await addressablePath(typed)), kind: kind.value, caller: who });
  }
  const others = may("observe") && [field("Kind", kind), field("Caller", caller)];
  return form(ask, div("filters", field("Namespace", namespace), field("Key", key), others, submit("Check")));
}

/** Returns the parameter that names a caller. @param {string} kind @param {string} name @param {AbortSignal} signal */
async function subject(kind, name, signal) {
  if (!name || !KINDS.includes(kind)) return {};
  if (kind !== "token" || /^[0-9a-f]{16}$/.test(name)) return { [kind]: name };
  /** @type {{tokens: Token[]}} */
  const { tokens } = await request("/v1/tokens", { query: { where: `name=${name}` }, signal });
  if (tokens.length !== 1) throw new Error(`${tokens.length} tokens have this name. Give the id of one.`);
  return { token: tokens[0].id };
}

/** @param {Path} path @param {Record<string, string>} who @param {AbortSignal} signal */
async function explanation(path, who, signal) {
  /** @type {Rights} */
  const rights = await request("/v1/access/explain", { query: { ...path, ...who }, signal });
  return [
    facts([
      ["Caller", callerCell(rights)],
      ["May", rights.verbs.join(", ") || "nothing"],
    ]),
    rights.rules.length > 0 &&
      table(["Rule", "Rights", "Effect"], rights.rules, (rule) => [
        ruleCell(rule),
        rule.verbs.join(", "),
        rule.effect === "allows"
          ? div("chips", badge("allows", "good"), muted(rule.detail))
          : muted(`none: ${rule.detail ?? "it is about other secrets"}`),
      ]),
    rights.omitted > 0 && muted(`Further rules about other secrets: ${number(rights.omitted)}`),
  ];
}

/** @param {Path} path @param {AbortSignal} signal */
const whoCard = (path, signal) =>
  card("Who has access", may("observe") ? deferred(() => who(path, signal)) : needs("observe"));

/** @param {Path} path @param {AbortSignal} signal */
async function who(path, signal) {
  /** @type {Rights[]} */
  const all = (await Array.fromAsync(pages("/v1/access/who", path, signal))).flatMap((page) => page.rights);
  all.sort((a, b) => a.kind.localeCompare(b.kind) || a.name.localeCompare(b.name));
  const holders = table(["Who", "Rights", "By rule", ""], all, (rights) => [
    callerCell(rights),
    rights.verbs.join(", "),
    div(
      "pairs",
      rights.rules.map((rule) => div("chips", ruleCell(rule), muted(rule.detail))),
    ),
    link("Why", "access", { ...path, kind: rights.kind, caller: rights.kind === "token" ? rights.id : rights.name }),
  ]);
  return [
    all.length > 0 ? holders : muted("No token or binding has a right to it now."),
    muted("Child tokens count as their parent. An administrator can give anybody a right."),
  ];
}

/** Returns what a binding demands of a login. @param {Record<string, string[]>} claims */
export const claimTexts = (claims = {}) =>
  Object.entries(claims).map(([claim, values]) => `${claim}: ${values.join(" or ")}`);

/** @param {Rights} rights */
function callerCell({ kind, name, claims, notes = [] }) {
  return div("titles", h("strong", {}, name), muted([kind, ...claimTexts(claims), ...notes].join("; ")));
}

/** @param {Effect} rule */
const ruleCell = ({ prefix, role, number }) =>
  div("chips", h("code", {}, prefix || "/"), role && muted(`role ${role}, rule ${number}`));
