// What the list does with several rows at once, and with deleted ones.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { parseEnv } from "node:util";
import {
  button,
  click,
  ctl,
  get,
  inspect,
  onPhone,
  open,
  put,
  row,
  see,
  settled,
  signedIn,
  startRelay,
  type,
} from "./harness.mjs";

const tick = (page, key, options) => page.getByLabel(`Select ${key}`, { exact: true }).click(options);

test("selected rows are revealed, copied and deleted, and a row undeletes what it shows", async (t) => {
  const ns = "select/staging";
  await put(ns, { API_KEY: "value-a", DATABASE_URL: "value-b", MAIL_KEY: "value-c", SMTP_HOST: "value-d" });
  await put(ns, { STRIPE_KEY: "s" }, { metadata: { labels: { note: "Ask billing for a new one", owner: "shop" } } });
  await put("select/prod", { DATABASE_URL: "own" });
  const page = await signedIn(t, `secrets?namespace=${ns}`);
  await tick(page, "API_KEY");
  await tick(page, "MAIL_KEY", { modifiers: ["Shift"] });
  await click(page, "Reveal");
  await see(page, "value-b");
  assert.doesNotMatch(await page.content(), /value-d/);
  await inspect(page, "selection");
  await click(page, "Copy to…");
  await type(page, "To namespace", "select/prod");
  await click(page, "Continue");
  await see(page, "keep their values: DATABASE_URL");
  await click(page, "Copy 2 secrets");
  await see(page, "Copied 2 secrets");
  assert.equal((await get("select/prod", "DATABASE_URL")).text, "own");
  assert.equal((await get("select/prod", "MAIL_KEY")).text, "value-c");

  await tick(page, "all");
  await type(page, "Filter", "_KEY");
  await click(page, "Delete");
  await click(page, "Review and save");
  await click(page, "Save 3 changes");
  await see(page, "3 deleted");
  await type(page, "Filter", "");
  await page.getByLabel("Show deleted").check();
  await put(ns, { API_KEY: "unseen" });
  await put(ns, { API_KEY: null });
  ctl(`secret destroy ${ns}:MAIL_KEY --versions 1 --yes`);
  await click(page, "Undelete API_KEY");
  await see(page, "changed by somebody else");
  await click(page, "Drop my change");
  assert.equal(await get(ns, "API_KEY"), null);
  await click(page, "Undelete STRIPE_KEY");
  await button(page, "Edit STRIPE_KEY").waitFor();
  assert.equal((await get(ns, "STRIPE_KEY")).text, "s");
  await see(row(page, "MAIL_KEY"), "destroyed");
  assert.equal(await button(page, "Undelete MAIL_KEY").count(), 0);
  await inspect(page, "deleted");

  await tick(page, "all");
  await onPhone(page);
  await inspect(page, "selection-phone", false);
  const top = await row(page, "API_KEY").evaluate((tr) => (tr.getBoundingClientRect().top + scrollY) / innerHeight);
  assert.ok(top < 0.5, `The first secret begins at ${top} of a phone's height.`);
  await click(page, "Namespaces");
  await page.getByLabel("Search everywhere").waitFor();
});

test("a download has the exact values, and names what it cannot hold", async (t) => {
  const values = { "app.plain-text": "plain", TRICKY: 'a $b #c\n"d"' };
  await put("select/file", { ...values, "tls%20key": "k", BINARY: Buffer.from([255, 254]) });
  const page = await open(t, await startRelay(t).nextLink());
  await page.getByRole("link", { name: "select/file" }).click();
  await see(page, /^4 secrets$/);
  await tick(page, "all");
  await click(page, "Download");
  await click(page, "Download 3 secrets");
  await see(page, /Nothing was downloaded.*binary/i);
  await click(page, "Cancel");
  await tick(page, "BINARY");
  await click(page, "Download");
  await see(page, "left out: tls key");
  await page.getByLabel("Format").selectOption(".env for docker run");
  await click(page, "Download 2 secrets");
  await see(page, "Nothing was downloaded. TRICKY:");
  await inspect(page, "download", false);
  await page.getByLabel("Format").selectOption(".env for node --env-file");
  const [file] = await Promise.all([page.waitForEvent("download"), click(page, "Download 2 secrets")]);
  assert.equal(file.suggestedFilename(), "select-file.env");
  assert.deepEqual({ ...parseEnv(await text(await file.createReadStream())) }, values);
});

test("a note makes no version, and follows the rename that the page advises", async (t) => {
  await put("select/noted", { OLD: "v" });
  const page = await signedIn(t, "secret?namespace=select/noted&key=OLD");
  await click(page, "Edit");
  await type(page, "Note (not secret)", "From the <b>bank</b>");
  await click(page, "Save");
  await see(page, "From the <b>bank</b>");
  await settled(page);
  await click(page, "Rename…");
  await type(page, "New key", "NEW");
  await inspect(page, "rename", false);
  ctl((await page.textContent("dialog code")).replace("dsvctl ", ""), "--yes");
  await click(page, "Close");
  await page.getByRole("link", { name: "select/noted", exact: true }).click();
  await see(row(page, "NEW"), /^From the <b>bank<\/b>$/);
  assert.equal((await get("select/noted", "NEW")).version, 1);
});
