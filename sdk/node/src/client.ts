import { Cache } from "./cache.ts";
import {
  asWrite,
  type Call,
  namespaceCall,
  newCall,
  type Query,
  secretRoute,
  withBody,
} from "./call.ts";
import type { Reply } from "./endpoint.ts";
import { InvalidError, NotFoundError } from "./errors.ts";
import { load } from "./load.ts";
import { escapeKey, escapeNamespace, unescapeName } from "./names.ts";
import { checkOptions, known } from "./options.ts";
import { Secret } from "./secret.ts";
import { Session } from "./session.ts";
import type * as api from "./types.ts";
import { follow, type Poll } from "./watch.ts";
import * as wire from "./wire.ts";

/** How long a node may work on the erasure of a namespace. */
const eraseMs = 50_000;

type PutOptions = api.ValueOptions & api.WriteOptions;

function listQuery({
  prefix,
  labels = {},
  deleted,
  pageSize,
  consistency,
}: api.ListOptions): Query {
  const label = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  return { prefix: prefix && escapeKey(prefix), label, deleted, limit: pageSize, consistency };
}

function inheritsParameter({ inherits = [] }: api.LayerOptions): string | undefined {
  return inherits.map(escapeNamespace).join(",") || undefined;
}

/**
 * A client of one cluster. Create one, and share it. Names are plain text, in which only the "/" of
 * a namespace has a meaning. Calls fail with a subclass of `DSVError`.
 */
export class Client implements Disposable {
  readonly #session: Session;
  readonly #cache: Cache | undefined;

  /** Checks the settings, and does not connect yet. */
  constructor(options: api.ClientOptions = {}) {
    checkOptions(options, known.client);
    const cacheMs = wire.checkCount("cacheMs", options.cacheMs, 0);
    this.#session = new Session(options, process.env);
    this.#cache = cacheMs ? new Cache(cacheMs) : undefined;
  }

  /** Reads a secret of this very namespace. */
  async get(namespace: string, key: string, options: api.GetOptions = {}): Promise<api.Found> {
    checkOptions(options, known.get);
    const { version, consistency } = options;
    const at = options.at instanceof Date ? options.at.toISOString() : options.at;
    const call = namespaceCall("GET", namespace, secretRoute(key), { version, at, consistency });
    return wire.toFound(await this.#readValues(call, options, (found: wire.WireFound) => [found]));
  }

  /** Reads several secrets as of one moment, all or none, in the order of the keys. */
  async getMany(
    namespace: string,
    keys: readonly string[],
    options: api.CallOptions = {},
  ): Promise<api.Found[]> {
    checkOptions(options, known.call);
    const operations = keys.map((key) => ({ op: "get", key: escapeKey(key) }));
    const call = withBody(namespaceCall("POST", namespace, "/batch"), { operations });
    const { results } = await this.#readValues(
      call,
      options,
      (got: { results: wire.WireFound[] }) => got.results,
    );
    return results.map(wire.toFound);
  }

  /** Writes a secret that is not live, and otherwise fails with `ConflictError`. */
  async create(
    namespace: string,
    key: string,
    value: api.Value,
    options: PutOptions = {},
  ): Promise<api.Written> {
    return this.#writeValue(namespaceCall("POST", namespace, secretRoute(key)), value, options);
  }

