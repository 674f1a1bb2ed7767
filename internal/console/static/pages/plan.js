// Checks changes against what is stored now, and says what a save of them will do.

/** @import {Limits, Name, Operation} from "../lib/types.js" */
/** @import {Change} from "./change.js" */
import { hasStatus } from "../lib/api.js";
import { expiryNote, limitNotes, ownExpiry, rotationNote, whitespaceNote } from "../lib/effects.js";
import { changedFields } from "../lib/fields.js";
import { effectOf } from "../lib/layers.js";
import { findNames, isRepeat, limitsOf, ownLimits, read, splitBatches } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { dateTime } from "../lib/text.js";
import { messageOf } from "../lib/widgets.js";
import { textOf } from "./change.js";

/**
 * A step that changes nothing, or is blocked by an error or a conflict, has no operation. A note says what the person
 * has asked for, and a warning what they may not expect.
 * @typedef {{change: Change, operation?: Operation, error?: string, notes: string[], warnings: string[]}} Step
 * @typedef {{steps: Step[], operations: Operation[], warnings: string[]}} Plan
 */

const REQUESTS_AT_ONCE = 16;

/** The right that an operation needs, where it has another name. @type {Record<string, string>} */
const VERBS = { set_metadata: "update", delete_versions: "delete", undelete_versions: "undelete" };

/** @param {Step} step */
export const isBlocked = ({ error, change }) => Boolean(error || change.conflict);

/** @param {Change[]} changes are of one namespace @param {AbortSignal} [signal] @returns {Promise<Plan>} */
export async function planSave(changes, signal) {
  const { namespace } = changes[0];
  /** @type {Step[]} */
  const steps = changes.map((change) => ({ change, notes: [], warnings: [] }));
  await inTurns(steps, (step) => step.change.readInputs().catch((error) => (step.error = messageOf(error))));
  const valid = steps.filter((step) => !step.error);

  // A check would take a save whose answer was lost for somebody else's.
  const unchecked = valid.flatMap((step) => step.change.operation() ?? []);
  if (!isRepeat(changes[0], namespace, unchecked)) await check(namespace, valid, signal);

  const byKey = Map.groupBy(changes, (change) => change.key);
  for (const step of valid) {
    const { key, conflict } = step.change;
    const operation = conflict ? undefined : step.change.operation();
    const verb = operation && (VERBS[operation.op] ?? operation.op);
    if (byKey.get(key)?.length !== 1) step.error = "Another row changes this key too.";
    else if (verb && !may(verb, namespace, key)) step.error = `You may not ${verb} this key.`;
    else step.operation = operation;
  }
  const operations = steps.flatMap((step) => step.operation ?? []);
  return { steps, operations, warnings: await describe(namespace, steps, operations, signal) };
}

/** @template Item @param {Item[]} items @param {(item: Item) => Promise<unknown>} ask */
async function inTurns(items, ask) {
  for (let at = 0; at < items.length; at += REQUESTS_AT_ONCE)
    await Promise.all(items.slice(at, at + REQUESTS_AT_ONCE).map(ask));
}

/** What the caller can neither list nor read is checked only by its write. @param {string} namespace @param {Step[]} steps @param {AbortSignal} [signal] */
async function check(namespace, steps, signal) {
  const keys = steps.map((step) => step.change.key).filter((key) => may("list", namespace, key));
  const names = await findNames(namespace, keys, signal);
  await inTurns(steps, async ({ change }) => {
    if (may("list", namespace, change.key)) await change.check(names.get(change.key));
    else if (may("read", namespace, change.key) && !change.edit.op) await change.check(await readAsChanged(change));
  });
}

/** Only a list tells whether a secret has changed, so without one that is assumed. @param {Change} change @returns {Promise<Name | undefined>} */
async function readAsChanged(change) {
  try {
    return { ...(await read(change)), changed: Infinity };
  } catch (error) {
    if (hasStatus(error, 404, 410)) return undefined;
    throw error;
  }
}

/**
 * Gives the steps their notes and warnings, and returns the warnings about all of them.
 * @param {string} namespace @param {Step[]} steps @param {Operation[]} operations @param {AbortSignal} [signal]
 */
