// Chooses the namespaces that the grid shows side by side.

/** @import {Environment, Visit} from "../lib/types.js" */
import { div, h } from "../lib/dom.js";
import { environmentsAround, environmentsByParent } from "../lib/environments.js";
import { form, namespaceChoices, namespaceInput, submit } from "../lib/forms.js";
import { iconButton } from "../lib/icons.js";
import { listWithEnvironments, ownLayer, projectEnvironments, recordedEnvironments } from "../lib/layers.js";
import { addressableNamespace } from "../lib/names.js";
import { go } from "../lib/routes.js";
import { may } from "../lib/session.js";
import { plural, readPath, showName } from "../lib/text.js";
import { badge, deferred, emptyState, heading, link, muted, needs, table } from "../lib/widgets.js";
import { grid } from "./grid.js";

const MAX_COLUMNS = 8;

/** @param {string} parent */
const isInOrBelow = (parent) => (/** @type {string} */ namespace) => `${namespace}/`.startsWith(`${parent}/`);

/**
 * The address names the namespaces as a list, as left and right, or as those around one. Without any, a project shows
 * its environments.
 * @param {Visit} visit
 */
export function comparePage({ query: { namespaces = "", left, right, around }, signal }) {
  const top = heading("Compare", "Compare environments: see which keys are missing, and which values are shared.");
  if (!may("list")) return [top, div("card", needs("list"))];
  const named = [...new Set([left, right, ...namespaces.split(",")].filter(Boolean))];
  async function load() {
    const [all, recorded] = await Promise.all([projectEnvironments(signal), recordedEnvironments(signal)]);
    const environments = all.filter((environment) => !environment.elsewhere);
    const isInProject = around ? environments.some(({ layers }) => layers.some(isInOrBelow(around))) : !named.length;
    const wanted = isInProject ? [...new Set(environments.map(ownLayer))] : named;
    const { chosen, omitted } =
      around && !isInProject
        ? environmentsAround(around, await withoutSharedLayers(recorded, signal), MAX_COLUMNS)
        : { chosen: wanted.slice(0, MAX_COLUMNS), omitted: wanted.length - MAX_COLUMNS };
    const elsewhere = isInProject ? all.filter((environment) => environment.elsewhere) : [];
    const known = [
      ...environments,
      ...recorded.filter((other) => !environments.map(ownLayer).includes(ownLayer(other))),
    ];
    return [
      div(
        "card",
        chooser(chosen, signal),
        omitted > 0 && muted(`${plural(omitted, "more namespace")} did not fit.`),
        elsewhere.map(({ name }) => muted(`${name} is in another cluster. To see it, run dsvctl ui -e ${name}.`)),
      ),
      div(
        "card",
        deferred(() => (chosen.length > 0 ? grid(chosen, known, signal) : applications(recorded, signal))),
      ),
    ];
  }
  return [top, deferred(load)];
}

/** @param {string[]} chosen @param {AbortSignal} signal */
function chooser(chosen, signal) {
  /** @param {string[]} list */
  async function choose(list) {
    go("compare", { namespaces: (await Promise.all(list.map(addressableNamespace))).join(",") });
  }
  const box = namespaceInput();
  box.ariaLabel = "Add a namespace";
  box.placeholder = "Add a namespace";
  function add() {
    if (chosen.length === MAX_COLUMNS)
      throw new Error(`The grid has up to ${MAX_COLUMNS} namespaces. Remove one first.`);
    return choose([...chosen, readPath(box.value).namespace]);
  }
  const chips = chosen.map((namespace) => {
    const remove = () => choose(chosen.filter((other) => other !== namespace));
    return div("chosen", h("code", {}, showName(namespace)), iconButton("Remove", showName(namespace), remove));
  });
  return form(add, div("actions chooser", chips, box, submit("Add", "")), namespaceChoices(signal));
}

/** Leaves out the layers that no program uses by themselves. @param {Environment[]} recorded @param {AbortSignal} signal */
async function withoutSharedLayers(recorded, signal) {
  const shared = new Set(recorded.flatMap(({ layers }) => layers)).difference(new Set(recorded.map(ownLayer)));
  return (await listWithEnvironments(signal, false)).filter((namespace) => !shared.has(namespace));
}

/** @param {Environment[]} recorded @param {AbortSignal} signal */
async function applications(recorded, signal) {
  const byParent = environmentsByParent(await withoutSharedLayers(recorded, signal));
  const groups = [...byParent].filter(([parent, group]) => parent && group.length > 1);
  if (groups.length === 0)
    return emptyState("Add two or more namespaces", "For example staging and production, before a release.");
  groups.sort(([a], [b]) => a.localeCompare(b));
  return table(["Application", "Environments"], groups, ([parent, group]) => [
    link(showName(parent), "compare", { around: parent }, "name"),
    div(
      "chips",
      group.map((namespace) => badge(showName(namespace.slice(parent.length + 1)))),
    ),
  ]);
}
