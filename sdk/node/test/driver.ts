// Lets the scenarios in tests/interop/sdk drive this library: one JSON object a line, both ways.
import { createInterface } from "node:readline";
import { type Changes, Client, DSVError } from "../src/index.ts";

interface Request {
  op: string;
  ns: string;
  key: string;
  value: string;
  values: Record<string, string>;
  version?: number;
  if_version?: number;
  count: number;
}

using client = new Client();
let watch: AsyncGenerator<Changes, void> | undefined;
const paging = { pageSize: 2 };

async function readAsNewClient(ns: string, key: string): Promise<void> {
  using member = new Client();
  await member.get(ns, key);
}

async function answer(request: Request): Promise<object> {
  const { op, ns, key } = request;
  switch (op) {
    case "create":
    case "update":
    case "put": {
      const { version } = await client[op](ns, key, request.value, {
        ifVersion: request.if_version,
      });
      return { version };
    }
    case "get": {
      const { value, version } = await client.get(ns, key, { version: request.version });
      return { value: value.reveal(), version };
    }
    case "delete":
      await client.delete(ns, key, { ifVersion: request.if_version });
      return {};
    case "list":
      return { keys: await Array.fromAsync(client.list(ns, paging), (name) => name.key) };
    case "tree": {
      const names = await Array.fromAsync(client.listTree(ns, paging));
      return { keys: names.map((name) => `${name.namespace}:${name.key}`) };
    }
    case "batch":
      await client.batch(
        ns,
        Object.entries(request.values).map(([key, value]) => ({ op: "put", key, value })),
      );
      return {};
    case "environment": {
      const secrets = Object.entries(await client.environment(ns));
      return { values: Object.fromEntries(secrets.map(([key, value]) => [key, value.reveal()])) };
    }
    case "watch": {
      watch ??= client.watch(ns);
      const { value } = await watch.next();
      return { keys: value?.changes.map((name) => name.key) };
    }
    case "erase":
      await client.eraseNamespace(ns);
      return {};
    case "child":
      return { value: (await client.childToken(ns)).reveal() };
    case "crowd":
      await Promise.all(Array.from({ length: request.count }, () => readAsNewClient(ns, key)));
      return {};
  }
  throw new Error(`unknown op ${op}`);
}

function describe(error: unknown): object {
  if (!(error instanceof DSVError)) {
    throw error;
  }
  return { error: error.kind, code: error.code, detail: error.detail };
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await answer(JSON.parse(line)).catch(describe)));
}
