// A change must not alter more than the person has asked for, or was told.
import assert from "node:assert/strict";
import { test } from "node:test";
import { click, ctl, get, inspect, put, row, see, signedIn, type } from "./harness.mjs";

const expires = new Date(Date.now() + 90 * 86_400_000).toISOString();

test("an edit keeps CRLF, and an expiry goes only in plain sight", async (t) => {
  await put("edits", { ini: "a=1\r\nb=2\r\n" }, { expires });
  const page = await signedIn(t, "secret?namespace=edits&key=ini");
  await click(page, "Edit");
  await type(page.getByRole("dialog"), "Value", "a=1\nb=3\n");
  await click(page, "Save");
  await see(page, "Stored version 2");
  assert.equal((await get("edits", "ini")).text, "a=1\r\nb=3\r\n");

  await click(page, "Edit");
  await type(page, "Expires (optional)", "");
  await click(page, "Save");
  await see(page, "The value is still version 2");
  assert.ok(!(await get("edits", "ini")).expires);

  await click(row(page, "v1"), "Roll back");
  await see(page, "It expires on");
  await inspect(page, "roll-back", false);
  await click(page.getByRole("dialog"), "Roll back");
  await see(page, "Stored version 3");
  assert.equal(Date.parse((await get("edits", "ini")).expires), Date.parse(expires));
});

test("a new value and a rollback restart the time of a limit", async (t) => {
  await put("edits", { limited: "one" }, { metadata: { ttl_seconds: 3600 } });
  const lasts = async () => {
    const { expires, valid_from: from } = await get("edits", "limited");
    return Date.parse(expires) - Date.parse(from);
  };
  const page = await signedIn(t, "secret?namespace=edits&key=limited");
  await click(page, "Edit");
  await see(page, "a fresh expiry");
  await type(page.getByRole("dialog"), "Value", "two");
  await inspect(page, "limited", false);
  await click(page, "Save");
  await see(page, "Stored version 2. It expires on");
  assert.equal(await lasts(), 3_600_000);

  await click(row(page, "v1"), "Roll back");
  await click(page.getByRole("dialog"), "Roll back");
  await see(page, "Stored version 3");
  assert.equal(await lasts(), 3_600_000);
});

test("the rollback of a rotated secret is left to dsvctl", async (t) => {
  await put("edits", { rotated: "ended" }, { metadata: { labels: { "renewed-by": "dsvctl-rotate" } } });
  await put("edits", { rotated: "live" });
  const page = await signedIn(t, "secret?namespace=edits&key=rotated");
  await click(row(page, "v1"), "Roll back");
  await see(page.getByRole("dialog"), "dsvctl secret rollback --version 1 edits:rotated");
  assert.equal((await get("edits", "rotated")).text, "live");
});

test("a due date moves without a version, and goes with its value", async (t) => {
  await put("edits", { reminded: "one" }, { due: expires });
  const page = await signedIn(t, "secret?namespace=edits&key=reminded");
  await click(page, "Edit");
  await type(page, "Due (optional)", "2020-06-15T12:00");
  await click(page, "Save");
  await see(page, "Saved 1 change");
  const moved = await get("edits", "reminded");
  assert.deepEqual([moved.version, moved.due.slice(0, 7)], [1, "2020-06"]);
  await see(page, "years ago");
  await inspect(page, "overdue", false);

  await click(page, "Edit");
  await type(page.getByRole("dialog"), "Value", "two");
  await click(page, "Save");
  await see(page, "It has no due date now");
  assert.ok(!(await get("edits", "reminded")).due);
});

test("a version can be deleted and undeleted", async (t) => {
  await put("edits", { hidden: "one" });
  await put("edits", { hidden: "two" });
  const page = await signedIn(t, "secret?namespace=edits&key=hidden");
  await click(row(page, "v1"), "Delete version");
  await inspect(page, "delete-version", false);
  await click(page.getByRole("dialog"), "Delete version");
  await see(row(page, "v1"), "deleted");
  assert.equal((await get("edits", "hidden")).text, "two");
  await click(row(page, "v1"), "Undelete version");
  await see(row(page, "v1"), "View");
});

