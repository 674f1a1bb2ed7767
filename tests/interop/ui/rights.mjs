import assert from "node:assert/strict";
import { test } from "node:test";
import { button, card, click, ctl, inspect, put, row, see, signedIn, type, visit } from "./harness.mjs";

test("the pages follow rules for single keys, and say who may and why", async (t) => {
  await put("keyed", { MINE: "m", SHOWN: "s", HIDDEN: "h" });
  ctl("role create keyed --rule keyed:MINE=read,update,list --rule", "keyed except keyed:HIDDEN=list");
  const narrow = await signedIn(t, "secrets?namespace=keyed", ctl("token create --name kim --role keyed"));
  await row(narrow, "SHOWN").waitFor();
  assert.equal(await row(narrow, "HIDDEN").count(), 0);
  await visit(narrow, "secret?namespace=keyed&key=MINE");
  await button(narrow, "Edit").waitFor();
  await see(card(narrow, "Your rights"), "update, read, list");
  await visit(narrow, "secret?namespace=keyed&key=HIDDEN");
  await see(card(narrow, "Your rights"), "none: except keyed:HIDDEN");
  assert.equal(await button(narrow, "Edit").count(), 0);
  assert.equal(await narrow.locator(".notice.bad").count(), 0);

  const page = await signedIn(t, "secret?namespace=keyed&key=MINE");
  await see(row(card(page, "Who has access"), "kim"), "role keyed, rule 1");
  await inspect(page, "rights-secret");
  await visit(page, "access");
  await type(page, "Namespace", "keyed");
  await type(page, "Key", "HIDDEN");
  await type(page, "Caller", "kim");
  await click(page, "Check");
  await see(card(page, "Check a secret"), "none: except keyed:HIDDEN");
  await see(card(page, "Who has access"), "everyday");
  assert.equal(await row(card(page, "Who has access"), "kim").count(), 0);
  await inspect(page, "rights-access");
});
