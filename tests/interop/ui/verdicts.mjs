// A page gives an all-clear only if it knows, and otherwise says what it has left out.
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import {
  card,
  click,
  ctl,
  env,
  inherit,
  inspect,
  open,
  put,
  row,
  see,
  settled,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

const keysOf = (page) => page.locator("td > code").allTextContents();

test("the grid keeps comparing after a save and under another filter", async (t) => {
  for (const stage of ["a", "b"]) await put(`both/${stage}`, { EDITED: "same", KEPT: "same", OWN: stage });
  const page = await signedIn(t, "compare?namespaces=both/a,both/b");
  await type(page, "Filter", "both/a:OWN");
  await click(page, "Read and compare values");
  await see(row(page, "OWN"), "different");
  await page.getByLabel("Only shared").check();
  await see(page, "No key under this filter matches");
  await type(page, "Filter", "");
  await see(page, "2 shared");
  assert.deepEqual(await keysOf(page), ["EDITED", "KEPT"]);
  await click(page, "Edit both/b:EDITED");
  await type(page.getByRole("dialog"), "Value", "other");
  await click(page, "Save");
  await see(page, "1 shared");
  assert.deepEqual(await keysOf(page), ["KEPT"]);
});

test("a token for a part is told so on each page", async (t) => {
  await put("part/a", { SEEN: "1", HIDDEN: "2" });
  await put("part/b", { SEEN: "1", HIDDEN: "2" });
  ctl("role create part --rule", "part except part/b:HIDDEN=list,history,audit", "--rule", "part/a=read");
  const page = await signedIn(t, "audit", ctl("token create --name partial --role part"));
  await see(page, "You may not audit all secrets. The others are left out.");
  assert.equal(await page.getByText("Every read since").count(), 0);
  await visit(page, "audit?namespace=part/a");
  await see(page, "Every read since");
  await visit(page, "expiring");
  await see(card(page, "Secrets"), "You may not list all secrets");
  await see(card(page, "Tokens"), "needs the observe right");
  for (const route of ["secrets?search=HIDDEN", "secrets?namespace=part/b", "history?namespace=part/b"]) {
    await visit(page, route);
    await see(page, "The others are left out");
  }
  await visit(page, "compare?namespaces=part/a,part/b");
  await see(row(page, "HIDDEN"), "unknown");
});

test("protected secrets are named as left out, and tokens expire too", async (t) => {
  const dir = join(env.DSV_TEST_CLUSTER_FILE, "../..");
  ctl("protect strongroom --yes --dir", dir, "--with", join(dir, "operator-1.key"));
  ctl("token create --name short-lived --prefix docs --verb read --ttl 2d");
  const page = await signedIn(t, "expiring?days=all");
  await see(card(page, "Secrets"), /protected secrets of .*strongroom.* are left out/);
  assert.equal(await page.getByText("covers all").count(), 0);
  await see(row(card(page, "Tokens"), "short-lived"), "in 2 days");
  await visit(page, "secrets?search=nothing-has-this-name");
  await see(page, /protected secrets of .*strongroom/);
});

test("a rollback says whose change each row undoes, and what an environment inherits is named", async (t) => {
  await put("whose/base", { SHARED: "1" });
  await put("whose/prod", { KEY: "1" });
  await inherit("whose/prod", "whose/base");
  await put("whose/prod", { KEY: "2" }, {}, ctl("token create --name dana --prefix whose --verb create,update"));
  const page = await signedIn(t, "history?namespace=whose/prod");
  await click(page.getByRole("listitem").filter({ hasText: "dana" }), "Roll back to before");
  await see(row(page.getByRole("dialog"), "KEY"), "updated by dana");
  await see(page, "inherits from whose/base are left out");
  await click(page, "Cancel");
  await visit(page, "audit?namespace=whose/prod");
  await see(page, "The events of inherited secrets are left out");
});

test("the advice of sealed nodes stays while an answer is overdue", async (t) => {
  const page = await signedIn(t, "access");
  await page.clock.install();
  await page.route("**/v1/cluster", () => {}); // It never answers.
  const sealed = { status: 503, json: { code: "sealed", detail: "the node is sealed: run dsvctl unseal" } };
  await page.route("**/v1/cluster", (route) => route.fulfill(sealed), { times: 1 });
  await visit(page, "cluster");
  await see(page, "dsvctl unseal");
  await page.clock.runFor(10_000);
  await see(page, "The answer is overdue");
  await see(page, "dsvctl unseal");
  await see(page, "Unknown");
});

test("dsvctl ui offers no link once its token is revoked", async (t) => {
  const relay = startRelay(t, { DSV_TOKEN: ctl("token create --name relayed --prefix docs --verb list") });
  const page = await open(t, await relay.nextLink());
  await see(page, "Sign out");
  await settled(page);
  ctl("token revoke relayed");
  await visit(page, "expiring");
  await see(page, "The token of dsvctl ui has expired or was revoked");
  await inspect(page, "relay-refused", false);
  relay.child.stdin.write("\n");
  const [link, [code]] = await Promise.all([relay.nextLink(), once(relay.child, "exit")]);
  assert.equal(link, undefined);
  assert.notEqual(code, 0);
});
