// Nothing that was typed is lost, and every way to write meets the same troubles in the same way.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  answer,
  api,
  button,
  click,
  ctl,
  env,
  get,
  inspect,
  nodes,
  open,
  put,
  row,
  see,
  settled,
  signedIn,
  startRelay,
  token,
  type,
  visit,
} from "./harness.mjs";

const CONFIRM = /^(Save \d|Delete$|Undelete$|Roll back)/;

const dialog = (page) => page.getByRole("dialog").last();
const text = async (ns, key) => (await get(ns, key))?.text;
const toast = (page) => page.locator("#toasts");
const clearToast = (page) => toast(page).evaluate((toasts) => toasts.replaceChildren());

async function show(page, route) {
  await visit(page, route);
  await settled(page);
  await clearToast(page);
}

async function edit(page, ns) {
  await show(page, `secret?namespace=${ns}&key=KEY`);
  await click(page, "Edit");
  await button(page, "Save").waitFor();
}

/**
 * Each way begins with a namespace whose KEY has had the values "first" and "old". Its function does all but the last
 * step, and returns the button for that. Afterwards, KEY has the value `then`, or NEW has the value `added`.
 */
const WAYS = {
  list: {
    then: "typed",
    async begin(page, ns) {
      await show(page, `secrets?namespace=${ns}`);
      await click(page, "Edit KEY");
      await type(page, "Value of KEY", "typed");
      await click(page, "Review and save");
      return "Save 1 change";
    },
  },
  edit: {
    then: "typed",
    async begin(page, ns) {
      await edit(page, ns);
      await type(dialog(page), "Value", "typed");
      return "Save";
    },
  },
  create: {
    added: '{"pin":"typed"}',
    async begin(page, ns) {
      await show(page, `secrets?namespace=${ns}`);
      await click(page, "New secret");
      await type(dialog(page), "Key", "NEW");
      await click(page, "Fields");
      await type(page, "Field name", "pin");
      await type(page, "Field value", "typed");
      return "Create";
    },
  },
  import: {
    then: "typed",
    async begin(page, ns) {
      await show(page, `import?namespace=${ns}`);
      await type(page, "Content", "KEY=typed");
      await click(page, "Preview");
      return "Save 1 change";
    },
  },
  copy: {
    added: "copied",
    async begin(page, ns) {
      await put(`${ns}-source`, { NEW: "copied" });
      await show(page, `compare?namespaces=${ns}-source,${ns}`);
      await click(page, `Copy missing to ${ns}`);
      return "Copy 1 secret";
    },
  },
  restore: {
    then: "first",
    async begin(page, ns) {
      await show(page, `secret?namespace=${ns}&key=KEY`);
      await click(row(page, "v1"), "Roll back");
      return "Roll back";
    },
  },
  delete: {
    then: null,
    async begin(page, ns) {
      await show(page, `secret?namespace=${ns}&key=KEY`);
      await click(page, "Delete");
      return "Delete";
    },
  },
  undelete: {
    then: "old",
    onPage: true,
    async begin(page, ns) {
      await put(ns, { KEY: null });
      await show(page, `secret?namespace=${ns}&key=KEY`);
      return "Undelete";
    },
  },
  rollback: {
    then: "first",
    async begin(page, ns) {
      await show(page, `history?namespace=${ns}`);
      await click(page.locator(".history li").first(), "Roll back to before");
      return "Roll back 1 secret";
    },
  },
};

/** Calls finish with the last button of each way, and checks what is stored afterwards. */
async function eachWay(page, prefix, finish, names = Object.keys(WAYS)) {
  for (const name of names) {
    const { begin, then, added, onPage } = WAYS[name];
    const ns = `${prefix}/${name}`;
    await put(ns, { KEY: "first" });
    await put(ns, { KEY: "old" });
    const last = button(onPage ? page : dialog(page), await begin(page, ns));
    await last.waitFor();
    await settled(page);
    await finish(last, ns, name);
    await toast(page).locator(".good").waitFor();
    assert.equal((await text(ns, added ? "NEW" : "KEY")) ?? null, added ?? then, name);
  }
}

/** Waits until the node of the pages has applied a change of a token's rights. */
async function untilWhoami(as, holds) {
  const headers = { Authorization: `Bearer ${as}` };
  while (!(await holds(await api.get(`${nodes[0]}/v1/whoami`, { headers }))));
}

