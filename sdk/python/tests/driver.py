"""Runs the calls that the scenarios of tests/interop/sdk send. The argument is sync or async."""

import asyncio
import contextlib
import inspect
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import dsv

IS_ASYNC = sys.argv[1] == "async"


async def done(result):
    return await result if inspect.isawaitable(result) else result


async def collect(items):
    return [item async for item in items] if IS_ASYNC else list(items)


def start_program(ns, key):
    with dsv.Client() as client:
        client.get(ns, key)


async def start_async_program(ns, key):
    async with dsv.AsyncClient() as client:
        await client.get(ns, key)


async def start_crowd(ns, key, count):
    if IS_ASYNC:
        await asyncio.gather(*(start_async_program(ns, key) for _ in range(count)))
        return
    with ThreadPoolExecutor(count) as threads:
        list(threads.map(start_program, [ns] * count, [key] * count))


class Driver:
    def __init__(self, client):
        self.client = client
        self.watch = None

    async def call(self, op, ns, **given):
        client = self.client
        match op:
            case "create" | "update" | "put":
                return {"version": (await done(getattr(client, op)(ns, **given))).version}
            case "get":
                found = await done(client.get(ns, **given))
                return {"value": found.value.reveal(), "version": found.version}
            case "delete":
                await done(client.delete(ns, **given))
            case "list":
                return {"keys": [name.key for name in await collect(client.list(ns, page_size=2))]}
            case "tree":
                names = await collect(client.list_tree(ns, page_size=2))
                return {"keys": [f"{name.namespace}:{name.key}" for name in names]}
            case "batch":
                puts = [dsv.Operation("put", *pair) for pair in given["values"].items()]
                await done(client.batch(ns, puts))
            case "environment":
                values = await done(client.environment(ns))
                return {"values": {key: value.reveal() for key, value in values.items()}}
            case "watch":
                self.watch = self.watch or client.watch(ns)
                seen = await anext(self.watch) if IS_ASYNC else next(self.watch)
                return {"keys": [name.key for name in seen.changes]}
            case "erase":
                await done(client.erase_namespace(ns))
            case "child":
                return {"value": (await done(client.child_token(ns))).reveal()}
            case "crowd":
                await start_crowd(ns, **given)
            case _:
                raise ValueError(f"there is no operation {op}")
        return {}


async def main():
    async with contextlib.AsyncExitStack() as stack:
        if IS_ASYNC:
            driver = Driver(await stack.enter_async_context(dsv.AsyncClient()))
        else:
            driver = Driver(stack.enter_context(dsv.Client()))
        for line in sys.stdin:
            try:
                answer = await driver.call(**json.loads(line))
            except dsv.DSVError as error:
                answer = {"error": error.kind, "code": error.code, "detail": error.detail}
            print(json.dumps(answer), flush=True)


asyncio.run(main())
