import { randomUUID } from "node:crypto";
import { InvalidError } from "./errors.ts";
import { escapeKey, escapeNamespace } from "./names.ts";
import type { WriteOptions } from "./types.ts";

/** One request, whichever node gets it. Each is safe to send again. */
export interface Call {
  method: string;
  path: string;
  headers: Record<string, string>;
  body?: string;
  /** Only a write has one. */
  idempotencyKey?: string;
  /** The call takes long by design, so silence is no reason to send it to a second node. */
  isSlow?: boolean;
  /** Is added to the time for the call, and for each response. */
  extraMs?: number;
  /** The write is not atomic, so the refusal of one try says nothing about an earlier one. */
  hasSteps?: boolean;
  /** The route never says `not_found` about a secret, so a node that does lacks the route. */
  needsNewNode?: boolean;
}

/** When a call must end. The deadline is by `performance.now`. */
export interface Limits {
  deadline: number;
  signal?: AbortSignal;
}

export type Query = Record<string, string | number | boolean | readonly string[] | undefined>;

export function newCall(method: string, path: string, query: Query = {}): Call {
  let separator = "?";
  for (const [name, given] of Object.entries(query)) {
    for (const value of typeof given === "object" ? given : [given]) {
      if (value !== undefined) {
        path += `${separator}${name}=${encodeURIComponent(value)}`;
        separator = "&";
      }
    }
  }
  return { method, path, headers: { accept: "application/json", "user-agent": "dsv-node" } };
}

export function namespaceCall(
  method: string,
  namespace: string,
  route: string,
  query?: Query,
): Call {
  const name = escapeNamespace(namespace);
  const call = newCall(method, `/v1/ns/${encodeURIComponent(name)}${route}`, query);
  // In a path, "-" stands for the header, and a proxy that decodes a slash leads to another route.
  if (name === "-" || name.includes("/")) {
    call.headers["x-dsv-namespace"] = name;
  }
  return call;
}

export function secretRoute(key: string): string {
  return `/secrets/${encodeURIComponent(escapeKey(key))}`;
}

export function withBody(call: Call, body: object): Call {
  call.body = JSON.stringify(body);
  call.headers["content-type"] = "application/json";
  call.headers["content-length"] = String(Buffer.byteLength(call.body));
  return call;
}

export function asWrite(call: Call, { idempotencyKey = randomUUID() }: WriteOptions): Call {
  if (!/^[!-~]+$/.test(idempotencyKey)) {
    throw new InvalidError("idempotencyKey must be printable ASCII without spaces");
  }
  call.idempotencyKey = idempotencyKey;
  call.headers["idempotency-key"] = idempotencyKey;
  return call;
}
