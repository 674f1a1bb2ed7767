// The named environments of the project in which dsvctl ui was started.

/** @import {Environment, Name} from "./types.js" */
import { request } from "./api.js";
import { MAX_BATCH, isLive, namespaceURL, secretsByKey } from "./secrets.js";
import { may, session } from "./session.js";

/** @param {AbortSignal} signal @returns {Promise<Environment[]>} */
export async function projectEnvironments(signal) {
  return session.settings.relay ? (await request("/environments", { signal })).environments : [];
}

/** Returns the layer to which the writes of an environment go. @param {Environment} environment */
export const ownLayer = ({ layers }) => layers[layers.length - 1];

/**
 * Returns each key with the last layer that has it. As in dsvctl run, a deleted secret gives way to an earlier layer,
 * and an expired or destroyed one does not. A secret that takes the place of a purged or moved one has a warning.
 * @param {string[]} layers @param {AbortSignal} signal
 */
export async function secretsThrough(layers, signal) {
  const filter = { deleted: true, sync_marks: layers.length > 1 }; // The marks bring the purged names.
  const lists = await Promise.all(
    layers.map((layer) => (may("list", layer) ? secretsByKey(layer, signal, filter) : new Map())),
  );
  /** @param {Name} name */
  const counts = (name) => !name.deleted || (Boolean(name.expires) && !name.purged);
  /** @type {Map<string, Name>} */
  const names = new Map();
  for (const [i, list] of lists.entries()) {
    const isOwn = i === lists.length - 1;
    const ended = [...list.values()].filter((name) => !counts(name) && isLive(names.get(name.key)));
    for (const override of await withReasons(layers[i], ended, signal)) {
      const below = /** @type {Name} */ (names.get(override.key));
      const warning = warningOf(override, below) ?? below.warning;
      names.set(override.key, override.gone === "destroyed" ? override : { ...below, warning });
    }
    for (const [key, name] of list) {
      if (counts(name) || (isOwn && !names.has(key) && !name.purged)) names.set(key, name);
    }
  }
  return names;
}

/**
 * Adds to names without a value what became of them. It reads no value, but needs the right to.
 * @param {string} layer @param {Name[]} names @param {AbortSignal} signal @returns {Promise<Name[]>}
 */
async function withReasons(layer, names, signal) {
  const readable = names.filter(({ key }) => may("read", layer, key));
  const all = names.filter(({ key }) => !may("read", layer, key)).map((name) => ({ ...name, gone: "unknown" }));
  for (let at = 0; at < readable.length; at += MAX_BATCH) {
    const part = readable.slice(at, at + MAX_BATCH);
    const text = part.map(({ key }, i) => `V${i}=secret(${key})\n`).join("");
    const query = { dry_run: true, answer: "nothing" };
    const { references } = await request(namespaceURL(layer) + "/env", { body: { text }, query, signal });
    all.push(...part.map((name, i) => ({ ...name, gone: references[i].gone, moved_to: references[i].moved_to })));
  }
  return all;
}

/** Says how an override has ended, unless it was meant to give way. @param {Name} override @param {Name} below */
function warningOf({ gone, moved_to: to, purged }, below) {
  if (!gone || to === `${below.namespace}:${below.key}`) return undefined;
  if (gone === "unknown") return `override was ${purged ? "purged or moved" : "deleted or destroyed"}`;
  return `override was ${gone}` + (to ? ` to ${to}` : "");
}
