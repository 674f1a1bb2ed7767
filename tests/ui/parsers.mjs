import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import "./harness.mjs"; // No test may begin before its hooks are set.

// Node.js takes a .js file outside a package for CommonJS, so each module is loaded as data.
function load(name) {
  const source = readFileSync(new URL(`../../internal/console/static/lib/${name}.js`, import.meta.url));
  return import(`data:text/javascript;base64,${source.toString("base64")}`);
}

test(".env files are read without a guess", async () => {
  const { parseDotenv } = await load("dotenv");
  const file = `\uFEFF# note\r\nexport A = b c # note\r\n\r\nB='x\n$y#\\n'\nC="-----BEGIN 1\\n2" # note\nD= # note\nE=a=b`;
  assert.deepEqual(Object.fromEntries(parseDotenv(file)), {
    A: "b c",
    B: "x\n$y#\\n",
    C: "-----BEGIN 1\n2",
    D: "",
    E: "a=b",
  });
  for (const line of [
    "hush",
    "B=$hush",
    'B="${hush}"',
    "B=a#hush",
    "B='hush",
    'B="a"hush',
    'B="\\hush"',
    'B="hush\\new"',
    "B=hush\u00a0",
    "B=hush;",
    "export B=hush C=2",
    "B=hush\\!",
    "B=a'hush'",
    "B=~/hush",
    "A=hush",
    "B=secret(hush)",
    "B=encrypted:hush",
  ]) {
    assert.throws(() => parseDotenv(`A=1\n${line}`), /^Error: Line 2 (?!.*hush)/, line);
  }
});

test("fields keep their order, their numbers and their nesting", async () => {
  const { joinFields, splitFields } = await load("fields");
  for (const json of ["{}", '{"b":1e400,"1":{"a":[1, {"x":"},"}]},"__proto__":"\\":\\\\","n":null}'])
    assert.equal(joinFields(splitFields(json)), json);
  for (const other of ["[]", "{", "text"]) assert.equal(splitFields(other), null);
  assert.throws(() => joinFields([{ name: "a", text: '1,"b":2', raw: true }]), /must be JSON/);
});

test("a name that is shown can be typed again", async () => {
  const { showName, spellKey } = await load("text");
  for (const key of ["a-b_c.d", "%2Eenv", "%20a%20b%20", "%2541", "%FF", "%E2%80%AE", "%F0%9F%94%91", "%27%28"])
    assert.equal(spellKey(showName(key)), key);
});
