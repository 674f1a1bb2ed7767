import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, InvalidError } from "../src/index.ts";
import {
  connect,
  directory,
  found,
  type Handler,
  json,
  listen,
  node,
  problem,
  tokenOf,
} from "./mock.ts";

const part = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
const jwtFor = (aud: string) =>
  `${part({ alg: "ES256" })}.${part({ iss: "ci", aud })}.c2lnbmF0dXJl`;

function accepting(valid: () => string): Handler {
  return (response, request) => {
    const isValid = request.headers.authorization === `Bearer ${valid()}`;
    (isValid ? found() : problem(401, "unauthenticated"))(response, request);
  };
}

/** Starts a node that accepts only the token of its latest login. */
async function loginNode(t: TestContext) {
  const state = { logins: [] as unknown[], token: "" };
  const started = await node(t, (response, request) => {
    if (request.url.startsWith("/v1/login/mode")) {
      return json({ end_to_end: request.url.includes("assigned") })(response, request);
    }
    if (request.url !== "/v1/login") {
      return accepting(() => state.token)(response, request);
    }
    state.token = tokenOf(String(state.logins.push(JSON.parse(request.body))));
    json({ token: state.token, ttl_seconds: 60 })(response, request);
  });
  return Object.assign(state, started);
}

function setVariables(t: TestContext, variables: Record<string, string>): void {
  Object.assign(process.env, variables);
  t.after(() =>
    Object.keys(variables).forEach((name) => Reflect.deleteProperty(process.env, name)),
  );
}

test("a token file is followed, however it is saved", async (t) => {
  const tokenFile = join(directory, "token");
  let valid = tokenOf("a");
  writeFileSync(tokenFile, `\ufeff${valid}\r\n`);
  const client = connect(
    t,
    [
      await node(
        t,
        accepting(() => valid),
      ),
    ],
    { tokenFile },
  );
  await client.get("a", "K");
  valid = tokenOf("b");
  writeFileSync(tokenFile, `\ufeff${valid}\r\n`, "utf16le");
  await client.get("a", "K");
  writeFileSync(tokenFile, tokenOf("c", 100)); // This is the first part of a longer token.
  await sleep(1100);
  await client.get("a", "K");
  valid = tokenOf("c", 200);
  await assert.rejects(client.get("a", "K"), { kind: "unauthenticated" });
  writeFileSync(tokenFile, valid);
  await client.get("a", "K");
});

test("calls share a login, and log in again after a refusal or an expiry", async (t) => {
  const server = await loginNode(t);
  const file = join(directory, "jwt");
  writeFileSync(file, `${jwtFor("dsv")}\n`);
  setVariables(t, { DSV_JWT_FILE: file, DSV_BINDING: "k8s/web" });
  const client = connect(t, [server], {});
  const readAll = () => Promise.all([1, 2, 3].map(() => client.get("a", "K")));
  await readAll();
  assert.deepEqual(server.logins, [{ issuer: "k8s", binding: "web", jwt: jwtFor("dsv") }]);
  server.token = "revoked";
  await readAll();
  assert.equal(server.logins.length, 2);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 61_000 });
  await readAll();
  assert.equal(server.logins.length, 3);
});

test("a GitHub job asks its runner for a JWT", async (t) => {
  const asked: unknown[] = [];
  const runner = createServer((request, response) => {
    response.statusCode =
      asked.push([request.url, request.headers.authorization]) === 1 ? 503 : 200;
    response.end(JSON.stringify({ value: jwtFor("mine") }));
  });
  setVariables(t, {
    ACTIONS_ID_TOKEN_REQUEST_URL: `http://${await listen(t, runner)}/?v=1`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: "job",
    DSV_AUDIENCE: "mine",
  });
  await connect(t, [await loginNode(t)], {}).get("a", "K");
  assert.deepEqual(asked[1], ["/?v=1&audience=mine", "Bearer job"]);
});

test("no node gets an end-to-end JWT, or a text that is no JWT", async (t) => {
  const server = await loginNode(t);
  for (const text of [jwtFor("dsv-e2e"), jwtFor("assigned"), "a private key"]) {
    await assert.rejects(
      connect(t, [server], { jwt: () => text }).get("a", "K"),
      /end-to-end|not a signed JWT/,
    );
  }
  assert.deepEqual(server.logins, []);
});

test("wrong settings are refused at once", (t) => {
  const good = { addresses: ["127.0.0.1:1"], token: tokenOf("a") };
  for (const bad of [
    { addresses: [] },
    { addresses: ["http://127.0.0.1:1"] },
    { addresses: ["https://user@127.0.0.1:1"] },
    { token: undefined },
    { token: `admin.${good.token}` },
    { token: `e2e.${good.token}` },
    { token: "a private key" },
    { tokenFile: "too" },
    { ca: "no certificate" },
    { caFile: join(directory, "absent") },
    { timeoutMs: NaN },
  ]) {
    assert.throws(() => new Client({ ...good, ...bad }), InvalidError, JSON.stringify(bad));
  }
  setVariables(t, { DSV_FINGERPRINT: "f" });
  assert.throws(() => new Client(good), /end-to-end/);
});
