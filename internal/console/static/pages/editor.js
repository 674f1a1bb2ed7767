// The dialogs that create and edit a secret.

/** @import {Found, Labels, Name, Operation, Path, Written} from "../lib/types.js" */
import { hasStatus } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { dialogActions, field, form, input, namespaceInput, openDialog, submit, timeField } from "../lib/forms.js";
import { go } from "../lib/routes.js";
import { Conflict, read, write } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { dateTime, daysUntil, showName, spellKey, spellNamespace } from "../lib/text.js";
import { muted, notice, toast } from "../lib/widgets.js";
import { pairsInput, valueInput } from "./value-input.js";
import { valueViewer } from "./value.js";

/** @param {string} namespace @param {string} key */
export function openCreator(namespace, key = "") {
  const namespaceBox = namespaceInput(namespace);
  const keyBox = input({
    value: showName(key),
    required: true,
    placeholder: "DB_PASSWORD",
    autofocus: namespace !== "",
  });
  const content = contentInputs({});
  const create = async () =>
    store(spellNamespace(namespaceBox.value), { op: "create", key: spellKey(keyBox.value), ...(await content.read()) });
  openDialog(
    "New secret",
    form(
      create,
      div("fields", field("Namespace", namespaceBox), field("Key", keyBox)),
      content.element,
      dialogActions("Cancel", submit("Create")),
    ),
  );
}

/**
 * The write names the version that was edited. After a conflict the input stays, and the person can look at the other
 * version and replace exactly that one.
 * @param {Name} name @param {AbortSignal} signal
 */
export async function openEditor(name, signal) {
  const readable = may("read", name.namespace, name.key);
  const secret = readable ? await read(name) : name;
  signal.throwIfAborted();
  const content = contentInputs(secret);
  const conflict = div("stack");
  const saver = submit("Save");
  let expected = secret.version;

  async function save() {
    try {
      const entered = await content.read();
      if (expected === secret.version && isSameVersion(secret, entered)) {
        const moved = entered.due !== secret.due;
        await describe(name, expected, moved ? { ...entered.metadata, due: entered.due ?? null } : entered.metadata);
        return;
      }
      await store(name.namespace, {
        op: expected ? "update" : "create",
        key: name.key,
        if_version: expected,
        ...entered,
      });
    } catch (error) {
      if (!(error instanceof Conflict) || !readable) throw error;
      expected = await liveVersion(name);
      const now = expected ? ` It is now at version ${expected}:` : " It is now deleted.";
      fill(conflict, notice("warn", error.message, now), expected > 0 && valueViewer(name, expected, signal).element);
      fill(saver, expected ? `Replace version ${expected}` : "Create it again");
      conflict.tabIndex = -1;
      conflict.focus(); // A second Enter must not overwrite the other version.
    }
  }
  const unseen = !readable && notice("warn", "You may not read this value. Saving replaces it, with all its fields.");
  openDialog(
    `Edit ${showName(name.key)}`,
    form(save, unseen, content.element, conflict, dialogActions("Cancel", saver)),
  );
}

/** Compares all that takes a new version to change. @param {Partial<Found>} a @param {Partial<Found>} b */
function isSameVersion(a, b) {
  return a.value === b.value && Boolean(a.json) === Boolean(b.json) && ownExpiry(a) === b.expires;
}

/**
 * Returns the expiry that a writer has given a value. One that a limit has set must not be written back, and only a
 * read tells the two apart.
 * @param {Partial<Found>} secret
 */
const ownExpiry = (secret) => (secret.ttl_seconds || secret.value === undefined ? undefined : secret.expires);

/**
 * Changes only labels and the due date. A needless version would wake watchers, and under a limit destroy the oldest one.
 * @param {Path} path @param {number} version @param {Operation["metadata"]} metadata
 */
async function describe({ namespace, key }, version, metadata) {
  if (metadata) await write(namespace, [{ op: "set_metadata", key, if_version: version, metadata }]);
  toast(metadata ? `Saved the ${metadata.labels ? "labels" : "due date"}.` : "Nothing was changed.");
  go("secret", { namespace, key });
}

/** Returns 0 if no version is live. @param {Path} path */
async function liveVersion(path) {
  try {
    return (await read(path)).version;
  } catch (error) {
    if (hasStatus(error, 404, 410)) return 0;
    throw error;
  }
}

/** Writes a value, and shows its secret. @param {string} namespace @param {Operation} operation */
export async function store(namespace, operation) {
  const [written] = await write(namespace, [operation]);
  const { version, unchanged } = written;
  toast(unchanged ? `Saved. The value is still version ${version}.` : `Stored version ${version}.${dates(written)}`);
  go("secret", { namespace, key: operation.key });
}

/** Says what has become of the expiry and the due date. @param {Written} written */
function dates({ expires, due, replaced = {} }) {
  const kept = expires === replaced.expires ? " still" : "";
  return [
    expires ? ` It${kept} expires on ${dateTime(expires)}.` : replaced.expires && " It no longer expires.",
    replaced.due && !due ? " It has no due date now." : "",
  ].join("");
}

/** @param {Partial<Found>} secret */
function contentInputs(secret) {
  const value = valueInput(secret);
  const labels = pairsInput(
    "Label",
    Object.entries(secret.labels ?? {}).map(([name, text]) => ({ name, text })),
  );
  const expires = timeField("Expires (optional)", "future", ownExpiry(secret));
  const due = timeField("Due (optional)", "future", secret.due);

  /** A due date that was not touched belongs to the old value. @param {boolean} sameValue */
  function readDue(sameValue) {
    const time = due.read() || undefined;
    return time === secret.due && !sameValue ? undefined : time;
  }

  function readExpiry() {
    const time = expires.read() || undefined;
    if (time && daysUntil(time) <= 0) throw new Error("The expiry is in the past.");
    return time;
  }

  async function read() {
    const entered = await value.read();
    if (!entered.value && secret.value !== "") throw new Error("The value is empty.");
    const pairs = labels.read();
    if (pairs.some((pair) => !pair.text)) throw new Error("Each label needs a value.");
    const metadata = labelChange(secret.labels ?? {}, Object.fromEntries(pairs.map((pair) => [pair.name, pair.text])));
    const dated = { expires: readExpiry(), due: readDue(entered.value === secret.value) };
    return { value: entered.value, json: entered.json || undefined, ...dated, metadata };
  }
  return {
    element: [
      value.element,
      div("pairs", h("h3", {}, "Labels (not secret)"), labels.element),
      div("fields", expires.element, due.element),
      muted(
        expiryHint(secret),
        secret.due
          ? "A new value drops this due date, unless you enter another."
          : "A due date only reminds, and reads go on.",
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
    ? "A limit gives a new value the whole time again"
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
