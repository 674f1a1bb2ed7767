import type { Secret } from "./secret.ts";

/** What is left out comes from the variables of dsvctl. */
export interface ClientOptions {
  /** The nodes, each as `https://host:port`. The default is DSV_ADDR. */
  addresses?: readonly string[];
  /** The trusted CAs in PEM form. The default is DSV_CA_PEM, then `caFile`, then Node's CAs. */
  ca?: string;
  /** A file with the CAs, which is read again when it changes. The default is DSV_CA. */
  caFile?: string;
  /** Give at most one of `token`, `tokenFile` and `jwt`. The default is DSV_TOKEN. */
  token?: string | Secret;
  /** A file that is read again when it changes. The default is DSV_TOKEN_FILE. */
  tokenFile?: string;
  /** Returns the JWT for each login. The default is DSV_JWT, DSV_JWT_FILE, a GitHub job or a pod. */
  jwt?: (signal: AbortSignal) => string | Promise<string>;
  /** ISSUER/NAME or ISSUER, for a login. The default is DSV_BINDING. */
  binding?: string;
  /** The time for a call with all its retries. The default is 15,000. */
  timeoutMs?: number;
  /**
   * How long values are kept, so that the writes of others may go unseen. The default is 0. The
   * client's own writes, and the changes that its watches report, empty the cache.
   */
  cacheMs?: number;
}

export type Value = string | Uint8Array | Secret;

export interface CallOptions {
  /** Ends the call with its reason, or with `UnknownOutcomeError` if a write is under way. */
  signal?: AbortSignal;
}

export interface ReadOptions extends CallOptions {
  /** The default is `strict`, which gives the newest acknowledged write. */
  consistency?: "strict" | "index" | "local";
}

export interface GetOptions extends ReadOptions {
  version?: number;
  /** Reads the version that was current then. */
  at?: Date | string;
}

export interface WriteOptions extends CallOptions {
  /** Makes the call safe to repeat for 24 hours with the same token. The default is a random key. */
  idempotencyKey?: string;
}

export interface Condition {
  /** The live version must be this one. 0 means that none may be live. */
  ifVersion?: number;
}

export interface ValueOptions extends Condition {
  /** The version expires after this time. */
  ttlSeconds?: number;
  /** Labels to set. An empty one is removed. */
  labels?: Record<string, string>;
}

export type BatchOperation =
  | ({ op: "create" | "update" | "put"; key: string; value: Value } & ValueOptions)
  | ({ op: "delete"; key: string } & Condition);

export interface ListOptions extends ReadOptions {
  /** Only keys that begin with this. */
  prefix?: string;
  /** Only secrets with these labels. */
  labels?: Record<string, string>;
  /** Also secrets that are deleted or have expired. */
  deleted?: boolean;
  /** How many names one request gets. */
  pageSize?: number;
}

export interface LayerOptions {
  /** The lower layers of a namespace that has recorded none, the lowest first. */
  inherits?: readonly string[];
}

export interface EnvironmentOptions<Key extends string = string> extends ReadOptions, LayerOptions {
  /** Only these keys, which must all exist. The token then needs only the right to read them. */
  keys?: readonly Key[];
}

export interface LoadOptions extends EnvironmentOptions {
  /** Replaces variables that are set already. */
  override?: boolean;
  /** Variables to set although they can make programs run other code, such as NODE_OPTIONS. */
  allow?: readonly string[];
}

export interface WatchOptions extends CallOptions {
  /** Only keys that begin with this. */
  prefix?: string;
}

export interface ChildOptions extends CallOptions {
  /** The default is an hour. */
  ttlSeconds?: number;
  /** Leaves the child only these of the parent's verbs, such as `read`. */
  verbs?: readonly string[];
}

export interface EraseOptions extends CallOptions {
  /** Also erases the namespaces below. Without this, the call is refused if there are any. */
  recursive?: boolean;
}

export interface Written {
  version: number;
  /** The value was current already, so there is no new version. */
  unchanged: boolean;
}

/** A secret without its value. Times are in the form of RFC 3339. */
export interface Name {
  namespace: string;
  key: string;
  version: number;
  deleted: boolean;
  expires?: string;
  labels?: Record<string, string>;
}

export interface Found extends Omit<Name, "deleted"> {
  value: Secret;
  validFrom: string;
  author: string;
}

export interface Version {
  version: number;
  /** Such as `current` or `destroyed`. */
  state: string;
  requestedAt: string;
  author: string;
  expires?: string;
}

export interface Changes {
  changes: Name[];
  /** Anything may have changed, so read all that you use. The first item of a watch has this. */
  reset: boolean;
}

export interface Outcome {
  /** Such as `pending`, `committed` or `rejected`. */
  state: string;
  /** Why the write was rejected. */
  code?: string;
}
