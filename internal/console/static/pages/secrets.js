// The namespaces, and the secrets of one of them or of a search.

/** @import {Visit} from "../lib/types.js" */
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, namespaceInput, submit } from "../lib/forms.js";
import { listThrough, listWithEnvironments } from "../lib/layers.js";
import { addressablePath } from "../lib/names.js";
import { selectByLabels } from "../lib/parse.js";
import { conceal, go } from "../lib/routes.js";
import { mentions, mentionsNamespace } from "../lib/search.js";
import { limitsOf, listWithChanges } from "../lib/secrets.js";
import { isProtected, may, session } from "../lib/session.js";
import { readPath, shellWord, showName } from "../lib/text.js";
import { leftOut } from "../lib/verdicts.js";
import {
  button,
  card,
  command,
  deferred,
  emptyState,
  failure,
  heading,
  link,
  lockBadge,
  muted,
  refusedLayers,
  table,
  whileBusy,
} from "../lib/widgets.js";
import { openCreator } from "./editor.js";
import { protectedNotice } from "./protected.js";
import { secretList } from "./secret-list.js";
import { namespaceTree } from "./tree.js";

/** @param {Visit} visit */
export function secretsPage({ query: { namespace = "", search = "" }, signal }) {
  const here = namespace || undefined;
  const top = heading(
    showName(namespace) || "Secrets",
    search
      ? `Names and labels with “${search}”`
      : h("span", { class: "desk-only" }, "Values are fetched only when you ask for them."),
    here && may("list", here) && may("history", here) && link("History", "history", { namespace }, "button"),
    here && may("list") && link("Compare", "compare", { around: namespace }, "button"),
    may("create", here) && [
      link("Import .env", "import", { namespace }, "button"),
      button("New secret", () => openCreator(namespace), "primary"),
    ],
  );
  if (!may("list")) return [top, isProtected(namespace) ? protectedNotice(namespace) : openByName(namespace)];

  if (here && !isProtected(here)) showLock(top, here);
  const namespaces = listWithEnvironments(signal);
  async function listBelow() {
    const all = await namespaces.catch(() => listWithEnvironments(signal));
    return namespacesBelow(namespace, all, await leftOut(["list"], { namespace, below: true }, signal));
  }
  const overview = () => deferred(listBelow);
  const layers = div("stack");
  const scope = div("stack");
  let content;
  if (search) {
    const coverage = "The search covers names and labels, and never values. An inherited secret is found in its layer.";
    const nothing = () => emptyState("Nothing found", coverage);
    showLeftOut(scope, { below: true }, signal);
    content = secretList("", () => searchAll(namespaces, search, signal), nothing, signal);
  } else if (isProtected(namespace)) {
    content = protectedNotice(namespace);
  } else if (namespace && may("list", namespace)) {
    const source = () =>
      listThrough(
        namespace,
        (layer) => listWithChanges(layer, signal),
        (inherits, refusal) => fill(layers, layersView(namespace, inherits, refusal)),
        signal,
      );
    content = secretList(namespace, source, overview, signal);
    showLeftOut(scope, { namespace }, signal);
  } else {
    content = div("card", overview());
  }
  const side = sidebar(namespaces, namespace, search);
  if (namespace) top.firstElementChild?.after(foldWhenNarrow(side));
  top.classList.add("namespace");
  return [top, layers, scope, div("browser", side, content)];
}

/** @param {string} namespace @param {string[]} inherits @param {Error} [refusal] */
function layersView(namespace, inherits, refusal) {
  const links = inherits.map((layer, i) => [i > 0 && ", ", link(showName(layer), "secrets", { namespace: layer })]);
  return [links.length > 0 && muted("Inherits from ", links), refusal && refusedLayers(namespace, refusal)];
}

/** Says what a list omits. @param {HTMLElement} element @param {{namespace?: string, below?: boolean}} place @param {AbortSignal} signal */
function showLeftOut(element, place, signal) {
  const show = async () =>
    fill(
      element,
      (await leftOut(["list"], place, signal)).map((text) => muted(text)),
    );
  whileBusy(element, show, (error) => fill(element, failure(error)));
}

