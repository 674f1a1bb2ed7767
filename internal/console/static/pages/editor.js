// The dialogs that create and edit a secret.

/** @import {Found, Labels, Name, Operation, Path, Written} from "../lib/types.js" */
import { hasStatus } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { ownExpiry, rotationNote } from "../lib/effects.js";
import {
  closeDialog,
  dialogActions,
  field,
  form,
  input,
  namespaceInput,
  openDialog,
  submit,
  timeField,
} from "../lib/forms.js";
import { iconButton } from "../lib/icons.js";
import { effectOf } from "../lib/layers.js";
import { checkValue } from "../lib/parse.js";
import { go, reload } from "../lib/routes.js";
import { Conflict, hadFields, read, write } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { dateTime, daysUntil, showName, showPath, spellKey, spellNamespace } from "../lib/text.js";
import { button, muted, notice, toast } from "../lib/widgets.js";
import { pairsInput, valueInput } from "./value-input.js";
import { valueViewer } from "./value.js";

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
  const namespaceBox = namespaceInput(namespace);
  const keyBox = input({
    value: showName(key),
    required: true,
    placeholder: "DB_PASSWORD",
    autofocus: namespace !== "",
  });
  const content = contentInputs({ json });
  const warnings = div("stack");
  let shown = "";

  /** Shows what a new secret does to environments, and reports whether that is news. @param {Path} path */
  async function warn({ namespace, key }) {
    const effect = await effectOf(namespace, "put", key ? [key] : []);
    const texts = [effect.override(key)?.note ?? "", effect.sharing].filter(Boolean);
    const isNews = texts.some((text) => !shown.includes(text));
    shown = texts.join(" ");
    fill(warnings, shown && notice("warn", shown));
    return isNews;
  }

  if (namespace) await warn({ namespace, key });
  async function create() {
    const path = { namespace: spellNamespace(namespaceBox.value), key: spellKey(keyBox.value) };
    if (await warn(path)) return warnings.append(muted("Nothing is stored yet. Press Create again to go on."));
    await store(path.namespace, { op: "create", key: path.key, ...(await content.read()) });
    done(path);
  }
  openDialog(
    "New secret",
    form(
      create,
      div("fields", field("Namespace", namespaceBox), field("Key", keyBox)),
      content.element,
      warnings,
      dialogActions("Cancel", submit("Create")),
    ),
  );
}

/**
 * The write names the version that was edited. After a conflict the input stays, and the person can look at the other
 * version and replace exactly that one.
 * @param {Name} name @param {AbortSignal} signal @param {() => unknown} done
 */
export async function openEditor(name, signal, done = reload) {
  const readable = may("read", name.namespace, name.key);
  const [secret, { sharing }] = await Promise.all([
    readable ? read(name) : name,
    effectOf(name.namespace, "put", [], signal),
  ]);
  signal.throwIfAborted();
  const content = contentInputs(secret);
  const conflict = div("stack");
  const saver = submit("Save");
  /** What a save replaces. It is missing once the secret is deleted. @type {Name | undefined} */
  let seen = secret;
  let sawConflict = false;

  async function save() {
    try {
      const entered = await content.read();
      if (!sawConflict && isSameVersion(secret, entered)) {
        const moved = entered.due !== secret.due;
        await describe(secret, moved ? { ...entered.metadata, due: entered.due ?? null } : entered.metadata);
        done();
        return;
      }
      await store(name.namespace, {
        op: seen?.version ? "update" : "create",
        key: name.key,
        if_version: seen?.version ?? 0,
        seen,
        ...entered,
        ...removals(secret, entered),
      });
      done();
    } catch (error) {
      if (!(error instanceof Conflict) || !readable) throw error;
      seen = await liveVersion(name);
      const expected = seen?.version ?? 0;
      sawConflict = true;
      const now = expected ? ` It is now at version ${expected}:` : " It is now deleted.";
      fill(conflict, notice("warn", error.message, now), expected > 0 && valueViewer(name, expected, signal).element);
      fill(saver, expected ? `Replace version ${expected}` : "Create it again");
      conflict.tabIndex = -1;
      conflict.focus(); // A second Enter must not overwrite the other version.
    }
  }
  const unseen = !readable && notice("warn", "You may not read this value. Saving replaces it, with all its fields.");
  const warnings = [rotationNote(secret), sharing].map((text) => text && notice("warn", text));
  openDialog(
    `Edit ${showPath(name)}`,
    form(save, unseen, warnings, content.element, conflict, dialogActions("Cancel", saver)),
  );
}