const untilRefused = (as) => untilWhoami(as, (answer) => answer.status() === 401);

async function revokeSession(page) {
  const child = await page.evaluate(() => sessionStorage["dsv.session"]);
  await api.post(`${nodes[0]}/v1/token/revoke`, { headers: { Authorization: `Bearer ${child}` } });
  await untilRefused(child);
}

/** Ends the session and presses a button, even if a request in the background has brought up the sign-in first. */
async function pressAfterEnd(target, end = revokeSession) {
  const page = target.page();
  await target.waitFor();
  await settled(page);
  const element = await target.elementHandle();
  await end(page);
  await element.evaluate((button) => button.click());
}

async function signInAgain(page, as) {
  await see(page, "Sign in to DSV");
  await type(page, "Token", as);
  await click(page, "Sign in");
}

/** Lets the next write take effect, and cuts its answer off. Returns a list that collects the idempotency keys. */
async function cutAnswer(page) {
  const keys = [];
  await page.unrouteAll();
  await page.route("**/batch", async (route) => {
    const key = route.request().headers()["idempotency-key"];
    if (!key || keys.push(key) > 1) return route.continue();
    await route.fetch();
    await route.abort();
  });
  return keys;
}

test("a session ends in each dialog, and the save goes on after the sign-in", async (t) => {
  const page = await signedIn(t, "import");
  await eachWay(page, "ended", async (last) => {
    await pressAfterEnd(last);
    await see(page, "Your session has ended");
    assert.equal(await page.locator("#app :visible").count(), 0);
    await signInAgain(page, token);
  });

  await show(page, "secrets?namespace=ended/list");
  await page.getByLabel("Select all").check();
  await click(page, "Download");
  await pressAfterEnd(button(page, "Download 1 secret"));
  await Promise.all([page.waitForEvent("download"), signInAgain(page, token)]);
});

test("a new token of the same name keeps the drafts, and another person neither sees nor drops them unasked", async (t) => {
  const create = () => ctl("token create --name twice --prefix same --verb owner");
  await put("same", { KEY: "old" });
  const first = create();
  const page = await signedIn(t, "import?namespace=same", first);
  await type(page, "Content", "PASTED=kept");
  await show(page, "secrets?namespace=same");
  await click(page, "Add row");
  await type(page, "New key", "ROW");
  await type(page, "New value", "kept");
  await pressAfterEnd(button(page, "Review and save"), async () => {
    ctl("token revoke twice");
    await untilRefused(first);
  });
  await signInAgain(page, token);
  await see(page, "twice has unsaved changes in this tab");
  assert.equal(await page.locator("#app :visible").count(), 0);
  await inspect(page, "another-person", false);
  await click(page, "Sign in as twice");
  await signInAgain(page, create());
  await click(page, "Save 1 change");
  await see(page, "Saved 1 change");
  assert.equal(await text("same", "ROW"), "kept");
  await page.getByRole("alert").getByRole("link", { name: "import" }).click();
  assert.equal(await page.getByLabel("Content").inputValue(), "PASTED=kept");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([sessionStorage, localStorage])), /kept/);

  await pressAfterEnd(button(page, "Preview"));
  await signInAgain(page, token);
  await click(page, "Discard them and go on");
  await see(page.locator(".account"), "everyday");
  assert.equal(await page.getByLabel("Content").inputValue(), "");
  assert.equal(await page.getByRole("dialog").count(), 0);
});

test("a sign-in through the provider, or with a new link of dsvctl ui, does not unload a draft", async (t) => {
  await put("shop/staging", { KEY: "old" });
  const page = await open(t, `${nodes[0]}/ui/`);
  await click(page, "Continue with 127.0.0.1");
  await see(page, "Sign out");
  await show(page, "secrets?namespace=shop/staging");
  await click(page, "New secret");
  await type(dialog(page), "Key", "SHOWN_ONCE");
  await click(page, "Generate");
  const generated = await dialog(page).getByLabel("Value", { exact: true }).inputValue();
  await pressAfterEnd(button(page, "Create"));
  await see(page, "Your unsaved changes stay");
  await inspect(page, "sign-in-again", false);
  await click(page, "Continue with 127.0.0.1");
  await see(page, "Stored version 1");
  assert.equal(await text("shop/staging", "SHOWN_ONCE"), generated);

  const relay = startRelay(t);
  const relayed = await open(t, await relay.nextLink());
  await see(relayed, "Sign out");
  async function renew(last) {
    const signOut = () =>
      fetch("/session", { method: "DELETE", headers: { Authorization: `Bearer ${sessionStorage["dsv.session"]}` } });
    await pressAfterEnd(last, () => relayed.evaluate(signOut));
    await see(relayed, "Your session has ended");
    relay.child.stdin.write("\n");
    const tab = await relayed.context().newPage();
    await tab.goto(await relay.nextLink());
  }
  await eachWay(relayed, "relinked", renew, ["edit"]);
});

