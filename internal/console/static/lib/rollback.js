// Fetches the plan of a rollback, and carries it out. The nodes decide what can be restored, and how.

/** @import {Authored, Entry, Operation} from "./types.js" */
import { pages, request } from "./api.js";
import { inheritsOf } from "./layers.js";
import { Conflict, isRepeat, namespaceURL, readVersions, write } from "./secrets.js";

/**
 * @typedef {{key: string, action: string, version?: number, current?: number, compare?: boolean, detail?: string,
 *   op?: Operation}} Step
 * @typedef {Authored & {key: string, action: string, from: string}} Change
 * @typedef {Awaited<ReturnType<typeof planRollback>>} Plan
 */

/** @param {string} namespace @param {string} at @param {AbortSignal} signal */
async function fetchSteps(namespace, at, signal) {
  /** @type {{steps: Step[], position: string, partial?: boolean}[]} */
  const all = await Array.fromAsync(pages(namespaceURL(namespace) + "/rollback", { at }, signal));
  const steps = all.flatMap((page) => page.steps);
  return { ...all[0], steps, asPlanned: JSON.stringify(steps.filter((step) => step.action !== "skip")) };
}

/** Returns the changes of a namespace since a time, newest first. @param {string} namespace @param {string} since @param {AbortSignal} signal */
async function changesSince(namespace, since, signal) {
  /** @type {Entry[]} */
  const entries = [];
  let before;
  do {
    /** @type {{entries: Entry[], next?: string}} */
    const page = await request(namespaceURL(namespace) + "/history", { query: { since, before }, signal });
    entries.push(...page.entries);
    before = page.next;
  } while (before);
  /** @type {Change[]} */
  const changes = entries.flatMap(({ changes, ...entry }) =>
    (changes ?? []).map((change) => ({ ...entry, ...change })),
  );
  return { byKey: Map.groupBy(changes, (change) => change.key), ofLayers: entries.some((entry) => entry.inherits) };
}

/**
 * Returns the steps with their operations ready to send. A secret that has its old value already gets no step.
 * @param {string} namespace @param {string} at @param {AbortSignal} signal
 */
export async function planRollback(namespace, at, signal) {
  const { steps, position, partial, asPlanned } = await fetchSteps(namespace, at, signal);
  /** @param {Step[]} some @param {"version" | "current"} which */
  async function values(some, which) {
    const wanted = some.map((step) => ({ key: step.key, version: step[which] }));
    const found = await readVersions(namespace, wanted, signal, (key, { message }) => {
      const step = some.find((step) => step.key === key);
      if (!step || which === "current") return; // A present value that is lost gets replaced.
      step.action = "blocked";
      step.detail = `version ${step.version} cannot be read: ${message}`;
      delete step.op;
    });
    return new Map(found.map(({ key, value }) => [key, value]));
  }
  const restored = steps.filter((step) => step.action === "restore");
  const compared = restored.filter((step) => step.compare);
  const [then, now] = await Promise.all([values(restored, "version"), values(compared, "current")]);
  const needed = steps.filter(({ key }) => !now.has(key) || now.get(key) !== then.get(key));
  for (const step of needed) {
    const { key } = step;
    step.op &&= { ...step.op, value: then.get(key), seen: { namespace, key, position } };
  }
  const [changes, layers] = await Promise.all([changesSince(namespace, at, signal), inheritsOf(namespace, signal)]);
  return { namespace, at, partial, asPlanned, steps: needed, changes, layers };
}

/**
 * Throws a Conflict, and writes nothing, if the namespace has changed since the plan was made.
 * @param {Plan} plan @param {Operation[]} operations are those of the chosen steps @param {AbortSignal} signal
 */
export async function rollBack(plan, operations, signal) {
  const { namespace, at, asPlanned } = plan;
  const isCurrent =
    isRepeat(plan, namespace, operations) || (await fetchSteps(namespace, at, signal)).asPlanned === asPlanned;
  if (!isCurrent) throw new Conflict("The namespace has changed meanwhile.");
  await write(namespace, operations, plan);
}
