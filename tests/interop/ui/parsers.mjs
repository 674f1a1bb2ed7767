import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import "./harness.mjs"; // No test may begin before its hooks are set.

// Node.js takes a .js file outside a package for CommonJS, so each module is loaded as data.
function load(name) {
  const source = readFileSync(new URL(`../../../internal/console/static/lib/${name}.js`, import.meta.url));
  return import(`data:text/javascript;base64,${source.toString("base64")}`);
}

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

test("a field for a name takes what the pages print", async () => {
  const { readPath, showAlone, showPath } = await load("text");
  for (const [namespace, key] of [
    ["shop/prod", "KEY"],
    ["a%3Ab", "Logging%3ALevel"],
  ]) {
    const printed = showPath({ namespace, key });
    for (const fields of [[printed], [` ${printed} `, "OLD"], ["", printed], ["other", printed]])
      assert.deepEqual(readPath(...fields), { namespace, key }, String(fields));
    assert.deepEqual(readPath(showAlone(namespace), showAlone(key)), { namespace, key });
    assert.deepEqual(readPath(`${showAlone(namespace)}/:`), { namespace, key: "" });
  }
});

test("random values have their length and alphabet, and favor no character", async () => {
  const { generate } = await load("random");
  assert.match(generate("Digits", 6), /^\d{6}$/);
  assert.equal(Buffer.from(generate("Base64", 32), "base64").length, 32);
  for (let i = 0; i < 50; i++) assert.match(generate("With symbols", 4), /^(?=.*\d)(?=.*[a-z])(?=.*[A-Z]).*[-._~]/);
  for (const length of [3, 4097, 8.5, NaN]) assert.throws(() => generate("Hex", length), /from 4 to 4096/);
  const sample = Array.from({ length: 50 }, () => generate("Letters and digits", 4096)).join("");
  assert.equal(new Set(sample).size, 62);
  // Bytes modulo 62 would give these a share of 0.156. The tolerance is 13 standard deviations.
  assert.ok(Math.abs(sample.match(/[A-H]/g).length / sample.length - 8 / 62) < 0.01);
});

test("a merge keeps each side's added, changed and removed fields", async () => {
  const { mergeFields } = await load("fields");
  const merged = mergeFields('{"a":1,"b":1,"c":1,"d":1}', '{"a":"1","c":1,"d":1,"e":1}', '{"a":3,"b":1,"c":2,"f":1.0}');
  assert.equal(merged, '{"a":"1","c":2,"f":1.0,"e":1}');
});
