// Servers on loopback that answer as a test tells them to, with certificates from openssl.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, type TestContext } from "node:test";
import { Client, type ClientOptions } from "../src/index.ts";

for (const name of Object.keys(process.env).filter((name) =>
  /^(DSV|ACTIONS|KUBERNETES)_/.test(name),
)) {
  Reflect.deleteProperty(process.env, name);
}

export const directory = mkdtempSync(join(tmpdir(), "dsv-node-"));
after(() => rmSync(directory, { recursive: true }));

export function certificate(role: string, address = "127.0.0.1"): { key: string; cert: string } {
  const keyFile = join(directory, "key.pem");
  const names = `subjectAltName=IP:${address},URI:spiffe://test/dsv/c1/${role}/n1`;
  const fixed = "req -x509 -newkey ed25519 -nodes -subj".split(" ");
  const args = [...fixed, `/CN=${crypto.randomUUID()}`, "-addext", names, "-keyout", keyFile];
  const cert = execFileSync("openssl", args, { encoding: "utf8", stdio: "pipe" });
  return { cert, key: readFileSync(keyFile, "utf8") };
}

export const nodeCertificate = certificate("node");
export const tokenOf = (letter: string, length = 64) => "dsv.".padEnd(length, letter);

export interface Seen {
  url: string;
  headers: IncomingHttpHeaders;
  body: string;
}

export type Handler = (response: ServerResponse, request: Seen) => void;

export function json(body: object, status = 200, code = "ok"): Handler {
  return (response) => response.writeHead(status, { "dsv-code": code }).end(JSON.stringify(body));
}

export const problem = (status: number, code: string, more = {}) =>
  json({ detail: code, ...more }, status, code);
export const found = (more = {}) =>
  json({ namespace: "a", key: "K", version: 1, value: btoa("hunter2"), ...more });
export const written = json({ version: 7 });
export const hang: Handler = () => undefined;
export const drop: Handler = (response) => response.destroy();
export const fromProxy =
  (status: number): Handler =>
  (response) =>
    response.writeHead(status).end();

/** Answers with each handler once, and then always with the last. */
export function inTurn(...handlers: Handler[]): Handler {
  return (response, request) =>
    (handlers.length > 1 ? handlers.shift() : handlers[0])?.(response, request);
}

export async function listen(t: TestContext, server: Server): Promise<string> {
  server.on("connection", (socket) => t.after(() => socket.destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts a node. A probe passes unless the node hangs, and is not among the requests seen. */
export async function node(t: TestContext, handler: Handler, identity = nodeCertificate) {
  const seen: Seen[] = [];
  const server = createServer(identity, async (message, response) => {
    const request = { url: message.url ?? "", headers: message.headers, body: await text(message) };
    const isProbe = request.url.startsWith("/readyz");
    if (!isProbe) {
      seen.push(request);
    }
    (isProbe && handler !== hang ? json({}) : handler)(response, request);
  });
  return { seen, address: await listen(t, server) };
}

export function connect(
  t: TestContext,
  nodes: { address: string }[],
  options: ClientOptions = { token: tokenOf("a") },
): Client {
  const trust = options.caFile === undefined ? { ca: nodeCertificate.cert } : {};
  const client = new Client({ addresses: nodes.map((node) => node.address), ...trust, ...options });
  t.after(() => client.close());
  return client;
}
