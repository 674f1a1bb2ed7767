// The grid of keys by environments.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  button,
  click,
  ctl,
  get,
  inDays,
  inspect,
  open,
  project,
  put,
  row,
  see,
  settled,
  signedIn,
  startRelay,
  type,
  valueReads,
  visit,
} from "./harness.mjs";

test("the grid shows what is missing, and copies it with its form, dates and labels", async (t) => {
  const [expires, due] = [inDays(100), inDays(95)];
  for (const stage of ["dev", "staging", "prod"])
    await put(`store/${stage}`, {
      SMTP_HOST: "mail",
      STRIPE_KEY: stage === "prod" ? "sk_live" : "sk_test",
      OLD_FLAG: "1",
    });
  await put("store/dev", { keystore: Buffer.from([0, 255, 13, 10]) });
  await put(
    "store/dev",
    { search: '{"a": 1}\r\n' },
    { json: true, expires, due, metadata: { labels: { owner: "web" } } },
  );
  await put("store/dev", { LEASE: "l" }, { metadata: { ttl_seconds: 3600 } });
  await put("store/dev", { DB_PASSWORD: "p" }, { metadata: { labels: { "renewed-by": "dsvctl-rotate" } } });
  ctl("secret delete store/staging:OLD_FLAG");
  ctl("ns limits store/prod --ttl 2h --yes");
  const page = await signedIn(t, "compare");
  const reads = valueReads(page);
  await inspect(page, "applications");
  await page.getByRole("link", { name: "store", exact: true }).click();
  await see(page, "5 missing");
  assert.deepEqual(await page.locator("th a").allTextContents(), ["store/dev", "store/staging", "store/prod"]);
  assert.deepEqual(reads, []);
  await click(page, "Read and compare values");
  await see(row(page, "STRIPE_KEY"), "shared");
  assert.deepEqual(await row(page, "STRIPE_KEY").locator(".cell .warn").allTextContents(), ["A", "A"]);
  await page.getByLabel("Only shared").check();
  assert.deepEqual(await page.locator("td > code").allTextContents(), ["OLD_FLAG", "SMTP_HOST", "STRIPE_KEY"]);
  await page.getByLabel("Only shared").uncheck();
  assert.deepEqual(await row(page, "STRIPE_KEY").locator(".cell .badge").allTextContents(), ["A", "A", "B"]);
  assert.doesNotMatch(await page.content(), /sk_live/);
  await click(page, "Reveal store/prod:STRIPE_KEY");
  await see(page, "sk_live");
  await inspect(page, "grid");

  await click(page, "Copy missing to store/staging");
  await inspect(page, "grid-copy", false);
  await page.getByLabel("From").selectOption("store/prod");
  await see(page, "a production value");
  await page.getByLabel("From").selectOption("store/dev");
  await click(page, "Copy 3 secrets");
  await see(page, "Copied 3 secrets");
  for (const key of ["keystore", "search", "LEASE"]) {
    const [source, copy] = [await get("store/dev", key), await get("store/staging", key)];
    for (const part of ["value", "json", "expires", "due", "labels"])
      assert.deepEqual(copy[part], source[part], `${part} of ${key}`);
  }
  for (const key of ["OLD_FLAG", "DB_PASSWORD"]) assert.equal(await get("store/staging", key), null);

  await settled(page);
  await click(page, "Copy missing to store/prod");
  await see(row(page.getByRole("dialog"), "DB_PASSWORD"), "from store/dev");
  await see(row(page.getByRole("dialog"), "LEASE"), "from store/staging");
  await page.getByLabel("From").selectOption("store/dev");
  await page.getByRole("checkbox", { name: "DB_PASSWORD" }).check();
  await page.getByRole("checkbox", { name: "search" }).uncheck();
  await click(page, "Copy 3 secrets");
  await see(page, "expires after 2 hours");
  await click(page, "Save 3 changes");
  await see(page, "Copied 3 secrets to store/prod");
  const lease = await get("store/prod", "LEASE");
  assert.equal(Date.parse(lease.expires) - Date.parse(lease.valid_from), 7_200_000);
  assert.equal((await get("store/prod", "DB_PASSWORD")).labels, undefined);

  await settled(page);
  await click(page, "Add store/prod:search");
  await click(page, "Enter another value");
  await type(page, "Field name", "token");
  await click(page, "Generate");
  await inspect(page, "generator", false);
  await click(page, "Create");
  await click(page, "Save 1 change");
  await see(row(page, "search"), /^B$/);
  assert.match(ctl("secret get store/prod:search --field token"), /^[A-Za-z0-9]{32}$/);
});

