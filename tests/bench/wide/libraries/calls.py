"""Makes one kind of call with DSV's library. programs.go describes the input and the output."""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import dsv

job = json.load(sys.stdin)
client = dsv.Client()
found = {}


def get(batch):
    for secret in client.get_many(batch["namespace"], [key for key, _ in batch["secrets"]]):
        found[f"{batch['namespace']}:{secret.key}"] = secret.value.reveal()


def put(batch):
    client.batch(batch["namespace"], [dsv.Operation("put", *pair) for pair in batch["secrets"]])


# This connects.
next(iter(client.list_tree(job["tree"] + "-none")), None)
began = time.monotonic()
if job["call"] == "list":
    found = {f"{name.namespace}:{name.key}": "" for name in client.list_tree(job["tree"])}
else:
    with ThreadPoolExecutor(job["callers"]) as threads:
        list(threads.map({"get": get, "put": put}[job["call"]], job["batches"]))
json.dump({"seconds": time.monotonic() - began, "found": found}, sys.stdout)