test("a secret keeps its fields through a typo and a file", async (t) => {
  await put("edits", { db: '{"a":"1"}' }, { json: true });
  const page = await signedIn(t, "secret?namespace=edits&key=db");
  await click(page, "Edit");
  await page.getByLabel("Field value").press("Enter");
  await see(page, "will be stored with it");
  await inspect(page, "line-end", false);
  await click(page, "Text");
  await type(page.getByRole("dialog"), "Value", '{"a":"2",}');
  await click(page, "Save");
  await see(page, "not a JSON object");
  await click(page, "File");
  await page
    .getByLabel("File")
    .setInputFiles({ name: "db", mimeType: "text/plain", buffer: Buffer.from('{"a":"2"}\n') });
  await click(page, "Save");
  await see(page, "Stored version 2");
  assert.equal((await get("edits", "db")).json, true);
});

test("an import keeps fields and labels, and names what it drops", async (t) => {
  const labels = { team: "edits" };
  await put("edits", { OBJECT: '{"a":1}', WORD: '{"a":1}' }, { json: true, expires, metadata: { labels } });
  const page = await signedIn(t, "import?namespace=edits");
  await type(page, "Content", 'OBJECT={"a":2}\nWORD=b');
  await click(page, "Preview");
  await see(row(page, "WORD"), /Drops its expiry.*Drops its fields/);
  await click(page, "Save 2 changes");
  await see(page, "Saved 2 changes");
  const stored = await get("edits", "OBJECT");
  assert.deepEqual([stored.text, stored.json, stored.labels], ['{"a":2}', true, labels]);
});

test("a change of labels makes no version", async (t) => {
  await put("edits", { labeled: "v" }, { expires, metadata: { labels: { tier: "1" } } });
  const page = await signedIn(t, "secret?namespace=edits&key=labeled");
  await click(page, "Edit");
  await type(page, "Label value", "2");
  await click(page, "Save");
  await see(page, "tier=2");
  assert.equal((await get("edits", "labeled")).version, 1);
});

test("a time is typed as for a flag, and the filter takes a selector", async (t) => {
  await put("typed", { WEB: "v" }, { metadata: { labels: { owner: "shop", tier: "1" } } });
  await put("typed", { OTHER: "v" });
  const page = await signedIn(t, "secrets?namespace=typed");
  await see(page, "2 secrets");
  await type(page, "Filter", "owner=shop,tier notin (2,3)");
  await see(page, "1 secret");
  await page.getByRole("link", { name: "WEB" }).click();
  await click(page, "Edit");
  await type(page, "Expires (optional)", "01/02/2040");
  await click(page, "Save");
  await see(page, "must begin with the year");
  await type(page, "Expires (optional)", "Jan  2 03:04:05 2040 GMT");
  await type(page, "Due (optional)", "2 weeks");
  await inspect(page, "typed-time", false);
  await click(page, "Save");
  await see(page, "The value is still version 1");
  assert.equal(Date.parse((await get("typed", "WEB")).expires), Date.parse("2040-01-02T03:04:05Z"));
});

test("a delete does not hit a secret that was moved to the name", async (t) => {
  await put("swapped", { KEY: "first", OTHER: "theirs" });
  const page = await signedIn(t, "secret?namespace=swapped&key=KEY");
  await click(page, "Delete");
  await page.getByRole("dialog").waitFor();
  ctl("secret purge swapped:KEY --yes");
  ctl("secret move swapped:OTHER KEY --yes");
  await page.getByRole("dialog").getByRole("button", { name: "Delete", exact: true }).click();
  await see(page, "changed by somebody else");
  assert.equal((await get("swapped", "KEY")).text, "theirs");
  await see(await signedIn(t, "secret?namespace=swapped&key=OTHER"), "It was moved to swapped:KEY");
});

test("an edit does not replace a secret that was purged and created again", async (t) => {
  await put("reborn", { KEY: "first" });
  const list = await signedIn(t, "secrets?namespace=reborn");
  await click(list, "Edit KEY");
  await type(list, "Value of KEY", "mine");
  const page = await signedIn(t, "secret?namespace=reborn&key=KEY");
  await click(page, "Edit");
  await click(page, "Generate");
  const file = await signedIn(t, "import?namespace=reborn");
  await type(file, "Content", "KEY=mine");
  await click(file, "Preview");
  await see(file, "Replaces version 1");

  ctl("secret purge reborn:KEY --yes");
  await put("reborn", { KEY: "theirs" });
  await click(list, "Review and save");
  await see(list, "changed by somebody else");
  await click(file, "Save 1 change");
  await see(file, "changed by somebody else");
  await click(page, "Save");
  await see(page, "changed by somebody else");
  assert.equal((await get("reborn", "KEY")).text, "theirs");
  await click(page, "Keep my change");
  await see(page, "Replaces version 1");
  await click(page, "Save 1 change");
  await see(page, "Stored version 2");
});
