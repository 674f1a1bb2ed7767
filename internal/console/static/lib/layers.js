// Asks which layer gives an environment each key, and what a change will do to environments. No page works that out.

/** @import {Environment, Name} from "./types.js" */
import { Problem, hasStatus, queryString, request } from "./api.js";
import { isLive, listNamespaces, listSecrets, namespaceURL } from "./secrets.js";
import { may, session } from "./session.js";
import { number, plural, showName } from "./text.js";

/**
 * @typedef {{key: string, before?: string, after?: string, fault?: string, unknown?: boolean}} KeyEffect
 * @typedef {{namespace: string, layers: string[], keys: KeyEffect[]}} EnvironmentEffect
 * @typedef {{environments: EnvironmentEffect[], hidden?: number}} Effect
 */

/** A question about all environments needs every partition of the log, whose outage must not hold up the others. */
const ALL_PARTITIONS_TIMEOUT_MS = 5000;

/** A query of this length fits the URL that proxies commonly pass on. */
const MAX_QUERY = 6000;

/** Returns the layer to which the writes of an environment go. @param {Environment} environment */
export const ownLayer = ({ layers }) => layers[layers.length - 1];

/** Returns the environments of the project in which dsvctl ui was started. @param {AbortSignal} signal @returns {Promise<Environment[]>} */
export async function projectEnvironments(signal) {
  return session.settings.relay ? (await request("/environments", { signal })).environments : [];
}

/** Returns none if the cluster cannot tell, since they only add names. @param {AbortSignal} signal @returns {Promise<Environment[]>} */
export async function recordedEnvironments(signal) {
  try {
    /** @type {{environments: {namespace: string, inherits: string[]}[]}} */
    const { environments } = await request("/v1/cluster/environments", {
      signal,
      timeoutMs: ALL_PARTITIONS_TIMEOUT_MS,
    });
    return environments.map(({ namespace, inherits }) => ({
      name: showName(namespace),
      layers: [...inherits, namespace],
    }));
  } catch (error) {
    if (error instanceof Problem) return [];
    throw error;
  }
}

/** Is listNamespaces with the environments that have no secret of their own. @param {AbortSignal} signal */
export async function listWithEnvironments(signal, deleted = true) {
  const [namespaces, recorded] = await Promise.all([listNamespaces(signal, deleted), recordedEnvironments(signal)]);
  const listable = recorded.map(ownLayer).filter((namespace) => may("list", namespace)); // A protected one is not.
  return [...new Set([...namespaces, ...listable])].sort();
}

/** Returns the layers below a namespace, the lowest first. @param {string} namespace @param {AbortSignal} [signal] @returns {Promise<string[]>} */
export async function inheritsOf(namespace, signal) {
  try {
    return (await request(namespaceURL(namespace) + "/inherits", { signal })).inherits;
  } catch (error) {
    if (hasStatus(error, 403, 404)) return []; // A node that is too old has no such route.
    throw error;
  }
}

/**
 * Yields the secrets of a namespace with its deleted ones, and those that it inherits under the names of their layers.
 * Where the environment is refused, it yields only the namespace's own, and onLayers gets the refusal.
 * @param {string} namespace @param {(layer: string) => AsyncGenerator<Name[]>} list
 * @param {(inherits: string[], refusal?: Problem) => void} onLayers @param {AbortSignal} signal
 * @returns {AsyncGenerator<Name[]>}
 */
