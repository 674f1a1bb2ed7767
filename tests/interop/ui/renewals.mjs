// The pages that say which secrets need a new value.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import {
  api,
  card,
  click,
  ctl,
  get,
  inDays,
  inspect,
  nodes,
  put,
  row,
  see,
  signedIn,
  type,
  visit,
} from "./harness.mjs";

test("all that expires or is due is listed by urgency, and renewed there", async (t) => {
  await put("dated/a", { LAPSED: '{"pin":"1"}' }, { json: true, ttl_seconds: 1 });
  await put("dated/a", { SOON: "v" }, { expires: inDays(3) });
  await put("dated/b", { LATE: "v" }, { due: inDays(-2) });
  await put("dated/b", { FAR: "v" }, { due: inDays(400) });
  await put("dated/b", { NEVER: "v" });
  while (await get("dated/a", "LAPSED")) await setTimeout(100);
  const page = await signedIn(t, "secrets?namespace=dated/a");
  const listed = () => row(page, "dated/").getByRole("link").allTextContents();
  await see(row(page, "LAPSED"), "expired");
  await visit(page, "expiring");
  await see(row(page, "dated/b:LATE"), "overdue");
  assert.deepEqual(await listed(), ["dated/b:LATE", "dated/a:LAPSED", "dated/a:SOON"]);
  await inspect(page, "expiring");
  await click(row(page, "LAPSED"), "New value");
  await type(page, "Field name", "pin");
  await type(page, "Field value", "2");
  await click(page, "Create");
  await see(page, "Stored version 2");
  assert.equal((await get("dated/a", "LAPSED")).json, true);
  await page.getByRole("link", { name: "All", exact: true }).click();
  await see(page, "dated/b:FAR");
  assert.deepEqual(await listed(), ["dated/b:LATE", "dated/a:SOON", "dated/b:FAR"]);
});

test("a leaked token's reads are listed until they are replaced, and the token is not sent", async (t) => {
  await put("leak", { LIVE: "v", REPLACED: "v", DELETED: "v", UNREAD: "v" });
  const leaked = ctl("token create --name leaky --prefix leak --verb read,audit");
  const narrow = await signedIn(t, "exposed?caller=nobody", leaked);
  await see(narrow, "You may not audit all secrets");
  await see(narrow, "No such caller is known");
  for (const key of ["LIVE", "REPLACED", "DELETED"])
    await api.get(`${nodes[0]}/v1/ns/leak/secrets/${key}`, { headers: { Authorization: `Bearer ${leaked}` } });
  await put("leak", { REPLACED: "w" });
  ctl("secret delete leak:DELETED");

  const page = await signedIn(t, "audit");
  await page.getByRole("link", { name: "After a leak" }).click();
  await see(page, "only its id is sent");
  await type(page, "Caller", await narrow.evaluate(() => sessionStorage["dsv.session"]));
  await click(page, "Show reads");
  await see(page, "was not sent");
  await type(page, "Caller", "sk_live_pasted");
  await click(page, "Show reads");
  await see(page, "dsvctl scan");
  assert.doesNotMatch(page.url(), /sk_live/);
  await type(page, "Caller", leaked);
  await click(page, "Show reads");
  await see(row(card(page, "Needs a new value"), "leak:REPLACED"), "not compared");
  await click(page, "Read and compare values");
  await see(card(page, "Replaced in DSV"), "leak:REPLACED");
  assert.doesNotMatch(page.url(), /dsv\./);
  assert.equal(await page.getByText("may not audit").count(), 0);
  assert.deepEqual(await card(page, "Needs a new value").getByRole("link").allTextContents(), [
    "leak:DELETED",
    "leak:LIVE",
  ]);
  await inspect(page, "exposed");
  ctl((await page.textContent(".command code")).replace("dsvctl ", ""));
  await click(page, "Edit leak:LIVE");
  await click(page, "Generate");
  await click(page, "Save");
  await see(card(page, "Replaced in DSV"), "leak:LIVE");

  ctl("secret undelete leak:DELETED");
  ctl("secret move leak:DELETED RENAMED");
  await page.reload();
  await see(row(card(page, "Needs a new value"), "leak:RENAMED"), "read as leak:DELETED");
  await see(card(page, "Find every copy"), "--compare");
  await see(page, "Its access has ended");
  assert.equal(await page.getByText("token revoke").count(), 0);
});

test("a value that a leaked token has only written needs a new one too", async (t) => {
  const leaked = ctl("token create --name typist --prefix typed --verb create");
  await api.post(`${nodes[0]}/v1/ns/typed/batch`, {
    headers: { Authorization: `Bearer ${leaked}` },
    data: { operations: [{ op: "create", key: "KEY", value: btoa("typed in") }] },
  });
  const page = await signedIn(t, "exposed?caller=typist");
  await see(row(card(page, "Needs a new value"), "typed:KEY"), "written by it");
});
