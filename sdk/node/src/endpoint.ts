import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request } from "node:https";
import { connect } from "node:net";
import type { TLSSocket } from "node:tls";
import { urlToHttpOptions } from "node:url";
import type { Call } from "./call.ts";
import { InvalidError } from "./errors.ts";
import type { Trust } from "./trust.ts";

/** A try waits this long for its connection, and as long again for the response. */
export const tryMs = 6000;
/** It waits this long for its connection if the detector decides when to leave the node. */
const connectMs = 15_000;
const maxResponseSize = 64 << 20;

export interface Reply {
  status: number;
  headers: IncomingHttpHeaders;
  body: string;
}

/** Says why a try has got no complete response. */
export interface Lost {
  cause: Error;
  /** Waiting will not help, as with a wrong certificate. */
  isPermanent: boolean;
}

export function isSuccess(result: Reply | Lost): result is Reply {
  return (
    "status" in result &&
    result.status >= 200 &&
    result.status < 300 &&
    "dsv-code" in result.headers
  );
}

/** The address of one node. */
export class Endpoint {
  readonly origin: string;
  readonly host: string;
  readonly port: number;
  readonly trust: Trust;
  /** Counts the node's handshakes and its responses to calls, and the probes that it has passed. */
  signsOfLife = 0;

  constructor(address: string, trust: Trust) {
    const text = address.trim();
    const url = URL.parse(text.includes("://") ? text : `https://${text}`);
    if (url?.protocol !== "https:" || url.href.replace(/\/+$/, "") !== url.origin) {
      throw new InvalidError("each address must be https://host:port, without anything else");
    }
    this.origin = url.origin;
    this.host = urlToHttpOptions(url).hostname ?? "";
    this.port = Number(url.port || 443);
    this.trust = trust;
  }

  /**
   * Measures how long the node takes to close a connection whose other side is closed, which costs
   * it next to nothing. Gives undefined if that takes longer than the limit.
   */
  knock(limitMs: number): Promise<number | undefined> {
    const { promise, resolve } = Promise.withResolvers<number | undefined>();
    const began = performance.now();
    const signal = AbortSignal.timeout(Math.ceil(limitMs));
    const socket = connect({ host: this.host, port: this.port, signal }).unref();
    socket.on("error", () => resolve(signal.aborted ? undefined : 0));
    socket.on("close", () => resolve(performance.now() - began));
    socket.resume().end();
    return promise;
  }
}

/** Sends a call to one node, and reports the result once. It follows no redirect. */
export class Try {
  readonly endpoint: Endpoint;
  readonly began = performance.now();
  /** The request may have reached the node. */
  isSent = false;

  readonly #request: ClientRequest;
  readonly #deadline: number;
  readonly #responseMs: number;
  #connectMs = tryMs;
  #timer: NodeJS.Timeout | undefined;
  #report: ((result: Reply | Lost) => void) | undefined;

  constructor(
    endpoint: Endpoint,
    call: Call,
    deadline: number,
    report: (result: Reply | Lost) => void,
  ) {
    this.endpoint = endpoint;
    this.#deadline = deadline;
    this.#responseMs = tryMs + (call.extraMs ?? 0);
    this.#report = report;
    const { host, port, trust } = endpoint;
    const { method, path, headers } = call;
    this.#request = request({ agent: trust.agent(), host, port, method, path, headers });
    this.#request.on("error", (error) => this.cancel(error));
    this.#request.on("response", (response) => this.#read(response));
    this.isSent = this.#request.reusedSocket;
    if (!this.isSent) {
      this.#request.on("socket", (socket) => socket.once("secureConnect", () => this.#connected()));
    }
    this.#startTimer();
    this.#request.end(call.body);
  }

  /** Waits longer for the connection. In a busy cluster, a new one would only queue behind it. */
  keepConnecting(): void {
    this.#connectMs = connectMs;
    this.#startTimer();
  }

  /** Lets the process end while the try is running. */
  unref(): void {
    this.#request.on("socket", (socket) => socket.unref());
  }

  #connected(): void {
    this.isSent = true;
    this.endpoint.signsOfLife++;
    this.#startTimer();
  }

  #startTimer(): void {
    clearTimeout(this.#timer);
    const limit = this.isSent ? this.#responseMs : this.#connectMs;
    const left = Math.max(1, Math.min(limit, Math.ceil(this.#deadline - performance.now())));
    this.#timer = setTimeout(() => this.cancel(new Error("it took too long")), left);
    this.#timer.unref(); // The socket decides whether the process stays alive.
  }

  #read(response: IncomingMessage): void {
    const chunks: Buffer[] = [];
    let size = 0;
    response.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      size += chunk.length;
      if (size > maxResponseSize) {
        this.cancel(new Error("the response is larger than 64 MiB"));
      }
    });
    response.on("error", (error) => this.cancel(error));
    response.on("end", () => {
      const body = Buffer.concat(chunks, size).toString();
      this.#end({ status: response.statusCode ?? 0, headers: response.headers, body });
    });
  }

  /** Ends the try with a cause, unless it has ended already. */
  cancel(cause: NodeJS.ErrnoException): void {
    if (this.#report === undefined) {
      return;
    }
    const isRefused = Boolean((this.#request.socket as TLSSocket | null)?.authorizationError);
    const isPermanent = isRefused || cause.code === "ENOTFOUND" || cause.code === "EPROTO";
    this.#request.destroy();
    this.#end({ cause, isPermanent });
  }

  #end(result: Reply | Lost): void {
    const report = this.#report;
    this.#report = undefined;
    clearTimeout(this.#timer);
    report?.(result);
  }
}
