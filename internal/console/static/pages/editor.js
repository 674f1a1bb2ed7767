// The dialogs that create and edit a secret.

/** @import {Found, Labels, Name, Path} from "../lib/types.js" */
/** @import {Edit} from "./change.js" */
import { div, h } from "../lib/dom.js";
import { ownExpiry, rotationNote } from "../lib/effects.js";
import { dialogActions, field, form, input, namespaceInput, openDialog, submit, timeField } from "../lib/forms.js";
import { iconButton } from "../lib/icons.js";
import { go, reload } from "../lib/routes.js";
import { findName, hadFields, read } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { dateTime, daysUntil, readPath, showPath } from "../lib/text.js";
import { button, muted, notice } from "../lib/widgets.js";
import { TypedChange, asTyped } from "./draft.js";
import { review } from "./review.js";
import { pairsInput } from "./value-input.js";

/**
 * Returns the button that gives a secret in a table a new value, if the caller may.
 * @param {Name} name @param {string} title @param {AbortSignal} signal @param {() => unknown} done
 */
export function editButton(name, title, signal, done = reload) {
  const { namespace, key } = name;
  if (name.deleted)
    return may("create", namespace, key) && button("New value", () => openCreator(namespace, key, done), "small");
  return may("update", namespace, key) && iconButton("Edit", title, () => openEditor(name, signal, done));
}

/**
 * Returns the button that gives an environment its own value, if the caller may. An edit of an inherited value would
 * change all environments that share it.
 * @param {string} namespace @param {string} key @param {() => unknown} done
 */
export function overrideButton(namespace, key, done) {
  const adder = button("Override", () => openCreator(namespace, key, done), "small");
  adder.ariaLabel = `Override ${showPath({ namespace, key })}`;
  return may("create", namespace, key) && adder;
}

/**
 * @param {string} namespace @param {string} key @param {(path: Path) => unknown} done
 * @param {string} model is a namespace. If the key has had fields there, the new secret gets fields too.
 */
export async function openCreator(namespace, key = "", done = (path) => go("secret", path), model = namespace) {
  const json = key !== "" && may("history", model, key) && (await hadFields({ namespace: model, key }));
  const change = new TypedChange({ namespace, key }, undefined, "Value", json);
  const namespaceBox = namespaceInput(namespace);
  namespaceBox.value = asTyped(namespace);
  namespaceBox.required = false; // Either input takes NS:KEY.
  const keyBox = change.keyInput;
  keyBox.placeholder = "DB_PASSWORD";
  keyBox.autofocus = namespace !== "";

  namespaceBox.oninput = () => change.moveTo(readPath(namespaceBox.value));
  keyBox.oninput = () => keyBox.setCustomValidity("");
  keyBox.onblur = () => keyBox.setCustomValidity("");

  /** An input would join the lines of a paste. @param {ClipboardEvent} event */
  keyBox.onpaste = (event) => {
    const text = event.clipboardData?.getData("text") ?? "";
    if (!text.includes("=") || !change.namespace) return;
    event.preventDefault();
    change.splitKey(text).catch((error) => {
      keyBox.setCustomValidity(error.message);
      keyBox.reportValidity();
    });
  };

  async function create() {
    if (namespaceBox.value.includes("="))
      throw new Error("The namespace has an =, and a name is not secret. If the = belongs to it, write it as %3D.");
    await change.splitKey();
    const path = readPath(namespaceBox.value, keyBox.value);
    if (!path.namespace || keyBox.value.includes("=")) throw new Error("Enter a namespace, such as shop/prod.");
    const parts = [readPath(namespaceBox.value), readPath("", keyBox.value)];
    const contradicts = (/** @type {Path} */ { namespace, key }) =>
      (namespace && namespace !== path.namespace) || (key && key !== path.key);
    if (parts.some(contradicts))
      throw new Error("The two fields name different secrets. Clear one, or write a : that belongs to a name as %3A.");
    namespaceBox.value = asTyped(path.namespace);
    keyBox.value = asTyped(path.key);
    change.moveTo(path);
    await review([change], { confirmed: true, done: () => done(path) });
  }
  openDialog(
    "New secret",
    form(
      create,
      div("fields", field("Namespace", namespaceBox), field("Key", keyBox)),
      contentInputs(change),
      dialogActions("Cancel", submit("Create")),
    ),
  );
}

