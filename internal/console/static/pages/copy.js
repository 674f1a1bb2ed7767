// The dialog that copies secrets to a namespace which lacks them. It offers none that would replace or override a live value.

/** @import {Found, Limits, Name} from "../lib/types.js" */
/** @import {Edit} from "./change.js" */
/** @import {Column} from "./grid.js" */
import { div, fill, h } from "../lib/dom.js";
import { RENEWED_BY } from "../lib/effects.js";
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
import { isLive, limitsOf, readListed, secretsByKey } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { plural, readPath, showName, someOf } from "../lib/text.js";
import { button, deadlines, labelBadges, muted, table } from "../lib/widgets.js";
import { Change } from "./change.js";
import { openCreator } from "./editor.js";
import { review } from "./review.js";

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
    const to = readPath(box.value).namespace;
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
  const remaining = keys.filter((key) => !present.includes(key) && !inherited.includes(key));
  if (remaining.length === 0) throw hasAll(target.namespace);
  /** @param {Name} name */
  const doubtOf = (name) => effect.override(name.key)?.note ?? doubt(name, target);
  /** @type {Set<string>} */
  let chosen = new Set();

  /** Each key comes from the chosen source, or else from the nearest one that has it. @param {string} key */
  function sourceOf(key) {
    return [sources[from.selectedIndex], ...sources].find((source) => copyable(source, target, key));
  }

  function offer() {
    const names = remaining.flatMap((key) => sourceOf(key)?.names.get(key) ?? []);
    chosen = new Set(names.filter((name) => keys.length === 1 || !doubtOf(name)).map((name) => name.key));
    fill(list, table(["Key", "Details"], names, cells));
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
      div(
        "chips",
        sources.length > 1 && muted(`from ${showName(name.namespace)}`),
        deadlines(name),
        labelBadges(copiedLabels(name)),
        muted(doubtOf(name)),
      ),
    ];
  }

  async function copy() {
    const bySource = Map.groupBy(chosen, sourceOf);
    const found = await Promise.all(
      [...bySource].map(([source, some]) => (source ? readWithLabels(source, some, signal) : [])),
    );
    const { namespace } = target;
    const changes = found
      .flat()
      .map((secret) => new Change({ namespace, key: secret.key }, undefined, copyOf(secret, limits)));
    /** @param {number} count */
    const success = (count) => `Copied ${plural(count, "secret")} to ${showName(namespace)}.`;
    await review(changes, { confirmed: true, success, done, shrunk: done, signal });
  }

  function enterInstead() {
    closeDialog();
    return openCreator(target.namespace, keys[0], done, sourceOf(keys[0])?.names.get(keys[0])?.namespace);
  }

  offer();
  closeDialog();
  openDialog(
    `Copy to ${showName(target.namespace)}`,
    form(
      copy,
      field(sources.length > 1 ? "From, where several have a key" : "From", from),
      list,
      present.length > 0 && muted(`Keys that already exist there keep their values: ${someOf(present.map(showName))}.`),
      inherited.length > 0 && muted(`Keys that it inherits keep their values: ${someOf(inherited.map(showName))}.`),
      muted("A copy has the value, labels, expiry and due date of its source, and does not follow later changes."),
      dialogActions("Cancel", keys.length === 1 && button("Enter another value", enterInstead), copier),
    ),
  );
}

/** @param {Column} source @param {string[]} keys @param {AbortSignal} signal */
async function readWithLabels(source, keys, signal) {
  const listed = keys.flatMap((key) => source.names.get(key) ?? []);
  const [found, { names }] = await Promise.all([readListed(listed, signal), secretsThrough(source.namespace, signal)]);
  return found.map((secret) => ({ ...secret, labels: names.get(secret.key)?.labels }));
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

/** @param {Found} found @param {Limits} limits of the target @returns {Edit} */
function copyOf(found, limits) {
  const { value, json, due } = found;
  const labels = copiedLabels(found);
  const limitStartsAgain = found.ttl_seconds && limits.ttl_seconds;
  const expires = limitStartsAgain ? undefined : found.expires;
  return { value, json, due, expires, labels: Object.keys(labels).length > 0 ? labels : undefined };
}
