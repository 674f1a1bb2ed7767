import type { Call, Limits } from "./call.ts";
import { Cluster } from "./cluster.ts";
import { Endpoint, type Reply } from "./endpoint.ts";
import { InvalidError, UnauthenticatedError } from "./errors.ts";
import { jwtFromEnv } from "./jwt.ts";
import { Login } from "./login.ts";
import { Secret } from "./secret.ts";
import { type Credentials, fixedToken, tokenFile } from "./token.ts";
import { Trust } from "./trust.ts";
import type { CallOptions, ClientOptions } from "./types.ts";
import { checkCount } from "./wire.ts";

const defaultTimeoutMs = 15_000;

function newTrust({ ca, caFile }: ClientOptions, env: NodeJS.ProcessEnv): Trust {
  if (ca !== undefined && caFile !== undefined) {
    throw new InvalidError("give only one of ca and caFile");
  }
  if (ca !== undefined || caFile !== undefined) {
    return new Trust(ca, caFile);
  }
  return env.DSV_CA_PEM
    ? new Trust(env.DSV_CA_PEM, undefined)
    : new Trust(undefined, env.DSV_CA || undefined);
}

/** Sends calls with the token that the options or the variables of dsvctl lead to. */
export class Session {
  readonly #cluster: Cluster;
  readonly #credentials: Credentials;
  readonly #timeoutMs: number;
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;

  constructor(options: ClientOptions, env: NodeJS.ProcessEnv) {
    if (env.DSV_FINGERPRINT) {
      throw new InvalidError(
        "DSV_FINGERPRINT asks for end-to-end mode, which only dsvctl and Go programs have",
      );
    }
    const addresses = options.addresses ?? (env.DSV_ADDR ? env.DSV_ADDR.split(",") : []);
    if (!Array.isArray(addresses) || addresses.length === 0) {
      throw new InvalidError(
        "name the nodes in DSV_ADDR or in the array addresses, like https://n1:8400",
      );
    }
    const trust = newTrust(options, env);
    this.#cluster = new Cluster(addresses.map((address: string) => new Endpoint(address, trust)));
    this.#timeoutMs = checkCount("timeoutMs", options.timeoutMs, 1) ?? defaultTimeoutMs;
    this.#credentials = this.#newCredentials(options, env);
  }

  #newCredentials(options: ClientOptions, env: NodeJS.ProcessEnv): Credentials {
    const { token, tokenFile: file, jwt, binding = env.DSV_BINDING ?? "" } = options;
    if ([token, file, jwt].filter((given) => given !== undefined).length > 1) {
      throw new InvalidError("give only one of token, tokenFile and jwt");
    }
    if (token !== undefined) {
      return fixedToken(token instanceof Secret ? token.reveal() : token, "the option token");
    }
    if (file !== undefined) {
      return tokenFile(file);
    }
    if (jwt === undefined && env.DSV_TOKEN) {
      return fixedToken(env.DSV_TOKEN, "DSV_TOKEN");
    }
    if (jwt === undefined && env.DSV_TOKEN_FILE) {
      return tokenFile(env.DSV_TOKEN_FILE);
    }
    const source = jwt ?? jwtFromEnv(env);
    if (source === undefined) {
      throw new InvalidError(
        "there is no token: set DSV_TOKEN_FILE or DSV_TOKEN, or DSV_JWT_FILE to log in",
      );
    }
    return new Login(this.#cluster, source, binding, this.#timeoutMs);
  }

  /** Sends a call, and sends it again if its token is refused and another one is to be had. */
  async send(call: Call, { signal }: CallOptions): Promise<Reply> {
    signal?.throwIfAborted();
    if (this.closed.aborted) {
      throw new InvalidError("the client is closed");
    }
    const deadline = performance.now() + this.#timeoutMs + (call.extraMs ?? 0);
    const limits = { deadline, signal };
    const token = await this.#credentials.get(limits);
    try {
      return await this.#sendAs(token, call, limits);
    } catch (error) {
      // An idempotency key holds for one token. After a try in doubt, the error is not this one.
      if (!(error instanceof UnauthenticatedError)) {
        throw error;
      }
      const next = await this.#credentials.replace(token, limits);
      if (next === token) {
        throw error;
      }
      return await this.#sendAs(next, call, limits);
    }
  }

  async #sendAs(token: string, call: Call, limits: Limits): Promise<Reply> {
    call.headers.authorization = `Bearer ${token}`;
    const reply = await this.#cluster.send(call, limits);
    this.#credentials.noteAccepted?.(token);
    return reply;
  }

  close(): void {
    this.#closing.abort();
    this.#cluster.close();
  }
}
