import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  button,
  click,
  ctl,
  env,
  inDays,
  inspect,
  open,
  put,
  see,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

test("a protected prefix says why it shows nothing, and takes no value", async (t) => {
  await put("treasury/keys", { SIGNING: "old" });
  const dir = join(env.DSV_TEST_CLUSTER_FILE, "../..");
  ctl("protect treasury --yes --dir", dir, "--with", join(dir, "operator-1.key"));
  const page = await signedIn(t, "secrets");
  await page.getByRole("link", { name: "treasury", exact: true }).click();
  await see(page, "These secrets are protected");
  assert.equal(await button(page, "New secret").count(), 0);
  await inspect(page, "protected", false);
  await visit(page, "secret?namespace=treasury/keys&key=SIGNING");
  await see(page, "dsvctl secret list -n treasury/keys");

  await visit(page, "import?namespace=treasury/keys");
  page.on("request", (request) => assert.doesNotMatch(request.url(), /parse/));
  await type(page, "Content", "K=v");
  await click(page, "Preview");
  await see(page, "is protected");

  const refusal = await page.evaluate(async () => {
    const { write } = await import(new URL("lib/secrets.js", document.querySelector("script").src));
    return write("treasury/keys", [{ op: "put", key: "K", value: "v" }]).catch((error) => error.message);
  });
  assert.match(refusal, /Nothing was sent/);
});

test("dsvctl ui edits a protected secret end to end, and says what needs a gateway", async (t) => {
  await put("mint", { SIGNING: "old" });
  await put("mint", { OVERDUE: "v" }, { due: inDays(-1) });
  const dir = join(env.DSV_TEST_CLUSTER_FILE, "../..");
  const { fingerprint } = JSON.parse(
    ctl("protect mint --yes -o json --dir", dir, "--with", join(dir, "operator-1.key")),
  );
  const token = ctl("token create minter --end-to-end --prefix mint --verb owner,audit");
  const relay = startRelay(t, { DSV_FINGERPRINT: fingerprint, DSV_TOKEN: token });
  const page = await open(t, await relay.nextLink());
  await page.getByRole("link", { name: "mint", exact: true }).first().click();
  await page.getByRole("link", { name: "SIGNING" }).click();
  await see(page, "This is not available in end-to-end mode");
  await click(page, "Edit");
  await type(page.getByRole("dialog"), "Value", "unseen by nodes");
  await click(page, "Save");
  await see(page, "Stored version 2");
  await page.reload();
  await button(page, /Reveal/)
    .first()
    .click();
  await see(page, "unseen by nodes");
  await inspect(page, "end-to-end");
  await visit(page, "import?namespace=mint");
  await type(page, "Content", "PASTED=unseen");
  await click(page, "Preview");
  await click(page, "Save 1 change");
  await see(page, "Saved 1 change");
  await visit(page, "expiring");
  await see(page, "mint:OVERDUE");
  for (const route of ["audit", "access", "cluster"]) {
    await visit(page, route);
    await see(page, "This is not available in end-to-end mode");
  }
});
