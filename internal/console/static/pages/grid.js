// The grid of keys by namespaces. Values are compared or shown only on request.

/** @import {Environment, Name} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { div, fill, h } from "../lib/dom.js";
import { input } from "../lib/forms.js";
import { ownLayer, secretsThrough } from "../lib/layers.js";
import { mentions } from "../lib/search.js";
import { MAX_BATCH, isLive, limitsOf, readListed } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { number, showName, showPath } from "../lib/text.js";
import { leftOut } from "../lib/verdicts.js";
import {
  badge,
  button,
  emptyState,
  failure,
  link,
  lockBadge,
  muted,
  notice,
  refusedLayers,
  secretLink,
  table,
  whileBusy,
} from "../lib/widgets.js";
import { copyable, openCopier } from "./copy.js";
import { editButton, openCreator, overrideButton } from "./editor.js";
import { inlineViewer } from "./value.js";

/**
 * One namespace, with its deleted secrets too. If it is the last layer of an environment, it also has the secrets that
 * the other layers give.
 * @typedef {{namespace: string, names: Map<string, Name>, environment?: Environment, locked?: boolean,
 *   refusal?: Error, omitted?: string[]}} Column
 */
/**
 * Equal values have the same letter, by namespace. Those that the caller may read get one when the row is read.
 * @typedef {{key: string, letters: Map<string, string>, isRead?: boolean}} Row
 */

/** @type {Record<string, Tone>} */
const TONES = { missing: "bad", shared: "warn", different: "plain", present: "plain", unknown: "warn" };

