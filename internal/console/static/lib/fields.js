// Splits a JSON object into fields, and joins them again. JSON.parse alone would round numbers and reorder names.

/** The text of a raw field is JSON. @typedef {{name: string, text: string, raw?: boolean}} Field */

/** Returns null unless json is an object. @param {string} json @returns {?Field[]} */
export function splitFields(json) {
  if (!json.trimStart().startsWith("{") || !isJSON(json)) return null;
  const fields = [];
  let depth = 0;
  let start = json.indexOf("{") + 1;
  let colon = 0;
  for (const { 0: token, index } of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g)) {
    const endsField = depth === 1 && colon > start && (token === "," || token === "}");
    if (endsField) {
      const source = json.slice(colon + 1, index).trim();
      const raw = !source.startsWith('"');
      fields.push({ name: JSON.parse(json.slice(start, colon)), text: raw ? source : JSON.parse(source), raw });
      start = index + 1;
    }
    if (token === ":" && depth === 1) colon = index;
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
  }
  return fields;
}

/** @param {Field[]} fields */
export function joinFields(fields) {
  const members = fields.map(({ name, text, raw }) => {
    if (raw && !isJSON(text))
      throw new Error(`The field ${name} must be JSON. To make it a string, put it in double quotes.`);
    return `${JSON.stringify(name)}:${raw ? text : JSON.stringify(text)}`;
  });
  return `{${members.join(",")}}`;
}

/** @param {string} json */
const fieldsByName = (json) => new Map(splitFields(json)?.map((field) => [field.name, field]));

/** Returns the names of the fields that differ between two objects, or are in only one. @param {string} a @param {string} b */
export function changedFields(a, b) {
  const [inA, inB] = [a, b].map(fieldsByName);
  const names = new Set([...inA.keys(), ...inB.keys()]);
  return [...names].filter((name) => JSON.stringify(inA.get(name)) !== JSON.stringify(inB.get(name)));
}

/**
 * Returns the object theirs, with the fields that mine has changed, added or removed since base.
 * @param {string} base @param {string} mine @param {string} theirs
 */
export function mergeFields(base, mine, theirs) {
  const edited = fieldsByName(mine);
  const merged = fieldsByName(theirs);
  for (const name of changedFields(base, mine)) {
    const field = edited.get(name);
    if (field) merged.set(name, field);
    else merged.delete(name);
  }
  return joinFields([...merged.values()]);
}

/** @param {string} text */
function isJSON(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
