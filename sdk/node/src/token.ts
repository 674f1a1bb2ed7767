import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Limits } from "./call.ts";
import { InvalidError, UnauthenticatedError } from "./errors.ts";
import { isStream, readText, rereadMs } from "./files.ts";

/** How long a refused call waits for a token file that is being rewritten. */
const rewriteWaitMs = 1000;
const rewritePollMs = 50;
/** The length of a static token. Those of logins and children are longer. */
const shortestToken = 64;

/** Supplies the token of each call. */
export interface Credentials {
  get(limits: Limits): string | Promise<string>;
  /** Returns the token to send after a node has refused one. It may be that same token. */
  replace(refused: string, limits: Limits): string | Promise<string>;
  noteAccepted?(token: string): void;
}

/** Refuses a text that no node must see, such as a key or an admin token. */
export function checkToken(token: string, source: string): string {
  if (token.startsWith("admin.")) {
    throw new InvalidError(
      `${source} has an admin or backup token, which is never sent: use another`,
    );
  }
  if (token.startsWith("e2e.")) {
    throw new InvalidError(
      `${source} has an end-to-end token, which only dsvctl and Go programs can use`,
    );
  }
  if (!/^dsv\.[!-~]+$/.test(token)) {
    throw new InvalidError(`${source} has no token, which is one word that begins with "dsv."`);
  }
  return token;
}

export function fixedToken(text: string, source: string): Credentials {
  const token = checkToken(text.trim(), source);
  return { get: () => token, replace: () => token };
}

/** Follows a token file, or reads it once if it is a pipe. */
export function tokenFile(path: string): Credentials {
  return isStream(path) ? fixedToken(readText(path), path) : new TokenFile(resolve(path));
}

/** While the file is missing or half written, the last token stays in use. */
class TokenFile implements Credentials {
  readonly #path: string;
  #token: string;
  #readAt = performance.now();
  /** Only a node can tell whether a long token is complete, so the last good one is kept. */
  #accepted: string | undefined;
  #rejected: string | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#token = checkToken(readText(path), path);
  }

  get(): string {
    if (performance.now() - this.#readAt >= rereadMs) {
      this.#reread();
    }
    return this.#token;
  }

  noteAccepted(token: string): void {
    if (token === this.#token) {
      this.#accepted = token;
    }
  }

  async replace(refused: string, { deadline, signal }: Limits): Promise<string> {
    if (refused === this.#accepted) {
      this.#accepted = undefined;
      this.#rejected = undefined;
    }
    if (this.#accepted !== undefined) {
      if (refused === this.#token) {
        this.#rejected = refused;
        this.#token = this.#accepted;
      }
      return this.#token;
    }
    const end = Math.min(deadline, performance.now() + rewriteWaitMs);
    for (;;) {
      const fault = this.#reread();
      if (fault === undefined || this.#token !== refused) {
        return this.#token;
      }
      if (performance.now() >= end) {
        throw new UnauthenticatedError(`the token was refused, and ${fault}`, {
          code: "unauthenticated",
        });
      }
      await sleep(rewritePollMs);
      signal?.throwIfAborted();
    }
  }

  /** Adopts the file's token, or says why it does not. */
  #reread(): string | undefined {
    this.#readAt = performance.now();
    if (isStream(this.#path)) {
      return `${this.#path} is no longer a regular file`;
    }
    try {
      const token = checkToken(readText(this.#path), this.#path);
      const isPrefix = token !== this.#token && this.#token.startsWith(token);
      if (token.length < shortestToken || isPrefix || token === this.#rejected) {
        return `${this.#path} has only a part of a token`;
      }
      this.#token = token;
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }
}
