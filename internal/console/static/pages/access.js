// Who the caller is, and who else has access. An administrator signs each change, so the page only shows commands.

/** @import {Binding, Identity, Issuer, Role, Rule, Token, Visit} from "../lib/types.js" */
import { pages, request } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { dialogActions, form, input, openDialog } from "../lib/forms.js";
import { readCaller } from "../lib/names.js";
import { conceal, go } from "../lib/routes.js";
import { may, session } from "../lib/session.js";
import { dateTime, shellWord } from "../lib/text.js";
import {
  badge,
  button,
  card,
  command,
  deferred,
  expiry,
  facts,
  heading,
  link,
  muted,
  needs,
  table,
} from "../lib/widgets.js";
import { claimTexts, questionCards } from "./rights.js";

/** @param {Visit} visit */
export function accessPage({ query, signal }) {
  return [
    heading(
      "Access",
      "An administrator signs each change with dsvctl, so the admin token never enters a browser.",
      may("observe") && may("audit") && link("Access review", "review", {}, "button"),
    ),
    session.me && card("You", identity(session.me)),
    questionCards(query, signal),
    may("observe")
      ? [
          card(
            "Tokens",
            deferred(() => tokens(query, signal)),
          ),
          deferred(() => policy(signal)),
        ]
      : card("Tokens, roles and bindings", needs("observe")),
  ];
}

/** @param {Identity} me */
function identity(me) {
  const login =
    me.binding && muted(`through ${(me.bindings ?? [me.binding]).map((name) => `${me.issuer}/${name}`).join(", ")}`);
  return facts([
    ["Name", div("chips", h("strong", {}, me.name), muted(h("code", {}, me.caller)), login)],
    [
      "Role",
      div(
        "pairs",
        roleNames(me) || muted("none"),
        me.temporary?.map((held) => muted(`${held.role} ${ending(held)}`)),
      ),
    ],
    ["Sign-in ends", session.settings.relay ? "with dsvctl ui" : expiry(me.expires)],
    ["Rights", rights(me.rules ?? [])],
  ]);
}

/** Says when a temporary role ends, and why it was given. @param {{expires: string, reason?: string}} temporary */
const ending = ({ expires, reason }) => `until ${dateTime(expires)}${reason ? `: ${reason}` : ""}`;

/** @param {{roles?: string[]}} holder */
function roleNames({ roles }) {
  return roles?.join(", ") ?? "";
}

/** @param {Rule[]} rules */
function rights(rules) {
  return div(
    "pairs",
    rules.map(({ prefix, verbs }) =>
      div("chips", badge(prefix || "all namespaces", "accent"), muted(verbs.join(", "))),
    ),
  );
}

/** Returns a button that shows commands, each given as the arguments of dsvctl. @param {string} text @param {...string[]} commands */
function change(text, ...commands) {
  const show = () =>
    openDialog(
      "Run this as an administrator",
      muted(
        "A change of access is signed with an admin token. That never enters a browser, where a node could take it.",
      ),
      commands.map((words) => command(["dsvctl", ...words].map(shellWord).join(" "))),
      dialogActions("Close"),
    );
  return div("actions end", button(text, show, "small"));
}

/** @param {Record<string, string>} query @param {AbortSignal} signal */
async function tokens({ name = "", after }, signal) {
  const { tokens, next } = await findTokens(readCaller(name), after, signal);
  const search = input({
    type: "search",
    value: name,
    placeholder: "Name begins with…, or id",
    "aria-label": "Name begins with",
  });
  return [
    form(() => go("access", { name: conceal(readCaller(search.value)) }), search),
    tokens?.length
      ? table(["Name", "Rights", "Expires", ""], tokens, tokenCells)
      : muted("No token matches. Revoked tokens, child tokens and logins are not listed."),
    next && div("actions end", link("Next tokens", "access", { name, after: next }, "button")),
    command("dsvctl token create --name NAME --prefix NAMESPACE --verb read,list --ttl 30d --out FILE"),
  ];
}