/** @param {string[]} namespaces @param {Environment[]} environments @param {AbortSignal} signal */
export async function grid(namespaces, environments, signal) {
  let { columns, rows } = await loadGrid(namespaces, environments, signal);
  const refusals = () =>
    columns.map(({ namespace, refusal, omitted = [] }) => [
      refusal && refusedLayers(namespace, refusal),
      omitted.map((text) => notice("warn", text)),
    ]);
  if (rows.length === 0)
    return [refusals(), emptyState("No secrets that you may list", "Check the names of the namespaces.")];
  const filter = input({ type: "search", placeholder: "Filter by key", "aria-label": "Filter", oninput: update });
  const onlyDifferences = input({ type: "checkbox", onchange: show });
  const onlyShared = input({ type: "checkbox", onchange: show });
  const sharedFilter = h("label", { hidden: true }, onlyShared, "Only shared");
  const totals = h("div", { class: "chips", role: "status" });
  const fillers = div("actions");
  const body = h("div", { class: "stack grid", tabindex: -1 });
  const problem = div("stack");
  const isWanted = (/** @type {Row} */ { key }) =>
    namespaces.some((namespace) => mentions({ namespace, key }, filter.value));
  const filtered = () => rows.filter(isWanted);
  /** Once the person has asked for it, each row that the filter finds is compared, and again after each save. */
  let comparing = false;
  const resultsOf = (/** @type {Row} */ row) => judge(row, columns, comparing);
  const isOpen = (/** @type {Row} */ row) => comparing && !isCompared(row, columns);

  function show() {
    const found = filtered();
    const results = Map.groupBy(found.flatMap(resultsOf), (result) => result);
    fill(
      totals,
      [...results].map(([result, group]) => badge(`${number(group.length)} ${result}`, TONES[result])),
    );
    fill(
      fillers,
      columns.map((column) =>
        filler(
          column,
          found.map((row) => row.key),
        ),
      ),
    );
    const shown = found
      .filter((row) => !onlyDifferences.checked || differs(row, columns) || resultsOf(row).includes("unknown"))
      .filter((row) => !onlyShared.checked || isShared(row) || isOpen(row));
    fill(
      body,
      refusals(),
      onlyDifferences.checked && !comparing && muted("The values are not compared, so only missing keys count."),
      table(["Key", ...namespaces.map(showName), "Result"], shown, cells),
      shown.length === 0 && muted(filter.value.trim() ? "No key under this filter matches." : "No key matches."),
    );
    const heads = body.querySelectorAll("th");
    for (const [i, { namespace, environment, locked }] of columns.entries()) {
      const title = link(environment?.name ?? showName(namespace), "secrets", { namespace }, "name");
      fill(heads[i + 1], title, locked && [" ", lockBadge()]);
    }
  }

  function refresh() {
    async function load() {
      ({ columns, rows } = await loadGrid(namespaces, environments, signal));
      await update();
      body.focus({ preventScroll: true });
    }
    return whileBusy(body, load, (error) => body.prepend(failure(error)));
  }

  /** Shows the rows, and compares those that are not compared yet. A row that fails stays "unknown". */
  function update() {
    show();
    fill(problem);
    return whileBusy(problem, compareWanted, (error) => fill(problem, failure(error)));
  }

  async function compareWanted() {
    const next = () => filtered().filter((row) => comparing && !row.isRead);
    for (let due = next(); due.length > 0; due = next()) {
      await compareValues(due.slice(0, MAX_BATCH), columns, signal);
      show();
    }
  }

  /** @param {Column} target @param {string[]} keys */
  function filler(target, keys) {
    const wanted = keys.filter((key) => lacks(target, key) && columns.some((source) => copyable(source, target, key)));
    const open = () => openCopier(columns, target, wanted, refresh, signal);
    return wanted.length > 0 && button(`Copy missing to ${showName(target.namespace)}`, open, "small");
  }

  /** @param {Row} row */
  function cells(row) {
    return [
      h("code", {}, showName(row.key)),
      ...columns.map((column) => cell(row, column)),
      div(
        "chips",
        resultsOf(row).map((result) => badge(result, TONES[result])),
      ),
    ];
  }

  /** @param {Row} row @param {Column} column */
  function cell({ key, letters }, column) {
    const name = column.names.get(key);
    if (name?.fault)
      return [
        div("cell gap", badge("reads fail", "bad"), editButton(name, showPath(name), signal, refresh)),
        muted(name.fault),
      ];
    if (lacks(column, key)) return gap(column, key);
    if (!name || !isLive(name)) return muted("no access");
    const title = showPath(name);
    const viewer = may("read", name.namespace, key) ? inlineViewer(name, title, signal) : undefined;
    const isInherited = name.namespace !== column.namespace;
    const editor = isInherited
      ? overrideButton(column.namespace, key, refresh)
      : editButton(name, title, signal, refresh);
    const tools = div("tools", viewer?.buttons, editor);
    return [
      div("cell", secretLink(name, `v${name.version}`), letterBadge(letters, column.namespace), tools),
      isInherited && muted(origin(name.namespace)),
      viewer?.display,
    ];
  }

  /** @param {string} layer */
  function origin(layer) {
    const users = environments.filter(({ layers }) => layers.includes(layer)).map(({ name }) => name);
    return `from ${showName(layer)}` + (users.length > 1 ? `, shared by ${users.join(", ")}` : "");
  }

  /** @param {Column} target @param {string} key */
  function gap(target, key) {
    const { namespace } = target;
    const before = target.names.get(key);
    const hasSource = columns.some((source) => copyable(source, target, key));
    const add = () =>
      hasSource ? openCopier(columns, target, [key], refresh, signal) : openCreator(namespace, key, refresh);
    const adder = button("Add", add, "small");
    adder.ariaLabel = `Add ${showPath({ namespace, key })}`;
    const ending = before?.expires ? "expired" : "deleted";
    const state = before?.version ? secretLink(before, ending) : "missing";
    return div("cell gap", state, may("create", namespace, key) && adder);
  }

  function compare() {
    comparing = true;
    legend.hidden = false;
    sharedFilter.hidden = false;
    return rows.some((row) => row.isRead) ? refresh() : update();
  }

  const legend = h(
    "p",
    { class: "muted", hidden: true },
    "In each row, equal values have the same letter. A shared value that leaks from one environment works in the other too. " +
      "Only whole values are compared, so values that differ may still share a field.",
  );
  const comparable = namespaces.filter((namespace) => may("read", namespace)).length > 1;
  show();
  return [
    div(
      "toolbar",
      filter,
      h("label", {}, onlyDifferences, "Only differences"),
      sharedFilter,
      comparable && button("Read and compare values", compare),
    ),
    div("heading", totals, fillers),
    legend,
    problem,
    body,
  ];
}

/**
 * @param {string[]} namespaces @param {Environment[]} environments @param {AbortSignal} signal
 * @returns {Promise<{columns: Column[], rows: Row[]}>}
 */
