// The dialog that copies secrets to a namespace which lacks them. It never replaces or overrides a live value.

/** @import {Found, Limits, Name, Operation} from "../lib/types.js" */
/** @import {Column} from "./grid.js" */
import { div, fill, h } from "../lib/dom.js";
import { RENEWED_BY, limitNotes } from "../lib/effects.js";
import { isProduction } from "../lib/environments.js";
import {
  closeDialog,
  dialogActions,
  field,
  form,
  input,
  namespaceChoices,
  namespaceInput,
  openDialog,
  select,
  submit,
} from "../lib/forms.js";
import { effectOf, secretsThrough } from "../lib/layers.js";
import { isLive, limitsOf, readListed, secretsByKey, writeInBatches } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { plural, showName, someOf, spellNamespace } from "../lib/text.js";
import { button, deadlines, labelBadges, muted, notice, table, toast } from "../lib/widgets.js";
import { openCreator } from "./editor.js";

/** @param {Column} source @param {Column} target @param {string} key */
export function copyable(source, target, key) {
  const name = source.names.get(key);
  return isLive(name) && may("read", name?.namespace, key) && may("create", target.namespace, key);
}

/** @param {string} namespace */
const hasAll = (namespace) => new Error(`${showName(namespace)} has all of these keys, and a copy replaces no value.`);

/** Asks where to copy secrets to. @param {string} namespace @param {Name[]} names @param {() => unknown} done @param {AbortSignal} signal */
export function chooseTarget(namespace, names, done, signal) {
  const source = { namespace, names: new Map(names.map((name) => [name.key, name])) };
  const keys = [...source.names.keys()];
  const box = namespaceInput();
  async function next() {
    const to = spellNamespace(box.value);
    const target = { namespace: to, names: may("list", to) ? await secretsByKey(to, signal) : new Map() };
    const missing = keys.filter((key) => !isLive(target.names.get(key)));
    if (missing.length === 0) throw hasAll(to);
    const denied = missing.filter((key) => !copyable(source, target, key));
    if (denied.length > 0) throw new Error(`You may not create ${someOf(denied.map(showName))} in ${showName(to)}.`);
    await openCopier([source, target], target, keys, done, signal);
  }
  openDialog(
    `Copy ${plural(keys.length, "secret")}`,
    form(next, field("To namespace", box), namespaceChoices(signal), dialogActions("Cancel", submit("Continue"))),
  );
}

