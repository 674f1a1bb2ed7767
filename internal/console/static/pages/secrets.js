// The namespaces, and the secrets of one of them or of a search. No value is read here.

/** @import {Content} from "../lib/dom.js" */
/** @import {Name, Visit} from "../lib/types.js" */
import { div, fill, h, refill } from "../lib/dom.js";
import { field, form, input, namespaceInput, submit } from "../lib/forms.js";
import { go } from "../lib/routes.js";
import { listNamespaces, listSecrets } from "../lib/secrets.js";
import { selects } from "../lib/selector.js";
import { may } from "../lib/session.js";
import { plural, shellWord, showName, spellKey, spellNamespace } from "../lib/text.js";
import {
  badge,
  button,
  card,
  command,
  deferred,
  emptyState,
  expiry,
  failure,
  heading,
  labelList,
  link,
  muted,
  secretLink,
  table,
  whileBusy,
} from "../lib/widgets.js";
import { openCreator } from "./editor.js";
import { namespaceTree } from "./tree.js";

/** @param {Visit} visit */
export function secretsPage({ query: { namespace = "", search = "" }, signal }) {
  const here = namespace || undefined;
  const top = heading(
    showName(namespace) || "Secrets",
    search ? `Names and labels with “${search}”` : "Values are fetched only when you ask for them.",
    here && may("list", here) && link("Compare", "compare", { left: namespace }, "button"),
    may("create", here) && [
      link("Import .env", "import", { namespace }, "button"),
      button("New secret", () => openCreator(namespace), "primary"),
    ],
  );
  if (!may("list")) return [top, openByName(namespace)];

  const namespaces = listNamespaces(signal);
  const overview = () =>
    deferred(async () => namespacesBelow(namespace, await namespaces.catch(() => listNamespaces(signal))));
  let content;
  if (search) {
    content = secretList(searchAll(namespaces, search, signal), true, () =>
      emptyState("Nothing found", "The search covers names and labels, and never values."),
    );
  } else if (namespace && may("list", namespace)) {
    content = secretList(listSecrets(namespace, signal), false, overview);
  } else {
    content = div("card", overview());
  }
  return [top, div("browser", sidebar(namespaces, namespace), content)];
}

/** @param {string} text @param {string} wanted */
const contains = (text, wanted) => text.toLowerCase().includes(wanted.trim().toLowerCase());

/** @param {Name} name @param {string} wanted */
function matches({ key, labels = {} }, wanted) {
  return (
    !wanted ||
    contains(showName(key), wanted) ||
    Object.entries(labels).some((label) => contains(label.join("="), wanted)) ||
    selects(wanted.trim(), labels)
  );
}

/** @param {Promise<string[]>} namespaces @param {string} wanted @param {AbortSignal} signal */
async function* searchAll(namespaces, wanted, signal) {
  for (const namespace of await namespaces) {
    for await (const names of listSecrets(namespace, signal)) {
      yield contains(showName(namespace), wanted) ? names : names.filter((name) => matches(name, wanted));
    }
  }
}

/** @param {Promise<string[]>} namespaces @param {string} current */
function sidebar(namespaces, current) {
  const search = input({ type: "search", placeholder: "Search everywhere", "aria-label": "Search everywhere" });
  const tree = h("nav", { class: "tree", "aria-label": "Namespaces" });
  /** @param {string[]} all */
  function show(all) {
    const found = all.filter((name) => contains(showName(name), search.value));
    fill(tree, namespaceTree(found, current), search.value && muted("Enter searches keys and labels too."));
  }
  namespaces.then(
    (all) => {
      search.oninput = () => show(all);
      show(all);
      scrollToCurrent(tree);
    },
    (error) => fill(tree, failure(error)),
  );
  return h(
    "aside",
    { class: "stack" },
    form(() => go("secrets", { search: search.value }), search),
    tree,
  );
}

/** Scrolls only the tree, and not the page around it. @param {HTMLElement} tree */
function scrollToCurrent(tree) {
  const current = tree.querySelector("[aria-current]");
  if (current) tree.scrollTop = current.getBoundingClientRect().bottom - tree.getBoundingClientRect().bottom;
}

/**
 * Shows the first page at once, and takes in the others as they arrive.
 * @param {AsyncGenerator<Name[]>} source @param {boolean} fullNames @param {() => Content} ifEmpty
 */
function secretList(source, fullNames, ifEmpty) {
  /** @type {Name[]} */
  const names = [];
  const filter = input({
    type: "search",
    placeholder: "Filter by key or label",
    "aria-label": "Filter",
    oninput: show,
  });
  const deleted = input({ type: "checkbox", onchange: show });
  const total = h("span", { class: "muted", role: "status" }, "Loading…");
  const rows = div("stack");
  const element = div("card", div("toolbar", filter, h("label", {}, deleted, "Show deleted"), total), rows);
  let complete = false;

  function show() {
    const found = names.filter((name) => matches(name, filter.value));
    const shown = found.filter((name) => deleted.checked || !name.deleted);
    const hidden = found.length - shown.length;
    refill(total, [plural(shown.length, "secret"), hidden > 0 && `, ${hidden} deleted`, !complete && " so far…"]);
    fill(
      rows,
      shown.length > 0 &&
        table(["Key", "Version", "Labels", "Expires or due"], shown, (name) => secretCells(name, fullNames)),
    );
  }

  async function load() {
    for await (const page of source) {
      names.push(...page);
      if (page.length > 0) show();
    }
    complete = true;
    if (names.length > 0) show();
    else fill(element, ifEmpty());
  }
  whileBusy(element, load, (error) => element.prepend(failure(error)));
  return element;
}

/** @param {Name} name @param {boolean} fullName */
function secretCells(name, fullName) {
  const text = fullName ? `${showName(name.namespace)}:${showName(name.key)}` : undefined;
  return [
    div(
      "chips",
      secretLink(name, text),
      name.deleted && badge(name.expires ? "expired" : "deleted", "bad"),
      name.stolen && badge("needs a new value", "bad"),
    ),
    name.version,
    name.labels && labelList(name.labels),
    div("chips", name.expires && expiry(name.expires), name.due && [muted("due"), expiry(name.due)]),
  ];
}

/** @param {string} parent @param {string[]} all */
function namespacesBelow(parent, all) {
  const below = all.filter((name) => !parent || name.startsWith(`${parent}/`));
  if (below.length > 0)
    return table(["Namespace"], below, (namespace) => [link(showName(namespace), "secrets", { namespace }, "name")]);
  if (!may("create", parent || undefined))
    return emptyState("No secrets that you may list", link("See your rights", "access"));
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
  const key = input({ required: true });
  const open = () => go("secret", { namespace: spellNamespace(namespace.value), key: spellKey(key.value) });
  return card(
    "Open a secret",
    muted("You may not list secrets, but you can name one."),
    form(open, div("fields", field("Namespace", namespace), field("Key", key), submit("Open"))),
  );
}
