// The review and the save that every change of a secret goes through.

/** @import {Content} from "../lib/dom.js" */
/** @import {Written} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
/** @import {Change} from "./change.js" */
/** @import {Plan, Step} from "./plan.js" */
import { div, h } from "../lib/dom.js";
import { closeDialog, dialogActions, form, openDialog, submit } from "../lib/forms.js";
import { Conflict, MAX_BATCH, Refusal, UnknownOutcome, isLive, write } from "../lib/secrets.js";
import { may, refreshRights, refuseProtected } from "../lib/session.js";
import { dateTime, plural, showName, someOf } from "../lib/text.js";
import { badge, button, muted, notice, table, toast } from "../lib/widgets.js";
import { draftOf } from "./draft.js";
import { isBlocked, planSave } from "./plan.js";
import { inlineViewer } from "./value.js";

/**
 * @typedef {object} Options
 * @property {() => unknown} done follows the save
 * @property {() => unknown} [shrunk] follows when some changes were stored or dropped, and others are left
 * @property {AbortSignal} [signal]
 * @property {boolean} [confirmed] The person has seen the changes, so only a warning or an obstacle opens the review.
 * @property {string} [title]
 * @property {string} [action] is the text of the button that saves
 * @property {Content} [remark]
 * @property {(count: number) => string} [success]
 */

/** How often a save starts over by itself while others change what it does not touch. */
const MAX_RESTARTS = 3;

/** @type {Record<string, [string, Tone]>} */
const EFFECTS = {
  create: ["new", "good"],
  update: ["changed", "warn"],
  set_metadata: ["changed", "warn"],
  delete: ["deleted", "bad"],
  delete_versions: ["version deleted", "bad"],
  undelete: ["undeleted", "good"],
  undelete_versions: ["version undeleted", "good"],
};

/** Returns all that the review shows of a plan. @param {Plan} plan */
const asShown = ({ steps, warnings }) =>
  JSON.stringify([warnings, steps.map((step) => [step.operation?.op, step.notes, step.warnings])]);

/** @param {Change[]} changes are of one namespace @param {Options} options */
export async function review(changes, options) {
  if (changes.length === 0) return;
  const { namespace } = changes[0];
  const { signal } = options;
  /** @type {HTMLDialogElement | undefined} */
  let dialog;
  let storedBefore = 0;

  async function prepare() {
    await refreshRights();
    refuseProtected(namespace);
    const plan = await planSave(changes, signal);
    signal?.throwIfAborted();
    return plan;
  }

  /** @param {Change[]} settled */
  function remove(settled) {
    const gone = new Set(settled);
    for (const change of gone) draftOf(namespace).delete(change);
    changes = changes.filter((change) => !gone.has(change));
  }

  /** @param {Plan} plan @returns {Promise<void>} */
  async function save(plan, restarts = 0) {
    let written;
    try {
      written = await write(namespace, plan.operations, changes[0]);
    } catch (error) {
      if (error instanceof UnknownOutcome) return show(plan, error);
      if (!(error instanceof Refusal)) throw error;
      if (error.stored > 0) return goOnAfter(plan, error);
      if (!(error instanceof Conflict) || restarts === MAX_RESTARTS) throw error;
      const next = await prepare();
      const isAgreed = next.operations.length === 0 || asShown(next) === asShown(plan);
      return isAgreed && !next.steps.some(isBlocked) ? save(next, restarts + 1) : show(next, error);
    }
    const count = storedBefore + written.length;
    const success = options.success?.(count) ?? `Saved ${plural(count, "change")}.`;
    const detail = count === 1 && plan.operations[0]?.value !== undefined ? versionNote(written[0]) : "";
    await finish(count > 0 ? success + detail : "Saved. All of this was stored already.");
  }

  /** Offers what is left of a save of several transactions. @param {Plan} plan @param {Refusal} error */
  async function goOnAfter(plan, error) {
    const writing = plan.steps.filter((step) => step.operation);
    remove(writing.slice(0, error.stored).map((step) => step.change));
    storedBefore += error.stored;
    options.shrunk?.();
    show(await prepare(), error);
  }

  /** @param {string} message */
  async function finish(message) {
    remove(changes);
    closeDialog();
    toast(message);
    await options.done();
  }

  /** @param {Change} change @param {boolean} keeps */
  async function settle(change, keeps) {
    if (keeps) change.insist();
    else remove([change]);
    if (changes.length === 0) return finish("Dropped your change.");
    if (!keeps) options.shrunk?.();
    show(await prepare());
  }

  /** @param {Plan} plan @param {Error} [failure] is why the last save has not succeeded */
  function show(plan, failure) {
    const { length } = plan.operations;
    const saver = submit(length > 0 ? (options.action ?? `Save ${plural(length, "change")}`) : "Done");
    saver.disabled = plan.steps.some(isBlocked);
    saver.autofocus = !dialog && !options.confirmed; // A second Enter must not confirm what nobody has expected.
    if (dialog) closeDialog(dialog);
    dialog = openDialog(
      options.title ?? `Save to ${showName(namespace)}?`,
      form(
        () => save(plan),
        failure && notice("bad", failure.message),
        planView(plan, settle, signal),
        options.remark,
        dialogActions("Back", saver),
      ),
    );
  }

  const plan = await prepare();
  const { error } = plan.steps[0];
  if (options.confirmed && changes.length === 1 && error) throw new Error(error); // Its own form shows it.
  const needsLook = plan.warnings.length > 0 || plan.steps.some((step) => isBlocked(step) || step.warnings.length > 0);
  if (options.confirmed && !needsLook) await save(plan);
  else show(plan);
}