test("each kind of save can be repeated after a lost answer, and is stored once", async (t) => {
  async function repeat(page, last, name) {
    const keys = await cutAnswer(page);
    await last.click();
    await see(page, "It is not known whether this was stored");
    await settled(page);
    if (name === "list") {
      await click(page, "Back");
      await click(page, "Review and save");
    }
    await button(dialog(page), CONFIRM).click();
    await toast(page).locator(".good").waitFor();
    assert.deepEqual(keys, [keys[0], keys[0]], name);
  }
  const page = await signedIn(t, "import");
  await eachWay(page, "cut", (last, _, name) => repeat(page, last, name));

  const dir = join(env.DSV_TEST_CLUSTER_FILE, "../..");
  await put("sealed", { KEY: "old" });
  const protection = ctl("protect sealed --yes -o json --dir", dir, "--with", join(dir, "operator-1.key"));
  const own = ctl("token create sealer --end-to-end --prefix sealed --verb owner");
  const relay = startRelay(t, { DSV_FINGERPRINT: JSON.parse(protection).fingerprint, DSV_TOKEN: own });
  const relayed = await open(t, await relay.nextLink());
  await see(relayed, "Sign out");
  const last = await WAYS.edit.begin(relayed, "sealed");
  await repeat(relayed, button(relayed, last), "end to end");
  await see(relayed, "Stored version 2");
});

test("somebody else writes during each kind of save", async (t) => {
  const page = await signedIn(t, "import");
  async function overtake(last, ns, name) {
    const key = WAYS[name].added ? "NEW" : "KEY";
    await put(ns, { [key]: "theirs" });
    await last.click();
    await button(page, "Keep my change").waitFor();
    assert.equal(await text(ns, key), "theirs", name);
    await click(page, "Keep my change");
    await button(page, "Keep my change").waitFor({ state: "detached" });
    await button(dialog(page), CONFIRM).click();
  }
  await eachWay(page, "overtaken", overtake, ["list", "edit", "create", "import", "copy", "restore", "delete"]);

  async function label(last, ns) {
    ctl(`secret label ${ns}:KEY owner=them`);
    await last.click();
  }
  await eachWay(page, "labeled", label, ["list", "edit", "import", "restore"]);
  assert.deepEqual((await get("labeled/edit", "KEY")).labels, { owner: "them" });
});

test("a note or one field does not put an old password back", async (t) => {
  await put("partial", { KEY: '{"host":"a","password":"one"}' }, { json: true });
  const page = await signedIn(t, "import");
  for (const [label, typed, password, json, expected] of [
    ["Note (not secret)", "typed", "two", true, '{"host":"a","password":"two"}'],
    ["Field value", "b", "three", true, '{"host":"b","password":"three"}'],
    ["Field value", "c", "four", false, '{"host":"c","password":"four"}'],
  ]) {
    await edit(page, "partial");
    await dialog(page).getByLabel(label).first().fill(typed);
    const theirs = { ...JSON.parse(await text("partial", "KEY")), password };
    await put("partial", { KEY: JSON.stringify(theirs) }, { json });
    await click(page, "Save");
    await see(page, /Somebody has stored version \d meanwhile/);
    await click(page, "Save 1 change");
    await see(page, "Saved 1 change");
    const stored = await get("partial", "KEY");
    assert.deepEqual([stored.text, stored.labels], [expected, { note: "typed" }]);
  }
});

