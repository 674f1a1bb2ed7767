// install.sh runs this beside the installed package, against the cluster of dsvctl's variables.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, ConflictError, NotFoundError, PreconditionError } from "dsvault";

const vault = new Client();
const newNamespace = () => `demo/node-${randomUUID()}`;

test("require gives the same classes", () => {
  assert.equal(createRequire(import.meta.url)("dsvault").Client, Client);
});

test("secrets have versions and conditions", async () => {
  const ns = newNamespace();
  await vault.create(ns, "K", "", { labels: { team: "a" }, ttlSeconds: 600 });
  await assert.rejects(vault.create(ns, "K", "again"), ConflictError);
  await assert.rejects(vault.update(ns, "K", "late", { ifVersion: 2 }), PreconditionError);
  await vault.update(ns, "K", Uint8Array.of(0, 255), { ifVersion: 1 });
  assert.deepEqual((await vault.get(ns, "K")).value.revealBytes(), Uint8Array.of(0, 255));
  assert.equal((await vault.get(ns, "K", { version: 1 })).value.reveal(), "");
  assert.equal((await vault.versions(ns, "K")).length, 2);
  const writes = [
    { op: "put", key: "L", value: "l" },
    { op: "delete", key: "K", ifVersion: 1 },
  ];
  await assert.rejects(vault.batch(ns, writes), { kind: "precondition", index: 2 });
  await vault.batch(ns, writes.slice(0, 1));
  const labelled = vault.list(ns, { labels: { team: "a" } });
  assert.deepEqual(await Array.fromAsync(labelled, (name) => name.key), ["K"]);
  await vault.delete(ns, "K");
  await assert.rejects(vault.get(ns, "K"), NotFoundError);
});

test("names are plain text", async () => {
  const ns = `${newNamespace()}/ann@example.com/secrets`;
  const keys = [".env", "100%", "a b?#", "a%40b", "a@b", "__proto__", "ключ🔑"].sort();
  await vault.batch(
    ns,
    keys.map((key) => ({ op: "create", key, value: key })),
  );
  const listed = (options) => Array.fromAsync(vault.list(ns, options), (name) => name.key);
  assert.deepEqual((await listed({ pageSize: 2 })).sort(), keys);
  assert.deepEqual(await listed({ prefix: "a@" }), ["a@b"]);
  assert.deepEqual(Object.keys(await vault.environment(ns)).sort(), keys);
  assert.deepEqual(
    (await vault.getMany(ns, keys)).map((found) => found.value.reveal()),
    keys,
  );
  for (const key of keys) {
    const found = await vault.get(ns, key);
    assert.deepEqual([found.namespace, found.key, found.value.reveal()], [ns, key, key]);
  }
});

test("a watch reports a change", async () => {
  const ns = newNamespace();
  const watch = vault.watch(ns);
  assert.equal((await watch.next()).value.reset, true);
  await vault.put(ns, "a@b", "v");
  assert.equal((await watch.next()).value.changes[0].key, "a@b");
});

test("an environment is loaded wholly or not at all", async () => {
  const [base, ns] = [newNamespace(), newNamespace()];
  await assert.rejects(vault.loadEnvironment(ns), NotFoundError);
  await vault.put(base, "LOADED_A", "a");
  await vault.put(ns, "LOADED_B", "b");
  await vault.put(ns, "PERL5OPT", "-w");
  const inherits = [base];
  process.env.LOADED_B = "mine";
  await assert.rejects(vault.loadEnvironment(ns, { inherits }), /PERL5OPT can make programs run/);
  await assert.rejects(vault.loadEnvironment(ns, { keys: ["LOADED_A"] }), NotFoundError);
  assert.equal(process.env.LOADED_A, undefined);
  const keys = ["LOADED_A", "LOADED_B"];
  assert.deepEqual(await vault.loadEnvironment(ns, { inherits, keys }), ["LOADED_A"]);
  await vault.loadEnvironment(ns, { allow: ["PERL5OPT"], override: true });
  assert.deepEqual([process.env.LOADED_B, process.env.PERL5OPT], ["b", "-w"]);
  await vault.put(base, "LOADED_NUL", "a\0b");
  await assert.rejects(vault.loadEnvironment(base), /LOADED_NUL is binary/);
});

test("the Express example follows its key", { timeout: 30_000 }, async (t) => {
  await vault.put("demo/express", "SIGNING_KEY", "first");
  const env = { ...process.env, PORT: "0" };
  const service = spawn(process.execPath, ["express.js"], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => service.kill());
  const [url] = String(await once(service.stdout, "data")).split("\n");
  const signature = async () => (await fetch(`${url}/signature/hello`)).text();
  const signedWith = (key) => createHmac("sha256", key).update("hello").digest("hex");
  assert.equal(await signature(), signedWith("first"));
  await vault.put("demo/express", "SIGNING_KEY", "second");
  while ((await signature()) !== signedWith("second")) {
    await sleep(50, undefined, { signal: t.signal });
  }
});
