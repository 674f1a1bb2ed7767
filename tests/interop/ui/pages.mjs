import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { card, click, ctl, env, inspect, put, row, see, settled, signedIn, type, visit } from "./harness.mjs";

test("audit events are filtered, and access shows commands that work", async (t) => {
  await put("docs/wiki", { WANTED: "1", OTHER: "2" });
  ctl("secret get docs/wiki:WANTED");
  ctl("token create --name leaver --prefix docs --verb read --ttl 7d");
  const page = await signedIn(t, "audit");
  await type(page, "Namespace", "docs/wiki");
  await type(page, "Caller", "everyday");
  await page.getByLabel("Operation").selectOption("read");
  await click(page, "Filter");
  await settled(page);
  await see(row(page, "WANTED"), "shards of");
  assert.equal(await row(page, "OTHER").count(), 0);
  await type(page, "Until", "2020-01-01T00:00");
  await click(page, "Filter");
  await see(page, "No events match");

  await visit(page, "access?name=lea");
  await click(card(page, "Tokens"), "Revoke…");
  await inspect(page, "command", false);
  ctl((await page.textContent("dialog code")).replace("dsvctl ", ""));
  await page.reload();
  await see(page, "No token matches");
});

test("the cluster shows certificates and backups", async (t) => {
  ctl("backup n2 --cluster", env.DSV_TEST_CLUSTER_FILE, "--out", dirname(env.DSV_TEST_PROVIDER_CA));
  const page = await signedIn(t, "cluster");
  await see(card(page, "Certificates"), "keeper k1");
  await see(card(page, "Backups"), "n2");
});

test("each page fits a desk in the light, and a phone in the dark", async (t) => {
  await put("shop/prod", { TLS_KEY: "k" }, { ttl_seconds: 5 * 86_400, metadata: { labels: { owner: "platform" } } });
  const page = await signedIn(t, "");
  for (const [look, width, colorScheme] of [
    ["desk", 1240, "light"],
    ["phone", 375, "dark"],
  ]) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    for (const route of [
      "cluster",
      "secrets?namespace=shop/prod",
      "secret?namespace=shop/prod&key=TLS_KEY",
      "compare?left=shop/prod&right=shop/staging",
      "audit?namespace=shop",
      "access",
      ...(look === "phone" ? ["expiring", "exposed?caller=leaky"] : []),
    ]) {
      await visit(page, route);
      await row(page, "").first().waitFor();
      await inspect(page, `${look}-${route.split("?")[0]}`);
      assert.equal(await page.locator(".notice.bad").count(), 0, route);
    }
  }
});

test("a large namespace is listed and filtered", async (t) => {
  const count = env.DSV_TEST_LONG ? 10_000 : 1250;
  for (let at = 0; at < count; at += 250)
    await put("large", Object.fromEntries(Array.from({ length: 250 }, (_, i) => [`KEY_${at + i}_`, "v"])));
  const page = await signedIn(t, "compare");
  const took = await page.evaluate(
    async (total) => {
      const start = performance.now();
      async function until(text) {
        while (!document.body.textContent.includes(text) && performance.now() < start + 60_000)
          await new Promise(requestAnimationFrame);
        return Math.round(performance.now() - start);
      }
      location.hash = "#/secrets?namespace=large";
      return [await until("KEY_0_"), await until(total)];
    },
    `${count.toLocaleString("en")} secrets`,
  );
  t.diagnostic(`${count} secrets: first rows after ${took[0]} ms, all names after ${took[1]} ms`);
  await click(page, /Show more/);
  assert.equal(await row(page, "KEY").count(), 200);
  await page.keyboard.press("/");
  await page.keyboard.type("y_999_");
  await see(page, /^1 secret$/);
});
