// Fields take names as the pages print them, and nothing else reaches the address.
import assert from "node:assert/strict";
import { test } from "node:test";
import { card, click, ctl, inspect, onPhone, put, row, see, signedIn, type, visit } from "./harness.mjs";

async function enter(page, label, text) {
  await type(page, label, text);
  await page.keyboard.press("Enter");
}

test("Audit takes NS:KEY, refuses an unknown outcome, and names the zone", async (t) => {
  await put("named/prod", { KEY: "1", OTHER: "2" });
  const page = await signedIn(t, "access");
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Kolkata" });
  await visit(page, "audit?namespace=named/none");
  await see(page, "This namespace has never had a secret");
  await enter(page, "Namespace", "named/prod:KEY");
  await page.waitForURL(/namespace=named\/prod&key=KEY$/);
  const time = row(page, "named/prod:KEY").locator("time").last();
  const [shown, exact] = [await time.textContent(), await time.getAttribute("datetime")];
  assert.match(shown, / \+05:30$/);
  assert.equal(await row(page, "OTHER").count(), 0);
  await enter(page, "Outcome", "refused");
  await see(page, '"Outcome" must be one of ok, failed');
  await type(page, "Outcome", "");
  await enter(page, "Since", shown);
  await page.waitForURL(/since=/);
  assert.ok(decodeURIComponent(page.url()).includes(exact.slice(0, 19)));
});

test("a pasted value stays out of the address, in every field", async (t) => {
  const page = await signedIn(t, "access");
  for (const [route, label, text, answer] of [
    ["audit", "Caller", "sk_live_1", "No such caller is known"],
    ["audit", "Namespace", "sk_live_2", "never had a secret"],
    ["audit", "Key", "named/prod:sk_live_3", "No secret has or had this name"],
    ["access", "Key", "named/prod:sk_live_4", "Who has access"],
    ["access", "Name begins with", "sk_live_5", "No token matches"],
    ["compare", "Add a namespace", "sk_live_6", "No secrets that you may list"],
    ["secrets", "Search everywhere", "sk_live_7", "Nothing found"],
  ]) {
    await visit(page, route);
    await enter(page, label, text);
    await see(page, answer);
    const addresses = await page.evaluate(() => [location.href, ...[...document.links].map((link) => link.href)]);
    assert.doesNotMatch(addresses.join(" "), /sk_live/, label);
  }
  await page.reload();
  await see(page, "was not kept");
});

test("search takes NS:KEY and several words, and its results follow the box on a phone", async (t) => {
  await put("sought/prod", { STRIPE_KEY: "1", MAIL_KEY: "2" }, { metadata: { labels: { owner: "till" } } });
  await put("sought/dev", { STRIPE_KEY: "3" });
  const page = await signedIn(t, "secrets");
  await onPhone(page);
  for (const [text, count] of [
    ["sought/prod:STRIPE_KEY", "1 secret"],
    ["stripe sought", "2 secrets"],
    ["till  MAIL", "1 secret"],
  ]) {
    await enter(page, "Search everywhere", text);
    await see(page, `“${text}”`);
    await see(page, new RegExp(`^${count}$`));
    assert.equal(await page.getByLabel("Search everywhere").inputValue(), text);
  }
  assert.equal(await page.getByRole("navigation", { name: "Namespaces" }).isVisible(), false);
  await inspect(page, "phone-search");
});

test("a secret is opened and checked by NS:KEY", async (t) => {
  await put("opened", { KEY: "1" });
  const page = await signedIn(t, "secrets", ctl("token create --name opener --prefix opened --verb read"));
  await enter(page, "Key", "opened:KEY");
  await see(card(page, "Your rights"), "allows");
  await visit(page, "access");
  await enter(page, "Namespace", "opened:KEY");
  await see(card(page, "Check a secret"), "allows");
});
