// KV v2 through node-vault. clients_test.go explains MODE and MOUNT.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const connect = require("node-vault");

const { MODE, MOUNT, VAULT_CACERT } = process.env;
const requestOptions = VAULT_CACERT ? { ca: fs.readFileSync(VAULT_CACERT) } : {};
const vault = connect({ requestOptions });
const db = (endpoint) => `${MOUNT}/${endpoint}/my app/db`;

async function write() {
  await vault.write(`${MOUNT}/config`, { max_versions: 5 });
  assert.equal((await vault.read(`${MOUNT}/config`)).data.max_versions, 5);
  const first = { data: { port: 5432, password: "one", old: true }, options: { cas: 0 } };
  assert.equal((await vault.write(db("data"), first)).data.version, 1);
  await assert.rejects(vault.write(db("data"), first), /did not match/);
  await vault.update(db("data"), { data: { old: null } });
  await vault.update(db("data"), { data: { password: "three" } });
  await vault.delete(db("data"));
  await vault.write(db("delete"), { versions: [1] });
  await assert.rejects(vault.read(db("data")), /404/);
  await assert.rejects(vault.read(db("data") + "?version=1"), /404/);
  await vault.write(db("undelete"), { versions: [1, 3] });
  await vault.write(db("destroy"), { versions: [2] });
  await vault.write(db("metadata"), { cas_required: true, delete_version_after: "3h", custom_metadata: { a: "b" } });
  await vault.update(db("metadata"), { custom_metadata: { c: "d" } });
  await assert.rejects(vault.write(db("data"), { data: {} }), /required/);
  await vault.write(`${MOUNT}/data/gone`, { data: {} });
  await vault.delete(`${MOUNT}/metadata/gone`);
  assert.equal((await vault.mounts())[`${MOUNT}/`].options.version, "2");
}

async function main() {
  if (MODE === "all") {
    await write();
  }
  assert.equal((await vault.health()).sealed, false);
  assert.equal((await vault.tokenLookupSelf()).data.type, "service");
  assert.deepEqual((await vault.read(db("data"))).data.data, { port: 5432, password: "three" });
  assert.equal((await vault.read(db("data") + "?version=1")).data.data.password, "one");
  assert.deepEqual((await vault.read(db("subkeys"))).data.subkeys, { port: null, password: null });
  const metadata = (await vault.read(db("metadata"))).data;
  assert.deepEqual(metadata.custom_metadata, { a: "b", c: "d" });
  assert.equal(metadata.versions[2].destroyed, true);
  for (const client of [vault, connect({ requestOptions, noCustomHTTPVerbs: true })]) {
    assert.deepEqual((await client.list(`${MOUNT}/metadata`)).data.keys, ["my app/"]);
  }
}

main();
