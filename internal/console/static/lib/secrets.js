// Lists, reads and writes secrets.

/** @import {Query} from "./api.js" */
/** @import {Found, Limits, Name, Operation, Path, Written} from "./types.js" */
import { Problem, hasStatus, pages, request } from "./api.js";
import { isProtected } from "./session.js";
import { showName } from "./text.js";

export const MAX_BATCH = 256;
const MAX_BATCH_BYTES = 4 << 20;
const MAX_BATCH_LABELED = 8;
const MAX_PAGE = 1000;

/** Gets the event "read" whenever this tab has read a single value. */
export const activity = new EventTarget();

/** A write was refused, because the secret is no longer as the person saw it. */
export class Conflict extends Error {}

/** Refuses the names that a browser would remove from a path. @param {string} name */
function pathElement(name) {
  if (/^\.{0,2}$/.test(name)) throw new Error('A name cannot be empty, "." or "..".');
  return encodeURIComponent(name);
}

/** @param {string} namespace */
export const namespaceURL = (namespace) => "/v1/ns/" + pathElement(namespace);

/** @param {Path} path */
export const secretURL = ({ namespace, key }) => `${namespaceURL(namespace)}/secrets/${pathElement(key)}`;

/**
 * Returns the namespaces that the caller may list.
 * @param {AbortSignal} signal @param {boolean} deleted includes those without a live secret @returns {Promise<string[]>}
 */
export async function listNamespaces(signal, deleted = true) {
  const all = await Array.fromAsync(pages("/v1/ns", { limit: MAX_PAGE, deleted }, signal));
  return all.flatMap((page) => page.namespaces ?? []);
}

/**
 * Yields the secrets of a namespace in pages, by default with the deleted ones.
 * @param {string} namespace @param {AbortSignal} signal @param {Query} filter @returns {AsyncGenerator<Name[]>}
 */
export async function* listSecrets(namespace, signal, filter = { deleted: true }) {
  for await (const page of pages(namespaceURL(namespace) + "/secrets", { limit: MAX_PAGE, ...filter }, signal)) {
    yield (page.names ?? []).map((/** @type {Name} */ name) => ({ ...name, namespace, position: page.position }));
  }
}

/** Is like listSecrets, and adds the last changes. @param {string} namespace @param {AbortSignal} signal */
export const listWithChanges = (namespace, signal) =>
  listSecrets(namespace, signal, { deleted: true, last_change: true });

/**
 * Returns the secrets by key, by default with the deleted ones.
 * @param {string} namespace @param {AbortSignal} signal @param {Query} [filter]
 */
export async function secretsByKey(namespace, signal, filter) {
  const names = (await Array.fromAsync(listSecrets(namespace, signal, filter))).flat();
  return new Map(names.map((name) => [name.key, name]));
}

/** @param {Name} [name] */
export const isLive = (name) => name !== undefined && !name.deleted;

/** Returns the live secrets by key. @param {string} namespace @param {AbortSignal} signal */
export async function liveSecrets(namespace, signal) {
  return new Map([...(await secretsByKey(namespace, signal))].filter(([, name]) => isLive(name)));
}

/** Reads listed secrets, which may lie in several namespaces. @param {Path[]} names @param {AbortSignal} signal */
export async function readListed(names, signal) {
  const reads = [...Map.groupBy(names, (name) => name.namespace)].map(([namespace, group]) =>
    readMany(
      namespace,
      group.map((name) => name.key),
      signal,
    ),
  );
  return (await Promise.all(reads)).flat();
}

/** Returns the limits in effect, or none if the caller may not know them. @param {string} namespace @returns {Promise<Limits>} */
export async function limitsOf(namespace) {
  try {
    return (await request(namespaceURL(namespace) + "/limits")).effective;
  } catch (error) {
    if (hasStatus(error, 403, 404)) return {};
    throw error;
  }
}

/** Returns the entry of one secret in its list. @param {Path} path @returns {Promise<Name | undefined>} */
export async function findName({ namespace, key }) {
  const { names, position } = await request(namespaceURL(namespace) + "/secrets", {
    query: { prefix: key, limit: 1, deleted: true, sync_marks: true },
  });
  return names?.[0]?.key === key && !names[0].purged ? { ...names[0], namespace, position } : undefined;
}

/** Reports whether a secret has changed in any way since it was seen. @param {Name} seen @param {Name} [latest] is from findName */
export const hasChanged = (seen, latest) => Number(latest?.changed) > Number(seen.position?.split(":")[1]);

/** Reports from its history whether the last version of a secret is marked as a JSON object. @param {Path} path */
export async function hadFields(path) {
  try {
    return Boolean((await request(secretURL(path) + "/versions")).versions?.at(-1)?.json);
  } catch (error) {
    if (hasStatus(error, 404)) return false;
    throw error;
  }
}

/** Version 0 is the live one. @param {Path} path @param {number} version @returns {Promise<Found>} */
export async function read(path, version = 0) {
  const found = await request(secretURL(path), { query: { version } });
  activity.dispatchEvent(new Event("read"));
  return { value: "", ...found };
}

