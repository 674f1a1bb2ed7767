// Finds the namespaces that are environments of one application: those with the same parent.

/** The usual names, in the order in which a release passes them. Others come before production. */
const EARLY_STAGES = [/^(local|dev)/i, /^(test|qa|ci)/i, /^(stag|stg|uat|pre)/i];
const PRODUCTION = /^(prod|production|prd|live)(?![a-z])/i;

/** @param {string} namespace */
const parentOf = (namespace) => namespace.split("/").slice(0, -1).join("/");

/** @param {string} namespace */
function stageOf(namespace) {
  const name = namespace.slice(namespace.lastIndexOf("/") + 1);
  if (PRODUCTION.test(name)) return EARLY_STAGES.length + 1;
  const stage = EARLY_STAGES.findIndex((pattern) => pattern.test(name));
  return stage < 0 ? EARLY_STAGES.length : stage;
}

/** Goes by the name alone. @param {string} namespace */
export const isProduction = (namespace) => namespace.split("/").some((segment) => PRODUCTION.test(segment));

/** Returns the namespaces by their parent. @param {string[]} all */
export function environmentsByParent(all) {
  return Map.groupBy(
    all.toSorted((a, b) => stageOf(a) - stageOf(b)),
    parentOf,
  );
}

/**
 * Returns the children of a namespace if it has several, and otherwise it and its siblings. Of too many, it keeps that
 * namespace and those with the usual names.
 * @param {string} namespace @param {string[]} all @param {number} most
 */
export function environmentsAround(namespace, all, most) {
  const groups = environmentsByParent([...new Set([...all, namespace])]);
  const children = groups.get(namespace) ?? [];
  const group = children.length > 1 ? children : (groups.get(parentOf(namespace)) ?? []);
  const usual = group.filter((name) => stageOf(name) !== EARLY_STAGES.length);
  const kept = [...new Set([...group.filter((name) => name === namespace), ...usual, ...group])].slice(0, most);
  return { chosen: group.filter((name) => kept.includes(name)), omitted: group.length - kept.length };
}
