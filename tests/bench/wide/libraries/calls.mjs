// Makes one kind of call with DSV's library. programs.go describes the input and the output.
import { json } from "node:stream/consumers";

import { Client } from "../../../../sdk/node/src/index.ts";

const job = await json(process.stdin);
const client = new Client();
const found = {};

async function get({ namespace, secrets }) {
  const keys = secrets.map(([key]) => key);
  for (const { key, value } of await client.getMany(namespace, keys)) {
    found[`${namespace}:${key}`] = value.reveal();
  }
}

function put({ namespace, secrets }) {
  const writes = secrets.map(([key, value]) => ({ op: "put", key, value }));
  return client.batch(namespace, writes);
}

// This connects.
await client.listTree(`${job.tree}-none`).next();
const began = performance.now();
if (job.call === "list") {
  for await (const { namespace, key } of client.listTree(job.tree)) {
    found[`${namespace}:${key}`] = "";
  }
} else {
  const queue = job.batches.values();
  const work = async () => {
    for (const batch of queue) {
      await { get, put }[job.call](batch);
    }
  };
  await Promise.all(Array.from({ length: job.callers }, work));
}
console.log(JSON.stringify({ seconds: (performance.now() - began) / 1000, found }));
client.close();
