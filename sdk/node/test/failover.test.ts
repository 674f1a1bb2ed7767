import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type DSVError, UnknownOutcomeError } from "../src/index.ts";
import * as mock from "./mock.ts";
import { connect, drop, found, fromProxy, hang, inTurn, node, problem, written } from "./mock.ts";

const token = mock.tokenOf("a");
const inDoubt = problem(504, "outcome_unknown", { operation: "op1" });

for (const [name, failure] of Object.entries({
  "a 503": problem(503, "sealed"),
  "a 429": problem(429, "too_many_requests"),
  "a 504": inDoubt,
  "a proxy's 502": fromProxy(502),
  "a lost response": drop,
  "a hung node": hang,
})) {
  test(`a write outlasts ${name} with one idempotency key`, async (t) => {
    const [bad, good] = [await node(t, failure), await node(t, written)];
    // The call ends before a try would, so only hedging can leave the hung node.
    const client = connect(t, [bad, good], { token, timeoutMs: 5000 });
    assert.equal((await client.put("a", "K", "v")).version, 7);
    await client.put("a", "K", "w");
    const [first, second] = good.seen.map((request) => request.headers["idempotency-key"]);
    assert.deepEqual(
      bad.seen.map((request) => request.headers["idempotency-key"]),
      [first],
    );
    assert.notEqual(first, second);
  });
}

test("a read leaves a node that never completes a handshake", async (t) => {
  const frozen = { address: await mock.listen(t, createServer()) };
  const client = connect(t, [frozen, await node(t, found())], { token, timeoutMs: 5000 });
  assert.equal((await client.get("a", "K")).version, 1);
});

test("a slow handshake gets no second one while another node is slow to notice a knock", async (t) => {
  const target = new URL(`https://${(await node(t, found())).address}`);
  const slow = createServer((socket) => {
    setTimeout(() => {
      pipeline(socket, createConnection(Number(target.port), target.hostname), socket, () => {});
    }, 1000);
  });
  let received = 0;
  const other = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("data", (chunk) => (received += chunk.length));
    setTimeout(() => socket.end(), 600);
  });
  const nodes = [{ address: await mock.listen(t, slow) }, { address: await mock.listen(t, other) }];
  assert.equal((await connect(t, nodes).get("a", "K")).version, 1);
  assert.equal(received, 0);
});

test("a call goes on in later rounds", async (t) => {
  const busy = problem(503, "log_unavailable");
  assert.equal(
    (await connect(t, [await node(t, inTurn(busy, busy, found()))]).get("a", "K")).version,
    1,
  );
});

for (const [kind, ...answers] of [
  ["denied", problem(503, "write_quorum"), problem(429, "too_many"), problem(403, "denied")],
  ["unknown_outcome", drop, problem(503, "write_quorum"), problem(403, "denied")],
  ["unknown_outcome", inDoubt, problem(403, "denied")],
  ["unknown_outcome", inDoubt, problem(401, "unauthenticated")],
  ["unknown_outcome", fromProxy(503), problem(403, "denied")],
  ["unknown_outcome", problem(500, "internal")],
  ["precondition", inDoubt, problem(412, "version_mismatch")],
  ["internal", fromProxy(404)],
  ["internal", fromProxy(200)],
  ["internal", problem(404, "path_decoded")],
  ["internal", problem(400, "no_route")],
] as const) {
  test(`a write ends as ${kind}`, async (t) => {
    const client = connect(t, [await node(t, inTurn(...answers))]);
    await assert.rejects(client.put("a", "K", "v"), { kind });
  });
}

test("a write that reaches no node had no effect", async (t) => {
  const closing = {
    address: await mock.listen(
      t,
      createServer((socket) => socket.destroy()),
    ),
  };
  const client = connect(t, [closing], { token, timeoutMs: 300 });
  await assert.rejects(client.put("a", "K", "v"), { kind: "unavailable", code: "unreachable" });
});

test("an unknown outcome has the key, and the operation of a single try", async (t) => {
  const only = await node(t, inTurn(inDoubt, problem(403, "denied")));
  const write = connect(t, [only]).put("a", "K", "v", { idempotencyKey: "mine" });
  await assert.rejects(write, { operation: "op1", idempotencyKey: "mine" });
  const twice = await node(t, inTurn(inDoubt, inDoubt, problem(403, "denied")));
  await assert.rejects(
    connect(t, [twice]).put("a", "K", "v"),
    (error: DSVError) => !error.operation,
  );
});

test("an abort gives its reason, unless a write may have taken effect", async (t) => {
  let abort = new AbortController();
  const client = connect(t, [await node(t, () => abort.abort())]);
  await assert.rejects(client.get("a", "K", abort), { name: "AbortError" });
  await assert.rejects(client.put("a", "K", "v", abort), { name: "AbortError" });
  abort = new AbortController();
  await assert.rejects(client.put("a", "K", "v", abort), UnknownOutcomeError);
});

test("a node without a route is passed over, and never means a missing secret", async (t) => {
  const old = await node(t, problem(404, "not_found"));
  await assert.rejects(connect(t, [old]).eraseNamespace("a"), {
    kind: "internal",
    code: "no_route",
  });
  await assert.rejects(connect(t, [old]).listTree("a").next(), { code: "no_route" });
  assert.equal(
    await connect(t, [old, await node(t, mock.json({ purged: 3 }))]).eraseNamespace("a"),
    3,
  );
});

for (const [name, identity, isTrusted, message] of [
  ["a broker", mock.certificate("broker"), true, /that of a broker/],
  ["another host", mock.certificate("node", "127.0.0.2"), true, /does not match/],
  ["another CA", mock.certificate("node"), false, /self-signed/],
] as const) {
  test(`the certificate of ${name} gets no request`, async (t) => {
    const other = await node(t, written, identity);
    const client = connect(t, [other], {
      token,
      ca: (isTrusted ? identity : mock.nodeCertificate).cert,
    });
    await assert.rejects(client.put("a", "K", "v"), { kind: "unavailable", message });
    await assert.rejects(client.put("a", "K", "v"), { message }); // No session is resumed.
    assert.deepEqual(other.seen, []);
  });
}

test("a CA that leaves its file is no longer trusted", async (t) => {
  const caFile = join(mock.directory, "ca.crt");
  writeFileSync(caFile, mock.nodeCertificate.cert);
  const client = connect(t, [await node(t, found())], { token, caFile });
  await client.get("a", "K");
  writeFileSync(caFile, mock.certificate("node").cert);
  await sleep(1100);
  await assert.rejects(client.get("a", "K"), /self-signed/);
});