/** @param {Plan} plan @param {(change: Change, keeps: boolean) => unknown} settle @param {AbortSignal} [signal] */
function planView({ steps, operations, warnings }, settle, signal = new AbortController().signal) {
  const warned = steps.flatMap(({ change, warnings }) => warnings.map((text) => ({ text, key: change.key })));
  const common = new Map([...Map.groupBy(warned, ({ text }) => text)].filter(([, group]) => group.length > 1));
  const rank = (/** @type {Step} */ step) => (isBlocked(step) ? 0 : step.warnings.length > 0 ? 1 : 2);

  /** @param {Step} step */
  function cells(step) {
    const { change, operation, error, notes } = step;
    const effect = operation ? badge(...EFFECTS[operation.op]) : badge("same");
    const own = step.warnings.filter((text) => !common.has(text));
    let content;
    if (error) content = notice("bad", error);
    else if (change.conflict) content = conflictView(change, settle, signal);
    else content = [div("effect", effect, muted(notes.join(" "))), own.map((text) => notice("warn", text))];
    return [h("code", {}, showName(change.key)), div(isBlocked(step) ? "pairs obstacle" : "pairs", content)];
  }

  const urgentFirst = steps.toSorted((a, b) => rank(a) - rank(b));
  return [
    table(["Key", "Effect"], urgentFirst, cells, MAX_BATCH),
    [...common].map(([text, group]) => notice("warn", `${someOf(group.map(({ key }) => showName(key)))}: ${text}`)),
    warnings.map((text) => notice("warn", text)),
    operations.length > 1 && warnings.length === 0 && muted("All changes are stored together, or none."),
  ];
}

/** @param {Change} change @param {(change: Change, keeps: boolean) => unknown} settle @param {AbortSignal} signal */
function conflictView(change, settle, signal) {
  const { namespace, key } = change;
  const readable = isLive(change.conflict?.theirs) && may("read", namespace, key);
  const theirs = readable && inlineViewer({ namespace, key }, `the stored ${showName(key)}`, signal);
  return [
    notice("warn", conflictText(change)),
    theirs && div("theirs", muted("Stored"), theirs.display, div("tools", theirs.buttons)),
    div(
      "actions",
      change.canInsist && button("Keep my change", () => settle(change, true)),
      button("Drop my change", () => settle(change, false)),
    ),
  ];
}

/** @param {Change} change */
function conflictText(change) {
  const { base, conflict: { theirs } = {} } = change;
  if (!theirs || (isLive(base) && !isLive(theirs))) return "This secret was deleted or moved, or has expired.";
  if (!base) return `This key exists already, at version ${theirs.version}.`;
  const merge = change.mergesInto(theirs) ? " Your change replaces only the fields that you have edited." : "";
  return `This secret was changed by somebody else meanwhile, and is at version ${theirs.version}.${merge}`;
}

/** Says what has become of the version and its dates. @param {Written} written */
function versionNote({ version, unchanged, expires, due, replaced = {} }) {
  if (unchanged) return ` The value is still version ${version}.`;
  const kept = expires === replaced.expires ? " still" : "";
  return [
    ` Stored version ${version}.`,
    expires ? ` It${kept} expires on ${dateTime(expires)}.` : replaced.expires && " It no longer expires.",
    replaced.due && !due ? " It has no due date now." : "",
    replaced.moved && " The secret that had this name was moved, and keeps its value.",
  ]
    .filter(Boolean)
    .join("");
}
