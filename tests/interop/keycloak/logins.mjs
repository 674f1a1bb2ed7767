import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { card, click, ctl, env, nodes, open, put, see, visit } from "../ui/harness.mjs";

const dsvctl = `${env.DSV_TEST_BIN}/dsvctl`;
const common = "--role shop-dev --audience dsv --audience with-secret --audience console --name-claim email";
ctl("role create shop-dev --rule shop/dev=read,list");
ctl("issuer create sso --url", env.DSV_TEST_PROVIDER, "--ca-file", env.DSV_TEST_PROVIDER_CA);
ctl(`binding create sso/developers ${common} --group developers`);
ctl(`binding create sso/guests ${common} --email verified@example.com --email unverified@example.com`);
ctl("role create pay --rule pay=read,create");
ctl("issuer create sso-e2e --end-to-end --url", env.DSV_TEST_PROVIDER, "--ca-file", env.DSV_TEST_PROVIDER_CA);
ctl("binding create sso-e2e/developers --role pay --group developers --name-claim email");
await put("shop/dev", { KEY: "s3cret" });

async function enterPassword(page, user) {
  await page.fill("#username", user);
  await page.fill("#password", "password");
  await page.click("#kc-login");
}

/** A laptop has its own home, and no token. */
function laptop(t, client = {}) {
  const home = mkdtempSync(`${tmpdir()}/laptop-`);
  t.after(() => rmSync(home, { recursive: true }));
  const provider = { url: env.DSV_TEST_PROVIDER, ca_file: env.DSV_TEST_PROVIDER_CA, ...client };
  mkdirSync(`${home}/.config/dsv`, { recursive: true });
  writeFileSync(`${home}/.config/dsv/config.yaml`, JSON.stringify({ login: { provider } }), { mode: 0o600 });
  const own = { PATH: env.PATH, HOME: home, BROWSER: "true", DSV_ADDR: env.DSV_ADDR, DSV_CA: env.DSV_CA };

  function run(line, input) {
    const { status, stdout, stderr } = spawnSync(dsvctl, line.split(" "), { env: own, input, encoding: "utf8" });
    return `${status}: ${stdout}${stderr}`;
  }

  async function login(user, ...flags) {
    const child = spawn(dsvctl, ["login", "--port", env.DSV_TEST_CALLBACK_PORT, ...flags], { env: own });
    t.after(() => child.kill());
    const closed = once(child, "close");
    let said = "";
    const link = await new Promise((found, failed) => {
      closed.then(() => failed(new Error(said)));
      child.stderr.on("data", (text) => {
        said += text;
        const match = said.match(/^ +(https:\S+)\n/m);
        if (match) found(match[1]);
      });
    });
    const page = await open(t, link);
    await enterPassword(page, user);
    if (flags.includes("--device")) await click(page, "Yes");
    const [status] = await closed;
    return `${status}: ${said}`;
  }
  return { run, login, own, file: `${home}/.local/state/dsv/logins.json` };
}

const withSecret = { client_id: "with-secret", client_secret: "a+b/c" };
for (const [name, client, flags] of [
  ["a browser", {}, []],
  ["a device code", {}, ["--device"]],
  ["a browser and a client secret", withSecret, []],
  ["a device code and a client secret", withSecret, ["--device"]],
  ["no offline access", { scopes: ["email"] }, []],
]) {
  test(`a login with ${name} is renewed, and logout ends its copies`, async (t) => {
    const { run, login, file } = laptop(t, client);
    const said = await login("bea", ...flags);
    assert.match(said, /^0: /);
    assert.equal(said.includes("can outlast your session"), !client.scopes);
    assert.match(run("secret get shop/dev:KEY"), /^0: s3cret/);

    const [first] = JSON.parse(readFileSync(file));
    first.login.expires = "2020-01-01T00:00:00Z";
    writeFileSync(file, JSON.stringify([first]));
    assert.match(run("secret get shop/dev:KEY"), /^0: s3cret/);
    const [renewed] = JSON.parse(readFileSync(file));
    assert.notEqual(renewed.refresh_token, first.refresh_token);

    assert.match(run("logout"), /^0: logged out/);
    writeFileSync(file, JSON.stringify([renewed]));
    assert.match(run("secret get shop/dev:KEY"), /^4: /);
    renewed.login.expires = first.login.expires;
    writeFileSync(file, JSON.stringify([renewed]));
    assert.match(run("secret get shop/dev:KEY"), /^4: .*invalid_grant/s);
    assert.match(run("logout"), /^0: logged out/);
  });
}

test("a person logs in end to end with a second application, beside the ordinary login", async (t) => {
  const { run, login, own, file } = laptop(t, withSecret);
  assert.match(await login("bea"), /^0: /);
  own.DSV_FINGERPRINT = env.DSV_TEST_FINGERPRINT;
  assert.match(await login("bea", "--client-id", "dsv"), /^4: .*takes only its own audience/s);
  assert.match(await login("bea"), /^0: /);
  assert.match(run("secret create pay:KEY -", "sealed"), /^0: /);

  const saved = file.replace("logins.json", "logins-end-to-end.json");
  const [first] = JSON.parse(readFileSync(saved));
  first.login.expires = "2020-01-01T00:00:00Z";
  writeFileSync(saved, JSON.stringify([first]));
  assert.match(run("secret get pay:KEY"), /^0: sealed/);
  const [renewed] = JSON.parse(readFileSync(saved));
  assert.notEqual(renewed.token, first.token);

  assert.match(run("logout"), /^0: logged out/);
  writeFileSync(saved, JSON.stringify([renewed]));
  assert.match(run("secret get pay:KEY"), /^4: /);
  delete own.DSV_FINGERPRINT;
  assert.match(run("secret get shop/dev:KEY"), /^0: s3cret/);
  assert.match(run("secret get pay:KEY"), /^4: /);
});

test("the second application signs nobody in for a node's page", async (t) => {
  const query = new URLSearchParams({ client_id: "dsv-e2e", response_type: "code", redirect_uri: `${nodes[0]}/ui/` });
  const page = await open(t, `${env.DSV_TEST_PROVIDER}/protocol/openid-connect/auth?${query}`);
  await see(page, "Invalid parameter: redirect_uri");
});

test("--email admits only a verified address", async (t) => {
  assert.match(await laptop(t).login("verified", "sso/guests"), /^0: /);
  assert.match(await laptop(t).login("unverified", "sso/guests"), /^4: .*email_verified/s);
});

test("nobody is named by an unverified address", async (t) => {
  assert.match(await laptop(t).login("unverified", "sso/developers"), /^4: .*it goes by your email address/s);
});

test("a person signs in to the console, and out", async (t) => {
  const page = await open(t, `${nodes[0]}/ui/`);
  await visit(page, "access");
  await click(page, "Continue with 127.0.0.1");
  await enterPassword(page, "bea");
  await see(card(page, "You"), "bea@example.com");
  await click(page, "Sign out");
  await see(page, "Signed out.");
});