/** Adds a badge to the heading of a locked namespace. @param {HTMLElement} top @param {string} namespace */
async function showLock(top, namespace) {
  const limits = await limitsOf(namespace).catch(() => null); // The list reports a failure.
  if (limits?.no_destroy) top.querySelector("h1")?.append(" ", lockBadge());
}

/** Hides the sidebar where it would push the secrets down, and returns the button that shows it. @param {HTMLElement} side */
function foldWhenNarrow(side) {
  const toggle = button("Namespaces", flip, "small fold");
  function flip() {
    toggle.ariaExpanded = String(!side.classList.toggle("folded"));
  }
  flip();
  return toggle;
}

/** @param {Promise<string[]>} namespaces @param {string} wanted @param {AbortSignal} signal */
async function* searchAll(namespaces, wanted, signal) {
  for (const namespace of await namespaces) {
    for await (const names of listWithChanges(namespace, signal)) {
      const selected = new Set(await selectByLabels(wanted, names, signal));
      yield names.filter((name) => selected.has(name) || mentions(name, wanted, true));
    }
  }
}

/** @param {Promise<string[]>} namespaces @param {string} current @param {string} searched */
function sidebar(namespaces, current, searched) {
  const label = "Search everywhere";
  const search = input({ type: "search", value: searched, placeholder: label, "aria-label": label });
  const tree = h("nav", { class: "tree", "aria-label": "Namespaces" });
  tree.classList.toggle("folded", searched !== ""); // On a phone, the results must follow the box.
  /** @param {string[]} all */
  function show(all) {
    const typed = search.value === searched ? "" : search.value;
    const withProtected = [...all, ...(session.me?.protected ?? []).filter(Boolean)].sort();
    const found = withProtected.filter((name) => mentionsNamespace(name, typed));
    fill(tree, namespaceTree(found, current), typed && muted("Enter searches keys and labels too."));
  }
  namespaces.then(
    (all) => {
      search.oninput = () => show(all);
      show(all);
      scrollToCurrent(tree);
    },
    (error) => fill(tree, failure(error)),
  );
  return div(
    "stack",
    form(() => go("secrets", { search: conceal(search.value.trim()) }), search),
    tree,
  );
}

/** Scrolls only the tree, and not the page around it. @param {HTMLElement} tree */
function scrollToCurrent(tree) {
  const current = tree.querySelector("[aria-current]");
  if (current) tree.scrollTop = current.getBoundingClientRect().bottom - tree.getBoundingClientRect().bottom;
}

/** @param {string} parent @param {string[]} all @param {string[]} omitted */
function namespacesBelow(parent, all, omitted) {
  const below = all.filter((name) => !parent || name.startsWith(`${parent}/`));
  const cells = (/** @type {string} */ namespace) => [link(showName(namespace), "secrets", { namespace }, "name")];
  if (below.length > 0) return [table(["Namespace"], below, cells), omitted.length > 0 && muted(omitted.join(" "))];
  const mayCreate = may("create", parent || undefined);
  if (omitted.length > 0 || !mayCreate)
    return emptyState(
      "No secrets that you may list",
      [omitted.join(" "), " ", link("See your rights", "access")],
      mayCreate && button("Create a secret", () => openCreator(parent), "primary"),
    );
  return emptyState(
    "No secrets here yet",
    "A namespace, such as shop/prod, begins with its first secret. Create one here, or in a terminal.",
    button("Create the first secret", () => openCreator(parent), "primary"),
    command(`dsvctl secret put -n ${shellWord(parent || "shop/prod")} DB_PASSWORD`),
  );
}

/** @param {string} current */
function openByName(current) {
  const namespace = namespaceInput(current);
  namespace.required = false; // The key may be NS:KEY.
  const key = input();
  async function open() {
    const path = readPath(namespace.value, key.value);
    if (!path.namespace || !path.key) throw new Error("Name one secret, as in shop/prod:KEY.");
    go("secret", await addressablePath(path));
  }
  return card(
    "Open a secret",
    muted("You may not list secrets, but you can open one by its name."),
    form(open, div("fields", field("Namespace", namespace), field("Key", key), submit("Open"))),
  );
}
