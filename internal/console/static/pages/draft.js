// The changes that are not saved yet. They live in this tab's memory, and outlast a visit to another page.

/** @import {Found, Name, Operation} from "../lib/types.js" */
import { ownExpiry } from "../lib/effects.js";
import { mergeFields } from "../lib/fields.js";
import { input } from "../lib/forms.js";
import { checkValue } from "../lib/parse.js";
import { MAX_BATCH, findName, hasChanged, isRecreated, read } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { decodeValue, encodeValue, showName, spellKey } from "../lib/text.js";
import { valueInput } from "./value-input.js";

/** The version that a change replaces. It has its value if the caller may read. @typedef {Name & Partial<Found>} Base */

/** @type {Map<string, Set<Change>>} */
export const drafts = new Map();

/** @param {string} namespace */
export function draftOf(namespace) {
  const draft = drafts.get(namespace) ?? new Set();
  drafts.set(namespace, draft);
  return draft;
}

/** Leaves out the rows that were only opened. @param {string} namespace */
export const unsaved = (namespace) => [...draftOf(namespace)].filter((change) => change.touched);

export const unsavedNamespaces = () => [...drafts.keys()].filter((namespace) => unsaved(namespace).length > 0);

/** Takes the values that were read and not changed out of memory. */
export function dropUntouched() {
  for (const namespace of drafts.keys()) drafts.set(namespace, new Set(unsaved(namespace)));
}

/** Adds the deletion of all these secrets, or throws. It discards nothing that was typed. @param {string} namespace @param {Name[]} names */
export function draftDeletions(namespace, names) {
  const draft = draftOf(namespace);
  const keys = new Set(names.map((name) => name.key));
  const replaced = [...draft].filter((change) => keys.has(change.fixedKey));
  const edited = replaced.find((change) => change.touched && !change.deletes);
  if (edited) throw new Error(`${showName(edited.key)} has an unsaved value. Undo that first, or leave it out.`);
  const others = unsaved(namespace).filter((change) => !keys.has(change.fixedKey));
  if (others.length + names.length > MAX_BATCH)
    throw new Error(`One save takes up to ${MAX_BATCH} changes. Select fewer, or use dsvctl secret delete -r.`);
  for (const change of replaced) draft.delete(change);
  for (const name of names) draft.add(new Change(namespace, name, true));
}

/** A new secret, a new value or a deletion. It owns its inputs, so they keep their text while no page shows them. */
export class Change {
  /** The secret as it was at the last check. @type {Name | undefined} */
  latest;
  conflict = false;
  error = "";
  #rebased = false;

  /** @param {string} namespace @param {Base} [base] is missing for a new secret */
  constructor(namespace, base, deletes = false) {
    this.namespace = namespace;
    this.base = base;
    this.deletes = deletes;
    /** It is empty while the key can be typed. */
    this.fixedKey = base?.key ?? "";
    this.keyInput = input({ class: "name", "aria-label": "New key", placeholder: "KEY, or paste .env lines" });
    this.value = this.#inputFor(base ?? {});
  }

  /** Returns a new secret with its inputs filled in. @param {string} namespace @param {string} key @param {string} text */
  static filled(namespace, key, text) {
    const change = new Change(namespace);
    change.keyInput.value = key;
    change.value = change.#inputFor({ value: encodeValue(text) });
    return change;
  }

  /** @param {Partial<Found>} secret */
  #inputFor(secret) {
    return valueInput(secret, this.fixedKey ? `Value of ${showName(this.fixedKey)}` : "New value");
  }

  get key() {
    return this.fixedKey || spellKey(this.keyInput.value);
  }

  get touched() {
    return this.deletes || this.#rebased || this.keyInput.value !== "" || this.value.changed();
  }

  get verb() {
    if (this.deletes) return "delete";
    return this.base ? "update" : "create";
  }

  /** Throws if the input cannot be stored. @returns {Promise<Operation>} */
  async operation() {
    const { key, base, verb } = this;
    if (!key) throw new Error("The key is empty.");
    if (!may(verb, this.namespace, key)) throw new Error(`You may not ${verb} this key.`);
    const operation = { op: verb, key, if_version: base?.version, seen: base };
    if (this.deletes) return operation;
    const { value, json } = await this.value.read();
    if (!value) throw new Error("The value is empty.");
    await checkValue(this.namespace, { ...operation, value });
    return { ...operation, value, json: json || undefined, expires: base && ownExpiry(base) };
  }

  /** Finds out whether somebody else has written meanwhile, and takes over the dates and labels that have moved. */
  async check() {
    if (!this.key || !may("list", this.namespace, this.key)) return;
    this.latest = await findName(this);
    this.conflict = this.liveVersion !== (this.base?.version ?? 0);
    // Only for a value that was read can new labels or dates be told from another secret.
    if (this.base && hasChanged(this.base, this.latest))
      this.conflict ||= !this.base.valid_from || (await isRecreated(this.base));
    if (this.conflict || !this.base || !this.latest) return;
    const { expires, due, labels, position } = this.latest;
    this.base = { ...this.base, expires, due, labels, position };
  }

  /** It is 0 if no version was live at the last check. */
  get liveVersion() {
    return this.latest && !this.latest.deleted ? this.latest.version : 0;
  }

  /** Makes the change apply to the version of the last check. Fields that were not edited get that version's values. */
  async rebase() {
    /** @type {Base | undefined} */
    let theirs = this.liveVersion ? this.latest : undefined;
    if (theirs && !this.deletes && may("read", this.namespace, this.key)) theirs = await read(theirs, theirs.version);
    if (theirs?.json) {
      let { value } = await this.value.read();
      if (this.base?.json) {
        const [before, mine, other] = [this.base.value, value, theirs.value].map((v = "") => decodeValue(v) ?? "");
        value = encodeValue(mergeFields(before, mine, other));
      }
      this.value = this.#inputFor({ value, json: true });
    }
    this.fixedKey = this.key;
    this.base = theirs;
    this.conflict = false;
    this.#rebased = true;
  }
}
