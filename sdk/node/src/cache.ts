const maxEntries = 10_000;

/** Keeps the results of reads for a fixed time. */
export class Cache {
  readonly #lifeMs: number;
  #entries = new Map<string, { value: unknown; until: number }>();

  constructor(lifeMs: number) {
    this.#lifeMs = lifeMs;
  }

  /** Returns a kept result, or reads one. None is kept beyond the expiry of one of its secrets. */
  async through<T>(
    name: string,
    read: () => Promise<T>,
    secretsOf: (value: T) => { expires?: string }[],
  ): Promise<T> {
    // A read that began before a call of clear puts its result into the discarded map.
    const entries = this.#entries;
    const now = Date.now();
    const kept = entries.get(name);
    if (kept !== undefined && now < kept.until) {
      return kept.value as T;
    }
    entries.delete(name);
    const value = await read();
    for (const [oldest, { until }] of entries) {
      if (now < until && entries.size < maxEntries) {
        break;
      }
      entries.delete(oldest);
    }
    const expiries = secretsOf(value).map(({ expires }) =>
      expires ? Date.parse(expires) : Infinity,
    );
    entries.set(name, { value, until: Math.min(now + this.#lifeMs, ...expiries) });
    return value;
  }

  clear(): void {
    this.#entries = new Map();
  }
}
