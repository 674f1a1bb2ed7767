import assert from "node:assert/strict";
import { test } from "node:test";
import { button, get, inspect, see, signedIn } from "./harness.mjs";

test("the first secret, with the keyboard alone", async (t) => {
  const page = await signedIn(t, "secrets");
  async function activate(name) {
    for (let tabs = 0; !(await button(page, name).evaluate((e) => e === document.activeElement)); tabs++) {
      assert.ok(tabs < 30, `Tab does not reach ${name}`);
      await page.keyboard.press("Tab");
    }
    await page.keyboard.press("Enter");
  }
  await see(page, "No secrets here yet");
  await inspect(page, "empty");
  await activate("Create the first secret");
  await page.getByRole("dialog").waitFor();
  await page.keyboard.type("billing");
  await page.keyboard.press("Tab");
  await page.keyboard.type("KEY");
  for (let i = 0; i < 4; i++) await page.keyboard.press("Tab");
  await page.keyboard.type("typed");
  await activate("Create");
  await activate("Reveal");
  await see(page, "typed");
  assert.equal((await get("billing", "KEY")).text, "typed");
});
