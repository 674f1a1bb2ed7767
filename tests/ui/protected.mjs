import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { button, ctl, env, inspect, put, see, signedIn, visit } from "./harness.mjs";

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

  const refusal = await page.evaluate(async () => {
    const { write } = await import(new URL("lib/secrets.js", document.querySelector("script").src));
    return write("treasury/keys", [{ op: "put", key: "K", value: "v" }]).catch((error) => error.message);
  });
  assert.match(refusal, /Nothing was sent/);
});
