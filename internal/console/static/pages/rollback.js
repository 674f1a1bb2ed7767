// The dialog that shows what a rollback of a namespace will do, and asks for consent.

/** @import {Change, Plan, Step} from "../lib/rollback.js" */
import { div, fill, h } from "../lib/dom.js";
import { limitNotes } from "../lib/effects.js";
import { closeDialog, dialogActions, form, input, openDialog, submit } from "../lib/forms.js";
import { planRollback, rollBack } from "../lib/rollback.js";
import { reload } from "../lib/routes.js";
import { Conflict, limitsOf, splitBatches } from "../lib/secrets.js";
import { plural, showName } from "../lib/text.js";
import { authorOf, badge, muted, notice, table, toast, when, wrappable } from "../lib/widgets.js";

/** @param {string} namespace @param {string} at @param {string} moment says at in words @param {AbortSignal} signal */
export async function openRollback(namespace, at, moment, signal) {
  const limits = await limitsOf(namespace);
  /** The keys that the person has unticked. They stay so in a new plan. @type {Set<string>} */
  const leftOut = new Set();

  /** @param {Conflict} [conflict] is why the plan before this one has failed */
  async function propose(conflict) {
    const plan = await planRollback(namespace, at, signal);
    signal.throwIfAborted();
    const choice = stepChooser(plan, leftOut);
    async function confirm() {
      const operations = choice.operations();
      try {
        await rollBack(plan, operations, signal);
      } catch (error) {
        if (error instanceof Conflict) return propose(error);
        throw error;
      }
      closeDialog();
      toast(`Rolled back ${plural(operations.length, "secret")}.`);
      reload();
    }
    const writes = plan.steps.some((step) => step.op);
    const restores = plan.steps.some((step) => step.action === "restore");
    const summary = writes ? `This undoes the changes since ${moment}.` : withoutWrites(plan, moment);
    closeDialog();
    openDialog(
      `Roll back ${showName(namespace)}`,
      // The focus begins outside the form, so that a second Enter confirms no plan unread.
      h("p", { tabindex: -1, autofocus: true }, summary),
      form(
        confirm,
        conflict && notice("warn", conflict.message, " Here is the new plan."),
        plan.partial && notice("warn", "You may see only some keys of this namespace. The others stay as they are."),
        layersNotice(plan),
        restores && limitNotes(limits).map((text) => notice("warn", text)),
        choice.content,
        writes ? dialogActions("Cancel", choice.confirmer) : dialogActions("Close"),
      ),
    );
  }
  await propose();
}

/** @param {Plan} plan @param {string} moment */
function withoutWrites({ steps, partial, layers, changes }, moment) {
  if (steps.length > 0) return `Nothing can be rolled back to ${moment}.`;
  const isWhole = !partial && layers.length === 0 && !changes.ofLayers;
  return `The values${isWhole ? "" : " that this covers"} are the same as those of ${moment}.`;
}

/** @param {Plan} plan */
function layersNotice({ layers, changes }) {
  const sentences = [
    changes.ofLayers && "Its layers have changed since, and stay as they are now.",
    layers.length > 0 && `The secrets that it inherits from ${layers.map(showName).join(", ")} are left out.`,
  ].filter(Boolean);
  return sentences.length > 0 && notice("warn", sentences.join(" "));
}

/** Names each author once, with the newest change. @param {Change[]} changes */
function undone(changes = []) {
  const byAuthor = [...Map.groupBy(changes, (change) => change.author).values()];
  return div(
    "pairs",
    byAuthor.map(([newest]) => h("span", {}, `${newest.action} by `, authorOf(newest), " ", muted(when(newest.from)))),
  );
}

/** @param {Plan} plan @param {Set<string>} leftOut */
function stepChooser({ steps, changes }, leftOut) {
  const possible = steps.filter((step) => step.op);
  const skipped = steps.filter((step) => step.action === "skip");
  const blocked = steps.filter((step) => !step.op && step.action !== "skip");
  const operations = () => steps.flatMap(({ key, op }) => (op && !leftOut.has(key) ? [op] : []));
  const consent = input({ type: "checkbox", onchange: update });
  const confirmer = submit("");
  const outcome = div("pairs");

  function update() {
    const chosen = operations();
    const { length } = splitBatches(chosen);
    const deleted = chosen.filter(({ op }) => op === "delete").length;
    fill(confirmer, `Roll back ${plural(chosen.length, "secret")}`);
    confirmer.disabled = chosen.length === 0 || (blocked.length > 0 && !consent.checked);
    fill(
      outcome,
      deleted > 0 && h("strong", {}, `${plural(deleted, "secret")} will be deleted.`),
      length > 1
        ? notice("warn", `This takes ${length} transactions. If one fails, roll back to the same moment again.`)
        : muted("All changes are stored together, or none. You can roll them back too."),
    );
  }

  /** @param {Step} step */
  function cells(step) {
    const { key, op } = step;
    const box = input({ type: "checkbox", checked: Boolean(op) && !leftOut.has(key), disabled: !op });
    box.onchange = () => {
      if (box.checked) leftOut.delete(key);
      else leftOut.add(key);
      update();
    };
    return [
      h("label", { class: "cell name" }, box, h("span", {}, wrappable(showName(key)))),
      div("effect", effect(step)),
      undone(changes.byKey.get(key)),
    ];
  }

  update();
  const rest = `Continue without the ${plural(blocked.length, "blocked secret")}`;
  const content = [
    steps.length > 0 &&
      div("choices plan", table(["Key", "Effect", "Changed since"], [...blocked, ...skipped, ...possible], cells)),
    possible.length > 0 && [blocked.length > 0 && h("label", { class: "cell notice warn" }, consent, rest), outcome],
  ];
  return { content, confirmer, operations };
}

/** @param {Step} step */
function effect({ action, version, current, detail }) {
  const warning = detail && `; ${detail}`;
  switch (action) {
    case "restore":
      return [badge("restore", "warn"), muted(`the value of v${version}`, current && ` replaces v${current}`, warning)];
    case "undelete":
      return [badge("undelete", "good"), muted(`v${version} comes back`, warning)];
    case "delete":
      return [badge("delete", "bad"), muted("it had no value then")];
    case "skip":
      return [badge("keep"), muted(detail)];
    default:
      return [badge("blocked", "bad"), muted(detail)];
  }
}