test("a copy goes beyond one batch, and replaces nothing that has appeared meanwhile", async (t) => {
  const values = (prefix, length) => Object.fromEntries(Array.from({ length }, (_, i) => [prefix + i, "v"]));
  for (const prefix of ["A", "B"]) await put("many/a", values(prefix, 5), { metadata: { labels: { tier: "1" } } });
  await put("many/a", values("C", 256));
  const page = await signedIn(t, "compare?namespaces=many/a,many/b");
  await click(page, "Copy missing to many/b");
  await click(page, "Copy 266 secrets");
  await see(page, "This takes 3 transactions");
  await put("many/b", { B4: "theirs" });
  await click(page, "Save 266 changes");
  await see(page, "Stored 8 of 266. For the rest: B4 exists already");
  await click(page, "Drop my change");
  await button(page, "Drop my change").waitFor({ state: "detached" });
  await click(page, "Save 257 changes");
  await see(page, "Copied 265 secrets");
  await see(page, "266 present");
  assert.equal((await get("many/b", "B4")).text, "theirs");
});

test("the grid calls no key missing that the caller may not list", async (t) => {
  await put("walled/dev", { HIDDEN: "v", ABSENT: "v" });
  await put("walled/prod", { HIDDEN: "v", OTHER: "v" });
  ctl("role create walled --rule walled/dev=read,list,create --rule", "walled/prod except walled/prod:HIDDEN=list");
  const page = await signedIn(t, "compare?around=walled", ctl("token create --name walled --role walled"));
  await see(row(page, "HIDDEN"), "no access");
  await see(row(page, "ABSENT"), "missing");
  assert.equal(await button(page, /Copy missing|(Add|Reveal|Edit) walled\/prod/).count(), 0);
  await click(page, "Remove walled/prod");
  await see(page, "2 present");
  await type(page, "Add a namespace", "forbidden");
  await click(page, "Add");
  await see(row(page, "ABSENT"), "no access");
});

test("in a project, the grid compares its environments through their layers", async (t) => {
  await put("cafe/base", { MAPS_KEY: "maps", DB_PASSWORD: "shared", MAIL_KEY: "mail" });
  await put("cafe/staging", { DB_PASSWORD: "staging", NEW_FLAG: "on", MAIL_KEY: "override" });
  await put("cafe/staging", { MAIL_KEY: null });
  await put("cafe/prod", { DB_PASSWORD: "prod" });
  ctl("ns limits cafe/prod --no-destroy");
  const { cwd, variables } = project(t, "-e staging -n cafe/base,cafe/staging", "-e prod -n cafe/base,cafe/prod");
  const page = await open(t, await startRelay(t, variables, cwd).nextLink());
  await see(page, "Sign out");
  await visit(page, "compare");
  await see(page, "1 missing");
  assert.deepEqual(await page.locator("th a").allTextContents(), ["staging", "prod"]);
  assert.deepEqual(await page.locator("th:has(.badge)").allTextContents(), ["prod locked"]);
  assert.equal(await row(page, "MAIL_KEY").getByText("from cafe/base, shared by staging, prod").count(), 2);
  await click(page, "Read and compare values");
  await see(row(page, "DB_PASSWORD"), "different");
  await see(row(page, "MAPS_KEY").locator(".chips"), "shared");
  await inspect(page, "grid-layers");

  await click(page, "Copy missing to cafe/prod");
  await click(page, "Copy 1 secret");
  await see(page, "Copied 1 secret");
  assert.equal((await get("cafe/prod", "NEW_FLAG")).text, "on");
  assert.equal(await get("cafe/base", "NEW_FLAG"), null);
  assert.equal(await get("cafe/prod", "MAPS_KEY"), null);

  await visit(page, "secrets?namespace=cafe/prod");
  await see(page.locator("h1"), "locked");
  await page.getByRole("link", { name: "Compare", exact: true }).last().click();
  await see(page, "4 present");
});

test("the grid shows no shared value where dsvctl run refuses it", async (t) => {
  const keys = ["DELETED", "DESTROYED", "PURGED", "RENAMED"];
  await put("deli/base", Object.fromEntries(keys.map((key) => [key, "shared"])));
  await put("deli/prod", Object.fromEntries([...keys, "SHARED"].map((key) => [key, "prod"])));
  ctl("secret delete deli/prod:DELETED");
  ctl("secret destroy deli/prod:DESTROYED --all --yes");
  ctl("secret purge deli/prod:PURGED --yes");
  ctl("secret move deli/prod:RENAMED OTHER --yes");
  ctl("secret move deli/prod:SHARED deli/base: --yes");
  const { cwd, variables } = project(t, "-e prod -n deli/base,deli/prod");
  const page = await open(t, await startRelay(t, variables, cwd).nextLink());
  await see(page, "Sign out");
  await visit(page, "compare");
  const losses = { DESTROYED: "destroyed", PURGED: "purged", RENAMED: "moved to deli/prod:OTHER" };
  for (const [key, loss] of Object.entries(losses)) {
    await see(row(page, key), `deli/prod:${key} was ${loss}`);
    assert.doesNotMatch(await row(page, key).innerText(), /from deli\/base/);
  }
  for (const key of ["DELETED", "SHARED"]) {
    const cells = page.locator("tbody tr").filter({ has: page.getByText(key, { exact: true }) });
    await see(cells, "from deli/base");
    assert.doesNotMatch(await cells.innerText(), /reads fail/);
  }
});
