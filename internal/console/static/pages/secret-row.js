// One row of the list of secrets, at rest or with its unsaved change.

/** @import {Name} from "../lib/types.js" */
import { div, fill } from "../lib/dom.js";
import { rotationNote } from "../lib/effects.js";
import { iconButton } from "../lib/icons.js";
import { read } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { showName, showPath } from "../lib/text.js";
import { authorOf, badge, button, deadlines, labelBadges, muted, notice, secretLink, when } from "../lib/widgets.js";
import { Change } from "./change.js";
import { TypedChange, draftOf } from "./draft.js";
import { editButton, overrideButton } from "./editor.js";
import { undeletable, undelete } from "./undelete.js";
import { inlineViewer } from "./value.js";

/**
 * What a row needs of its list. The results of a search have no namespace, and are edited in a dialog.
 * @typedef {{namespace: string, signal: AbortSignal, onChange: () => void, refresh: () => void}} List
 */

export const COLUMNS = ["Key", "Value", "Last change", ""];

/** @param {Name} name @param {List} list */
export function secretRow(name, list) {
  const { namespace, key } = name;
  const title = list.namespace ? showName(key) : showPath(name);
  const viewer = !name.deleted && may("read", namespace, key) ? inlineViewer(name, title, list.signal) : undefined;
  const value = div("pairs");
  const tools = div("tools");
  const findChange = () => [...draftOf(list.namespace)].find((change) => change.original?.key === key);
  const isInherited = list.namespace !== "" && list.namespace !== namespace;
  const editsInPlace = list.namespace && !name.deleted && !isInherited;
  const editor = chooseEditor();
  const remover =
    editsInPlace &&
    may("delete", namespace, key) &&
    iconButton("Delete", title, () => begin(new Change(name, name, { op: "delete" })));
  const own = isInherited ? name.former : name;
  const restorer = own && undeletable(own) && button("Undelete", () => undelete([own], list.refresh), "small");
  if (restorer) restorer.ariaLabel = `Undelete ${title}`;

  function chooseEditor() {
    if (editsInPlace) return may("update", namespace, key) && iconButton("Edit", title, edit);
    if (isInherited && !name.deleted) return overrideButton(list.namespace, key, list.refresh);
    return editButton(name, title, list.signal, list.refresh);
  }

  async function edit() {
    begin(new TypedChange(name, viewer ? await read(name) : name, `Value of ${showName(key)}`));
  }

  /** @param {Change} change */
  function begin(change) {
    list.signal.throwIfAborted();
    if (findChange()) return;
    viewer?.hide();
    draftOf(namespace).add(change);
    update();
  }

  function update() {
    render();
    const text = value.querySelector("textarea");
    (text ?? tools.querySelector("button"))?.focus();
    const isStoredLine = text && !text.value.includes("\n") && !findChange()?.touched;
    if (isStoredLine) text.select();
    list.onChange();
  }

  function render() {
    const change = findChange();
    if (change) {
      fill(value, changeView(change));
      fill(tools, undoButton(change, title, update));
    } else {
      fill(
        value,
        viewer?.display ?? div("chips", absence(name), !isInherited && restorer),
        name.fault && muted(name.fault),
      );
      fill(tools, viewer?.buttons, editor, remover);
    }
  }

  const { note, ...labels } = name.labels ?? {};
  const origin = isInherited && [badge(`from ${showName(namespace)}`, "accent"), restorer];
  const marks = div(
    "chips",
    origin,
    name.stolen && badge("needs a new value", "bad"),
    deadlines(name),
    labelBadges(labels),
  );
  const about = div("about", secretLink(name, title), note && div("note muted", note), marks);
  function cells() {
    render();
    return [about, value, lastChange(name), tools];
  }
  return { cells, name, viewer };
}

/** @param {Name} name */
function lastChange({ version, last_change: last }) {
  return div(
    "last-change muted",
    div("", version > 0 && `v${version}`, last && [" · ", when(last.at)]),
    last && div("", "by ", authorOf(last)),
  );
}

/** @param {Name} name */
function absence({ deleted, expires, fault, last_change: last }) {
  if (!deleted) return muted("You may not read it.");
  if (last?.action === "destroyed") return badge("destroyed", "bad");
  return badge(expires || fault ? "reads fail" : "deleted", "bad");
}

/** Returns the change for a row whose key is still to be typed. @param {string} namespace */
export function newRow(namespace) {
  const change = new TypedChange({ namespace, key: "" }, undefined, "New value");
  change.keyInput.ariaLabel = "New key";
  change.keyInput.placeholder = "KEY, or paste .env lines";
  return change;
}

/** Returns the cells of a change whose key is not in the list. @param {Change} change @param {() => void} update */
export function newRowCells(change, update) {
  const title = showName(change.original?.key ?? "");
  return [
    change instanceof TypedChange && !title ? change.keyInput : div("about name", title),
    changeView(change),
    !change.base && badge("new", "good"),
    div("tools", undoButton(change, title || "the new row", update)),
  ];
}

/** @param {Change} change @param {string} title @param {() => void} update */
function undoButton(change, title, update) {
  return iconButton("Undo", title, () => {
    draftOf(change.namespace).delete(change);
    update();
  });
}

/** @param {Change} change */
function changeView(change) {
  if (!(change instanceof TypedChange))
    return div("pairs change delete touched", div("chips", badge("will be deleted", "bad")));
  const rotation = rotationNote(change.base ?? {});
  const element = div(
    `pairs change ${change.base ? "update" : "create"}`,
    change.value.element,
    rotation && notice("warn", rotation),
  );
  const mark = () => element.classList.toggle("touched", change.touched);
  element.oninput = mark;
  change.keyInput.oninput = mark;
  mark();
  return element;
}
