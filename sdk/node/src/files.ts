import { closeSync, openSync, readSync, statSync } from "node:fs";
import { InvalidError } from "./errors.ts";

const maxSize = 1 << 20;

/** How long the text of a token file or a CA file is used before the file is read again. */
export const rereadMs = 1000;

/** Reads a small file as editors save it: with a byte order mark, as UTF-16, or with line ends. */
export function readText(path: string): string {
  const bytes = Buffer.allocUnsafeSlow(maxSize + 1);
  let size = 0;
  try {
    const file = openSync(path, "r");
    try {
      for (let read = 1; read > 0 && size <= maxSize; size += read) {
        read = readSync(file, bytes, size, bytes.length - size, null);
      }
    } finally {
      closeSync(file);
    }
  } catch (cause) {
    throw new InvalidError(`${path} cannot be read: ${(cause as Error).message}`);
  }
  if (size > maxSize) {
    throw new InvalidError(`${path} is larger than 1 MiB`);
  }
  const mark = size < 2 ? 0 : bytes.readUInt16BE();
  const encoding = { 0xfffe: "utf-16le", 0xfeff: "utf-16be" }[mark] ?? "utf-8";
  return new TextDecoder(encoding).decode(bytes.subarray(0, size)).trim();
}

/** Reports whether a file is a pipe or the like, where a second read could block. */
export function isStream(path: string): boolean {
  try {
    return !statSync(path).isFile();
  } catch {
    return false; // The read reports it.
  }
}
