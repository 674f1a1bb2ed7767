// The API spells each byte of a name outside [A-Za-z0-9._-] as %XX. Callers see only plain text.
import { InvalidError } from "./errors.ts";

function escapeName(field: string, text: string): string {
  if (typeof text !== "string" || text === "" || !text.isWellFormed()) {
    throw new InvalidError(`${field} must be well-formed text that is not empty`);
  }
  return text.replace(/[^\w./-]+/g, (others) =>
    Buffer.from(others).toString("hex").toUpperCase().replace(/../g, "%$&"),
  );
}

export function escapeNamespace(text: string): string {
  if (text === "." || text === "..") {
    throw new InvalidError('namespace is "." or ".."'); // A proxy would resolve it in the path.
  }
  return escapeName("namespace", text);
}

export function escapeKey(text: string): string {
  const name = escapeName("key", text);
  return name.startsWith(".") ? `%2E${name.slice(1)}` : name;
}

/** Returns the text that a name spells, or the name itself if that is not UTF-8. */
export function unescapeName(name: string): string {
  try {
    return name.includes("%") ? decodeURIComponent(name) : name;
  } catch {
    return name;
  }
}
