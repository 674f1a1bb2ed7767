// The list of secrets, with its filter, its selection and the bar that saves its changes.

/** @import {Content} from "../lib/dom.js" */
/** @import {Name} from "../lib/types.js" */
import { div, fill, h, refill } from "../lib/dom.js";
import { input } from "../lib/forms.js";
import { parseFile, selectByLabels } from "../lib/parse.js";
import { mentions } from "../lib/search.js";
import { MAX_BATCH, readListed } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { plural, showName } from "../lib/text.js";
import { ROWS_AT_ONCE, button, failure, messageOf, table, toast, whileBusy } from "../lib/widgets.js";
import { Change } from "./change.js";
import { chooseTarget } from "./copy.js";
import { openDownload } from "./download.js";
import { TypedChange, draftDeletions, draftOf, unsaved } from "./draft.js";
import { review } from "./review.js";
import { COLUMNS, newRow, newRowCells, secretRow } from "./secret-row.js";
import { rowSelection } from "./selection.js";
import { undeletable, undelete } from "./undelete.js";

/** @param {Name} name */
const readable = ({ namespace, key, deleted }) => !deleted && may("read", namespace, key);

/** Reports whether a secret without a value makes reads fail. @param {Name} name */
const isInTheWay = ({ deleted, expires, fault }) => Boolean(deleted && (expires || fault));

/** A secret that is in the way counts, so that a download or a copy does not silently lack it. @param {Name} name */
const transferable = (name) => readable({ ...name, deleted: name.deleted && !isInTheWay(name) });

/** @param {(chosen: Name[]) => unknown} run @returns {(chosen: Name[]) => unknown} */
const unlessInTheWay = (run) => (chosen) => {
  const { key, fault } = chosen.find(isInTheWay) ?? {};
  if (!key) return run(chosen);
  return toast(
    fault ? `${fault}.` : `${showName(key)} has expired. Store a new value, delete it, or deselect it.`,
    "bad",
  );
};

/** @param {Name} name */
const deletable = ({ namespace, key, deleted }) => !deleted && may("delete", namespace, key);

/**
 * Shows the first page at once, and takes in the others as they arrive. The namespace is empty for a search.
 * @param {string} namespace @param {() => AsyncGenerator<Name[]>} source @param {() => Content} ifEmpty
 * @param {AbortSignal} signal
 */
