// After a leak: who the caller is, and when a secret counts as replaced.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  api,
  card,
  click,
  ctl,
  env,
  inDays,
  inspect,
  nodes,
  open,
  project,
  put,
  readAs,
  row,
  see,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

const operatorKey = join(env.DSV_TEST_CLUSTER_FILE, "../../operator-1.key");

const idOf = (token) => /dsv\.(\w+)/.exec(token)[1];

async function lookUp(page, text) {
  await type(page, "Caller", text);
  await click(page, "Show reads");
}

test("a token that has read nothing must be revoked, and an admin token shows what it has made", async (t) => {
  const idle = ctl("token create --name idle --prefix nothing --verb read");
  const admin = ctl("token create chief --verb admin --prefix / --admin-token-file", operatorKey);
  const file = `${project(t).cwd}/admin.token`;
  writeFileSync(file, admin, { mode: 0o600 });
  ctl("token create --name backdoor --prefix nothing --verb read --admin-token-file", file);
  const page = await signedIn(t, "exposed");
  await lookUp(page, idle);
  await see(card(page, "End its access first"), `dsvctl token revoke ${idOf(idle)}`);
  await lookUp(page, admin);
  await see(card(page, "End its access first"), `dsvctl token revoke ${idOf(admin)}`);
  await see(card(page, "What it has made"), "backdoor");
  await inspect(page, "exposed-admin");

  const narrow = await signedIn(t, "exposed", ctl("token create --name clerk --prefix nothing --verb audit"));
  await lookUp(narrow, idle);
  await see(card(narrow, "End its access first"), "It may still work");
  await see(narrow, "What it has read or written is not known");
});

test("a secret needs a new value until no part of it is the leaked one", async (t) => {
  const fields = (password, host) => JSON.stringify({ password, host });
  await put("spill", { DATED: "same", FIELDS: fields("hunter2", "a"), FRESH: "old" });
  await readAs(ctl("token create --name spiller --prefix spill --verb read"), "spill", "DATED", "FIELDS", "FRESH");
  await put("spill", { DATED: "same" }, { expires: inDays(9), force: true });
  await put("spill", { FIELDS: fields("hunter2", "b"), FRESH: "new" });

  const relayed = await open(t, await startRelay(t).nextLink());
  await see(relayed, "Sign out");
  await visit(relayed, "exposed?caller=spiller");
  for (const page of [relayed, await signedIn(t, "exposed?caller=spiller")]) {
    const open = card(page, "Needs a new value");
    await see(row(open, "spill:FRESH"), "not compared");
    await click(page, "Read and compare values");
    await see(row(card(page, "Replaced in DSV"), "spill:FRESH"), "replaced by v2");
    await see(row(open, "spill:DATED"), "v2 has the same value");
    await see(row(open, "spill:FIELDS"), "v2 has the same password");
  }
  const { behind } = await (await api.get(`${nodes[0]}/v1/audit/readers?namespace=spill&key=FRESH`)).json();
  assert.deepEqual(
    behind.map((reader) => reader.caller_name),
    ["spiller"],
    "a comparison makes nobody a user",
  );
  const { events } = await (await api.get(`${nodes[0]}/v1/audit/events?operation=audit&caller=everyday`)).json();
  assert.ok(events.some(({ detail, gateway }) => gateway === "n1" && detail === "reads spiller"));
});

test("two tokens of one name are told apart", async (t) => {
  await put("twins", { FIRST: "1", SECOND: "2" });
  const first = ctl("token create --name twin --prefix twins --verb read");
  await readAs(first, "twins", "FIRST");
  ctl("token revoke twin");
  const second = ctl("token create --name twin --prefix twins --verb read");
  await readAs(second, "twins", "SECOND");
  const page = await signedIn(t, "exposed?caller=twin");
  await see(page, "2 tokens have had this name");
  const secretsOf = (token) =>
    card(page, `Needs a new value (token:${idOf(token)})`)
      .getByRole("link")
      .allTextContents();
  assert.deepEqual([await secretsOf(first), await secretsOf(second)], [["twins:FIRST"], ["twins:SECOND"]]);
  await see(card(page, `Its access has ended (token:${idOf(first)})`), "revoked");
  await inspect(page, "exposed-twins");
  await visit(page, "audit?caller=twin");
  await see(page, "2 tokens have had this name");
  await see(row(page, "twins:FIRST"), idOf(first));
});