/** Compares all that takes a new version to change. @param {Partial<Found>} a @param {Partial<Found>} b */
function isSameVersion(a, b) {
  return a.value === b.value && Boolean(a.json) === Boolean(b.json) && ownExpiry(a) === b.expires;
}

/**
 * Returns the options that remove what the person has cleared, since a write of the same value keeps all that it does not name.
 * @param {Partial<Found>} secret @param {Partial<Found>} entered
 */
function removals(secret, entered) {
  if (secret.value !== entered.value) return {};
  if ((secret.json && !entered.json) || (secret.due && !entered.due)) return { force: true };
  return ownExpiry(secret) && !entered.expires ? { no_expiry: true } : {};
}

/**
 * Changes only labels and the due date. A needless version would wake watchers, and under a limit destroy the oldest one.
 * @param {Name} seen @param {Operation["metadata"]} metadata
 */
async function describe(seen, metadata) {
  const { namespace, key, version } = seen;
  if (metadata) await write(namespace, [{ op: "set_metadata", key, if_version: version, metadata, seen }]);
  toast(metadata ? `Saved the ${metadata.labels ? "labels" : "due date"}.` : "Nothing was changed.");
  closeDialog();
}

/** Returns nothing if no version is live. @param {Path} path */
async function liveVersion(path) {
  try {
    return await read(path);
  } catch (error) {
    if (hasStatus(error, 404, 410)) return undefined;
    throw error;
  }
}

/** Writes a value, and closes the dialog. @param {string} namespace @param {Operation} operation */
export async function store(namespace, operation) {
  await checkValue(namespace, operation);
  const [written] = await write(namespace, [operation]);
  const { version, unchanged } = written;
  toast(unchanged ? `Saved. The value is still version ${version}.` : `Stored version ${version}.${dates(written)}`);
  closeDialog();
}

/** Says what has become of the expiry and the due date. @param {Written} written */
function dates({ expires, due, replaced = {} }) {
  const kept = expires === replaced.expires ? " still" : "";
  return [
    expires ? ` It${kept} expires on ${dateTime(expires)}.` : replaced.expires && " It no longer expires.",
    replaced.due && !due ? " It has no due date now." : "",
    replaced.moved && " The secret that had this name was moved, and keeps its value.",
  ].join("");
}

/** @param {Partial<Found>} secret */
function contentInputs(secret) {
  const value = valueInput(secret);
  const { note = "", ...others } = secret.labels ?? {};
  const noteBox = input({ value: note, placeholder: "What it is for, or where to get a new one" });
  const labels = pairsInput(
    "Label",
    Object.entries(others).map(([name, text]) => ({ name, text })),
  );
  const expires = timeField("Expires (optional)", "future", ownExpiry(secret));
  const due = timeField("Due (optional)", "future", secret.due);

  /** A due date that was not touched belongs to the old value. @param {boolean} sameValue */
  async function readDue(sameValue) {
    const time = (await due.read()) || undefined;
    return time === secret.due && !sameValue ? undefined : time;
  }

  async function readExpiry() {
    const time = (await expires.read()) || undefined;
    if (time && daysUntil(time) <= 0) throw new Error("The expiry is in the past.");
    return time;
  }

  async function read() {
    const entered = await value.read();
    if (!entered.value && secret.value !== "") throw new Error("The value is empty.");
    const pairs = labels.read();
    if (pairs.some((pair) => !pair.text)) throw new Error("Each label needs a value.");
    if (noteBox.value) {
      if (pairs.some((pair) => pair.name === "note"))
        throw new Error('The note is stored as the label "note". Give the other label another name.');
      pairs.push({ name: "note", text: noteBox.value });
    }
    const metadata = labelChange(secret.labels ?? {}, Object.fromEntries(pairs.map((pair) => [pair.name, pair.text])));
    const dated = { expires: await readExpiry(), due: await readDue(entered.value === secret.value) };
    return { value: entered.value, json: entered.json || undefined, ...dated, metadata };
  }
  return {
    element: [
      div("pairs", div("heading", h("h3", {}, "Value"), value.tabs), value.element),
      field("Note (not secret)", noteBox),
      div("pairs", h("h3", {}, "Labels (not secret)"), labels.element),
      muted(
        "If a scan finds this secret, replace it. ",
        'If the value is not confidential, copy it into a label "not-secret". Scans and masking then skip it, but everybody who can list the secret sees it.',
      ),
      div("fields", expires.element, due.element),
      muted(
        expiryHint(secret),
        secret.due
          ? "A new value drops this due date, unless you enter another."
          : "A due date is only a reminder: the secret stays readable.",
      ),
    ],
    read,
  };
}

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
  return changes.length > 0 ? { labels: Object.fromEntries(changes) } : undefined;
}
