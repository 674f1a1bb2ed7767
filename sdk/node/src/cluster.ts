import { addAbortListener } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call, Limits } from "./call.ts";
import { Detector } from "./detector.ts";
import { type Endpoint, isSuccess, type Lost, type Reply, Try } from "./endpoint.ts";
import { Failures } from "./failures.ts";

const minBackoffMs = 100;
const maxBackoffMs = 1000;
/** The least time between two comparisons of nodes for one try. */
const recheckMs = 500;

/** Sends calls to the nodes by the rules in docs/reference/api-clients.md. */
export class Cluster {
  readonly detector = new Detector();
  /** The nodes in the order of their addresses, beginning at the one that has last served. */
  order: readonly Endpoint[];

  constructor(endpoints: readonly Endpoint[]) {
    this.order = endpoints;
  }

  prefer(endpoint: Endpoint): void {
    const index = this.order.indexOf(endpoint);
    if (index > 0) {
      this.order = [...this.order.slice(index), ...this.order.slice(0, index)];
    }
  }

  /** Tries the nodes in rounds until one succeeds or refuses the call, or the time is over. */
  async send(call: Call, limits: Limits): Promise<Reply> {
    const { deadline, signal } = limits;
    const failures = new Failures(call);
    for (
      let backoff = minBackoffMs;
      !signal?.aborted;
      backoff = Math.min(2 * backoff, maxBackoffMs)
    ) {
      const round = new Round(this, call, limits, failures);
      const reply = await round.result;
      if (reply !== undefined) {
        return reply;
      }
      // A write that is cut off may have taken effect, so it needs time for a whole answer.
      const needed = call.idempotencyKey === undefined ? 0 : round.slowestMs;
      const left = deadline - performance.now() - needed;
      const wait = Math.min(failures.endRound(backoff) ?? 0, left / 2);
      if (wait < minBackoffMs / 2) {
        break;
      }
      await sleep(wait, undefined, { signal }).catch(() => undefined);
    }
    throw failures.error(signal);
  }

  close(): void {
    this.detector.close();
    this.order[0]?.trust.close();
  }
}

/** Tries each node once. The next try starts when the newest has failed, or its node is silent. */
class Round {
  /** The first success, or undefined once all tries have failed. */
  readonly result: Promise<Reply | undefined>;
  /** The longest time that a node has taken to answer with an error. */
  slowestMs = 0;

  readonly #cluster: Cluster;
  readonly #call: Call;
  readonly #limits: Limits;
  readonly #failures: Failures;
  readonly #resolve: (reply: Reply | undefined) => void;
  readonly #abortListener: Disposable | undefined;
  readonly #running = new Set<Try>();
  #untried: readonly Endpoint[];
  #newest: Try | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isOver = false;

  constructor(cluster: Cluster, call: Call, limits: Limits, failures: Failures) {
    const { promise, resolve } = Promise.withResolvers<Reply | undefined>();
    this.result = promise;
    this.#resolve = resolve;
    this.#cluster = cluster;
    this.#call = call;
    this.#limits = limits;
    this.#failures = failures;
    this.#untried = cluster.order;
    this.#start(this.#untried[0]);
    this.#abortListener = limits.signal && addAbortListener(limits.signal, () => this.#cancelAll());
  }

  #start(endpoint: Endpoint | undefined): void {
    if (endpoint === undefined) {
      return;
    }
    this.#untried = this.#untried.filter((other) => other !== endpoint);
    const attempt: Try = new Try(endpoint, this.#call, this.#limits.deadline, (result) =>
      this.#receive(attempt, result),
    );
    if (this.#untried.length > 0) {
      attempt.keepConnecting();
    }
    this.#running.add(attempt);
    this.#newest = attempt;
    this.#watch(attempt, this.#cluster.detector.delayMs);
  }

  #receive(attempt: Try, result: Reply | Lost): void {
    this.#running.delete(attempt);
    if (this.#isOver) {
      return;
    }
    const took = performance.now() - attempt.began;
    if ("status" in result) {
      attempt.endpoint.signsOfLife++;
      this.slowestMs = Math.max(this.slowestMs, took);
    }
    if (isSuccess(result)) {
      if (!this.#call.isSlow) {
        this.#cluster.detector.observe(took);
      }
      this.#cluster.prefer(attempt.endpoint);
      this.#finish(result);
      return;
    }
    this.#failures.add(attempt, result);
    if (attempt === this.#newest && this.#mayGoOn()) {
      this.#start(this.#untried[0]);
    }
    // The refusal of a write waits for the other tries, since one of them may succeed.
    const isRefusedRead = this.#failures.isFinal && this.#call.idempotencyKey === undefined;
    if (this.#running.size === 0 || isRefusedRead) {
      this.#finish(undefined);
    }
  }

  #mayGoOn(): boolean {
    const { deadline, signal } = this.#limits;
    return !this.#failures.isFinal && !signal?.aborted && performance.now() + 1 < deadline;
  }

  #watch(attempt: Try, delayMs: number): void {
    clearTimeout(this.#timer);
    if (this.#untried.length > 0) {
      const signs = attempt.endpoint.signsOfLife;
      this.#timer = setTimeout(() => void this.#hedge(attempt, signs), delayMs);
    }
  }

  /** Sends the call to a faster node, if the try's node has given no further sign of life. */
  async #hedge(attempt: Try, signs: number): Promise<void> {
    const { detector } = this.#cluster;
    const mayMove = () =>
      this.#running.has(attempt) && this.#mayGoOn() && !(attempt.isSent && this.#call.isSlow);
    const isSilent = () => mayMove() && attempt.endpoint.signsOfLife === signs;
    const need = this.#call.idempotencyKey === undefined ? "read" : "write";
    const faster = await detector.findFaster(attempt, this.#untried, need, isSilent);
    if (!mayMove()) {
      return;
    }
    if (faster === undefined) {
      this.#watch(attempt, Math.max(detector.delayMs, recheckMs));
      return;
    }
    this.#cluster.prefer(faster);
    this.#start(faster);
    if (!attempt.isSent) {
      attempt.cancel(new Error("it took too long"));
    }
  }

  #cancelAll(): void {
    for (const attempt of this.#running) {
      attempt.cancel(new Error("the call has ended"));
    }
  }

  #finish(reply: Reply | undefined): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.#abortListener?.[Symbol.dispose]();
    this.#cancelAll();
    this.#resolve(reply);
  }
}