/** @param {Name} name @param {AbortSignal} signal @param {() => unknown} done */
export async function openEditor(name, signal, done = reload) {
  const readable = may("read", name.namespace, name.key);
  const secret = readable ? await read(name) : await withPosition(name);
  signal.throwIfAborted();
  const change = new TypedChange(name, secret, "Value");
  const unseen = !readable && "You may not read this value. A new one replaces it, with all its fields.";
  openDialog(
    `Edit ${showPath(name)}`,
    form(
      () => review([change], { confirmed: true, done, signal }),
      [unseen, rotationNote(secret)].map((text) => text && notice("warn", text)),
      contentInputs(change),
      dialogActions("Cancel", submit("Save")),
    ),
  );
}

/** Without a position, a save could not tell whether the secret has changed meanwhile. @param {Name} name */
async function withPosition(name) {
  if (name.position || !may("list", name.namespace, name.key)) return name;
  return (await findName(name)) ?? name;
}

/** Returns the inputs of a value with those of its labels and dates, which the change then reads. @param {TypedChange} change */
function contentInputs(change) {
  /** @type {Partial<Found>} */
  const secret = change.original ?? {};
  const { note = "", ...others } = secret.labels ?? {};
  const noteBox = input({ value: note, placeholder: "What it is for, or where to get a new one" });
  const labels = pairsInput(
    "Label",
    Object.entries(others).map(([name, text]) => ({ name, text })),
  );
  const expires = timeField("Expires (optional)", "future", ownExpiry(secret));
  const due = timeField("Due (optional)", "future", secret.due);

  function readLabels() {
    const pairs = labels.read();
    if (pairs.some((pair) => !pair.text)) throw new Error("Each label needs a value.");
    if (noteBox.value) {
      if (pairs.some((pair) => pair.name === "note"))
        throw new Error('The note is stored as the label "note". Give the other label another name.');
      pairs.push({ name: "note", text: noteBox.value });
    }
    return labelChange(secret.labels ?? {}, Object.fromEntries(pairs.map((pair) => [pair.name, pair.text])));
  }

  change.readDetails = async () => {
    const edit = {
      labels: readLabels(),
      expires: dateChange(ownExpiry(secret), await expires.read()),
      due: dateChange(secret.due, await due.read()),
    };
    if (edit.expires && daysUntil(edit.expires) <= 0) throw new Error("The expiry is in the past.");
    return edit;
  };
  return [
    div("pairs", div("heading", h("h3", {}, "Value"), change.value.tabs), change.value.element),
    field("Note (not secret)", noteBox),
    div("pairs", h("h3", {}, "Labels (not secret)"), labels.element),
    div("fields", expires.element, due.element),
    muted(
      expiryHint(secret),
      secret.due
        ? "A new value drops this due date, unless you enter another."
        : "A due date is only a reminder: the secret stays readable.",
    ),
  ];
}

/** @param {string | undefined} before @param {string} after @returns {Edit["due"]} */
const dateChange = (before = "", after) => (after === before ? undefined : after || null);

/** @param {Partial<Found>} secret */
function expiryHint(secret) {
  if (!secret.expires) return "";
  if (ownExpiry(secret)) return "A new value keeps this expiry, unless you change it. ";
  const next = secret.ttl_seconds
    ? "A limit on its lifetime gives a new value a fresh expiry"
    : "A new value does not keep that date";
  return `This version expires on ${dateTime(secret.expires)}. ${next}. `;
}

/** Names only the labels that differ, so that those which others set meanwhile stay. @param {Labels} before @param {Labels} after */
function labelChange(before, after) {
  const removed = Object.keys(before)
    .filter((name) => !Object.hasOwn(after, name))
    .map((name) => [name, ""]);
  const changes = [...removed, ...Object.entries(after).filter(([name, value]) => before[name] !== value)];
  return changes.length > 0 ? Object.fromEntries(changes) : undefined;
}
