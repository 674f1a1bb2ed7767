import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import {
  api,
  button,
  card,
  click,
  ctl,
  env,
  inspect,
  nodes,
  open,
  put,
  see,
  settled,
  signedIn,
  startRelay,
  token,
  type,
  visit,
} from "./harness.mjs";

const stored = (page) => page.evaluate(() => Object.values(sessionStorage).join());

test("a pasted token is not stored, a second tab shares its child, and signing out ends both", async (t) => {
  const page = await open(t, `${nodes[0]}/ui`);
  await see(page, "Sign in to DSV");
  await inspect(page, "sign-in");
  await page.locator("img").evaluate((logo) => logo.removeAttribute("alt"));
  await assert.rejects(inspect(page, "flawed"), /image-alt/, "axe-core must work under the security policy");
  const sent = [];
  page.on("request", (r) => sent.push(r.headers().authorization));
  for (const [text, answer] of [
    ["admin.dsv.a.b", "It was not sent"],
    ["e2e.dsv.a.b", "This is an end-to-end token"],
    ["hunter2", "This is not a token"],
    ["dsv.a.b", "This token is wrong"],
    [token, "Sign out"],
  ]) {
    await type(page, "Token", text);
    await click(page, "Sign in");
    await see(page, answer);
  }
  assert.doesNotMatch(sent.join(), /admin\.|hunter2/);
  await page.reload();
  await see(page, "Sign out");
  const child = await stored(page);
  assert.ok(!child.includes(token.split(".").at(-1)));
  const second = await page.context().newPage();
  await second.goto(`${nodes[0]}/ui/`);
  await see(second, "New secret");
  assert.equal(await stored(second), child);
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
  await click(page, "Sign out");
  await see(page, "Signed out.");
  await see(second, "Your session has ended");
  assert.deepEqual([await stored(page), await stored(second)], ["", ""]);
  const answer = await api.get(`${nodes[0]}/v1/whoami`, { headers: { Authorization: `Bearer ${child}` } });
  assert.equal(answer.status(), 401);
});

test("pages are confined, and can be disabled", async () => {
  const headers = (await api.get(`${nodes[0]}/ui/`)).headers();
  assert.match(headers["content-security-policy"], /default-src 'none'.*frame-ancestors 'none'.*trusted-types 'none'/);
  assert.doesNotMatch(headers["content-security-policy"], /unsafe/);
  assert.equal(headers["cache-control"], "no-store");
  assert.equal((await api.get(`${nodes[0]}/ui/lib`)).status(), 404);
  assert.equal((await api.get(`${nodes.at(-1)}/ui/`)).status(), 404);
});

test("dsvctl ui signs one tab in for each link", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/relay-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const relay = startRelay(t, { TMPDIR: dir });
  const link = await relay.nextLink();
  await api.get(link); // It answers once the file for the browser is written.
  const file = `${dir}/${readdirSync(dir)[0]}/console.html`;
  assert.equal(statSync(file).mode & 0o077, 0);
  const page = await open(t, `file://${file}`);
  await see(page, "New secret");
  await see(page.locator(".brand"), new URL(nodes[0]).host);
  assert.doesNotMatch(page.url(), /ticket/);
  assert.doesNotMatch(await stored(page), /dsv\./);
  await click(page, "Sign out");
  await page.goto(link);
  await see(page, "This link was used already");
  relay.child.stdin.write("\n");
  await page.goto(await relay.nextLink());
  await see(page, "New secret");
  relay.child.kill("SIGINT");
  await once(relay.child, "exit");
  assert.deepEqual(readdirSync(dir), []);
});

test("a person signs in through the provider", async (t) => {
  ctl("role create shop-dev --rule shop/staging=create,update,read,list --rule shop/prod=list");
  ctl("issuer create sso --url", env.DSV_TEST_PROVIDER, "--ca-file", env.DSV_TEST_PROVIDER_CA);
  ctl("binding create sso/developers --role shop-dev --audience console --group developers --name-claim email");
  const page = await open(t, `${nodes[0]}/ui/?code=x&state=foreign`);
  await see(page, "did not begin in this tab");
  await visit(page, "access");
  await click(page, "Continue with 127.0.0.1");
  await see(card(page, "You"), "bea@example.com");
  assert.equal(page.url(), `${nodes[0]}/ui/#/access`);
});

test("a read-only token is offered no change, and its revocation ends the session", async (t) => {
  await put("docs/site", { KEY: "readable" });
  const page = await signedIn(t, "", ctl("token create --name reader --prefix docs --verb read,list --ttl 1d"));
  const changes = button(page, /New secret|Edit|Delete|Roll back/);
  await page.getByRole("link", { name: "docs/site" }).click();
  await settled(page);
  assert.equal(await changes.count(), 0);
  await page.getByRole("link", { name: "KEY" }).click();
  await click(page, "Reveal");
  await see(page, "readable");
  assert.equal(await changes.count(), 0);
  for (const route of ["cluster", "audit", "access", "history?namespace=docs/site"]) {
    await visit(page, route);
    await see(page, "right, which you do not have here");
  }
  ctl("token revoke reader");
  await visit(page, "secrets");
  await see(page, "Your session has ended");
});
