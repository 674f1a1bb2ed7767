import { setTimeout as sleep } from "node:timers/promises";
import { GoneError } from "./errors.ts";
import { isOutage } from "./failures.ts";
import type { Changes } from "./types.ts";

const outagePauseMs = 1000;

/** Makes one long poll. Without a cursor it returns at once. */
export type Poll<Cursor> = (
  cursor: Cursor | undefined,
  signal: AbortSignal,
) => Promise<Changes & { cursor: Cursor }>;

/** Polls until the client is closed. Once it has begun, it outlasts any outage of the cluster. */
export async function* follow<Cursor>(
  poll: Poll<Cursor>,
  closed: AbortSignal,
  callerSignal: AbortSignal | undefined,
): AsyncGenerator<Changes, void> {
  const signal = AbortSignal.any(callerSignal ? [closed, callerSignal] : [closed]);
  let cursor: Cursor | undefined;
  let hasBegun = false;
  while (!closed.aborted) {
    let result;
    try {
      result = await poll(cursor, signal);
    } catch (error) {
      if (error instanceof GoneError && cursor !== undefined) {
        cursor = undefined;
      } else if (hasBegun && isOutage(error)) {
        await sleep(outagePauseMs, undefined, { signal }).catch(() => undefined);
      } else if (!closed.aborted) {
        throw error;
      }
      continue;
    }
    const reset = result.reset || cursor === undefined;
    cursor = result.cursor;
    hasBegun = true;
    if (reset || result.changes.length > 0) {
      yield { changes: result.changes, reset };
    }
  }
}
