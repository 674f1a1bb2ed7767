// The secrets and tokens that expire or are due, the most urgent first.

/** @import {Name, Token, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { pages } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { address } from "../lib/routes.js";
import { listExpiring } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { daysUntil, number, showPath } from "../lib/text.js";
import { leftOut } from "../lib/verdicts.js";
import {
  badge,
  card,
  deferred,
  expiry,
  heading,
  labelList,
  link,
  muted,
  needs,
  notice,
  secretLink,
  table,
} from "../lib/widgets.js";
import { editButton } from "./editor.js";

const HORIZONS = ["7", "30", "90", "all"];
const END_OF_TIME = "9999-12-31T00:00:00Z";

/** @type {Record<string, Tone>} */
const TONES = { expired: "bad", overdue: "warn", upcoming: "plain" };

/** @param {Visit} visit */
export function expiringPage({ query, signal }) {
  const chosen = HORIZONS.includes(query.days) ? query.days : "30";
  const choices = HORIZONS.map((days) =>
    h(
      "a",
      { class: "button small", href: address("expiring", { days }), "aria-current": String(days === chosen) },
      days === "all" ? "All" : `${days} days`,
    ),
  );
  const by = chosen === "all" ? END_OF_TIME : new Date(Date.now() + Number(chosen) * 86_400_000).toISOString();
  const period = chosen === "all" ? "" : ` within ${chosen} days`;
  return [
    heading("Expiring", "After an expiry, reads fail. A due date is only a reminder.", div("segments", choices)),
    card("Secrets", may("list") ? deferred(() => secrets(by, period, signal)) : needs("list")),
    card("Tokens", may("observe") ? deferred(() => tokens(by, period, signal)) : needs("observe")),
    muted("The certificates of the nodes are under ", link("Cluster", "cluster"), "."),
  ];
}

/** @param {string} by @param {string} period @param {AbortSignal} signal */
async function tokens(by, period, signal) {
  const all = await Array.fromAsync(pages("/v1/tokens", { where: `expires<=${by}` }, signal));
  /** @type {(Token & {expires: string})[]} */
  const found = all.flatMap((page) => page.tokens ?? []).filter((token) => token.expires);
  if (found.length === 0) return muted(`No token expires${period}.`);
  found.sort((a, b) => Date.parse(a.expires) - Date.parse(b.expires));
  return table(["Token", "Expires"], found, ({ id, name, expires }) => [
    div("chips", link(name, "access", { name: id }), muted(id)),
    expiry(expires),
  ]);
}

/** @param {string} by @param {string} period @param {AbortSignal} signal */
async function secrets(by, period, signal) {
  const [names, omitted] = await Promise.all([listExpiring(by, signal), leftOut(["list"], { below: true }, signal)]);
  names.sort((a, b) => firstDate(a) - firstDate(b) || showPath(a).localeCompare(showPath(b)));
  const caveats = omitted.map((text) => notice("warn", text));
  const isWhole = omitted.length === 0;
  if (names.length === 0)
    return [caveats, muted(`No secret${isWhole ? "" : " that you can see here"} expires or is due${period}.`)];
  const totals = [...Map.groupBy(names, stateOf)].map(([state, group]) =>
    badge(`${number(group.length)} ${state}`, TONES[state]),
  );
  return [
    caveats,
    div("heading", div("chips", totals), isWhole && muted("This covers all secrets.")),
    table(["Secret", "State", "Expires", "Due", "Labels", ""], names, (name) => [
      secretLink(name, showPath(name)),
      badge(stateOf(name), TONES[stateOf(name)]),
      name.expires && expiry(name.expires),
      name.due && expiry(name.due),
      name.labels && labelList(name.labels),
      div("tools", editButton(name, showPath(name), signal)),
    ]),
  ];
}

/** @param {Name} name */
const firstDate = ({ expires = END_OF_TIME, due = END_OF_TIME }) => Math.min(Date.parse(expires), Date.parse(due));

/** @param {Name} name */
function stateOf({ deleted, due }) {
  if (deleted) return "expired";
  return due && daysUntil(due) <= 0 ? "overdue" : "upcoming";
}
