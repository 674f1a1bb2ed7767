"""Logs in with $JWT, and takes a secret through its life. The module example is the guide's program."""

import base64, importlib, io, json, os, pathlib, re

import attrs
from dsv_client import models
from dsv_client.api.default import (
    batch, create_secret, delete_secret, destroy_secret, env, get_secret, head_secret, list_secrets, login, put_secret, watch,
)
from dsv_client.types import File
from example import checked, client

for route in json.loads(pathlib.Path("openapi.json").read_text())["paths"].values():
    for operation in route.values():
        importlib.import_module("dsv_client.api.default." + re.sub("([A-Z])", r"_\1", operation["operationId"]).lower())

stranger = attrs.evolve(client, token="none", headers={})
session = checked(login.sync(client=stranger, body=models.LoginRequest(jwt=os.environ["JWT"])))
space = {"ns": "generated/python", "client": attrs.evolve(client, token=session.token, headers={})}
secret = {"key": "K", **space}


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def value(**options):
    return base64.b64decode(checked(get_secret.sync(**secret, **options)).value)


start = watch.sync_detailed(**space)
equal(checked(start.parsed).changes, [])
checked(create_secret.sync(**secret, body=models.TextValue("pässword"), dsv_requested_at="2026-01-31T00:00:00Z"))
changes = checked(watch.sync(**space, from_=start.headers["DSV-Position"])).changes
equal([(change.key, change.version) for change in changes], [("K", 1)])

checked(put_secret.sync(**secret, body=File(io.BytesIO(b"\x00\xff")), if_match='"1"'))
equal(value(), b"\x00\xff")
checked(put_secret.sync(**secret, body=models.Base64Value("/gE=")))
equal(value(), b"\xfe\x01")
equal(value(version=1).decode(), "pässword")
equal(put_secret.sync(**secret, body=models.TextValue("x"), if_none_match=models.PutSecretIfNoneMatch("*")).code, "exists")

writes = [models.Operation(op=models.OperationOp.CREATE, key=key, text=key) for key in "AB"]
equal([written.version for written in checked(batch.sync(**space, body=models.Batch(writes))).results], [1, 1])
reads = [models.Operation(op=models.OperationOp.GET, key=key) for key in "AB"]
equal([found.value for found in checked(batch.sync(**space, body=models.Batch(reads))).results], ["QQ==", "Qg=="])
checked(env.sync(**space, body=File(io.BytesIO(b"X=secret(A)\n"))))

equal(destroy_secret.sync_detailed(**secret, body=models.ListedVersions([1])).status_code, 204)
equal(delete_secret.sync_detailed(**secret).status_code, 204)
equal(get_secret.sync(**secret).code, "not_found")
equal(head_secret.sync_detailed(**secret).status_code, 404)
equal([name.key for name in checked(list_secrets.sync(**space)).names], ["A", "B"])
