// Converts between the library's types and the JSON of the API.
import type { Reply } from "./endpoint.ts";
import { InternalError, InvalidError } from "./errors.ts";
import { unescapeName } from "./names.ts";
import { Secret } from "./secret.ts";
import type { Found, Name, Value, ValueOptions, Version, Written } from "./types.ts";

export type WireName = Omit<Name, "namespace" | "deleted"> & Partial<Name>;
export type WireFound = Omit<Found, "value" | "validFrom"> & { value: string; valid_from: string };
export type WireVersion = Omit<Version, "requestedAt"> & { requested_at: string };
export type WireWritten = Pick<Written, "version"> & Partial<Written>;

export interface WireEnvironment {
  secrets: WireFound[];
  missing?: { key: string; gone?: string; moved_to?: string }[];
}

export interface WireEnvironmentChanges {
  changes: WireName[];
  reset?: boolean;
  cursor: string;
}

export function decode<T>({ body }: Reply): T {
  try {
    return JSON.parse(body) as T;
  } catch {
    // The parser's error is left out, because it quotes the text.
    throw new InternalError("the answer is not the JSON that the API specifies", {
      code: "internal",
    });
  }
}

/** Refuses NaN and the like, which JSON would turn into null, and so into no condition or limit. */
export function checkCount(
  name: string,
  count: number | undefined,
  least: number,
): number | undefined {
  if (count !== undefined && !(Number.isSafeInteger(count) && count >= least)) {
    throw new InvalidError(`${name} must be a whole number of at least ${least}`);
  }
  return count;
}

export function encodeValue(value: Value, { ttlSeconds, labels }: ValueOptions): object {
  const secret = value instanceof Secret ? value : new Secret(value);
  return {
    value: secret.revealBytes().toBase64(),
    ttl_seconds: checkCount("ttlSeconds", ttlSeconds, 1),
    metadata: labels && { labels },
  };
}

export function toWritten({ version, unchanged = false }: WireWritten): Written {
  return { version, unchanged };
}

export function toName(wire: WireName, namespace: string): Name {
  return {
    namespace: wire.namespace === undefined ? namespace : unescapeName(wire.namespace),
    key: unescapeName(wire.key),
    version: wire.version,
    deleted: wire.deleted ?? false,
    expires: wire.expires,
    labels: wire.labels,
  };
}

export function toFound(wire: WireFound): Found {
  return {
    namespace: unescapeName(wire.namespace),
    key: unescapeName(wire.key),
    version: wire.version,
    value: new Secret(Buffer.from(wire.value, "base64")),
    validFrom: wire.valid_from,
    author: wire.author,
    expires: wire.expires,
    labels: wire.labels && { ...wire.labels }, // The cache may hold the original.
  };
}

export function toVersion({ version, state, requested_at, author, expires }: WireVersion): Version {
  return { version, state, requestedAt: requested_at, author, expires };
}