async function loadGrid(namespaces, environments, signal) {
  /** @param {string} namespace @returns {Promise<Column>} */
  async function loadColumn(namespace) {
    const environment = environments.find((other) => ownLayer(other) === namespace);
    const omitted = await leftOut(["list"], { namespace }, signal);
    if (!may("list", namespace)) return { namespace, environment, omitted, names: new Map() };
    const [{ names, refusal }, limits] = await Promise.all([secretsThrough(namespace, signal), limitsOf(namespace)]);
    return { namespace, environment, omitted, names, refusal, locked: limits.no_destroy };
  }
  const columns = await Promise.all(namespaces.map(loadColumn));
  const names = columns.flatMap((column) => [...column.names.values()]);
  const keys = new Set(names.filter((name) => !name.deleted || name.expires || name.fault).map((name) => name.key));
  return { columns, rows: [...keys].sort().map((key) => ({ key, letters: new Map() })) };
}

/** A key that the caller may not list can exist all the same. @param {Column} column @param {string} key */
function lacks({ namespace, names, refusal }, key) {
  return !isLive(names.get(key)) && !refusal && may("list", namespace, key);
}

/** @param {Row} row @param {Column[]} columns */
const isMissing = ({ key }, columns) => columns.some((column) => lacks(column, key));

/** @param {Row} row @param {Column[]} columns */
const differs = (row, columns) => isMissing(row, columns) || new Set(row.letters.values()).size > 1;

/** @param {Row} row */
const isShared = ({ letters }) => new Set(letters.values()).size < letters.size;

/** Reports whether each value of a row was compared with the others. @param {Row} row @param {Column[]} columns */
function isCompared({ key, letters }, columns) {
  const values = columns.filter(({ names }) => isLive(names.get(key))).length;
  return values < 2 || letters.size === values;
}

/**
 * A key can be missing in one namespace, and shared by two others. It is unknown if a column is hidden, or if a value
 * that should have been compared was not.
 * @param {Row} row @param {Column[]} columns @param {boolean} comparing
 */
function judge(row, columns, comparing) {
  const isHidden = columns.some((column) => !lacks(column, row.key) && !isLive(column.names.get(row.key)));
  const results = [];
  if (isMissing(row, columns)) results.push("missing");
  if (isShared(row)) results.push("shared");
  if (isHidden || (comparing && !isCompared(row, columns))) results.push("unknown");
  return results.length > 0 ? results : [differs(row, columns) ? "different" : "present"];
}

/** @param {Row["letters"]} letters @param {string} namespace */
function letterBadge(letters, namespace) {
  const letter = letters.get(namespace);
  const others = [...letters.keys()].filter((other) => other !== namespace && letters.get(other) === letter);
  if (others.length === 0) return letter && badge(letter);
  return h("span", { class: "badge warn", title: `Same value as in ${others.map(showName).join(", ")}` }, letter);
}

/** Gives the rows their letters. It reads no value that has no other to compare with. @param {Row[]} rows @param {Column[]} columns @param {AbortSignal} signal */
async function compareValues(rows, columns, signal) {
  /** @param {Column} column @param {string} key */
  const readable = ({ names }, key) => isLive(names.get(key)) && may("read", names.get(key)?.namespace, key);
  const shared = rows
    .map((row) => row.key)
    .filter((key) => columns.filter((column) => readable(column, key)).length > 1);
  /** @param {Column} column */
  async function read(column) {
    const names = shared.filter((key) => readable(column, key)).flatMap((key) => column.names.get(key) ?? []);
    const found = await readListed(names, signal);
    return found.map(({ key, value }) => ({ key, value, column: column.namespace }));
  }
  const byKey = Map.groupBy((await Promise.all(columns.map(read))).flat(), (found) => found.key);
  for (const row of rows) {
    const all = byKey.get(row.key) ?? [];
    const distinct = [...new Set(all.map((found) => found.value))];
    row.letters = new Map(all.map((found) => [found.column, letterOf(distinct.indexOf(found.value))]));
    row.isRead = true;
  }
}

/** @param {number} index */
const letterOf = (index) => String.fromCharCode("A".charCodeAt(0) + index);