  /** Makes a new version of a live secret, and otherwise fails with `NotFoundError`. */
  async update(
    namespace: string,
    key: string,
    value: api.Value,
    options: PutOptions = {},
  ): Promise<api.Written> {
    return this.#writeValue(
      namespaceCall("PUT", namespace, secretRoute(key), { upsert: false }),
      value,
      options,
    );
  }

  /** Creates a secret, or updates it. */
  async put(
    namespace: string,
    key: string,
    value: api.Value,
    options: PutOptions = {},
  ): Promise<api.Written> {
    return this.#writeValue(
      namespaceCall("PUT", namespace, secretRoute(key), { upsert: true }),
      value,
      options,
    );
  }

  /** Hides a secret. Its versions stay, so it can be undeleted. */
  async delete(
    namespace: string,
    key: string,
    options: api.Condition & api.WriteOptions = {},
  ): Promise<void> {
    checkOptions(options, known.delete);
    await this.#writeIf(namespaceCall("DELETE", namespace, secretRoute(key)), options);
  }

  /** Applies all writes, or none. The error of one has its `index`. */
  async batch(
    namespace: string,
    writes: readonly api.BatchOperation[],
    options: api.WriteOptions = {},
  ): Promise<api.Written[]> {
    checkOptions(options, known.write);
    for (const write of writes) {
      if (write.op === "delete") {
        checkOptions(write, known.batchDelete);
      } else {
        checkOptions(write, known.batchPut);
      }
    }
    const operations = writes.map((write) => ({
      op: write.op,
      key: escapeKey(write.key),
      if_version: wire.checkCount("ifVersion", write.ifVersion, 0),
      ...(write.op === "delete" ? {} : wire.encodeValue(write.value, write)),
    }));
    const reply = await this.#write(
      withBody(namespaceCall("POST", namespace, "/batch"), { operations }),
      options,
    );
    return wire.decode<{ results: wire.WireWritten[] }>(reply).results.map(wire.toWritten);
  }

  /** Lists the versions of a secret, without values. */
  async versions(
    namespace: string,
    key: string,
    options: api.ReadOptions = {},
  ): Promise<api.Version[]> {
    checkOptions(options, known.read);
    const { consistency } = options;
    const call = namespaceCall("GET", namespace, `${secretRoute(key)}/versions`, { consistency });
    const { versions } = await this.#fetch<{ versions: wire.WireVersion[] }>(call, options);
    return versions.map(wire.toVersion);
  }

  /** Iterates over the secrets of a namespace, and asks for each page when it is needed. */
  async *list(namespace: string, options: api.ListOptions = {}): AsyncGenerator<api.Name, void> {
    checkOptions(options, known.list);
    const query = listQuery(options);
    yield* this.#pages(namespace, options, (after) =>
      namespaceCall("GET", namespace, "/secrets", { ...query, after }),
    );
  }

  /** Is like `list`, and includes all namespaces below. */
  async *listTree(
    namespace: string,
    options: api.ListOptions = {},
  ): AsyncGenerator<api.Name, void> {
    checkOptions(options, known.list);
    const query = { ...listQuery(options), below: escapeNamespace(namespace) };
    yield* this.#pages(namespace, options, (after) => ({
      ...newCall("GET", "/v1/cluster/secrets", { ...query, after }),
      needsNewNode: true,
    }));
  }

  /** Reads the secrets of a namespace and of the layers that it inherits from, all or none. */
  async environment<const Key extends string = string>(
    namespace: string,
    options: api.EnvironmentOptions<Key> = {},
  ): Promise<Record<Key, Secret>> {
    checkOptions(options, known.environment);
    const { keys, consistency } = options;
    if (keys?.length === 0) {
      throw new InvalidError("keys is empty: leave it out to read all secrets");
    }
    const query = { only: keys?.map(escapeKey), inherits: inheritsParameter(options), consistency };
    const call = { ...namespaceCall("GET", namespace, "/environment", query), needsNewNode: true };
    const { secrets, missing = [] } = await this.#readValues(
      call,
      options,
      (got: wire.WireEnvironment) => got.secrets,
    );
    if (missing.length > 0) {
      const names = missing.map(({ key }) => unescapeName(key)).join(", ");
      const fields = { code: "not_found", gone: missing[0]?.gone, movedTo: missing[0]?.moved_to };
      throw new NotFoundError(`no layer of ${namespace} has ${names}`, fields);
    }
    const values = Object.create(null) as Record<string, Secret>;
    for (const { key, value } of secrets.map(wire.toFound)) {
      values[key] = value;
    }
    return values;
  }

  /**
   * Copies an environment to `process.env`, all or none, and returns the names that it has set.
   * Like `dsvctl run`, it refuses variables that can make a program run other code.
   */
  async loadEnvironment(namespace: string, options: api.LoadOptions = {}): Promise<string[]> {
    checkOptions(options, known.load);
    const { keys, inherits, consistency, signal } = options;
    const secrets = await this.environment(namespace, { keys, inherits, consistency, signal });
    return load(this.#session, namespace, secrets, options);
  }

  /**
   * Reports the keys that change. The first item comes at once: read your secrets after it, so
   * that you miss no change. The watch outlasts outages, and ends when the client is closed.
   */
  watch(namespace: string, options: api.WatchOptions = {}): AsyncGenerator<api.Changes, void> {
    checkOptions(options, known.watch);
    const { prefix, signal } = options;
    const poll: Poll<{ from: string; asOf: string }> = async (cursor, signal) => {
      const call = namespaceCall("GET", namespace, "/watch", {
        prefix: prefix && escapeKey(prefix),
        from: cursor?.from,
      });
      if (cursor?.asOf) {
        call.headers["dsv-as-of"] = cursor.asOf;
      }
      const reply = await this.#session.send({ ...call, isSlow: true }, { signal });
      const got = wire.decode<{ changes: wire.WireName[]; as_of: string }>(reply);
      const changes = got.changes.map((name) => wire.toName(name, namespace));
      return {
        changes,
        reset: false,
        cursor: { from: String(reply.headers["dsv-position"]), asOf: got.as_of },
      };
    };
    return this.#follow(poll, signal);
  }

  /** Is like `watch`, for all layers of an environment and for their list. */
  watchEnvironment(
    namespace: string,
    options: api.LayerOptions & api.CallOptions = {},
  ): AsyncGenerator<api.Changes, void> {
    checkOptions(options, known.watchEnvironment);
    const poll: Poll<string> = async (cursor, signal) => {
      const call = namespaceCall("GET", namespace, "/environment-watch", {
        inherits: inheritsParameter(options),
        cursor,
      });
      const got = await this.#fetch<wire.WireEnvironmentChanges>(
        { ...call, isSlow: true, needsNewNode: true },
        { signal },
      );
      const changes = got.changes.map((name) => wire.toName(name, namespace));
      return { changes, reset: got.reset ?? false, cursor: got.cursor };
    };
    return this.#follow(poll, options.signal);
  }

  /**
   * Purges all secrets of a namespace for good, also deleted ones, and returns their number. It is
   * not atomic, so repeat it after any error.
   */
  async eraseNamespace(namespace: string, options: api.EraseOptions = {}): Promise<number> {
    checkOptions(options, known.erase);
    const { recursive, signal } = options;
    const call = namespaceCall("POST", namespace, "/erase", { recursive });
    const traits = { isSlow: true, extraMs: eraseMs, hasSteps: true, needsNewNode: true };
    return wire.decode<{ purged: number }>(await this.#write({ ...call, ...traits }, { signal }))
      .purged;
  }

  /** Returns a token that has this client's rights only in and below one namespace. */
  async childToken(namespace: string, options: api.ChildOptions = {}): Promise<Secret> {
    checkOptions(options, known.child);
    if (options.verbs?.length === 0) {
      throw new InvalidError("verbs is empty: leave it out to keep all verbs");
    }
    const call = withBody(newCall("POST", "/v1/token/children"), {
      namespace: escapeNamespace(namespace),
      ttl_seconds: wire.checkCount("ttlSeconds", options.ttlSeconds, 1),
      verbs: options.verbs,
    });
    return new Secret((await this.#fetch<{ token: string }>(call, options)).token);
  }

  /** Looks up the outcome of a write by the `operation` of its `UnknownOutcomeError`. */
  async operation(id: string, options: api.CallOptions = {}): Promise<api.Outcome> {
    checkOptions(options, known.call);
    const call = newCall("GET", `/v1/operations/${encodeURIComponent(id)}`);
    const { state, code } = await this.#fetch<api.Outcome>(call, options);
    return { state, code };
  }

  /** Ends the watches, and closes the connections. An idle client keeps no process alive anyway. */
  close(): void {
    this.#cache?.clear();
    this.#session.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #fetch<T>(call: Call, options: api.CallOptions): Promise<T> {
    return wire.decode<T>(await this.#session.send(call, options));
  }

  #readValues<T>(
    call: Call,
    options: api.CallOptions,
    secretsOf: (got: T) => wire.WireFound[],
  ): Promise<T> {
    if (this.#cache === undefined) {
      return this.#fetch(call, options);
    }
    return this.#cache.through(
      call.path + (call.body ?? ""),
      () => this.#fetch<T>(call, options),
      secretsOf,
    );
  }

  async #write(call: Call, options: api.WriteOptions): Promise<Reply> {
    try {
      return await this.#session.send(asWrite(call, options), options);
    } finally {
      this.#cache?.clear();
    }
  }

  #writeIf(call: Call, options: api.Condition & api.WriteOptions): Promise<Reply> {
    const version = wire.checkCount("ifVersion", options.ifVersion, 0);
    if (version !== undefined) {
      call.headers["if-match"] = `"${version}"`;
    }
    return this.#write(call, options);
  }

  async #writeValue(call: Call, value: api.Value, options: PutOptions): Promise<api.Written> {
    checkOptions(options, known.put);
    const reply = await this.#writeIf(withBody(call, wire.encodeValue(value, options)), options);
    return wire.toWritten(wire.decode(reply));
  }

  async *#pages(
    namespace: string,
    options: api.CallOptions,
    callFor: (after: string | undefined) => Call,
  ): AsyncGenerator<api.Name, void> {
    let after: string | undefined;
    do {
      const page = await this.#fetch<{ names: wire.WireName[]; next?: string }>(
        callFor(after),
        options,
      );
      yield* page.names.map((name) => wire.toName(name, namespace));
      after = page.next;
    } while (after);
  }

  async *#follow<Cursor>(
    poll: Poll<Cursor>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<api.Changes, void> {
    for await (const changes of follow(poll, this.#session.closed, signal)) {
      this.#cache?.clear();
      yield changes;
    }
  }
}
