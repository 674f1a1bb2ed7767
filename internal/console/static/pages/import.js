// Stores a pasted .env file in one transaction, after a preview.

/** @import {Name, Operation, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
/** @typedef {{key: string, effect: string, tone: Tone, note?: string, operation?: Operation}} Step */
import { div, fill, h } from "../lib/dom.js";
import { rotationNote } from "../lib/effects.js";
import { splitFields } from "../lib/fields.js";
import { field, form, namespaceChoices, namespaceInput, submit, textarea } from "../lib/forms.js";
import { effectOf } from "../lib/layers.js";
import { parseDotenv } from "../lib/parse.js";
import { go } from "../lib/routes.js";
import { Conflict, liveSecrets, readListed, write } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { encodeValue, plural, spellNamespace } from "../lib/text.js";
import { badge, card, emptyState, heading, muted, notice, table, toast } from "../lib/widgets.js";

/** @param {Visit} visit */
export function importPage({ query, signal }) {
  const target = namespaceInput(query.namespace);
  const file = textarea({
    rows: 12,
    required: true,
    class: "secret",
    placeholder: "DB_PASSWORD='correct horse'\nAPI_KEY=…",
  });
  const result = div("stack");
  let edits = 0;

  function discardPreview() {
    edits++;
    fill(result, emptyState("Nothing is stored yet", "Paste a file, and preview what it would change."));
  }

  async function preview() {
    const editsBefore = edits;
    const namespace = spellNamespace(target.value);
    // The list comes first, since it fails if the namespace has been protected since the sign-in.
    const live = await liveSecrets(namespace, signal);
    const values = await parseDotenv(namespace, file.value, signal);
    const effect = await effectOf(
      namespace,
      "put",
      [...values.keys()].filter((key) => !live.has(key)),
      signal,
    );
    const steps = await plan(namespace, values, live, effect, signal);
    if (edits === editsBefore)
      fill(result, effect.sharing && notice("warn", effect.sharing), confirmation(namespace, steps));
  }

  const source = form(
    preview,
    field("Namespace", target),
    field("Content", file),
    div("actions", submit("Preview", "")),
  );
  source.oninput = discardPreview;
  discardPreview();
  return [
    heading("Import a .env file", "Each variable becomes a secret. All of them are stored, or none."),
    div("columns", card("File", source, namespaceChoices(signal)), card("Changes", result)),
  ];
}

/**
 * @param {string} namespace @param {Map<string, string>} values @param {Map<string, Name>} live
 * @param {Awaited<ReturnType<typeof effectOf>>} effect @param {AbortSignal} signal @returns {Promise<Step[]>}
 */
async function plan(namespace, values, live, effect, signal) {
  if (values.size === 0) throw new Error("The file has no variables.");
  const comparable = [...values].flatMap(([key, text]) => {
    const layer = live.has(key) ? namespace : effect.override(key)?.layer;
    return text && layer && may("read", layer, key) ? [{ namespace: layer, key }] : [];
  });
  const found = new Map((await readListed(comparable, signal)).map((secret) => [secret.key, secret]));

  return [...values].map(([key, text]) => {
    const value = encodeValue(text);
    const current = found.get(key) ?? live.get(key);
    if (!text) return { key, effect: "left out", tone: "plain", note: "It is empty." };
    if (found.get(key)?.value === value) return { key, effect: "same", tone: "plain" };
    const override = effect.override(key);
    const creation = { op: "create", key, value };
    if (override) return { key, effect: "override", tone: "warn", note: override.note, operation: creation };
    if (!current) return { key, effect: "new", tone: "good", operation: creation };
    const hadFields = found.get(key)?.json;
    const json = hadFields && splitFields(text) !== null;
    const ownExpiry = current.expires && !found.get(key)?.ttl_seconds; // A limit gives the new value its time again.
    const lost = [ownExpiry && "its expiry", current.due && "its due date", hadFields && !json && "its fields"].filter(
      Boolean,
    );
    return {
      key,
      effect: found.has(key) ? "changed" : "overwritten",
      tone: "warn",
      note: `Replaces version ${current.version}${lost.length > 0 ? `, and drops ${lost.join(" and ")}` : ""}. ${rotationNote(live.get(key) ?? {})}`,
      operation: { op: "update", key, value, json, if_version: current.version, seen: current },
    };
  });
}

/** @param {string} namespace @param {Step[]} steps */
function confirmation(namespace, steps) {
  const operations = steps.flatMap((step) => step.operation ?? []);
  const changes = plural(operations.length, "change");
  async function store() {
    try {
      await write(namespace, operations);
    } catch (error) {
      throw error instanceof Conflict ? new Error(`${error.message} Preview again.`) : error;
    }
    toast(`Stored ${changes}.`);
    go("secrets", { namespace });
  }
  return form(
    store,
    table(
      ["Key", "Effect"],
      steps,
      (step) => [h("code", {}, step.key), div("chips", badge(step.effect, step.tone), muted(step.note))],
      Infinity,
    ),
    div("actions end", operations.length > 0 ? submit(`Store ${changes}`) : muted("There is nothing to store.")),
  );
}
