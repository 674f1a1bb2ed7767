import { setTimeout as sleep } from "node:timers/promises";
import { newCall } from "./call.ts";
import { type Endpoint, isSuccess, Try, tryMs } from "./endpoint.ts";

// client/detector.go has the same figures, and must change with them.
const minDelayMs = 50;
const initialDelayMs = 150;
const probePatienceMs = 2000;
const silenceFactor = 3;
const knockFactor = 10;

interface Probe {
  attempt: Try;
  isReady: Promise<boolean>;
}

/** A pause that only serves a running try, and so must not keep the process alive by itself. */
function pause(ms: number): Promise<undefined> {
  return sleep(Math.max(ms, 0), undefined, { ref: false });
}

/**
 * Gives a handshake as much time as a knock at another node shows to be normal now, at most until
 * it is overdue. A probe would cost a second handshake, and so double the work of a crowd. Returns
 * false if the other node is silent too, and there is time left to knock at the next.
 */
async function awaitHandshake(suspect: Try, other: Endpoint, overdueAt: number): Promise<boolean> {
  const left = overdueAt - performance.now();
  const took = left > 0 ? await other.knock(Math.min(left, probePatienceMs)) : undefined;
  if (took === undefined) {
    return left <= probePatienceMs;
  }
  await pause(Math.min(suspect.began + knockFactor * took, overdueAt) - performance.now());
  return true;
}

/**
 * Tells a hung node from a busy cluster, which a second request would only slow down. Time alone
 * cannot do that, so it compares nodes by probing them.
 */
export class Detector {
  #averageMs = 0;
  readonly #probes = new Map<string, Probe>();

  observe(latencyMs: number): void {
    this.#averageMs ||= latencyMs;
    this.#averageMs += (latencyMs - this.#averageMs) / 8;
  }

  /** How long a node may be silent before it is compared with the others. */
  get delayMs(): number {
    return this.#averageMs ? Math.max(minDelayMs, Math.ceil(2 * this.#averageMs)) : initialDelayMs;
  }

  /**
   * Returns the first of the others that is ready, unless the suspect ends its silence. Once its
   * connection is overdue, any node will do whose probe has ended.
   */
  async findFaster(
    suspect: Try,
    others: readonly Endpoint[],
    need: "read" | "write",
    isSilent: () => boolean,
  ): Promise<Endpoint | undefined> {
    if (isSilent() && suspect.isSent) {
      this.#probe(suspect.endpoint, need);
      await pause(this.delayMs / 2);
    }
    const overdueAt = suspect.isSent ? Infinity : suspect.began + tryMs;
    const left = () => overdueAt - performance.now();
    for (const other of others) {
      if (isSilent() && !suspect.isSent && !(await awaitHandshake(suspect, other, overdueAt))) {
        continue;
      }
      if (!isSilent()) {
        break;
      }
      const { attempt, isReady } = this.#probe(other, need);
      const age = () => performance.now() - attempt.began;
      const patience = Math.max(probePatienceMs, attempt.began - suspect.began);
      const answer = await Promise.race([isReady, pause(patience - age())]);
      if (answer) {
        await pause(Math.min(silenceFactor * age(), left()));
      }
      if (answer || (answer === false && left() <= 0)) {
        return isSilent() ? other : undefined;
      }
    }
    return undefined;
  }

  /** Returns the running probe of a node, which calls share, and starts one if there is none. */
  #probe(endpoint: Endpoint, need: string): Probe {
    return this.#probes.getOrInsertComputed(`${endpoint.origin} ${need}`, (name) => {
      const { promise, resolve } = Promise.withResolvers<boolean>();
      const call = newCall("GET", "/readyz", { for: need });
      const attempt: Try = new Try(endpoint, call, Infinity, (result) => {
        this.#probes.delete(name);
        if (isSuccess(result)) {
          endpoint.signsOfLife++;
          this.observe(performance.now() - attempt.began);
        }
        resolve(isSuccess(result));
      });
      attempt.keepConnecting();
      attempt.unref();
      return { attempt, isReady: promise };
    });
  }

  close(): void {
    for (const { attempt } of this.#probes.values()) {
      attempt.cancel(new Error("the client was closed"));
    }
  }
}