export async function* listThrough(namespace, list, onLayers, signal) {
  /** @type {string[]} */
  let inherits = [];
  /** @type {{layers: string[], secrets: Name[], faults?: {name: string, detail: string}[]} | undefined} */
  let environment;
  try {
    inherits = await inheritsOf(namespace, signal);
    if (inherits.length > 0) environment = await request(namespaceURL(namespace) + "/environment-secrets", { signal });
    onLayers(inherits);
  } catch (error) {
    if (!hasStatus(error, 403, 404, 409, 413)) throw error;
    onLayers(inherits, error);
  }
  if (!environment) return yield* list(namespace);

  const listed = (await Promise.all(environment.layers.map((layer) => Array.fromAsync(list(layer))))).flat(2);
  const byPath = new Map(listed.map((name) => [`${name.namespace}:${name.key}`, name]));
  const names = new Map(listed.filter((name) => name.namespace === namespace).map((name) => [name.key, name]));
  for (const secret of environment.secrets) {
    const own = names.get(secret.key);
    const name = byPath.get(`${secret.namespace}:${secret.key}`) ?? secret;
    names.set(secret.key, { ...name, former: isLive(own) ? undefined : own });
  }
  for (const { name: path, detail } of environment.faults ?? []) {
    const [layer, key] = path.split(":");
    const name = byPath.get(path) ?? { namespace: layer, key, version: 0 };
    names.set(key, { ...name, deleted: true, fault: `${showName(path)} ${detail}` });
  }
  yield [...names.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** Is listThrough by key. @param {string} namespace @param {AbortSignal} signal */
export async function secretsThrough(namespace, signal) {
  /** @type {{inherits: string[], refusal?: Problem}} */
  let layers = { inherits: [] };
  const pages = listThrough(
    namespace,
    (layer) => listSecrets(layer, signal),
    (inherits, refusal) => (layers = { inherits, refusal }),
    signal,
  );
  const names = new Map((await Array.fromAsync(pages)).flat().map((name) => [name.key, name]));
  return { ...layers, names };
}

/**
 * Returns what a change of some keys will do to the environments that have a namespace as a layer.
 * @param {string} namespace @param {"put" | "delete"} op @param {string[]} keys @param {AbortSignal} [signal]
 */
export async function effectOf(namespace, op, keys, signal) {
  const { environments, hidden = 0 } = await usersOf(namespace, signal);
  /** @type {EnvironmentEffect[]} */
  const parts = [];
  for (const only of environments.length > 0 ? splitKeys(keys) : []) {
    const query = { op, only };
    parts.push(...(await request(namespaceURL(namespace) + "/effect", { query, signal })).environments);
  }
  const byKey = Map.groupBy(
    parts.flatMap((environment) => environment.keys.map((effect) => ({ ...effect, environment }))),
    (effect) => effect.key,
  );
  return {
    /** Says who else uses the namespace, or is empty. */
    sharing: sharingNote(namespace, environments, hidden),
    /** Returns the layer whose value a put of a key hides, or may hide. @param {string} key */
    override: (key) => overrideOf(namespace, byKey.get(key) ?? []),
    /** Says what programs get after the delete of a key, or is empty if all get an error. @param {string} key */
    uncovering: (key) => uncoveringNote(namespace, byKey.get(key) ?? []),
  };
}

/** Splits keys into parts that each fit one query. @param {string[]} keys */
function splitKeys(keys) {
  /** @type {string[][]} */
  const parts = [];
  for (const key of keys) {
    const last = parts.at(-1);
    if (last && queryString({ only: [...last, key] }).length <= MAX_QUERY) last.push(key);
    else parts.push([key]);
  }
  return parts;
}

/** @param {string} namespace @param {AbortSignal} [signal] @returns {Promise<Effect>} */
async function usersOf(namespace, signal) {
  try {
    const options = { query: { op: "put" }, signal, timeoutMs: ALL_PARTITIONS_TIMEOUT_MS };
    return await request(namespaceURL(namespace) + "/effect", options);
  } catch (error) {
    if (hasStatus(error, 400, 403, 404)) return { environments: [] }; // The write says what is wrong.
    if (!hasStatus(error, 0, 503, 504)) throw error;
    const inherits = await inheritsOf(namespace, signal);
    return { environments: inherits.length > 0 ? [{ namespace, layers: [...inherits, namespace], keys: [] }] : [] };
  }
}

/** @param {string} namespace @param {EnvironmentEffect[]} environments @param {number} hidden */
function sharingNote(namespace, environments, hidden) {
  const shared = `${showName(namespace)} is shared by`;
  if (environments.every((user) => user.namespace === namespace))
    return hidden > 0 ? `${shared} ${plural(hidden, "environment")} that you may not list.` : "";
  const names = environments.map((user) => showName(user.namespace));
  const more = hidden > 0 ? `, and by ${number(hidden)} more` : "";
  return `${shared} the environment${names.length > 1 ? "s" : ""} ${names.join(", ")}${more}.`;
}

/** @param {string} namespace @param {(KeyEffect & {environment: EnvironmentEffect})[]} effects */
function overrideOf(namespace, effects) {
  /** @param {EnvironmentEffect} environment */
  const below = ({ layers }) => layers.slice(0, layers.indexOf(namespace));
  const layer = effects.find(({ before = "", environment }) => below(environment).includes(before))?.before;
  if (layer) return { layer, note: `Overrides the value of ${showName(layer)}, which stays as it is.` };
  const [unseen] = effects.flatMap(({ unknown, before, environment }) =>
    unknown && !before ? below(environment).slice(-1) : [],
  );
  if (unseen) return { note: `May override a value of ${showName(unseen)}, which you may not read.` };
  return undefined;
}

/** @param {string} namespace @param {(KeyEffect & {environment: EnvironmentEffect})[]} effects */
function uncoveringNote(namespace, effects) {
  const notes = effects.flatMap(({ before, after, fault, unknown, environment }) => {
    const name = `environment ${showName(environment.namespace)}`;
    if (fault) return [`Afterwards, no program of the ${name} can read it: ${fault}.`];
    if (unknown && environment.layers.length > 1)
      return [`The ${name} may take it from a layer that you may not read.`];
    if (!after) return [];
    return [`The ${name} ${before === namespace ? "will take it" : "keeps the value"} from ${showName(after)}.`];
  });
  const hasLosers = notes.length > 0 && notes.length < effects.length;
  return [...notes, ...(hasLosers ? ["Other programs that ask for it get an error."] : [])].join(" ");
}
