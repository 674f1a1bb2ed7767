// Lists, reads and writes secrets.

/** @import {Found, Name, Operation, Path, Written} from "./types.js" */
import { hasStatus, pages, request } from "./api.js";
import { showName } from "./text.js";

export const MAX_BATCH = 256;
const MAX_PAGE = 1000;

/** A write was refused, because the secret is no longer as the person saw it. */
export class Conflict extends Error {}

/** Refuses the names that a browser would remove from a path. @param {string} name */
function pathElement(name) {
  if (/^\.{0,2}$/.test(name)) throw new Error('A name cannot be empty, "." or "..".');
  return encodeURIComponent(name);
}

/** @param {string} namespace */
const namespaceURL = (namespace) => "/v1/ns/" + pathElement(namespace);

/** @param {Path} path */
export const secretURL = ({ namespace, key }) => `${namespaceURL(namespace)}/secrets/${pathElement(key)}`;

/** Returns the namespaces that the caller may list. @param {AbortSignal} signal @returns {Promise<string[]>} */
export async function listNamespaces(signal) {
  const all = await Array.fromAsync(pages("/v1/ns", { limit: MAX_PAGE, deleted: true }, signal));
  return all.flatMap((page) => page.namespaces ?? []);
}

/**
 * Yields the secrets of a namespace in pages, deleted ones included.
 * @param {string} namespace @param {AbortSignal} signal @returns {AsyncGenerator<Name[]>}
 */
export async function* listSecrets(namespace, signal) {
  for await (const page of pages(namespaceURL(namespace) + "/secrets", { limit: MAX_PAGE, deleted: true }, signal)) {
    yield (page.names ?? []).map((/** @type {Name} */ name) => ({ ...name, namespace }));
  }
}

/** Returns the live secrets by key. @param {string} namespace @param {AbortSignal} signal */
export async function liveSecrets(namespace, signal) {
  const names = (await Array.fromAsync(listSecrets(namespace, signal))).flat();
  return new Map(names.filter((name) => !name.deleted).map((name) => [name.key, name]));
}

/** Returns the entry of one secret in its list. @param {Path} path @returns {Promise<Name | undefined>} */
export async function findName({ namespace, key }) {
  const { names } = await request(namespaceURL(namespace) + "/secrets", {
    query: { prefix: key, limit: 1, deleted: true },
  });
  return names?.[0]?.key === key ? { ...names[0], namespace } : undefined;
}

/** Version 0 is the live one. @param {Path} path @param {number} version @returns {Promise<Found>} */
export async function read(path, version = 0) {
  return { value: "", ...(await request(secretURL(path), { query: { version } })) };
}

/**
 * Reads live secrets in the order of keys, in as many batches as their number and size demand.
 * @param {string} namespace @param {string[]} keys @param {AbortSignal} signal @returns {Promise<Found[]>}
 */
export async function readMany(namespace, keys, signal) {
  const found = [];
  let size = MAX_BATCH;
  while (found.length < keys.length) {
    const operations = keys.slice(found.length, found.length + size).map((key) => ({ op: "get", key }));
    try {
      const { results } = await request(namespaceURL(namespace) + "/batch", { body: { operations }, signal });
      found.push(...results);
    } catch (error) {
      if (!hasStatus(error, 413) || operations.length === 1) throw error;
      size = Math.ceil(operations.length / 2);
    }
  }
  return found;
}

/**
 * Applies all operations or none.
 * @param {string} namespace @param {Operation[]} operations
 * @returns {Promise<Written[]>}
 */
export async function write(namespace, operations) {
  try {
    const answer = await request(namespaceURL(namespace) + "/batch", {
      body: { operations },
      idempotencyKey: crypto.randomUUID(),
    });
    return answer.results;
  } catch (error) {
    if (
      hasStatus(error, 404, 409, 412) &&
      ["exists", "not_found", "expired", "version_mismatch"].includes(error.code)
    ) {
      const { op, key } = operations[Math.max(0, error.index - 1)];
      const what = op === "create" ? "exists already" : "was changed by somebody else meanwhile";
      throw new Conflict(`${showName(key)} ${what}. Nothing was stored.`);
    }
    if (hasStatus(error, 0, 504)) {
      throw new Error("It is not known whether the change was stored. Look at the secret before you try again.");
    }
    throw error;
  }
}
