// Gives the tests a browser, dsvctl and the API. main.go describes the cluster in the environment.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { fileURLToPath } from "node:url";

export const { env } = process;
export const nodes = env.DSV_ADDR.split(",");
export const token = env.DSV_TOKEN || readFileSync(env.DSV_TOKEN_FILE, "utf8").trim();

const tools = fileURLToPath(new URL("../../../.build/ui/", import.meta.url));
const { chromium, request } = createRequire(tools)("playwright-core");
const axeSource = readFileSync(`${tools}node_modules/axe-core/axe.min.js`, "utf8");
const dsvctl = `${env.DSV_TEST_BIN}/dsvctl`;
const browser = await chromium.launch({
  executablePath: env.CHROMIUM,
  args: [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
  ],
});
export const api = await request.newContext({
  ignoreHTTPSErrors: true,
  extraHTTPHeaders: { Authorization: `Bearer ${token}` },
});
after(() => Promise.all([browser.close(), api.dispose()]));

export const ctl = (line, ...more) =>
  execFileSync(dsvctl, [...line.split(" "), ...more], { encoding: "utf8", stdio: "pipe" }).trim();

/** Runs lines of dsvctl setup in a new directory. Returns that, and the variables under which it is accepted. */
export function project(t, ...lines) {
  const cwd = mkdtempSync(`${tmpdir()}/dsv-project-`);
  t.after(() => rmSync(cwd, { recursive: true }));
  const variables = { XDG_STATE_HOME: `${cwd}/state` };
  for (const line of lines) execFileSync(dsvctl, ["setup", ...line.split(" ")], { cwd, env: { ...env, ...variables } });
  return { cwd, variables };
}

const namespaceURL = (namespace) => `${nodes[1]}/v1/ns/${encodeURIComponent(namespace)}`;

/** Writes in one transaction. The value null deletes. */
export async function put(namespace, values, options = {}, as = token) {
  const operations = Object.entries(values).map(([key, value]) =>
    value === null
      ? { op: "delete", key }
      : { op: "put", key, value: Buffer.from(value).toString("base64"), ...options },
  );
  const headers = { Authorization: `Bearer ${as}` };
  const response = await api.post(`${namespaceURL(namespace)}/batch`, { headers, data: { operations } });
  assert.ok(response.ok(), await response.text());
}

/** Records the layers below a namespace. */
export async function inherit(namespace, ...inherits) {
  const response = await api.put(`${namespaceURL(namespace)}/inherits`, { data: { inherits } });
  assert.ok(response.ok(), await response.text());
}

export async function get(namespace, key) {
  const response = await api.get(`${namespaceURL(namespace)}/secrets/${encodeURIComponent(key)}`);
  if (response.status() === 404) return null;
  const found = await response.json();
  return { ...found, text: Buffer.from(found.value, "base64").toString() };
}

/** Reads secrets with another token. */
export async function readAs(token, namespace, ...keys) {
  const headers = { Authorization: `Bearer ${token}` };
  for (const key of keys) assert.ok((await api.get(`${namespaceURL(namespace)}/secrets/${key}`, { headers })).ok());
}

/** Opens a tab. Its test fails on a script error, a breach of the security policy, or a token in an address. */
export async function open(t, url) {
  const context = await browser.newContext({
    ignoreHTTPSErrors: true,
    viewport: { width: 1240, height: 800 },
    permissions: ["clipboard-read", "clipboard-write"],
  });
  context.setDefaultTimeout(Number(env.DSV_TEST_PATIENCE_MS ?? 60_000));
  const page = await context.newPage();
  const faults = [];
  page.on("pageerror", (error) => faults.push(error.stack));
  page.on("console", (line) => /Content.Security.Policy/.test(line.text()) && faults.push(line.text()));
  page.on("request", (r) => r.url().includes("dsv.") && faults.push(r.url()));
  t.after(async () => {
    await context.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

export async function signedIn(t, route, as = token, node = nodes[0]) {
  const page = await open(t, `${node}/ui/#/${route}`);
  await type(page, "Token", as);
  await page.keyboard.press("Enter");
  await see(page, "Sign out");
  return page;
}

/** Starts dsvctl ui. Its "browser" is cat, and so opens nothing. */
export function startRelay(t, more = {}, cwd = undefined) {
  const child = spawn(dsvctl, ["ui"], { cwd, env: { ...env, BROWSER: "cat", ...more } });
  t.after(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { child, nextLink: async () => (await lines.next()).value };
}

export const visit = (page, route) =>
  page.evaluate(
    (route) =>
      new Promise((done) => {
        addEventListener("hashchange", () => done(), { once: true });
        if (location.hash === `#/${route}`) dispatchEvent(new HashChangeEvent("hashchange"));
        else location.hash = `#/${route}`;
      }),
    route,
  );
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const click = (scope, name) => button(scope, name).click();
// Only a field counts, since a region of the page can have its label while the dialog is still opening.
export const type = (scope, label, text) =>
  scope.getByLabel(label, { exact: true }).and(scope.locator("input, textarea")).last().fill(text);
export const row = (scope, hasText) => scope.locator("tbody tr").filter({ hasText });
export const card = (page, name) => page.getByRole("region", { name, exact: true });

/** Waits until nothing is busy, except for a page that waits behind the sign-in. */
export const settled = (page) =>
  page.locator("[aria-busy]:not(body:has(> .cover) #app *)").first().waitFor({ state: "detached" });

export async function see(scope, text) {
  try {
    await scope.getByText(text).first().waitFor();
  } catch {
    assert.fail(`${text} is not shown. The page says:\n${await (scope.page?.() ?? scope).innerText("body")}`);
  }
}

export const onPhone = (page) => page.setViewportSize({ width: 375, height: 800 });

export const inDays = (days) => new Date(Date.now() + days * 86_400_000).toISOString();

/** Returns a list that collects the requests with which the page may read values. */
export function valueReads(page) {
  const reads = [];
  page.on("request", (r) => /\/secrets\/[^/]+$|\/batch$/.test(r.url()) && reads.push(r.url()));
  return reads;
}

/** Accepts or dismisses the browser's question that action causes, and returns its type. */
export async function answer(page, reply, action) {
  const answered = page.waitForEvent("dialog").then(async (question) => {
    await question[reply]();
    return question.type();
  });
  await action();
  return answered;
}

/** Runs in the page, and returns the words of short names in its tables that are spread over two lines. */
function brokenWords() {
  const texts = [...document.querySelectorAll(":is(th, td) :is(code, .name, .badge)")]
    .flatMap((element) => [...element.childNodes])
    .filter((node) => node instanceof Text && node.length <= 24);
  return texts.flatMap((node) =>
    [...node.data.matchAll(/\w+/g)].flatMap(({ 0: word, index }) => {
      const range = new Range();
      range.setStart(node, index);
      range.setEnd(node, index + word.length);
      return range.getClientRects().length > 1 ? [word] : [];
    }),
  );
}

/** Saves a screenshot. It fails if the page is too wide, splits a short name, or breaks any default rule of axe-core. */
export async function inspect(page, name, fullPage = true) {
  await settled(page);
  await page.screenshot({ path: `${tools}screenshots/${name}.png`, fullPage, caret: "initial" });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is too wide`);
  const onDesk = page.viewportSize().width > 1000;
  if (onDesk) assert.deepEqual(await page.evaluate(brokenWords), [], `${name} splits names`);
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axeSource);
  const findings = await page.evaluate(async () => {
    const { violations } = await axe.run({ preload: false, resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`));
  });
  assert.deepEqual(findings, [], `axe-core on ${name}:\n${findings.join("\n")}`);
}