/** Is readVersions for live secrets. @param {string} namespace @param {string[]} keys @param {AbortSignal} signal */
export function readMany(namespace, keys, signal) {
  const live = keys.map((key) => ({ key }));
  return readVersions(namespace, live, signal);
}

/**
 * Reads secrets in the given order, in as many batches as their number and size demand. They have no labels.
 * @param {string} namespace @param {{key: string, version?: number}[]} wanted @param {AbortSignal} signal
 * @returns {Promise<Found[]>}
 * @param {(key: string, problem: Problem) => void} [onLost] gets each value that cannot be read, and the rest goes on
 */
export async function readVersions(namespace, wanted, signal, onLost) {
  const found = [];
  let size = MAX_BATCH;
  while (found.length < wanted.length) {
    const operations = wanted.slice(found.length, found.length + size).map((one) => ({ op: "get", ...one }));
    try {
      const { results, position } = await request(namespaceURL(namespace) + "/batch", { body: { operations }, signal });
      found.push(...results.map((/** @type {Found} */ secret) => ({ ...secret, position })));
    } catch (error) {
      if (onLost && error instanceof Problem && error.index > 0 && error.status !== 413) {
        onLost(operations[error.index - 1].key, error);
        wanted = wanted.toSpliced(found.length + error.index - 1, 1);
        continue;
      }
      if (hasStatus(error, 404) && error.index > 0)
        throw new Error(`${showName(operations[error.index - 1].key)} was deleted or moved, or has expired.`);
      if (!hasStatus(error, 413) || operations.length === 1) throw error;
      size = Math.ceil(operations.length / 2);
    }
  }
  return found.map((secret) => ({ value: "", ...secret }));
}

/**
 * Reports whether another value has taken the number of a version that was read, as after a purge or a move.
 * @param {Path & Partial<Found>} seen
 */
export async function isRecreated(seen) {
  if (!seen.valid_from) return false;
  try {
    const now = await read(seen);
    return now.version === seen.version && now.valid_from !== seen.valid_from;
  } catch (error) {
    if (hasStatus(error, 404, 410)) return false;
    throw error;
  }
}

/** Splits writes into batches that each fit one transaction. @param {Operation[]} operations */
export function splitBatches(operations) {
  /** @type {{operations: Operation[], bytes: number, labeled: number}[]} */
  const batches = [];
  for (const operation of operations) {
    const bytes = atob(operation.value ?? "").length;
    const labeled = operation.metadata ? 1 : 0;
    const last = batches.at(-1);
    const fits =
      last &&
      last.operations.length < MAX_BATCH &&
      last.bytes + bytes <= MAX_BATCH_BYTES &&
      last.labeled + labeled <= MAX_BATCH_LABELED;
    if (fits) {
      last.operations.push(operation);
      last.bytes += bytes;
      last.labeled += labeled;
    } else {
      batches.push({ operations: [operation], bytes, labeled });
    }
  }
  return batches.map((batch) => batch.operations);
}

/**
 * Applies all operations or none. One that has `seen` is refused if its secret has changed since that was read.
 * @param {string} namespace @param {Operation[]} operations
 * @returns {Promise<Written[]>}
 */
export async function write(namespace, operations) {
  if (isProtected(namespace))
    throw new Error(`${showName(namespace)} is protected: no node may see its values. Nothing was sent. Use dsvctl.`);
  const conditional = operations.map(({ seen, ...rest }) => ({ ...rest, if_unchanged_since: seen?.position }));
  try {
    const options = { body: { operations: conditional }, idempotencyKey: crypto.randomUUID() };
    return (await request(namespaceURL(namespace) + "/batch", options)).results;
  } catch (error) {
    if (
      hasStatus(error, 404, 409, 412) &&
      ["exists", "not_found", "expired", "version_mismatch"].includes(error.code)
    ) {
      const { op, key } = operations[Math.max(0, error.index - 1)];
      const what =
        op === "create" && error.code === "exists" ? "exists already" : "was changed by somebody else meanwhile";
      throw new Conflict(`${showName(key)} ${what}. Nothing was stored.`);
    }
    if (hasStatus(error, 410) && error.code === "destroyed") {
      const { key } = operations[Math.max(0, error.index - 1)];
      throw new Error(`The value of ${showName(key)} was destroyed, and cannot come back. Nothing was stored.`);
    }
    if (hasStatus(error, 0, 504)) {
      throw new Error("It is not known whether the change was stored. Look at the secret before you try again.");
    }
    throw error;
  }
}

/**
 * Applies operations in as few transactions as they fit. If a later one fails, the error says how many were applied.
 * @param {string} namespace @param {Operation[]} operations @param {string} done begins that error, like "Copied"
 * @param {(batch: Operation[]) => void} [onStored]
 */
export async function writeInBatches(namespace, operations, done, onStored) {
  let count = 0;
  for (const batch of splitBatches(operations)) {
    try {
      await write(namespace, batch);
    } catch (error) {
      if (count === 0 || !(error instanceof Error)) throw error;
      throw new Error(`${done} ${count} of ${operations.length}. For the rest: ${error.message}`);
    }
    count += batch.length;
    onStored?.(batch);
  }
}
