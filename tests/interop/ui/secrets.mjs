import assert from "node:assert/strict";
import { test } from "node:test";
import { card, click, get, inspect, put, row, see, settled, signedIn, type, valueReads, visit } from "./harness.mjs";

test("edit by fields, conflict, roll back, delete and undelete", async (t) => {
  const first = '{"password":"one","id":12345678901234567890,"pem":"a\\r\\nb"}';
  const expires = new Date(Date.now() + 90 * 86_400_000).toISOString();
  await put("shop/prod", { database: first }, { json: true, expires, metadata: { labels: { owner: "shop" } } });
  const current = () => get("shop/prod", "database");
  const page = await signedIn(t, "secret?namespace=shop/prod&key=database");
  const dialog = page.getByRole("dialog");

  await click(page, "Edit");
  await page.getByLabel("Field value").first().fill("mine");
  await put("shop/prod", { database: "theirs" });
  await click(page, "Save");
  await see(dialog, "changed by somebody else");
  await inspect(page, "conflict", false);
  assert.equal((await current()).text, "theirs");
  await click(page, "Keep my change");
  await see(page, "Replaces version 2");
  await click(page, "Save 1 change");
  await see(page, "Stored version 3");
  const edited = await current();
  assert.deepEqual([edited.text, edited.json, edited.labels], [first.replace("one", "mine"), true, { owner: "shop" }]);
  assert.ok(!edited.expires, "The expiry was removed by the other write, and not edited.");

  await click(row(page, "v1"), "Roll back");
  await click(dialog, "Roll back");
  await see(page, "Stored version 4");
  await click(page, "Delete");
  await inspect(page, "delete", false);
  await click(dialog, "Delete");
  await see(page, "This secret is deleted");
  assert.equal(await current(), null);
  await click(page, "Undelete");
  await click(page, "Reveal");
  assert.equal((await current()).text, first);
  await see(page, "12345678901234567890");
  await see(card(page, "Readers"), "everyday");
  await inspect(page, "secret");
  assert.equal(await page.locator(".track span").count(), 5);
  assert.equal(await card(page, "Shards").locator(".machine").count(), 5);
  await click(row(page, "v2"), "View");
  await see(dialog, "theirs");
  await inspect(page, "version", false);
});

test("a pointer into another vault is refused as a value", async (t) => {
  await put("pointers", { DB: "real" });
  const page = await signedIn(t, "secret?namespace=pointers&key=DB");
  await click(page, "Edit");
  await type(page, "Value", "op://shop/db/password");
  await click(page, "Save");
  await see(page.getByRole("dialog"), "is only a reference into 1Password");
  assert.equal((await get("pointers", "DB")).text, "real");
});

test("a value is fetched on request, and hides itself", async (t) => {
  await put("billing", { PIN: "for-your-eyes" });
  const page = await signedIn(t, "access");
  const reads = valueReads(page);
  await page.clock.install();
  await visit(page, "secrets?namespace=billing");
  await page.getByRole("link", { name: "PIN" }).click();
  await see(page, "No reads on record");
  assert.deepEqual(reads, []);
  await click(page, "Reveal");
  await see(page, "for-your-eyes");
  await see(card(page, "Readers"), "everyday");
  await page.clock.fastForward(31_000);
  await click(page, "Copy value");
  await see(page, "Copied.");
  assert.doesNotMatch(await page.content(), /for-your-eyes/);
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "for-your-eyes");
});

test("a secret's page shows who is behind", async (t) => {
  await put("billing", { OUTDATED: "first" });
  await get("billing", "OUTDATED");
  await put("billing", { OUTDATED: "second" });
  const page = await signedIn(t, "secret?namespace=billing&key=OUTDATED");
  const behind = card(page, "Who is behind");
  await see(row(behind, "everyday"), "1");
  await inspect(page, "behind");
  await click(page, "Reveal");
  await see(behind, "the audit log cannot rule it out");
  await see(behind, "cannot be told apart: everyday");
});

test("a binary file is stored whole, and survives a change of labels", async (t) => {
  const buffer = Buffer.from([0, 255, 13, 10, 128]);
  const page = await signedIn(t, "secret?namespace=billing&key=keystore");
  await click(page, "Create it");
  await click(page, "File");
  await page.getByLabel("File").setInputFiles({ name: "k", mimeType: "application/octet-stream", buffer });
  await click(page, "Create");
  await click(page, "Edit");
  await click(page, "Add label");
  await type(page, "Label name", "tier");
  await type(page, "Label value", "1");
  await click(page, "Save");
  await see(page, "tier=1");
  assert.equal((await get("billing", "keystore")).value, buffer.toString("base64"));
});

test("a .env file is stored whole or not at all, and namespaces are compared", async (t) => {
  await put("shop/staging", { SMTP_HOST: "mail", API_KEY: "old" });
  await put("shop/prod", { SMTP_HOST: "mail", API_KEY: "live-key" });
  const page = await signedIn(t, "import?namespace=shop/staging");
  await type(page, "Content", "A=1\nB=a#b");
  await click(page, "Preview");
  await see(page, "Line 2: B");
  await type(page, "Content", "DB=op://shop/db/password");
  await click(page, "Preview");
  await see(page, "Line 1: DB is only a reference into 1Password");
  await type(page, "Content", "SMTP_HOST=mail\nSESSION_KEY='a$b#c'\nAPI_KEY=newer\nUNUSED=\n");
  await click(page, "Preview");
  for (const [key, effect] of Object.entries({ SMTP: "same", SESSION: "new", API: "changed" }))
    await see(row(page, key), effect);
  await see(page, "left out: UNUSED");
  await inspect(page, "import");
  await put("shop/staging", { API_KEY: "faster" });
  await click(page, "Save 2 changes");
  await see(page, "API_KEY was changed by somebody else");
  assert.equal(await get("shop/staging", "SESSION_KEY"), null);
  await click(page, "Keep my change");
  await see(page, "Replaces version 2");
  await click(page, "Save 2 changes");
  await see(page, "3 secrets");
  assert.equal((await get("shop/staging", "SESSION_KEY")).text, "a$b#c");

  await page.locator("main").getByRole("link", { name: "Compare" }).click();
  await click(page, "Read and compare values");
  for (const [key, result] of Object.entries({ SMTP: "shared", SESSION: "missing", API: "different" }))
    await see(row(page, key), result);
  assert.doesNotMatch(await page.content(), /live-key/);
});

test("hostile names, labels and values stay text", async (t) => {
  const hostile = `"'><img src=x onerror=alert(1)>?a=b&c#+é`;
  const typed = hostile.replaceAll("=", "%3D");
  const page = await signedIn(t, "secrets");
  async function staysText() {
    await settled(page);
    await see(page.locator("main"), hostile);
    assert.equal(await page.locator("main img").count(), 0);
  }
  await click(page, "New secret");
  await type(page, "Namespace", `__proto__/${typed}`);
  await type(page, "Key", `.${typed}\u202e`);
  await click(page, "Fields");
  await click(page, "Add label");
  for (const label of ["Field name", "Field value", "Label name", "Label value"]) await type(page, label, hostile);
  await click(page, "Create");
  await click(page, "Reveal");
  assert.equal(await page.textContent("pre"), hostile);
  assert.equal(await page.textContent("h1"), `.${hostile}%E2%80%AE`);
  await staysText();
  await page.getByRole("link", { name: "All events" }).click();
  await see(row(page, "create"), hostile);
  await staysText();
  await visit(page, "secrets");
  await type(page, "Search everywhere", "ONERROR");
  await page.keyboard.press("Enter");
  await see(page, /^1 secret$/);
  await staysText();
});