/**
 * @param {string} wanted is "token:ID", or the beginning of a name @param {string} after @param {AbortSignal} signal
 * @returns {Promise<{tokens: ?Token[], next?: string}>}
 */
async function findTokens(wanted, after, signal) {
  if (!wanted.startsWith("token:"))
    return request("/v1/tokens", { query: { where: wanted && `name^=${wanted}`, after, limit: 50 }, signal });
  const all = await Array.fromAsync(pages("/v1/tokens", {}, signal));
  return { tokens: all.flatMap((page) => page.tokens ?? []).filter(({ id }) => wanted === `token:${id}`) };
}

/** @param {Token} token */
function tokenCells({ id, name, prefixes, verbs, expires, ...token }) {
  const role = roleNames(token);
  return [
    div("titles", h("strong", {}, name), muted(h("code", {}, id), token.end_to_end && ", end-to-end")),
    role ? `role ${role}` : rights(prefixes.map((prefix) => ({ prefix, verbs }))),
    expiry(expires),
    div(
      "tools spaced",
      may("audit") && link("Reads", "exposed", { caller: `token:${id}` }, "button small"),
      change("Revoke…", ["token", "revoke", id]),
    ),
  ];
}

/** @param {AbortSignal} signal */
async function policy(signal) {
  const all = await Array.fromAsync(pages("/v1/policy", {}, signal));
  const [roles, issuers, bindings] = ["roles", "issuers", "bindings"].map((kind) =>
    all.flatMap((page) => page[kind] ?? []),
  );
  return [
    card(
      "Roles",
      roles.length > 0
        ? table(["Name", "Rights", ""], roles, roleCells)
        : muted("None yet. A role names rights that tokens and logins share."),
      command("dsvctl role create NAME --rule NAMESPACE=read,list"),
    ),
    card(
      "Issuers",
      issuers.length > 0
        ? table(["Name", "Kind", "Issuer", ""], issuers, issuerCells)
        : muted("None yet. An issuer lets people, pods or CI jobs log in without a stored token."),
      command("dsvctl issuer create NAME --url URL"),
    ),
    card(
      "Bindings",
      bindings.length > 0
        ? table(["Name", "Role", "Admits", ""], bindings, bindingCells)
        : muted("None yet. A binding gives roles to certain logins of an issuer."),
      command("dsvctl binding create ISSUER/NAME --role ROLE --audience CLIENT_ID --group GROUP"),
      command("dsvctl access logout --issuer ISSUER --name NAME"),
    ),
  ];
}

/** @param {Role} role */
function roleCells({ name, rules }) {
  const flags = rules.flatMap(({ prefix, verbs }) => ["--rule", `${prefix || "/"}=${verbs.join(",")}`]);
  return [
    h("strong", {}, name),
    rights(rules),
    change("Change…", ["role", "update", name, ...flags], ["role", "delete", name]),
  ];
}

/** @param {Issuer} issuer */
function issuerCells({ name, kind, issuer }) {
  return [h("strong", {}, name), kind, h("code", {}, issuer), change("Delete…", ["issuer", "delete", name])];
}

/** @param {Binding} binding */
function bindingCells({ name, issuer, audiences, claims, variables, expires, reason, token, ...binding }) {
  const path = `${issuer}/${name}`;
  const demanded = { ...(audiences?.length > 0 && { aud: audiences }), ...(token && { token: [token] }), ...claims };
  const conditions = claimTexts(demanded).map((text) => badge(text));
  const filled = Object.entries(variables ?? {}).map(([variable, claim]) => badge(`{${variable}} from ${claim}`));
  return [
    h("strong", {}, path),
    div("titles", roleNames(binding), expires && muted(ending({ expires, reason }))),
    div("chips", conditions, filled),
    change("Delete…", ["binding", "delete", path]),
  ];
}
