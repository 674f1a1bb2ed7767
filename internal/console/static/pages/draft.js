// What is typed and not saved yet. It lives in this tab's memory, and outlasts a visit to another page.

/** @import {Name, Path} from "../lib/types.js" */
/** @import {Base, Edit} from "./change.js" */
import { hasEditedDialog, input } from "../lib/forms.js";
import { checkValue, parseFile } from "../lib/parse.js";
import { readPath, showAlone, showName } from "../lib/text.js";
import { Change } from "./change.js";
import { valueInput } from "./value-input.js";

/** The changed rows of each list. @type {Map<string, Set<Change>>} */
const drafts = new Map();

/**
 * The inputs of the import page, by the namespace in its address.
 * @type {Map<string, {target: HTMLInputElement, format: HTMLSelectElement, file: HTMLTextAreaElement}>}
 */
export const imports = new Map();

/** @param {string} namespace */
export function draftOf(namespace) {
  const draft = drafts.get(namespace) ?? new Set();
  drafts.set(namespace, draft);
  return draft;
}

/** Leaves out the rows that were only opened. @param {string} namespace */
export const unsaved = (namespace) => [...draftOf(namespace)].filter((change) => change.touched);

/** Returns the pages that have something unsaved. */
export function unsavedPages() {
  const lists = [...drafts.keys()].filter((namespace) => unsaved(namespace).length > 0);
  const files = [...imports.keys()].filter((namespace) => imports.get(namespace)?.file.value);
  return [
    ...lists.map((namespace) => ({ page: "secrets", namespace })),
    ...files.map((namespace) => ({ page: "import", namespace })),
  ];
}

export const hasUnsaved = () => unsavedPages().length > 0 || hasEditedDialog();

/** Takes the values that were read and not changed out of memory. */
export function dropUntouched() {
  for (const namespace of drafts.keys()) drafts.set(namespace, new Set(unsaved(namespace)));
}

export function dropAll() {
  drafts.clear();
  imports.clear();
}

/** Adds the deletion of all these secrets, or throws. It discards nothing that was typed. @param {string} namespace @param {Name[]} names */
export function draftDeletions(namespace, names) {
  const draft = draftOf(namespace);
  const keys = new Set(names.map((name) => name.key));
  const replaced = [...draft].filter((change) => change.original && keys.has(change.key));
  const edited = replaced.find((change) => change instanceof TypedChange && change.touched);
  if (edited) throw new Error(`${showName(edited.key)} has an unsaved value. Undo that first, or leave it out.`);
  for (const change of replaced) draft.delete(change);
  for (const name of names) draft.add(new Change(name, name, { op: "delete" }));
}

/** Spells a name so that its input takes no part of it for a value or for another name. @param {string} name */
export const asTyped = (name) => showAlone(name).replaceAll("=", "%3D");

/** A change in a row or a dialog. It owns its inputs, so they keep their text while no page shows them. */
export class TypedChange extends Change {
  /** Returns the edit of labels and dates. @type {() => Promise<Edit>} */
  readDetails = async () => ({});

  /** @param {Path} path @param {Base | undefined} original @param {string} label names the value's input */
  constructor(path, original, label, json = false) {
    super(path, original, {});
    this.value = valueInput(original ?? { json }, label);
    this.keyInput = input({ class: "name", value: asTyped(path.key) });
    this.keyInput.onchange = () => this.splitKey().catch(() => {}); // A save shows the error.
  }

  get touched() {
    return this.value.changed() || (!this.original && this.keyInput.value !== "");
  }

  /** Moves the value of a KEY=value out of the key, since a name is not secret. */
  async splitKey(text = this.keyInput.value) {
    if (!text.includes("=") || !this.namespace) return; // The namespace decides whether a node may see the value.
    const typed = this.keyInput.value;
    const variables = [...(await parseFile(this.namespace, text))];
    if (this.keyInput.value !== typed) return;
    if (variables.length !== 1) throw new Error("A key takes one KEY=value. Use Import .env for several.");
    const [[key, value]] = variables;
    if (value && this.value.changed())
      throw new Error("The key has an = with a second value after it. If the = belongs to the name, write it as %3D.");
    this.keyInput.value = key;
    if (value) this.value.set(value);
  }

  /** What was settled for one name does not hold for another. @param {Path} path */
  moveTo({ namespace, key }) {
    if (namespace !== this.namespace || key !== this.key) this.base = undefined;
    this.namespace = namespace;
    this.key = key;
  }

  async readInputs() {
    const { namespace, original } = this;
    if (!original) {
      await this.splitKey();
      if (this.keyInput.value.includes("=")) throw new Error("The key has changed meanwhile. Save again.");
      const path = readPath(showAlone(namespace), this.keyInput.value);
      if (path.namespace !== namespace)
        throw new Error("This name is in another namespace. Use New secret for it, or write a : in a key as %3A.");
      this.moveTo(path);
      if (!this.key) throw new Error("The key is empty.");
    }
    const edit = await this.readDetails();
    if (!original || this.value.changed()) {
      const { value, json } = await this.value.read();
      if (!value) throw new Error("The value is empty.");
      await checkValue(namespace, { op: "put", key: this.key, value, seen: original });
      edit.value = value;
      edit.json = json || undefined;
    } else if (edit.expires && original.value === undefined) {
      throw new Error("You may not read this value, so a new expiry needs a new value.");
    }
    this.edit = edit;
  }
}