export function secretList(namespace, source, ifEmpty, signal) {
  /** @type {Name[]} */
  let names = [];
  let complete = false;
  let outdated = false;
  /** What the filter has found as a selector. */
  let selected = new Set();
  let selecting = new AbortController();
  /** @type {Map<Name, ReturnType<typeof secretRow>>} */
  const rows = new Map();
  const filter = input({
    type: "search",
    placeholder: "Filter by key or label",
    "aria-label": "Filter",
    oninput: applyFilter,
  });
  const deleted = input({ type: "checkbox", onchange: show });
  const total = h("span", { class: "muted", role: "status" }, "Loading…");
  const bar = saveBar(namespace, { saved: refresh, discarded: show }, signal);
  const body = h("div", { class: "stack secrets", tabindex: -1, oninput: bar.update });
  body.onkeydown = bar.onKey;
  body.onpaste = paste;
  const selection = rowSelection([
    { text: "Reveal", applies: readable, run: reveal },
    { text: "Copy to…", applies: (name) => transferable(name) && may("create"), run: unlessInTheWay(copy) },
    { text: "Download", applies: transferable, run: unlessInTheWay(download) },
    {
      text: "Undelete",
      applies: (name) => name.namespace === namespace && undeletable(name),
      run: (chosen) => undelete(chosen, () => refresh().then(selection.clear)),
    },
    {
      text: "Delete",
      applies: (name) => name.namespace === namespace && deletable(name),
      run: remove,
      classes: "danger",
    },
  ]);
  const actions =
    namespace &&
    div(
      "actions",
      may("read", namespace) && [button("Reveal all", () => reveal(names)), button("Hide all", hideAll, "hide-all")],
      may("create", namespace) && button("Add row", add),
    );
  const problem = div("stack");
  const toolbar = div("toolbar", filter, h("label", {}, deleted, "Show deleted"), total, actions);
  const element = div("card list", problem, toolbar, body, div("bars", selection.bar, bar.element));

  /** @param {Name | Change} item */
  function cells(item) {
    if (item instanceof Change) return newRowCells(item, show);
    const row = rows.get(item) ?? secretRow(item, { namespace, signal, onChange: bar.update, refresh });
    rows.set(item, row);
    const [about, ...others] = row.cells();
    return [div("keyed", namespace && selection.checkbox(item), about), ...others];
  }

  /** Shows at once what contains the filter's text, and adds what it finds as a selector when the server has said so. */
  function applyFilter() {
    selecting.abort();
    selecting = new AbortController();
    const wanted = AbortSignal.any([signal, selecting.signal]);
    selected = new Set();
    show();
    selectByLabels(filter.value, names, wanted).then(
      (found) => {
        if (wanted.aborted || found.length === 0) return;
        selected = new Set(found);
        show();
      },
      (error) => wanted.aborted || toast(messageOf(error), "bad"),
    );
  }

  function show() {
    const found = names.filter((name) => selected.has(name) || mentions(name, filter.value));
    const shown = found.filter((name) => deleted.checked || !name.deleted || isInTheWay(name));
    const hidden = found.length - shown.length;
    refill(total, [plural(shown.length, "secret"), hidden > 0 && `, ${hidden} deleted`, !complete && " so far…"]);
    const { items, pinned } = withChanges(shown, names, draftOf(namespace));
    const focused = body.querySelector(":focus");
    fill(body, items.length > 0 && table(COLUMNS, items, cells, ROWS_AT_ONCE + pinned));
    if (namespace) body.querySelector("th")?.replaceChildren(div("keyed", selection.all, COLUMNS[0]));
    selection.offer(items.flatMap((item) => (item instanceof Change ? [] : [item])));
    if (focused instanceof HTMLElement) (focused.isConnected ? focused : body).focus({ preventScroll: true });
    bar.update();
  }

  function add() {
    const change = newRow(namespace);
    draftOf(namespace).add(change);
    show();
    change.keyInput.focus();
  }

  /** Lines of KEY=value that are pasted as a key become rows, so no value ends up in a name. @param {ClipboardEvent} event */
  async function paste(event) {
    const draft = draftOf(namespace);
    const target = [...draft].find((change) => change instanceof TypedChange && change.keyInput === event.target);
    const text = event.clipboardData?.getData("text") ?? "";
    if (!target || !text.includes("=")) return;
    event.preventDefault();
    try {
      const values = await parseFile(namespace, text, signal);
      if (values.size > MAX_BATCH) throw new Error(`A paste takes up to ${MAX_BATCH} lines. Use Import .env.`);
      for (const [key, value] of values) {
        const change = newRow(namespace);
        change.keyInput.value = key;
        change.value.set(value);
        draft.add(change);
      }
      if (!target.touched) draft.delete(target);
      show();
    } catch (error) {
      toast(messageOf(error), "bad");
    }
  }

  /** @param {Name[]} chosen */
  function copy(chosen) {
    chooseTarget(namespace, chosen, selection.clear, signal);
  }

  /** @param {Name[]} chosen */
  function download(chosen) {
    openDownload(namespace, chosen, signal);
  }

  /** Marks secrets for deletion, which the review then confirms. @param {Name[]} chosen */
  function remove(chosen) {
    draftDeletions(namespace, chosen);
    hideAll();
    selection.clear();
    show();
  }

  /** It reads only the values of rows that are on the page. @param {Name[]} chosen */
  async function reveal(chosen) {
    const visible = chosen.flatMap((name) => rows.get(name) ?? []).filter((row) => row.viewer?.display.isConnected);
    const byKey = new Map(visible.map((row) => [row.name.key, row]));
    for (const found of await readListed(
      visible.map((row) => row.name),
      signal,
    ))
      byKey.get(found.key)?.viewer?.show(found);
  }

  function hideAll() {
    for (const row of rows.values()) row.viewer?.hide();
  }

  /** Keeps the old rows until all new ones are there, so the page does not jump. */
  async function reloadNames() {
    while (outdated) {
      outdated = false;
      names = (await Array.fromAsync(source())).flat();
    }
    hideAll();
    rows.clear();
  }

  async function refresh() {
    outdated = true; // A reload that is under way may have missed this write, and starts again.
    fill(problem);
    await whileBusy(body, reloadNames, (error) => fill(problem, failure(error)));
    applyFilter();
  }

  async function load() {
    const loaded = names; // A refresh meanwhile replaces names, and must not get these pages too.
    show();
    for await (const page of source()) {
      loaded.push(...page);
      if (page.length > 0) applyFilter();
    }
    complete = true;
    if (names.length > 0 || draftOf(namespace).size > 0) show();
    else fill(element, ifEmpty());
  }
  whileBusy(element, load, (error) => fill(problem, failure(error)));
  return element;
}

/**
 * Puts those changes first that the filter or the length of the list would hide.
 * @param {Name[]} shown @param {Name[]} all @param {Set<Change>} draft
 */
function withChanges(shown, all, draft) {
  const inSight = new Set(shown.slice(0, ROWS_AT_ONCE).map((name) => name.key));
  const first = [...draft]
    .filter((change) => !inSight.has(change.original?.key ?? ""))
    .map((change) => all.find((name) => name.key === change.original?.key) ?? change);
  return { items: [...new Set([...first, ...shown])], pinned: first.length };
}

/** @param {string} namespace @param {Record<"saved" | "discarded", () => void>} on @param {AbortSignal} signal */
function saveBar(namespace, on, signal) {
  const count = h("strong", { role: "status" });
  const save = () => review(unsaved(namespace), { done: on.saved, shrunk: on.saved, signal });
  const reviewer = button("Review and save", save, "primary");
  const element = div("bar heading", count, div("actions", button("Discard", discard), reviewer));

  function discard() {
    if (!confirm(`Discard ${count.textContent}?`)) return;
    draftOf(namespace).clear();
    on.discarded();
  }

  function update() {
    const { length } = unsaved(namespace);
    element.hidden = length === 0;
    refill(count, plural(length, "unsaved change"));
  }

  /** Enter saves from a value of one line, and Ctrl-Enter from anywhere. @param {KeyboardEvent} event */
  function onKey(event) {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    const inOneLine = event.target instanceof HTMLTextAreaElement && !event.target.value.includes("\n");
    if (!inOneLine && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    reviewer.click();
  }
  return { element, update, onKey };
}
