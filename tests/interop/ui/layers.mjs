// What the pages say about environments, be their layers recorded, those of a project, or protected.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  button,
  click,
  ctl,
  env,
  get,
  inherit,
  inspect,
  open,
  project,
  put,
  row,
  see,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

async function underRelay(t, variables, cwd) {
  const page = await open(t, await startRelay(t, variables, cwd).nextLink());
  await see(page, "Sign out");
  return page;
}

async function record(app) {
  await inherit(`${app}/dev`, `${app}/base`);
  await inherit(`${app}/prod`, `${app}/base`);
}

const ways = {
  "at a node": async (t, app) => {
    await record(app);
    return signedIn(t, "access");
  },
  "in a project": (t, app) => {
    const { cwd, variables } = project(t, ...["dev", "prod"].map((e) => `-e ${e} -n ${app}/base,${app}/${e}`));
    return underRelay(t, variables, cwd);
  },
  "end to end": async (t, app) => {
    await record(app);
    const dir = join(env.DSV_TEST_CLUSTER_FILE, "../..");
    const protection = ctl(`protect ${app} --yes -o json --dir`, dir, "--with", join(dir, "operator-1.key"));
    const token = ctl(`token create ${app} --end-to-end --prefix ${app} --verb owner`);
    return underRelay(t, { DSV_FINGERPRINT: JSON.parse(protection).fingerprint, DSV_TOKEN: token });
  },
};

async function download(page) {
  await click(page, "Download");
  const saved = page.waitForEvent("download");
  await button(page, /^Download \d/).click();
  return readFileSync(await (await saved).path(), "utf8");
}

for (const [way, begin] of Object.entries(ways)) {
  test(`${way}, the list, download, import, copy and delete know the layers`, async (t) => {
    const app = way.replaceAll(" ", "-");
    await put(`${app}/base`, { DB_HOST: "shared", MAIL_KEY: "mail", MAPS_KEY: "maps" });
    await put(`${app}/dev`, { MAPS_KEY: "devmaps", NEW_FLAG: "on" });
    await put(`${app}/prod`, { DB_HOST: "prod" });
    const page = await begin(t, app);
    const dialog = page.getByRole("dialog");

    await visit(page, `secrets?namespace=${app}/prod`);
    await see(row(page, "MAIL_KEY"), `from ${app}/base`);
    assert.equal(await button(page, /^(Edit|Delete) MAIL_KEY/).count(), 0);
    await inspect(page, `layers-${app}`);
    await page.getByLabel("Select all").check();
    assert.equal(await download(page), "DB_HOST=prod\nMAIL_KEY=mail\nMAPS_KEY=maps\n");

    await click(page, "Delete DB_HOST");
    await click(page, "Review and save");
    await see(dialog, `The environment ${app}/prod will take it from ${app}/base.`);
    assert.doesNotMatch(await dialog.innerText(), /get an error/);
    await click(page, "Save 1 change");
    await see(row(page, "DB_HOST"), `from ${app}/base`);
    await click(page, "Undelete DB_HOST");
    await see(dialog, `Overrides the value of ${app}/base`);
    await click(dialog, "Undelete");
    await button(page, "Delete DB_HOST").waitFor();

    await visit(page, `secrets?namespace=${app}/dev`);
    await see(page, "NEW_FLAG");
    await page.getByLabel("Select all").check();
    await click(page, "Copy to…");
    await type(page, "To namespace", `${app}/prod`);
    await click(page, "Continue");
    await see(dialog, "Keys that it inherits keep their values: MAIL_KEY, MAPS_KEY.");
    await click(page, "Copy 1 secret");
    await see(page, "Copied 1 secret");

    await visit(page, `import?namespace=${app}/prod`);
    await type(page, "Content", "MAIL_KEY=mail\nMAPS_KEY=other\n");
    await click(page, "Preview");
    await see(row(page, "MAIL_KEY"), "same");
    await see(row(page, "MAPS_KEY"), `Overrides the value of ${app}/base`);
    await click(page, "Save 1 change");
    await button(page, "Delete MAPS_KEY").waitFor();

    await visit(page, `secret?namespace=${app}/base&key=MAIL_KEY`);
    await see(page, "Details");
    await click(page, "Delete");
    await see(dialog, `${app}/base is shared by the environments ${app}/dev, ${app}/prod.`);
  });
}

test("a new secret names the layers' value that it overrides before it is stored", async (t) => {
  await put("bakery/base", { FLOUR: "shared", SUGAR: "shared" });
  await record("bakery");
  const page = await signedIn(t, "secrets");
  await page.getByRole("link", { name: "bakery/prod", exact: true }).last().click();
  await see(row(page, "SUGAR"), "from bakery/base");
  await click(page, "New secret");
  const dialog = page.getByRole("dialog");
  await type(dialog, "Key", "FLOUR");
  await type(dialog, "Value", "own");
  await click(page, "Create");
  await see(dialog, "Overrides the value of bakery/base");
  assert.equal(await get("bakery/prod", "FLOUR"), null);
  await click(page, "Save 1 change");
  await see(page, "Stored version 1");

  await visit(page, "compare?around=bakery");
  await see(row(page, "SUGAR"), "from bakery/base, shared by bakery/dev, bakery/prod");
  assert.deepEqual(await page.locator("th a").allTextContents(), ["bakery/dev", "bakery/prod"]);
  await visit(page, "secret?namespace=bakery/prod&key=SUGAR");
  await see(page, "takes that of bakery/base");
  await visit(page, "history?namespace=bakery/prod");
  await see(page, "Inherits from bakery/base");
});

test("no download has a part of the layers", async (t) => {
  await put("dairy/base", { LOST: "shared", MILK: "shared" });
  await put("dairy/prod", { LOST: "prod", OWN: "prod" });
  await record("dairy");
  ctl("secret purge dairy/prod:LOST --yes");
  const page = await signedIn(t, "secrets?namespace=dairy/prod");
  await see(row(page, "LOST"), "reads fail");
  await inspect(page, "layers-lost");
  await page.getByLabel("Select all").check();
  await click(page, "Download");
  await see(page.locator("#toasts"), "dairy/prod:LOST was purged");

  const token = ctl("token create dairy --prefix dairy/prod --verb read,list");
  const partial = await signedIn(t, "secrets?namespace=dairy/prod", token);
  await see(partial, "The secrets that dairy/prod inherits are not shown");
  await see(partial, "OWN");
  await partial.getByLabel("Select all").check();
  await click(partial, "Download");
  await click(partial, "Download 1 secret");
  await see(partial, "Nothing was downloaded");
});

test("a project whose layers differ from the recorded ones is refused", async (t) => {
  for (const layer of ["base", "other", "prod"]) await put(`winery/${layer}`, { [layer.toUpperCase()]: "v" });
  const { cwd, variables } = project(t, "-e prod -n winery/base,winery/prod");
  await inherit("winery/prod", "winery/other");
  const page = await underRelay(t, variables, cwd);
  await visit(page, "import?namespace=winery/prod");
  await type(page, "Content", "K=v");
  await click(page, "Preview");
  await see(page, "and the project says [winery/base]");
});
