"""Reads with DSV's library or with hvac. library.go describes the input and the output."""

import asyncio
import json
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import hvac

import dsv

job = json.load(sys.stdin)


def check(path, value):
    if path + " " not in value:
        raise ValueError(f"{path} has a wrong value")


def native(path):
    """Return the namespace and the key of a path in the mount."""
    return f"secret/{path}".rsplit("/", 1)


def connect_dsv():
    client = dsv.Client()
    return lambda path: client.get(*native(path)).value.reveal()


def connect_hvac():
    kv = hvac.Client(job["addresses"][0], token=job["token"], verify=job["ca"]).secrets.kv.v2

    def read(path):
        return kv.read_secret_version(path, raise_on_deleted_version=True)["data"]["data"]["value"]

    return read


def repeat(read, seconds):
    times = []
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        path = random.choice(job["paths"])
        check(path, read(path))
        times.append(time.monotonic() - began)
    return times


async def repeat_async(client, seconds):
    times = []
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        path = random.choice(job["paths"])
        check(path, (await client.get(*native(path))).value.reveal())
        times.append(time.monotonic() - began)
    return times


def measure(run):
    run(job["warm"])
    print("null", flush=True)
    before = time.process_time()
    times = [took for some in run(job["seconds"]) for took in some]
    print(json.dumps({"times": times, "cpu": time.process_time() - before}), flush=True)


if job["ours"] and sys.argv[1] == "async":
    client = dsv.AsyncClient()

    async def run_tasks(seconds):
        return await asyncio.gather(*(repeat_async(client, seconds) for _ in range(job["clients"])))

    with asyncio.Runner() as runner:
        measure(lambda seconds: runner.run(run_tasks(seconds)))
        runner.run(client.aclose())
else:
    # Each thread has a client, since hvac's session is not made for threads.
    readers = [connect_dsv() if job["ours"] else connect_hvac() for _ in range(job["clients"])]
    with ThreadPoolExecutor(len(readers)) as threads:
        measure(lambda seconds: list(threads.map(repeat, readers, [seconds] * len(readers))))
