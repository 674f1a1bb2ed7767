// Logs in with $JWT, and takes a secret through its life. The module example is the guide's program.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { client } from "./example.mjs";

const types = readFileSync("dsv.d.ts", "utf8");
for (const [, id] of readFileSync("openapi.json", "utf8").matchAll(/"operationId": *"(\w+)"/g)) {
  assert.ok(types.includes(`operations["${id}"]`), id);
}

async function checked<T>(call: Promise<{ data?: T; error?: unknown }>): Promise<T> {
  const { data, error } = await call;
  assert.ok(data, JSON.stringify(error));
  return data;
}

const session = await checked(client.POST("/v1/login", { body: { jwt: process.env.JWT! }, headers: { Authorization: null } }));
client.use({ onRequest: ({ request }) => request.headers.set("Authorization", `Bearer ${session.token}`) });

const secret = "/v1/ns/{ns}/secrets/{key}";
const params = { path: { ns: "generated/typescript", key: "K" } };
const value = async () => Buffer.from((await checked(client.GET(secret, { params }))).value, "base64").toString();

const start = await client.GET("/v1/ns/{ns}/watch", { params });
assert.deepEqual(start.data?.changes, []);
await checked(client.POST(secret, { params, body: { text: "pässword" } }));
assert.equal(await value(), "pässword");
const query = { from: start.response.headers.get("DSV-Position")! };
const { changes } = await checked(client.GET("/v1/ns/{ns}/watch", { params: { ...params, query } }));
assert.deepEqual(changes.map((change) => [change.key, change.version]), [["K", 1]]);

await checked(client.PUT(secret, { params, body: { value: "bmV3", if_version: 1 } }));
assert.equal(await value(), "new");

const writes = ["A", "B"].map((key) => ({ op: "create" as const, key, text: key }));
await checked(client.POST("/v1/ns/{ns}/batch", { params, body: { operations: writes } }));
const reads = ["A", "B"].map((key) => ({ op: "get" as const, key }));
const { results } = await checked(client.POST("/v1/ns/{ns}/batch", { params, body: { operations: reads } }));
assert.deepEqual(results.map((found) => "value" in found && found.value), ["QQ==", "Qg=="]);

assert.equal((await client.DELETE(secret, { params })).response.status, 204);
assert.equal((await client.GET(secret, { params })).error?.code, "not_found");
const { names } = await checked(client.GET("/v1/ns/{ns}/secrets", { params }));
assert.deepEqual(names.map((name) => name.key), ["A", "B"]);
