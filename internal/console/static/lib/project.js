// The named environments of the project in which dsvctl ui was started.

/** @import {Environment, Name} from "./types.js" */
import { request } from "./api.js";
import { secretsByKey } from "./secrets.js";
import { may, session } from "./session.js";

/** @param {AbortSignal} signal @returns {Promise<Environment[]>} */
export async function projectEnvironments(signal) {
  return session.settings.relay ? (await request("/environments", { signal })).environments : [];
}

/** Returns the layer to which the writes of an environment go. @param {Environment} environment */
export const ownLayer = ({ layers }) => layers[layers.length - 1];

/**
 * Returns each key with the last layer that has it. As in dsvctl run, a deleted secret gives way to an earlier layer,
 * and an expired one does not.
 * @param {string[]} layers @param {AbortSignal} signal
 */
export async function secretsThrough(layers, signal) {
  const lists = await Promise.all(layers.map((layer) => (may("list", layer) ? secretsByKey(layer, signal) : [])));
  /** @param {Name} [name] */
  const counts = (name) => name !== undefined && (!name.deleted || Boolean(name.expires));
  /** @type {Map<string, Name>} */
  const names = new Map();
  for (const [i, list] of lists.entries()) {
    const isOwn = i === lists.length - 1;
    for (const [key, name] of list) {
      if (counts(name) || (isOwn && !names.has(key))) names.set(key, name);
    }
  }
  return names;
}
