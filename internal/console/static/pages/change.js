// One change of one secret. It has only what the person has changed, so it can be applied to what others store meanwhile.

/** @import {Found, Labels, Name, Operation, Path} from "../lib/types.js" */
import { ownExpiry } from "../lib/effects.js";
import { changedFields, mergeFields, splitFields } from "../lib/fields.js";
import { hasChanged, isLive, read } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { decodeValue, encodeValue } from "../lib/text.js";

/** A secret as it was seen. It has its value if that was read. @typedef {Name & Partial<Found>} Base */
/**
 * What is missing stays as it is. A null removes a date, and an empty text a label. An edit with an op writes no value.
 * @typedef {{op?: string, versions?: number[], value?: string, json?: boolean, force?: boolean, expires?: ?string,
 *   due?: ?string, labels?: Labels}} Edit
 */

/** @param {{value?: string}} [secret] */
export const textOf = (secret) => decodeValue(secret?.value ?? "") ?? "";

/** @param {?string} [time] */
const instant = (time) => (time ? Date.parse(time) : 0);

export class Change {
  /** The secret's entry in its list at the last check. @type {Name | undefined} */
  latest;
  /** What somebody else has stored that contradicts the edit. @type {{theirs?: Base} | undefined} */
  conflict;

  /** @param {Path} path @param {Base | undefined} original is what the person saw, if the secret existed @param {Edit} edit */
  constructor({ namespace, key }, original, edit) {
    this.namespace = namespace;
    this.key = key;
    this.original = original;
    /** What a save replaces. */
    this.base = original;
    this.edit = edit;
  }

  get touched() {
    return true;
  }

  /** Brings the key and the edit up to date with what is typed, or throws. */
  async readInputs() {}

  /** Returns nothing if the secret is as the person wants it already. @returns {Operation | undefined} */
  operation() {
    const { key, base, edit } = this;
    if (edit.op) {
      const version = (edit.op === "delete" && base?.version) || undefined;
      const operation = { op: edit.op, key, versions: edit.versions, if_version: version, seen: base };
      return this.#isReachedBy(base) ? undefined : operation;
    }
    const value = this.#valueOver(base);
    const staysObject = (base ?? this.original)?.json && splitFields(textOf({ value })) !== null;
    const json = edit.json ?? Boolean(staysObject);
    const expires = (edit.expires === undefined ? base && ownExpiry(base) : edit.expires) ?? undefined;
    const metadata = edit.labels && { labels: edit.labels };
    const content = { key, value, json: json || undefined, expires, due: edit.due ?? undefined, metadata };
    if (!base) return value === undefined ? undefined : { op: "create", ...content, force: edit.force };

    const condition = { if_version: base.version, seen: base };
    const isNewValue = value !== base.value || json !== Boolean(base.json) || edit.force;
    if (isNewValue) return { op: "update", ...content, ...condition, force: edit.force };
    if (instant(expires) !== instant(ownExpiry(base))) {
      // A write of the same value keeps each date that it does not name.
      const removal =
        edit.due === null ? { force: true } : { no_expiry: !expires || undefined, due: edit.due ?? base.due };
      return { op: "update", ...content, ...condition, ...removal };
    }

    // A needless version would wake watchers, and under a limit destroy the oldest one.
    const labels = Object.entries(edit.labels ?? {});
    const relabels = labels.some(([name, text]) => text !== (base.labels?.[name] ?? ""));
    const movesDue = edit.due !== undefined && instant(edit.due) !== instant(base.due);
    if (!relabels && !movesDue) return undefined;
    return { op: "set_metadata", key, ...condition, metadata: { ...metadata, due: edit.due } };
  }

  /** Takes over what others have changed since, unless that contradicts the edit. @param {Base} [latest] */
  async check(latest) {
    const { base, edit } = this;
    this.latest = latest;
    this.conflict = undefined;
    if (!base && !isLive(latest)) return;
    if (base && latest && isLive(base) === isLive(latest) && !hasChanged(base, latest)) {
      this.base = { ...base, position: latest.position };
      return;
    }
    let theirs = edit.op || isLive(latest) ? latest : undefined;
    if (theirs && !edit.op && may("read", this.namespace, this.key)) theirs = await read(theirs);
    if (this.#contradicts(theirs)) this.conflict = { theirs };
    else this.base = theirs;
  }

  /** A secret that is gone comes back only with a value that the person has entered. */
  get canInsist() {
    return this.conflict?.theirs !== undefined || this.edit.value !== undefined;
  }

  /** Settles a conflict in favor of the edit. */
  insist() {
    this.base = this.conflict?.theirs;
    this.conflict = undefined;
  }

  /** @param {Base} [secret] */
  #isReachedBy(secret) {
    return this.edit.op === (isLive(secret) ? "undelete" : "delete");
  }

  /**
   * Reports whether only the edited fields need to go into a secret. Its writer may have stored the object as a text.
   * @param {Base} [secret]
   */
  mergesInto(secret) {
    const { original, edit } = this;
    const areObjects = [original, edit, secret].every((version) => splitFields(textOf(version)) !== null);
    return areObjects && (original?.json || edit.json) && !edit.force && secret?.value !== original?.value;
  }

  /** @param {Base} [secret] */
  #valueOver(secret) {
    if (!this.mergesInto(secret)) return this.edit.value ?? secret?.value;
    return encodeValue(mergeFields(textOf(this.original), textOf(this.edit), textOf(secret)));
  }

  /** @param {Base} [theirs] */
  #contradicts(theirs) {
    const { original, base, edit } = this;
    if (edit.op) return !this.#isReachedBy(theirs);
    if (!theirs) return true;

    /** @type {(mine: unknown, before: unknown, now: unknown) => boolean} */
    const clash = (mine, before, now) => now !== before && now !== mine;
    for (const [name, text] of Object.entries(edit.labels ?? {}))
      if (clash(text, base?.labels?.[name] ?? "", theirs.labels?.[name] ?? "")) return true;
    for (const date of /** @type {const} */ (["expires", "due"]))
      if (edit[date] && clash(instant(edit[date]), instant(base?.[date]), instant(theirs[date]))) return true;

    if (edit.value === undefined) return false;
    if (theirs.value === undefined) return true; // A new label cannot be told from another secret of the same name.
    if (!this.mergesInto(theirs)) return clash(edit.value, base?.value, theirs.value);
    const edited = changedFields(textOf(original), textOf(edit));
    const differing = changedFields(textOf(edit), textOf(theirs));
    return changedFields(textOf(base), textOf(theirs)).some(
      (name) => edited.includes(name) && differing.includes(name),
    );
  }
}
