// Selects by labels as Selector of package internal/base/parse does. Both run its testdata/cases.json.

const QUOTED = String.raw`"(?:[^"\\]|\\["\\])+"`;
const NAME = `(${QUOTED}|[^ ,=!<>()"](?:[^,=!<>()"]*?[^ ,=!<>()"])??)`;
const LISTED = `(?:${QUOTED}|[^ ,()"](?:[^,()"]*[^ ,()"])?)`;

const EXISTS = new RegExp(`^ *(!?) *${NAME} *,`);
const COMPARE = new RegExp(`^ *${NAME} *(?:(==?|!=) *(${QUOTED}|[^ ,="](?:[^,]*[^ ,])?)|([<>]) *(-?\\d{1,15})) *,`);
const SET = new RegExp(`^ *${NAME} +(in|notin) *\\( *(${LISTED}(?: *, *${LISTED})*) *\\) *,`);
const SET_ATTEMPT = /^[^=]* (?:not ?)?in(?: |\(|$)/;

/** @param {string} text */
const unquote = (text) => (text[0] === '"' ? text.slice(1, -1).replace(/\\(.)/g, "$1") : text);

/**
 * Reads up to a comma. A label that is missing has the empty value.
 * @param {string} text @returns {{length: number, name: string, holds: (value: string) => boolean} | undefined}
 */
function readRequirement(text) {
  const set = SET.exec(text);
  if (set && !set[1].endsWith(" not")) {
    const values = (set[3].match(new RegExp(LISTED, "g")) ?? []).map(unquote);
    return { length: set[0].length, name: set[1], holds: (value) => values.includes(value) === (set[2] === "in") };
  }
  const compare = COMPARE.exec(text);
  if (compare) {
    const [{ length }, name, equality, wanted, order, bound] = compare;
    if (equality) return { length, name, holds: (value) => (value === unquote(wanted)) === (equality !== "!=") };
    const sign = order === "<" ? -1 : 1;
    return { length, name, holds: (value) => /^-?\d{1,15}$/.test(value) && Math.sign(+value - +bound) === sign };
  }
  const exists = EXISTS.exec(text);
  if (!exists || (exists[2][0] !== '"' && SET_ATTEMPT.test(exists[2]))) return undefined;
  return { length: exists[0].length, name: exists[2], holds: (value) => !value === (exists[1] === "!") };
}

/** Returns whether labels match a selector. @param {string} selector @param {Record<string, string>} labels */
export function selects(selector, labels) {
  const text = selector + ",";
  const byName = new Map(Object.entries(labels));
  const spellings = [...byName].flatMap(([name, value]) => [
    `${name}=${value},`,
    ...(name.includes("=") ? [] : [`${name},`]),
  ]);
  const reached = new Set([0]);
  for (const at of reached) {
    const requirement = readRequirement(text.slice(at));
    if (requirement?.holds(byName.get(unquote(requirement.name)) ?? "")) reached.add(at + requirement.length);
    for (const spelling of spellings) if (text.startsWith(spelling, at)) reached.add(at + spelling.length);
  }
  return reached.has(text.length);
}
