import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { InvalidError, Secret } from "../src/index.ts";
import * as mock from "./mock.ts";
import { connect, found, hang, inTurn, json, node, problem, tokenOf, written } from "./mock.ts";

test("values and tokens print as masks", async (t) => {
  const client = connect(t, [await node(t, found())]);
  const got = await client.get("a", "K");
  const hidden = inspect([got, client], { showHidden: true, customInspect: false, depth: null });
  assert.equal(
    `${got.value} ${inspect(got.value)} ${JSON.stringify(got.value)}`,
    '[secret] [secret] "[secret]"',
  );
  assert.doesNotMatch(hidden, /hunter2|68 75|dsv\.a/);
  assert.equal(got.value.reveal(), "hunter2");
  assert.throws(() => new Secret(Uint8Array.of(255)).reveal(), /revealBytes/);
});

test("bad arguments are refused before anything is sent", async (t) => {
  const server = await node(t, written);
  const client = connect(t, [server]);
  for (const call of [
    () => client.get("a", ""),
    () => client.get("..", "K"),
    () => client.get("a", "\ud800"),
    () => client.put("a", "K", undefined as never),
    () => client.put("a", "K", "v", { ttlSeconds: NaN }),
    () => client.put("a", "K", "v", { idempotencyKey: "a\nb" }),
    () => client.batch("a", [{ op: "delete", key: "K", ifVersion: NaN }]),
    () => client.environment("a", { keys: [] }),
    () => client.childToken(""),
    () => client.childToken("a", { verbs: [] }),
    () => client.listTree("").next(),
    () => client.put("a", "K", "v", { if_version: 3 } as never),
    () => client.update("a", "K", "v", { ttl: 60 } as never),
    () => client.delete("a", "K", 3 as never),
    () => client.get("a", "K", 3 as never),
    () => client.batch("a", [{ op: "put", key: "K", value: "v", version: 3 } as never]),
    () => client.childToken("a", ["read"] as never),
    () => client.eraseNamespace("a", { dryRun: true } as never),
    async () => connect(t, [server], { token: tokenOf("a"), token_file: "job" } as never),
  ]) {
    await assert.rejects(call, InvalidError, String(call));
  }
  assert.deepEqual(server.seen, []);
});

test("values are kept only on request, until a write, their time or their expiry", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: 0 });
  const server = await node(t, found({ expires: new Date(1500).toISOString() }));
  const plain = connect(t, [server]);
  const caching = connect(t, [server], { token: tokenOf("a"), cacheMs: 1000 });
  const requestsOfTwoReads = async (client = caching) => {
    const before = server.seen.length;
    await client.get("a", "K");
    await client.get("a", "K");
    return server.seen.length - before;
  };
  assert.equal(await requestsOfTwoReads(plain), 2);
  assert.equal(await requestsOfTwoReads(), 1);
  await caching.put("a", "K", "v");
  assert.equal(await requestsOfTwoReads(), 1);
  t.mock.timers.tick(1000);
  assert.equal(await requestsOfTwoReads(), 1);
  t.mock.timers.tick(500);
  assert.equal(await requestsOfTwoReads(), 2);
});

test("a tree's list goes on after an empty page", async (t) => {
  const names = [{ namespace: "a/b%40c", key: "K", version: 1 }];
  const server = await node(t, inTurn(json({ names: [], next: "a:K" }), json({ names })));
  const listed = await Array.fromAsync(
    connect(t, [server]).listTree("a"),
    (name) => name.namespace,
  );
  assert.deepEqual(listed, ["a/b@c"]);
  assert.equal(server.seen[1]?.url, "/v1/cluster/secrets?below=a&after=a%3AK");
});

test("a watch skips empty polls, begins again after a gap, and ends with the client", async (t) => {
  const empty = json({ changes: [], cursor: "c" });
  const changed = json({ changes: [{ key: "K", version: 2 }], cursor: "d" });
  const server = await node(
    t,
    inTurn(empty, empty, changed, problem(410, "forgotten"), empty, hang),
  );
  const client = connect(t, [server]);
  const items = [];
  for await (const { changes, reset } of client.watchEnvironment("a")) {
    if (items.push([changes.length, reset]) === 3) {
      setImmediate(() => client.close());
    }
  }
  assert.deepEqual(items, [
    [0, true],
    [1, false],
    [0, true],
  ]);
});

test("nothing is loaded if the node does not check the names", async (t) => {
  const secrets = [{ namespace: "a", key: "UNCHECKED", value: "" }];
  const client = connect(t, [await node(t, json({ secrets }))]);
  await assert.rejects(client.loadEnvironment("a"), /too old/);
  assert.equal(process.env.UNCHECKED, undefined);
});

test("a watch outlasts an outage that a proxy reports", async (t) => {
  const first = json({ changes: [], cursor: "c" });
  const changed = json({ changes: [{ key: "K", version: 2 }], cursor: "d" });
  const recovers = performance.now() + 1500; // The outage is longer than a call.
  const proxy: mock.Handler = (...request) =>
    (performance.now() < recovers ? mock.fromProxy(502) : changed)(...request);
  const server = await node(t, inTurn(first, proxy));
  const client = connect(t, [server], { token: tokenOf("a"), timeoutMs: 1000 });
  const watch = client.watchEnvironment("a");
  await watch.next();
  assert.equal((await watch.next()).value?.changes[0]?.key, "K");
});

test("a token in the place of a file is not in the error", (t) => {
  for (const start of ["dsv.0123456789abcdef.", "dsv.p.", "eyJh.eyJi."]) {
    assert.throws(
      () => connect(t, [{ address: "n1" }], { tokenFile: `${start}hidden` }),
      (error) => error instanceof InvalidError && !inspect(error).includes("hidden"),
    );
  }
});
