// Checks the unsaved changes of a namespace, shows what they will do, and stores them in one transaction.

/** @import {Operation} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
/** @import {Change} from "./draft.js" */
import { Problem } from "../lib/api.js";
import { div, h } from "../lib/dom.js";
import { expiryNote, limitNotes, rotationNote, whitespaceNote } from "../lib/effects.js";
import { changedFields } from "../lib/fields.js";
import { closeDialog, dialogActions, form, openDialog, submit } from "../lib/forms.js";
import { effectOf } from "../lib/layers.js";
import { Conflict, MAX_BATCH, limitsOf, splitBatches, write } from "../lib/secrets.js";
import { dateTime, decodeValue, plural, showName } from "../lib/text.js";
import { badge, messageOf, muted, notice, table, toast } from "../lib/widgets.js";
import { draftOf, unsaved } from "./draft.js";

/** @typedef {{change: Change, operation: Operation}} Step */

/** @type {Record<string, [string, Tone]>} */
const EFFECTS = { create: ["new", "good"], update: ["changed", "warn"], delete: ["deleted", "bad"] };

/**
 * Calls refused after it has marked the changes that are in the way.
 * @param {string} namespace @param {{saved: () => void, refused: () => void}} on @param {AbortSignal} signal
 */
export async function review(namespace, on, signal) {
  const changes = unsaved(namespace);
  if (changes.length === 0) return;
  const checkAll = () => Promise.all(changes.map((change) => change.check()));
  const isBlocked = () => changes.some((change) => change.conflict || change.error);
  const [limits] = await Promise.all([limitsOf(namespace), checkAll()]);
  const steps = await plan(changes);
  signal.throwIfAborted();
  if (isBlocked()) return on.refused();
  const operations = steps.map((step) => step.operation);
  if (splitBatches(operations).length > 1)
    throw new Error(`One save takes up to ${MAX_BATCH} changes and 4 MiB of values. Undo some, and save them next.`);

  /** @param {string} op */
  const keysOf = (op) => operations.filter((operation) => operation.op === op).map(({ key }) => key);
  const [puts, deletes] = await Promise.all([
    effectOf(namespace, "put", keysOf("create"), signal),
    effectOf(namespace, "delete", keysOf("delete"), signal),
  ]);
  /** @param {Step} step */
  const cells = (step) =>
    stepCells(step, puts.override(step.operation.key)?.note, deletes.uncovering(step.operation.key));

  const count = plural(changes.length, "change");
  async function save() {
    try {
      await write(namespace, operations);
    } catch (error) {
      if (error instanceof Conflict) await checkAll();
      if (error instanceof Problem && error.index > 0) changes[error.index - 1].error = error.message;
      if (!isBlocked()) throw error;
      closeDialog();
      return on.refused();
    }
    for (const change of changes) draftOf(namespace).delete(change);
    closeDialog();
    toast(`Saved ${count}.`);
    on.saved();
  }
  const saver = submit(`Save ${count}`);
  saver.autofocus = true;
  openDialog(
    `Save to ${showName(namespace)}?`,
    form(
      save,
      table(["Key", "Effect"], steps, cells, Infinity),
      puts.sharing && notice("warn", puts.sharing),
      changes.some((change) => !change.deletes) && limitNotes(limits).map((text) => notice("warn", text)),
      changes.length > 1 && muted("All changes are stored together, or none."),
      dialogActions("Back", saver),
    ),
  );
}

/** Leaves out each change that cannot be stored, and gives it an error. @param {Change[]} changes */
async function plan(changes) {
  const byKey = Map.groupBy(changes, (change) => change.key);
  /** @type {Step[]} */
  const steps = [];
  for (const change of changes) {
    try {
      const operation = await change.operation();
      if (byKey.get(change.key)?.length !== 1) throw new Error("Another row changes this key too.");
      steps.push({ change, operation });
      change.error = "";
    } catch (error) {
      change.error = messageOf(error);
    }
  }
  return steps;
}

/** @param {Step} step @param {string | undefined} override @param {string} uncovering */
function stepCells(step, override, uncovering) {
  const { op, key } = step.operation;
  const rotation = rotationNote(step.change.base ?? {});
  return [
    h("code", {}, showName(key)),
    div(
      "pairs",
      div("effect", badge(...EFFECTS[op]), muted(notes(step, uncovering).filter(Boolean).join(" "))),
      override && notice("warn", override),
      rotation && notice("warn", rotation),
    ),
  ];
}

/** @param {Step} step @param {string} uncovering */
function notes({ change: { base, latest, deletes }, operation: { value = "", json } }, uncovering) {
  if (deletes) return [uncovering || "Programs that ask for it get an error.", "It can be undeleted."];
  const ofValue = !json && whitespaceNote(decodeValue(value) ?? "");
  if (!base)
    return [
      latest?.version && `Comes after version ${latest.version}, and does not keep its dates or fields.`,
      ofValue,
    ];
  const fields = json ? changedFields(decodeValue(base.value ?? "") ?? "", decodeValue(value) ?? "") : [];
  return [
    `Replaces version ${base.version}${base.value === undefined ? ", which you have not seen, with all its fields" : ""}.`,
    fields.length > 0 && `Fields that change: ${fields.join(", ")}.`,
    expiryNote(base),
    base.due && `Drops the due date of ${dateTime(base.due)}.`,
    ofValue,
  ];
}