test("each way warns before a limit of the secret destroys its value", async (t) => {
  const page = await signedIn(t, "import");
  for (const name of ["list", "edit", "import"]) {
    const ns = `trimmed/${name}`;
    await put(ns, { KEY: "old" }, { metadata: { max_versions: 1 } });
    const last = await WAYS[name].begin(page, ns);
    if (name === "edit") await click(page, last);
    await see(page, "A limit keeps 1 version of a secret, and a write destroys older ones");
    assert.equal(await text(ns, "KEY"), "old");
    await click(page, "Save 1 change");
    await see(page, "Stored version 2");
  }
});

test("without the history right, each way says that it cannot see such a limit", async (t) => {
  const page = await signedIn(
    t,
    "import",
    ctl("token create --name hasty --prefix unseen --verb read,list,update,create"),
  );
  for (const name of ["list", "edit", "import"]) {
    const ns = `unseen/${name}`;
    await put(ns, { KEY: "old" }, { metadata: { max_versions: 1 } });
    const last = await WAYS[name].begin(page, ns);
    if (name === "edit") await click(page, last);
    await see(page, "It is not known whether a limit of the secret makes this write destroy an old value");
    assert.equal(await text(ns, "KEY"), "old");
    await click(page, "Save 1 change");
    await see(page, "Stored version 2");
  }
});

test("no value ends up in a name", async (t) => {
  await put("split", { KEY: "old" });
  const page = await signedIn(t, "secrets?namespace=split");
  page.on("request", (request) => assert.doesNotMatch(request.url(), /hush/));
  await click(page, "Add row");
  await type(page, "New key", "ROW=hush");
  await page.getByLabel("New key").press("Control+Enter");
  await click(page, "Save 1 change");
  await see(page, "Saved 1 change");
  await click(page, "New secret");
  await button(page, "Create").waitFor();
  await type(dialog(page), "Namespace", "A=hush");
  await type(dialog(page), "Key", "DIALOG='hush $1'");
  await dialog(page).getByLabel("Key", { exact: true }).press("Enter");
  await see(page, "The namespace has an =");
  await type(dialog(page), "Namespace", "split");
  await click(page, "Create");
  await button(page, "Reveal").waitFor();
  assert.deepEqual([await text("split", "ROW"), await text("split", "DIALOG")], ["hush", "hush $1"]);

  await show(page, "secrets");
  await click(page, "New secret");
  await type(dialog(page), "Key", "split:WHOLE");
  await type(dialog(page), "Value", "named");
  await click(page, "Create");
  await see(page, "Stored version 1");
  assert.equal(await text("split", "WHOLE"), "named");
});

test("a colon in a new key does not send its value to another namespace", async (t) => {
  const page = await signedIn(t, "import");
  for (const [namespace, key] of [
    ["colon:prod", "LEVEL"],
    ["colon", "Logging:Level"],
  ]) {
    await show(page, "secrets");
    await click(page, "New secret");
    await type(dialog(page), "Namespace", namespace);
    await type(dialog(page), "Key", key);
    await type(dialog(page), "Value", "typed");
    await click(page, "Create");
    await see(page, "The two fields name different secrets");
    await answer(page, "accept", () => click(page, "Cancel"));
  }
  await click(page, "New secret");
  await type(dialog(page), "Namespace", "colon");
  await type(dialog(page), "Key", "colon:Logging%3ALevel");
  await type(dialog(page), "Value", "typed");
  await click(page, "Create");
  await button(page, "Reveal").waitFor();
  assert.equal(await text("colon", "Logging%3ALevel"), "typed");
});

test("a save leaves a long list unfolded, and a new right shows without a reload", async (t) => {
  await put("long", Object.fromEntries(Array.from({ length: 120 }, (_, i) => [`K${100 + i}`, "v"])));
  ctl("role create growing --rule long=list,update");
  const own = ctl("token create --name growing --role growing");
  const page = await signedIn(t, "secrets?namespace=long", own);
  await click(page, /Show more/);
  await click(page, "Edit K219");
  await type(page, "Value of K219", "typed");
  await click(page, "Review and save");
  await click(page, "Save 1 change");
  await see(row(page, "K219"), "v2");
  assert.equal(await row(page, "K").count(), 120);

  ctl("role update growing --rule long=list,update,read");
  await untilWhoami(own, async (answer) => (await answer.json()).rules[0].verbs.includes("read"));
  await visit(page, "secret?namespace=long&key=K219");
  await click(page, "Reveal");
  await see(page, "typed");
});
