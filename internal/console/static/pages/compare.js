// Two namespaces side by side. Values are compared on request, and never shown.

/** @import {Name, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, namespaceChoices, namespaceInput, submit } from "../lib/forms.js";
import { go } from "../lib/routes.js";
import { MAX_BATCH, liveSecrets, readMany } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { number, showName, spellNamespace } from "../lib/text.js";
import { badge, button, deferred, emptyState, heading, muted, secretLink, table } from "../lib/widgets.js";

/** @type {Record<string, Tone>} */
const TONES = { missing: "bad", different: "warn", "in both": "plain", same: "good" };

/** @param {Visit} visit */
export function comparePage({ query: { left, right }, signal }) {
  const leftBox = namespaceInput(left);
  const rightBox = namespaceInput(right);
  const choose = () => go("compare", { left: spellNamespace(leftBox.value), right: spellNamespace(rightBox.value) });
  return [
    heading("Compare", "See what one namespace lacks, and where two differ."),
    div(
      "card",
      form(choose, div("fields", field("Left", leftBox), field("Right", rightBox), submit("Compare"))),
      namespaceChoices(signal),
    ),
    div(
      "card",
      left && right
        ? deferred(() => comparison(left, right, signal))
        : emptyState("Choose two namespaces", "For example staging and production, before a release."),
    ),
  ];
}

/** @param {string} left @param {string} right @param {AbortSignal} signal */
async function comparison(left, right, signal) {
  const [inLeft, inRight] = await Promise.all([liveSecrets(left, signal), liveSecrets(right, signal)]);
  const keys = [...new Set([...inLeft.keys(), ...inRight.keys()])].sort();
  if (keys.length === 0) return emptyState("Both namespaces are empty", "Check their names.");
  const rows = keys.map((key) => ({ key, result: inLeft.has(key) && inRight.has(key) ? "in both" : "missing" }));
  const shared = rows.filter((row) => row.result === "in both");
  const onlyDifferences = input({ type: "checkbox", onchange: show });
  const totals = h("div", { class: "chips", role: "status" });
  const list = div("stack");

  function show() {
    fill(
      totals,
      [...Map.groupBy(rows, (row) => row.result)].map(([result, group]) =>
        badge(`${number(group.length)} ${result}`, TONES[result]),
      ),
    );
    const shown = rows.filter((row) => !onlyDifferences.checked || ["missing", "different"].includes(row.result));
    fill(
      list,
      table(["Key", showName(left), showName(right), "Result"], shown, ({ key, result }) => [
        h("code", {}, showName(key)),
        side(inLeft.get(key)),
        side(inRight.get(key)),
        badge(result, TONES[result]),
      ]),
    );
  }

  const readable = shared.filter(({ key }) => may("read", left, key) && may("read", right, key));
  async function compareValues() {
    for (let at = 0; at < readable.length; at += MAX_BATCH) {
      const part = readable.slice(at, at + MAX_BATCH);
      const wanted = part.map((row) => row.key);
      const [ours, theirs] = await Promise.all([readMany(left, wanted, signal), readMany(right, wanted, signal)]);
      for (const [i, row] of part.entries()) row.result = ours[i].value === theirs[i].value ? "same" : "different";
      show();
    }
  }

  show();
  return [
    div(
      "toolbar",
      totals,
      h("label", {}, onlyDifferences, "Only differences"),
      readable.length > 0 && button("Read and compare values", compareValues),
    ),
    list,
  ];
}

/** @param {Name} [name] */
const side = (name) => (name ? secretLink(name, `v${name.version}`) : muted("–"));
