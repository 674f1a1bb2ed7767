import { addAbortListener } from "node:events";
import { type Limits, newCall, withBody } from "./call.ts";
import type { Cluster } from "./cluster.ts";
import { InvalidError, UnauthenticatedError } from "./errors.ts";
import { type Claims, claimsOf, type JWTSource } from "./jwt.ts";
import { checkToken, type Credentials } from "./token.ts";
import { decode } from "./wire.ts";

/** How long calls share the error of a failed login, so that they do not flood the issuer. */
const retryMs = 1000;
const maxRenewalBackoffMs = 30_000;

/** Stops waiting for a promise when a signal is aborted. The promise's work goes on. */
async function until<T>(promise: T | Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const aborted = Promise.withResolvers<never>();
  const listener = signal && addAbortListener(signal, () => aborted.reject(signal.reason));
  try {
    return await Promise.race([promise, aborted.promise]);
  } finally {
    listener?.[Symbol.dispose]();
  }
}

/** Logs in on the first call, after two thirds of a token's life, and when a node refuses it. */
export class Login implements Credentials {
  readonly #cluster: Cluster;
  readonly #source: JWTSource;
  readonly #binding: string;
  readonly #timeoutMs: number;
  #token = "";
  // These times are by the wall clock, which also counts while the machine sleeps.
  #renewAt = 0;
  #expiresAt = 0;
  /** The login that all calls share. One that has failed stays for a while. */
  #latest: Promise<string> | undefined;

  constructor(cluster: Cluster, source: JWTSource, binding: string, timeoutMs: number) {
    this.#cluster = cluster;
    this.#source = source;
    this.#binding = binding;
    this.#timeoutMs = timeoutMs;
  }

  get(limits: Limits): string | Promise<string> {
    const now = Date.now();
    if (now >= this.#expiresAt) {
      return this.replace(this.#token, limits);
    }
    if (now >= this.#renewAt) {
      // The old token serves meanwhile, and also if the renewal fails.
      this.#renewAt =
        now + Math.min(maxRenewalBackoffMs, Math.max(retryMs, (this.#expiresAt - now) / 4));
      void this.#share();
    }
    return this.#token;
  }

  replace(refused: string, { signal }: Limits): string | Promise<string> {
    return refused === this.#token ? until(this.#share(), signal) : this.#token;
  }

  #share(): Promise<string> {
    if (this.#latest === undefined) {
      const forget = () => (this.#latest = undefined);
      this.#latest = this.#logIn();
      this.#latest.then(forget, () => setTimeout(forget, retryMs).unref());
    }
    return this.#latest;
  }

  async #logIn(): Promise<string> {
    const limits = { deadline: performance.now() + this.#timeoutMs };
    const { jwt, claims } = await this.#fetchJWT();
    await this.#refuseEndToEnd(claims, limits);
    const [issuer, ...name] = this.#binding.split("/");
    const call = withBody(newCall("POST", "/v1/login"), { issuer, binding: name.join("/"), jwt });
    const began = Date.now();
    const login = decode<{ token: string; ttl_seconds: number }>(
      await this.#cluster.send(call, limits),
    );
    const lifeMs = login.ttl_seconds * 1000 || Infinity;
    this.#token = checkToken(String(login.token), "the answer to the login");
    this.#renewAt = began + (2 * lifeMs) / 3;
    this.#expiresAt = began + lifeMs;
    return this.#token;
  }

  async #fetchJWT(): Promise<{ jwt: string; claims: Claims }> {
    try {
      const signal = AbortSignal.timeout(Math.ceil(this.#timeoutMs));
      const jwt = (await until(this.#source(signal), signal)).trim();
      const claims = claimsOf(jwt);
      if (claims === undefined) {
        throw new Error("the text is not a signed JWT of at most 16 KiB, and was not sent");
      }
      return { jwt, claims };
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : "its source has failed";
      throw new UnauthenticatedError(`no JWT to log in with: ${reason}`, { code: "no_jwt", cause });
    }
  }

  /** No node may see the JWT of an end-to-end issuer. One is asked if the audience does not tell. */
  async #refuseEndToEnd(claims: Claims, limits: Limits): Promise<void> {
    const [aud, ...others] = [claims.aud].flat();
    if (typeof aud !== "string" || others.length > 0 || /^(dsv(-[0-9a-f]{12})?)?$/.test(aud)) {
      return;
    }
    const iss = typeof claims.iss === "string" ? claims.iss : "";
    const ask = () => this.#cluster.send(newCall("GET", "/v1/login/mode", { iss, aud }), limits);
    if (`.${aud}`.endsWith(".dsv-e2e") || decode<{ end_to_end: boolean }>(await ask()).end_to_end) {
      throw new InvalidError(
        "the JWT is for end-to-end mode, which only dsvctl and Go programs have",
      );
    }
  }
}
