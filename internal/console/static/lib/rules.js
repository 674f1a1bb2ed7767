// Matches the text of a rule as the nodes do, to decide what the pages offer.

/** @param {string} part @param {string} name */
const partMatches = (part, name) => (part.endsWith("*") ? name.startsWith(part.slice(0, -1)) : part === name);

/**
 * Reports whether one name of a rule has a secret.
 * @param {string} name @param {string} namespace @param {(part: string) => boolean} hasKey
 */
function has(name, namespace, hasKey) {
  if (name === "" || name === "/") return true;
  const [path, key] = name.split(":");
  const parts = path.split("/");
  const segments = namespace.split("/");
  const fits = key === undefined ? parts.length <= segments.length : parts.length === segments.length && hasKey(key);
  return fits && parts.every((part, i) => partMatches(part, segments[i]));
}

/**
 * Reports whether a rule covers a secret. Without a key that is some secret of the namespace, and without a namespace
 * any secret.
 * @param {string} rule @param {string} [namespace] @param {string} [key]
 */
export function covers(rule, namespace, key) {
  if (rule.includes("{")) return false; // Nothing has filled the variable.
  if (namespace === undefined) return true;
  const [base, ...exceptions] = rule.split(" except ");
  return (
    has(base, namespace, (part) => key === undefined || partMatches(part, key)) &&
    !exceptions.some((name) => has(name, namespace, (part) => partMatches(part, key ?? "*")))
  );
}