async function describe(namespace, steps, operations, signal) {
  /** @param {...string} kinds */
  const keysOf = (...kinds) => operations.filter(({ op }) => kinds.includes(op)).map(({ key }) => key);
  const [limits, puts, deletes] = await Promise.all([
    limitsOf(namespace),
    effectOf(namespace, "put", keysOf("create", "undelete"), signal),
    effectOf(namespace, "delete", keysOf("delete", "delete_versions"), signal),
  ]);
  await inTurns(steps, async (step) => {
    const { change, operation } = step;
    if (!operation) return;
    const warnings = [meanwhileWarning(change), puts.override(change.key)?.note];
    if (makesVersion(change, operation)) warnings.push(...(await valueWarnings(change, operation, limits)));
    step.warnings = warnings.flatMap((text) => text || []);
    step.notes = notesOn(change, operation, deletes.uncovering(change.key)).flatMap((text) => text || []);
  });
  const { length } = splitBatches(operations);
  return [
    operations.some(({ op }) => op !== "set_metadata") ? puts.sharing : "",
    length > 1 ? `This takes ${length} transactions. If one fails, those before it stay.` : "",
  ].filter(Boolean);
}

/** @param {Change} change @param {Operation} operation */
function makesVersion({ base }, { value, json, force }) {
  return value !== undefined && (value !== base?.value || force || (json && !base?.json));
}

/** @param {Change} change */
function meanwhileWarning({ original, base }) {
  const isAnother = original && base && (base.version !== original.version || base.valid_from !== original.valid_from);
  return isAnother && `Somebody has stored version ${base.version} meanwhile.`;
}

/** @param {Change} change @param {Operation} operation @param {Limits} inherited are those of the namespace */
async function valueWarnings(change, { json }, inherited) {
  const { base, latest = base } = change;
  const own = latest && (await ownLimits(change));
  const limits = own ?? inherited;
  const mayDestroyUnseen = Boolean(latest?.version) && !own && !inherited.no_destroy;
  const isFull = (latest?.version ?? 0) >= (limits.max_versions ?? 0);
  const unexpected = {
    ...limits,
    max_versions: isFull ? limits.max_versions : 0,
    ttl_seconds: base?.ttl_seconds ? 0 : limits.ttl_seconds,
  };
  return [
    rotationNote(latest ?? {}),
    base?.json && !json && "Drops its fields, since the new value is no JSON object.",
    ...limitNotes(unexpected),
    mayDestroyUnseen &&
      "It is not known whether a limit of the secret makes this write destroy an old value. That needs the history right.",
  ];
}

/** @param {Change} change @param {Operation} operation @param {string} uncovering */
function notesOn(change, operation, uncovering) {
  const { base, latest, edit } = change;
  const lacking = uncovering || "Programs that ask for it get an error.";
  switch (operation.op) {
    case "delete":
      return [lacking, "It can be undeleted, and its versions stay readable by number or time."];
    case "delete_versions": {
      const isCurrent = !base?.deleted && edit.versions?.includes(base?.version ?? 0);
      return [
        `Nobody can read version ${edit.versions} then, not even by number or time, until it is undeleted.`,
        isCurrent && `This is the current version. ${lacking}`,
      ];
    }
    case "undelete":
    case "undelete_versions":
      return [];
  }
  const details = [
    edit.labels && `Labels that change: ${Object.keys(edit.labels).join(", ")}.`,
    edit.expires && `It expires on ${dateTime(edit.expires)}.`,
    edit.expires === null && base && ownExpiry(base) && "Drops its expiry.",
    edit.due && `It is due on ${dateTime(edit.due)}.`,
  ];
  if (!makesVersion(change, operation)) return ["Its value stays.", ...details];
  const ofValue = !operation.json && whitespaceNote(textOf(operation));
  if (!base) {
    const earlier = latest?.version && `Comes after version ${latest.version}, and does not keep its dates or fields.`;
    return [earlier, ...details, ofValue];
  }
  const unseen = base.value === undefined ? ", which you have not seen, with all its fields" : "";
  const fields = operation.json ? changedFields(textOf(base), textOf(operation)) : [];
  return [
    `Replaces version ${base.version}${unseen}.`,
    fields.length > 0 && `Fields that change: ${fields.join(", ")}.`,
    ...details,
    !edit.expires && (edit.expires === undefined || !ownExpiry(base)) && expiryNote(base),
    base.due && !operation.due && `Drops the due date of ${dateTime(base.due)}.`,
    ofValue,
  ];
}
