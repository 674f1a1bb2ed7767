import assert from "node:assert/strict";
import { test } from "node:test";
import {
  api,
  card,
  click,
  env,
  get,
  inspect,
  nodes,
  open,
  put,
  see,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

async function control(action) {
  const response = await fetch(`${env.DSV_TEST_CONTROL}/${action}`, { method: "POST" });
  assert.ok(response.ok, await response.text());
}

test("a node is killed meanwhile, and comes back", async (t) => {
  await put("billing", { OUTAGE: "before" });
  const direct = await signedIn(t, "cluster");
  const relayed = await open(t, await startRelay(t).nextLink());
  await relayed.getByRole("link", { name: "Cluster" }).click();
  await see(direct, "Healthy");
  await relayed.getByLabel("2 machines can fail").waitFor();
  await visit(relayed, "secret?namespace=billing&key=OUTAGE");
  await click(relayed, "Edit");
  await type(relayed.getByRole("dialog"), "Value", "during");

  await control("n1/kill");
  await click(relayed, "Save");
  await see(relayed, "Stored version 2");
  assert.equal((await get("billing", "OUTAGE")).text, "during");
  await see(direct, "Lost contact");
  await inspect(direct, "lost-contact", false);
  await visit(relayed, "cluster");
  await see(card(relayed, "Findings"), "n1 does not answer");
  const runbook = card(relayed, "Findings").getByRole("link", { name: "docs/runbooks/node-down.md" }).first();
  assert.match(await runbook.getAttribute("href"), /^https:.*\/docs\/runbooks\/node-down\.md$/);
  const nodeRow = (node) => card(relayed, "Nodes").getByRole("row", { name: new RegExp(`^${node} `) });
  await see(nodeRow("n1").locator('[data-column="Lag"]'), "?");
  await see(nodeRow("n2").locator('[data-column="May be stopped"]'), "n1 does not answer");
  const { members } = await (await api.get(`${nodes[1]}/v1/cluster`)).json();
  assert.equal(members.find((member) => member.node === "n1").lag, -1);
  await see(relayed.locator(".machine.bad"), "n1");
  await relayed.getByLabel("1 machine can fail").waitFor();
  await relayed.getByText("Stored version").waitFor({ state: "detached" });
  await inspect(relayed, "degraded");

  await control("n1/start");
  await see(relayed, "Healthy");
  await direct.getByText("Lost contact").waitFor({ state: "detached" });
});

test("a repair shows its progress", async (t) => {
  const page = await signedIn(t, "access");
  // A real repair of this size can end between two polls, so the node's answer is edited.
  await page.route("**/v1/cluster", async (route) => {
    const json = await (await route.fetch()).json();
    Object.assign(
      json.members.find((member) => member.node === "n3"),
      { shards: 300, holes: 900 },
    );
    await route.fulfill({ json });
  });
  await visit(page, "cluster");
  assert.equal(await page.getByLabel("Repair of n3").evaluate((bar) => bar.position), 0.25);
  await page.unrouteAll({ behavior: "wait" });
});
