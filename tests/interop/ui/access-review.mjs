// The review for an auditor, changes of access in the audit log, and roles that end by themselves.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  card,
  click,
  ctl,
  inspect,
  open,
  put,
  readAs,
  row,
  see,
  signedIn,
  startRelay,
  type,
  visit,
} from "./harness.mjs";

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent("download"), click(page, name)]);
  return readFileSync(await file.path(), "utf8");
}

/** An incomplete review exits with 6, and is written all the same. */
function written(line, ...more) {
  try {
    return ctl(line, ...more);
  } catch (error) {
    assert.equal(error.status, 6, error.stderr);
    return error.stdout.trim();
  }
}

test("the console shows and downloads the review that dsvctl writes", async (t) => {
  await put("audited/live", { KEY: "1" });
  const reader = ctl("token create --prefix audited/live --verb read --name", "=reader");
  ctl("token create --prefix audited/live --verb read --name sleeper");
  await readAs(reader, "audited/live", "KEY");
  const relayed = await open(t, await startRelay(t).nextLink());
  await see(relayed, "Sign out");
  await visit(relayed, "access");
  for (const page of [await signedIn(t, "access"), relayed]) {
    await page.getByRole("link", { name: "Access review" }).click();
    await type(page, "Secrets", "audit*/live:");
    await type(page, "Rights", "read");
    await click(page, "Review");
    await see(card(page, "Used"), "=reader");
    await see(card(page, "Not used"), "sleeper");
    await see(card(page, "Summary"), /complete.*verified|verified.*complete/);

    const { since, until, rights } = JSON.parse(await download(page, "Download JSON"));
    const line = `access review audit*/live: --verb read --since ${since} --until ${until}`;
    const held = (all) => all.map(({ id, rule, from, used }) => ({ id, rule, from, used }));
    assert.deepEqual(held(rights), held(JSON.parse(written(line, "-o", "json")).rights));
    const csv = await download(page, "Download CSV");
    const rowsOf = (text) =>
      text
        .trim()
        .split(/\r?\n/)
        .filter((row) => /^right,.*(=reader|sleeper)/.test(row));
    assert.deepEqual(rowsOf(csv), rowsOf(written(line, "--format", "csv")));
    assert.match(csv, /^\ufeffrecord,[^]*,'=reader,/);
  }
  await inspect(relayed, "access-review");
});

test("a change of a role shows what it was before and after, and a temporary role its end", async (t) => {
  ctl("role create oncall --rule audited=list");
  ctl("role update oncall --rule audited=list,read");
  const token = ctl("token create --name pager --prefix docs --verb list");
  ctl("access grant oncall --caller pager --ttl 2h --reason", "<b>INC-7");
  const page = await signedIn(t, "audit?operation=admin");
  await see(row(page, "role oncall").filter({ hasText: "before" }).first(), /after.*read/);
  await inspect(page, "audit-changes", false);
  await visit(page, "access");
  await see(row(card(page, "Bindings"), "<b>INC-7"), "until");
  const own = await signedIn(t, "access", token);
  await see(card(own, "You"), /oncall until .*<b>INC-7/);
});
