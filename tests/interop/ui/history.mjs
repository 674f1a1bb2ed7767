// The history of a namespace, and its rollback.
import assert from "node:assert/strict";
import { test } from "node:test";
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
  signedIn,
  startRelay,
  type,
  valueReads,
  visit,
} from "./harness.mjs";

const entries = (page) => page.locator(".history li");
const texts = (ns, ...keys) => Promise.all(keys.map(async (key) => (await get(ns, key))?.text));

async function planAt(page, time) {
  await click(page, "Roll back to a time…");
  await type(page, "As it was at", time);
  await click(page, "Show the plan");
}

test("the history says who changed what, and a rollback can be rolled back", async (t) => {
  const ns = "undo/prod";
  const state = () => texts(ns, "DATABASE_URL", "MAIL_KEY", "DEBUG");
  await put(ns, { DATABASE_URL: "prod-db", MAIL_KEY: "m", SMTP_HOST: "mail" });
  const deploy = ctl("token create --name deploy --prefix undo --verb create,update,delete");
  await put(ns, { DATABASE_URL: "staging-db", DEBUG: "1", MAIL_KEY: null }, {}, deploy);
  const page = await open(t, await startRelay(t).nextLink());
  const reads = valueReads(page);
  await page.getByRole("link", { name: ns }).click();
  await see(row(page, "DATABASE_URL"), "deploy");
  await see(row(page, "SMTP_HOST"), "everyday");
  const shownTime = await row(page, "DEBUG").locator("time").getAttribute("datetime");
  assert.equal(shownTime, (await get(ns, "DEBUG")).valid_from);
  await page.getByRole("link", { name: "History" }).click();
  assert.match(
    await entries(page).first().innerText(),
    /deploy.*created\s+DEBUG\s+deleted\s+MAIL_KEY\s+updated\s+DATABASE_URL/s,
  );
  assert.deepEqual(reads, []);
  await inspect(page, "history");

  await click(entries(page).first(), "Roll back to before");
  await see(row(page, "DATABASE_URL"), "the value of v1 replaces v2");
  assert.doesNotMatch(await page.content(), /prod-db/);
  await click(page, "Roll back 3 secrets");
  await see(page, "Rolled back 3 secrets");
  assert.deepEqual(await state(), ["prod-db", "m", undefined]);
  await click(entries(page).nth(1), "Roll back to before");
  await see(page, "The values are the same");
  await click(page, "Close");
  await click(entries(page).first(), "Roll back to before");
  await page.getByRole("checkbox", { name: "DEBUG" }).uncheck();
  await click(page, "Roll back 2 secrets");
  await see(page, "Rolled back 2 secrets");
  assert.deepEqual(await state(), ["staging-db", undefined, undefined]);
  await onPhone(page);
  await inspect(page, "history-phone");
});

test("a rollback names what it cannot restore, and a concurrent change stops all of it", async (t) => {
  const ns = "undo/busy";
  await put(ns, { API_KEY: "old", LOST_KEY: "old" });
  await put(ns, { DB_PASSWORD: "old" }, { metadata: { labels: { "renewed-by": "dsvctl-rotate" } } });
  const at = new Date(Date.parse((await get(ns, "DB_PASSWORD")).valid_from) + 1).toISOString();
  const page = await signedIn(t, `history?namespace=${ns}`);
  await put(ns, { API_KEY: "new", LOST_KEY: "new", DB_PASSWORD: "new" });
  ctl(`secret destroy ${ns}:LOST_KEY --versions 1 --yes`);
  await planAt(page, at);
  await see(row(page, "LOST_KEY"), "destroyed");
  await see(row(page, "DB_PASSWORD"), "dsvctl-rotate");
  assert.ok(await button(page, "Roll back 1 secret").isDisabled());
  await inspect(page, "rollback", false);
  async function confirm(secrets) {
    await page.getByLabel("Continue without the 1 blocked secret").check();
    await click(page, `Roll back ${secrets}`);
  }

  await put(ns, { LATE: "v" });
  await confirm("1 secret");
  await see(page, "The namespace has changed meanwhile");
  await onPhone(page);
  await inspect(page, "rollback-phone", false);
  // The secret changes after the last look at the plan, and keeps its version.
  async function overtake(route) {
    ctl(`secret delete ${ns}:LATE`);
    ctl(`secret undelete ${ns}:LATE`);
    await route.continue();
  }
  await page.route("**/batch", overtake, { times: 1 });
  await confirm("2 secrets");
  await see(page, "LATE was changed by somebody else");
  assert.deepEqual(await texts(ns, "API_KEY", "LATE"), ["new", "v"]);
  await confirm("2 secrets");
  await see(page, "Rolled back 2 secrets");
  assert.deepEqual(await texts(ns, "API_KEY", "LOST_KEY", "DB_PASSWORD", "LATE"), ["old", "new", "new", undefined]);
});

test("an old value that cannot be read blocks only its own key in a rollback", async (t) => {
  const ns = "undo/lost";
  await put(ns, { KEPT: "old", LOST: "old" });
  await put(ns, { KEPT: "new", LOST: "new" });
  const page = await signedIn(t, `history?namespace=${ns}`);
  let isDestroyed = false;
  await page.route("**/batch", (route) => {
    if (!isDestroyed) ctl(`secret destroy ${ns}:LOST --versions 1 --yes`);
    isDestroyed = true;
    return route.continue();
  });
  await click(entries(page).first(), "Roll back to before");
  await see(row(page, "LOST"), "version 1 cannot be read");
  await see(row(page, "KEPT"), "the value of v1 replaces v2");
});

test("a long history comes in pages, and a large rollback says that it is several transactions", async (t) => {
  const ns = "undo/large";
  for (let i = 0; i < 22; i++) await put(ns, { OFTEN: `v${i}` });
  await put(ns, Object.fromEntries(Array.from({ length: 256 }, (_, i) => [`K${i}`, "v"])));
  const page = await signedIn(t, `history?namespace=${ns}`);
  await click(page, "248 more");
  await see(page, "148 more");
  await click(page, "Show older changes");
  await button(page, "Show older changes").waitFor({ state: "hidden" });
  assert.equal(await page.getByText("OFTEN").count(), 22);
  await planAt(page, "yesterday");
  await see(page, "257 secrets will be deleted");
  await see(page, "This takes 2 transactions");
  await click(page, "Roll back 257 secrets");
  await see(page, "Rolled back 257 secrets");
  await visit(page, `secrets?namespace=${ns}`);
  await page.getByLabel("Show deleted").check();
  await see(page, /^257 secrets$/);
  await page.getByLabel("Select all").check();
  await click(page, "Undelete");
  await click(page.getByRole("dialog"), "Undelete");
  await see(page, "Undeleted 257 secrets");
  assert.deepEqual(await texts(ns, "K0", "OFTEN"), ["v", "v21"]);
});
