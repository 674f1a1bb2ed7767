// Reading and editing in the list of a namespace.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  answer,
  api,
  button,
  click,
  ctl,
  get,
  inDays,
  inspect,
  nodes,
  put,
  row,
  see,
  settled,
  signedIn,
  type,
  valueReads,
  visit,
} from "./harness.mjs";

async function edit(page, key, text) {
  await click(page, `Edit ${key}`);
  await type(page, `Value of ${key}`, text);
}

async function add(page, key, text) {
  await click(page, "Add row");
  await type(page, "New key", key);
  await type(page, "New value", text);
}

async function save(page, changes) {
  await click(page, "Review and save");
  await click(page, `Save ${changes}`);
  await see(page, `Saved ${changes}`);
  await settled(page);
}

test("the list reveals and copies on request, and saves several changes at once", async (t) => {
  const ns = "list/dev";
  const expires = inDays(60);
  await put(ns, { API_KEY: "sk_test_51\n", OLD_FLAG: "1", keystore: Buffer.from([0, 255]) });
  await put(ns, { "app.ini": "a=1\r\nb=2\r\n" }, { expires, due: inDays(5), metadata: { labels: { owner: "web" } } });
  await put(ns, { database: '{"host":"db1","id":12345678901234567890}' }, { json: true });
  await put(ns, { LEASE: "one" }, { metadata: { ttl_seconds: 3600, cas_required: true } });
  const page = await signedIn(t, "import");
  const reads = valueReads(page);
  await page.clock.install();
  await visit(page, `secrets?namespace=${ns}`);
  await see(page, /^6 secrets$/);
  assert.deepEqual(reads, []);
  await click(page, "Copy API_KEY");
  await see(page, "Copied.");
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "sk_test_51\n");
  assert.doesNotMatch(await page.content(), /sk_test/);
  await click(page, "Reveal API_KEY");
  await see(row(page, "sk_test_51"), "Ends with a newline");
  assert.equal(reads.length, 2);
  await click(page, "Reveal all");
  await see(page, "2 bytes of binary data");
  await inspect(page, "list-revealed");
  await page.clock.fastForward(31_000);
  assert.doesNotMatch(await page.content(), /sk_test|db1/);

  await click(page, "Edit API_KEY"); // Opening a row is no change.
  await edit(page, "app.ini", "a=1\nb=3\n");
  await edit(page, "LEASE", "two");
  await click(page, "Edit database");
  await page.getByLabel("Field value").first().fill("db2");
  await click(page, "Edit keystore");
  await page.getByLabel("File").setInputFiles({ name: "k", mimeType: "text/plain", buffer: Buffer.from([0, 254]) });
  await click(page, "Delete OLD_FLAG");
  await add(page, "SESSION_KEY", "");
  await button(page, "Generate").first().click();
  await page.getByLabel("Kind of random value").selectOption("Hex");
  await type(page, "Length", "40");
  await see(page, "6 unsaved changes");
  await inspect(page, "list-editing");
  await page.getByLabel("New value").press("Enter");
  await see(row(page.getByRole("dialog"), "app.ini"), /keeps the expiry.*Drops the due date/);
  await see(page, "Fields that change: host.");
  await inspect(page, "list-review", false);
  await page.keyboard.press("Enter");
  await see(row(page, "LEASE"), "v2");

  const keys = ["app.ini", "LEASE", "database", "keystore", "SESSION_KEY"];
  const stored = await Promise.all(keys.map((key) => get(ns, key)));
  const [ini, lease, database, keystore, session] = stored;
  assert.equal(new Set(stored.map((secret) => secret.valid_from)).size, 1);
  assert.deepEqual(
    [ini.text, ini.labels, Date.parse(ini.expires)],
    ["a=1\r\nb=3\r\n", { owner: "web" }, Date.parse(expires)],
  );
  assert.equal(Date.parse(lease.expires) - Date.parse(lease.valid_from), 3_600_000);
  assert.deepEqual([database.text, database.json], ['{"host":"db2","id":12345678901234567890}', true]);
  assert.equal(keystore.value, "AP4=");
  assert.match(session.text, /^[0-9a-f]{40}$/);
  assert.equal((await get(ns, "API_KEY")).version, 1);
  assert.equal(await get(ns, "OLD_FLAG"), null);
});

test("a concurrent change stops the whole save, and a rotated password survives the edit of another field", async (t) => {
  const ns = "list/busy";
  await put(ns, { CALM: "old", GONE: "old" });
  await put(
    ns,
    { DB: '{"host":"a","password":"one"}' },
    { json: true, metadata: { labels: { "renewed-by": "dsvctl-rotate" } } },
  );
  const page = await signedIn(t, `secrets?namespace=${ns}`);
  await edit(page, "CALM", "mine");
  await edit(page, "GONE", "mine");
  await add(page, "TAKEN", "mine");
  await click(page, "Edit DB");
  await see(page, "dsvctl-rotate renews this secret");
  await page.getByLabel("Field value").first().fill("b");
  await click(page, "Review and save");
  await button(page, "Save 4 changes").waitFor();
  await put(ns, { DB: '{"host":"a","password":"two"}', TAKEN: "{}" }, { json: true });
  ctl(`secret delete ${ns}:GONE`);
  await click(page, "Save 4 changes");
  await see(page, "Nothing was stored");
  assert.equal((await get(ns, "CALM")).text, "old");
  await inspect(page, "list-conflict");
  await click(row(page, "exists already"), "Drop my change");
  await row(page, "exists already").waitFor({ state: "detached" });
  await click(row(page, "was deleted"), "Keep my change");
  await click(page, "Save 3 changes");
  await see(page, "Saved 3 changes");
  for (const [key, text] of Object.entries({
    CALM: "mine",
    GONE: "mine",
    TAKEN: "{}",
    DB: '{"host":"b","password":"two"}',
  }))
    assert.equal((await get(ns, key)).text, text);
});