/** @param {Column[]} columns @param {Column} target @param {string[]} keys @param {() => unknown} done @param {AbortSignal} signal */
export async function openCopier(columns, target, keys, done, signal) {
  const [limits, effect] = await Promise.all([
    limitsOf(target.namespace),
    effectOf(target.namespace, "put", keys, signal),
  ]);
  signal.throwIfAborted();
  const at = columns.indexOf(target);
  const earlierFirst = [...columns.slice(0, at).reverse(), ...columns.slice(at + 1)];
  const sources = earlierFirst.filter((source) => keys.some((key) => copyable(source, target, key)));
  const from = select(
    sources.map((source) => showName(source.namespace)),
    { onchange: offer },
  );
  const list = div("stack choices");
  const copier = submit("");
  const present = keys.filter((key) => isLive(target.names.get(key)));
  const inherited = keys.filter((key) => !present.includes(key) && effect.override(key)?.layer);
  const remaining = new Set(keys.filter((key) => !present.includes(key) && !inherited.includes(key)));
  if (remaining.size === 0) throw hasAll(target.namespace);
  /** @param {Name} name */
  const doubtOf = (name) => effect.override(name.key)?.note ?? doubt(name, target);
  /** @type {Set<string>} */
  let chosen = new Set();

  function offered() {
    const source = sources[from.selectedIndex];
    return [...source.names.values()].filter(({ key }) => remaining.has(key) && copyable(source, target, key));
  }

  function offer() {
    const harmless = offered().filter((name) => keys.length === 1 || !doubtOf(name));
    chosen = new Set(harmless.map((name) => name.key));
    show();
  }

  function show() {
    const names = offered();
    const elsewhere = remaining.size - names.length;
    fill(
      list,
      table(["Key", "Details"], names, cells),
      elsewhere > 0 && muted(`Other sources have ${plural(elsewhere, "more key")}.`),
    );
    showCount();
  }

  function showCount() {
    fill(copier, `Copy ${plural(chosen.size, "secret")}`);
    copier.disabled = chosen.size === 0;
  }

  /** @param {Name} name */
  function cells(name) {
    const box = input({ type: "checkbox", checked: chosen.has(name.key) });
    box.onchange = () => {
      if (box.checked) chosen.add(name.key);
      else chosen.delete(name.key);
      showCount();
    };
    return [
      h("label", { class: "cell name" }, box, showName(name.key)),
      div("chips", deadlines(name), labelBadges(copiedLabels(name)), muted(doubtOf(name))),
    ];
  }

  async function copy() {
    const source = sources[from.selectedIndex];
    const [found, { names }, now] = await Promise.all([
      readListed(
        [...chosen].flatMap((key) => source.names.get(key) ?? []),
        signal,
      ),
      secretsThrough(source.namespace, signal),
      effectOf(target.namespace, "put", [...chosen], signal),
    ]);
    const arrived = [...chosen].filter((key) => now.override(key)?.layer).map(showName);
    if (arrived.length > 0)
      throw new Error(`${showName(target.namespace)} now inherits ${someOf(arrived)}. Nothing was stored.`);
    const operations = found.map((secret) => creation({ ...secret, labels: names.get(secret.key)?.labels }, limits));
    try {
      await writeInBatches(target.namespace, operations, "Copied", (batch) => {
        for (const { key } of batch) {
          chosen.delete(key);
          remaining.delete(key);
        }
      });
    } catch (error) {
      show();
      done();
      throw error;
    }
    closeDialog();
    toast(`Copied ${plural(found.length, "secret")} to ${showName(target.namespace)}.`);
    done();
  }

  function enterInstead() {
    closeDialog();
    return openCreator(target.namespace, keys[0], done, sources[from.selectedIndex].names.get(keys[0])?.namespace);
  }

  offer();
  closeDialog();
  openDialog(
    `Copy to ${showName(target.namespace)}`,
    form(
      copy,
      field("From", from),
      list,
      present.length > 0 && muted(`Keys that already exist there keep their values: ${someOf(present.map(showName))}.`),
      inherited.length > 0 && muted(`Keys that it inherits keep their values: ${someOf(inherited.map(showName))}.`),
      effect.sharing && notice("warn", effect.sharing),
      limitNotes(limits).map((text) => notice("warn", text)),
      muted("A copy has the value, labels, expiry and due date of its source, and does not follow later changes."),
      dialogActions("Cancel", keys.length === 1 && button("Enter another value", enterInstead), copier),
    ),
  );
}

/** Returns the reason why a copy may be unwanted, if there is one. @param {Name} name @param {Column} target */
function doubt({ namespace, key, labels = {}, stolen }, target) {
  if (stolen) return "A theft has exposed this value.";
  if (labels[RENEWED_BY]) return `${labels[RENEWED_BY]} renews only the source, so the copy may stop working.`;
  if (isProduction(namespace) && !isProduction(target.namespace)) return "This is a production value.";
  return target.names.get(key)?.version ? "It was deleted or has expired in the target." : "";
}

/**
 * Nothing renews a copy, so it must not have the label that delays its alert. Only the target's owner may allow a name
 * such as LD_PRELOAD there.
 * @param {Name} name
 */
function copiedLabels({ labels = {} }) {
  const dropped = [RENEWED_BY, "dsv.allow-loader"];
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !dropped.includes(name)));
}

/** @param {Found} found @param {Limits} limits of the target @returns {Operation} */
function creation(found, limits) {
  const { key, value, json, due } = found;
  const labels = copiedLabels(found);
  const limitStartsAgain = found.ttl_seconds && limits.ttl_seconds;
  const expires = limitStartsAgain ? undefined : found.expires;
  const metadata = Object.keys(labels).length > 0 ? { labels } : undefined;
  return { op: "create", key, value, json, due, expires, metadata };
}
