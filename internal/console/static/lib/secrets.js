// Lists, reads and writes secrets.

/** @import {Query} from "./api.js" */
/** @import {Found, Limits, Name, Operation, Path, Written} from "./types.js" */
import { Problem, hasStatus, pages, request } from "./api.js";
import { may, refuseProtected, session } from "./session.js";
import { showName } from "./text.js";

export const MAX_BATCH = 256;
const MAX_BATCH_BYTES = 4 << 20;
const MAX_BATCH_LABELED = 8;
const MAX_PAGE = 1000;

/** For more secrets than this, their whole list is cheaper than a request for each. */
const MAX_LOOKUPS = 16;

/** Gets the event "read" whenever this tab has read a single value. */
export const activity = new EventTarget();

/** A write was refused. */
export class Refusal extends Error {
  /** How many operations earlier transactions of the same save have applied. */
  stored = 0;
}

/** A write was refused, because the secret is no longer as the person saw it. */
export class Conflict extends Refusal {}

/** The answer to a write was lost, so it may have been applied. */
export class UnknownOutcome extends Error {}

/**
 * The saves with an unknown outcome, by their origin. lostBy is the caller whose idempotency key has the answer.
 * @type {WeakMap<object, {request: string, id: string, written: Written[], lostBy?: string}>}
 */
const unanswered = new WeakMap();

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
 * @param {string} namespace @param {AbortSignal | undefined} signal @param {Query} filter @returns {AsyncGenerator<Name[]>}
 */
export async function* listSecrets(namespace, signal, filter = { deleted: true }) {
  for await (const page of pages(namespaceURL(namespace) + "/secrets", { limit: MAX_PAGE, ...filter }, signal)) {
    yield (page.names ?? []).map((/** @type {Name} */ name) => ({ ...name, namespace, position: page.position }));
  }
}

/**
 * Returns the secrets of all namespaces that expire or are due by a time. They have no position.
 * @param {string} by @param {AbortSignal} signal @returns {Promise<Name[]>}
 */
export async function listExpiring(by, signal) {
  const all = await Array.fromAsync(pages("/v1/cluster/secrets", { limit: MAX_PAGE, expires_by: by }, signal));
  return all.flatMap((page) => page.names ?? []);
}

/** Is like listSecrets, and adds the last changes. @param {string} namespace @param {AbortSignal} signal */
export const listWithChanges = (namespace, signal) =>
  listSecrets(namespace, signal, { deleted: true, last_change: true });

/**
 * Returns the secrets by key, by default with the deleted ones.
 * @param {string} namespace @param {AbortSignal} [signal] @param {Query} [filter]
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

/** Returns the limits in effect for one secret, if the caller may know them. @param {Path} path @returns {Promise<Limits | undefined>} */
export async function ownLimits(path) {
  try {
    return may("history", path.namespace, path.key)
      ? (await request(secretURL(path) + "/metadata")).effective
      : undefined;
  } catch (error) {
    if (hasStatus(error, 403, 404)) return undefined;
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

/** Is findName for several keys, and may return more. @param {string} namespace @param {string[]} keys @param {AbortSignal} [signal] */
export async function findNames(namespace, keys, signal) {
  const names =
    keys.length > MAX_LOOKUPS
      ? [...(await secretsByKey(namespace, signal, { deleted: true, sync_marks: true })).values()]
      : await Promise.all(keys.map((key) => findName({ namespace, key })));
  return new Map(names.flatMap((name) => (name && !name.purged ? [[name.key, name]] : [])));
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

/** @param {Operation[]} operations */
const asSent = (operations) => operations.map(({ seen, ...rest }) => ({ ...rest, if_unchanged_since: seen?.position }));

/** @param {string} namespace @param {Operation[]} operations */
const requestOf = (namespace, operations) => JSON.stringify([namespace, asSent(operations)]);

/** Reports whether a write would repeat one whose answer was lost. @param {object} origin @param {string} namespace @param {Operation[]} operations */
export function isRepeat(origin, namespace, operations) {
  return unanswered.has(origin) && unanswered.get(origin)?.request === requestOf(namespace, operations);
}

/**
 * Applies operations in as few transactions as they fit. One that has `seen` is refused if its secret has changed since
 * that was read. After an UnknownOutcome, the same call goes on under the same idempotency key.
 * @param {string} namespace @param {Operation[]} operations @param {object} origin tells a repeat from a new save
 * @returns {Promise<Written[]>}
 */
export async function write(namespace, operations, origin) {
  refuseProtected(namespace);
  const earlier = isRepeat(origin, namespace, operations) && unanswered.get(origin);
  const save = earlier || { request: requestOf(namespace, operations), id: crypto.randomUUID(), written: [] };
  unanswered.delete(origin);
  for (const batch of splitBatches(operations.slice(save.written.length))) {
    const stored = save.written.length;
    const options = { body: { operations: asSent(batch) }, idempotencyKey: `${save.id}-${stored}` };
    try {
      save.written.push(...(await request(namespaceURL(namespace) + "/batch", options)).results);
      save.lostBy = undefined;
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      const progress = stored > 0 ? `Stored ${stored} of ${operations.length}. For the rest: ` : "";
      const isLost = [0, 500, 502, 504].includes(error.status);
      const isVerdict = [404, 409, 410, 412].includes(error.status); // Only these are kept under a key.
      if (isLost || (save.lostBy && !isVerdict)) {
        save.lostBy ??= session.me?.caller;
        unanswered.set(origin, save);
        const advice = "It is not known whether this was stored. Try again: it will not be stored twice.";
        throw new UnknownOutcome(`${progress}${error.message.replace(/\.?$/, ".")} ${advice}`);
      }
      const refusal = refusalOf(error, batch);
      const isOtherCaller = save.lostBy && save.lostBy !== session.me?.caller;
      const outcome = isOtherCaller
        ? "Your last try may have been stored."
        : `Nothing ${stored > 0 ? "more " : ""}was stored.`;
      refusal.message = `${progress}${refusal.message} ${outcome}`;
      refusal.stored = stored;
      throw refusal;
    }
  }
  return save.written;
}

/** @param {Problem} problem @param {Operation[]} batch */
function refusalOf({ code, index, message }, batch) {
  const { op, key } = batch[Math.max(0, index - 1)];
  const name = showName(key);
  if (op === "create" && code === "exists") return new Conflict(`${name} exists already.`);
  if (["exists", "not_found", "expired", "version_mismatch"].includes(code))
    return new Conflict(`${name} was changed by somebody else meanwhile.`);
  if (code === "destroyed") return new Refusal(`The value of ${name} was destroyed, and cannot come back.`);
  return new Refusal(`${index > 0 ? `${name}: ` : ""}${message.replace(/\.?$/, ".")}`);
}
