import { X509Certificate } from "node:crypto";
import { Agent } from "node:https";
import { resolve } from "node:path";
import { checkServerIdentity, createSecureContext, type PeerCertificate } from "node:tls";
import { InvalidError } from "./errors.ts";
import { isStream, readText, rereadMs } from "./files.ts";

/** Refuses a broker or a keeper, whose certificate has the same CA and may name a node's host. */
function checkNode(host: string, certificate: PeerCertificate): Error | undefined {
  for (const name of certificate.subjectaltname?.split(", ") ?? []) {
    const role = /^URI:"?spiffe:\/\/[^/]*\/dsv\/[^/]*\/([^/]*)\/[^/]*$/.exec(name)?.[1];
    if (role !== undefined && role !== "node") {
      return new Error(`the certificate is that of a ${role}, not of a node`);
    }
  }
  return checkServerIdentity(host, certificate);
}

function newAgent(ca: string | undefined, source: string): Agent {
  try {
    if (ca !== undefined) {
      new X509Certificate(ca); // A secure context would ignore the fault.
    }
  } catch {
    throw new InvalidError(`${source} has no certificate in PEM form`);
  }
  return new Agent({
    keepAlive: true,
    keepAliveMsecs: 15_000,
    secureContext: createSecureContext({ ca, minVersion: "TLSv1.3" }),
    rejectUnauthorized: true, // This holds whatever NODE_TLS_REJECT_UNAUTHORIZED says.
    checkServerIdentity: checkNode,
  });
}

function closeIdle(agent: Agent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flat()) {
    socket?.destroy();
  }
}

/** Holds the connections, and replaces them when the CA file changes. */
export class Trust {
  readonly #file: string | undefined;
  #text: string | undefined;
  #readAt = performance.now();
  #agent: Agent;

  constructor(ca: string | undefined, file: string | undefined) {
    this.#text = ca ?? (file === undefined ? undefined : readText(file));
    this.#agent = newAgent(this.#text, file ?? "the text of the CA");
    this.#file = file === undefined || isStream(file) ? undefined : resolve(file);
  }

  agent(): Agent {
    if (this.#file !== undefined && performance.now() - this.#readAt >= rereadMs) {
      this.#reread(this.#file);
    }
    return this.#agent;
  }

  #reread(file: string): void {
    this.#readAt = performance.now();
    try {
      const text = readText(file);
      if (text !== this.#text) {
        const agent = newAgent(text, file);
        closeIdle(this.#agent);
        this.#agent = agent;
        this.#text = text;
      }
    } catch {
      // The last CAs stay in use while the file is being replaced.
    }
  }

  close(): void {
    closeIdle(this.#agent);
  }
}