test("unsaved changes outlast a filter, another page and the session, and go only when the person agrees", async (t) => {
  await put("list/kept", { ONE: "old", TWO: "old" });
  const own = ctl("token create --name drafter --prefix list --verb read,list,update,create");
  const page = await signedIn(t, "secrets?namespace=list/kept", own);
  await edit(page, "ONE", "drafted");
  await type(page, "Filter", "TWO");
  assert.equal(await page.getByLabel("Value of ONE").inputValue(), "drafted");
  assert.equal(await answer(page, "dismiss", () => page.evaluate(() => location.reload())), "beforeunload");
  await answer(page, "dismiss", () => click(page, "Sign out"));
  await visit(page, "secret?namespace=list/kept&key=TWO");
  await click(page, "Edit");
  await type(page.getByRole("dialog"), "Value", "typed");
  await answer(page, "dismiss", () => page.keyboard.press("Escape"));
  await answer(page, "dismiss", () => page.evaluate(() => history.back()));
  await answer(page, "dismiss", () => click(page, "Cancel"));
  await answer(page, "accept", () => click(page, "Cancel"));
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([sessionStorage, localStorage])), /drafted/);

  async function signInAgain(as) {
    const child = await page.evaluate(() => sessionStorage["dsv.session"]);
    await api.post(`${nodes[0]}/v1/token/revoke`, { headers: { Authorization: `Bearer ${child}` } });
    await visit(page, "expiring");
    await see(page, "Your unsaved changes stay");
    await type(page, "Token", as);
    await click(page, "Sign in");
    await button(page, "Sign out").waitFor();
  }
  await signInAgain(own);
  await page.getByRole("alert").getByRole("link", { name: "list/kept" }).click();
  await save(page, "1 change");
  assert.equal((await get("list/kept", "ONE")).text, "drafted");

  await edit(page, "TWO", "unwanted");
  await answer(page, "accept", () => click(page, "Discard"));
  await button(page, "Review and save").waitFor({ state: "hidden" });
});

test("the list follows narrow rights on a phone, and names the rows that cannot be saved", async (t) => {
  const ns = "list/narrow";
  await put(ns, { BLIND: "old", SEEN: "old" }, { expires: inDays(200) });
  ctl(`role create blind --rule ${ns}=list --rule ${ns}:BLIND=update --rule ${ns}:SEEN=read --rule ${ns}:NEW*=create`);
  const page = await signedIn(t, `secrets?namespace=${ns}`, ctl("token create --name blind --role blind"));
  await page.setViewportSize({ width: 375, height: 800 });
  await page.emulateMedia({ colorScheme: "dark" });
  await edit(page, "BLIND", "new");
  assert.equal(await button(page, /^Delete|Edit SEEN/).count(), 0);
  await add(page, "OTHER", "v");
  await add(page, "NEW", "");
  await add(page, "NEW", "v");
  await click(page, "Review and save");
  for (const error of ["You may not create", "The value is empty", "Another row"]) await see(page, error);
  assert.ok(await button(page, "Save 1 change").isDisabled());
  await inspect(page, "list-phone");
  await click(page, "Back");
  for (let i = 0; i < 3; i++) await button(page, "Undo the new row").first().click();
  await click(page, "Review and save");
  await see(page, /which you have not seen, with all its fields.*does not keep the expiry/);
  await click(page, "Save 1 change");
  await see(page, "Saved 1 change");
  assert.equal((await get(ns, "BLIND")).text, "new");
});

test("a save that does not fit one transaction says so", async (t) => {
  const keys = ["A", "B", "C", "D", "E"];
  await put("list/heavy", Object.fromEntries(keys.map((key) => [key, "\0"])));
  const page = await signedIn(t, "secrets?namespace=list/heavy");
  for (const [i, key] of keys.entries()) {
    await click(page, `Edit ${key}`);
    await page
      .getByLabel("File")
      .nth(i)
      .setInputFiles({ name: key, mimeType: "text/plain", buffer: Buffer.alloc(840_000) });
  }
  await click(page, "Review and save");
  await see(page, "This takes 2 transactions");
});

test("pasted .env lines become rows, and replace no secret unasked", async (t) => {
  await put("list/pasted", { OLD: "old" });
  const page = await signedIn(t, "secrets?namespace=list/pasted");
  async function paste(text) {
    await page.evaluate((text) => navigator.clipboard.writeText(text), text);
    await page.getByLabel("New key").press("ControlOrMeta+v");
  }
  await click(page, "Edit OLD");
  await settled(page);
  await click(page, "Add row");
  await paste("A=a$b");
  await see(page, "Line 1");
  await paste(Array.from({ length: 257 }, (_, i) => `KEY_${i}=v\n`).join(""));
  await see(page, "up to 256 lines");
  await paste("NEW='a$b'\r\nOLD=pasted\r\n");
  await see(page, "2 unsaved changes");
  await click(page, "Review and save");
  await click(row(page, "exists already"), "Keep my change");
  await click(page, "Save 2 changes");
  await see(page, "Saved 2 changes");
  assert.equal((await get("list/pasted", "NEW")).text, "a$b");
  assert.equal((await get("list/pasted", "OLD")).text, "pasted");
});
