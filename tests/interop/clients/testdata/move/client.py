"""What the team's job may and may not do, before the move and after it."""

import sys
import unittest
from pathlib import Path

import hvac
from hvac.exceptions import Forbidden

client = hvac.Client()
login = client.auth.jwt.jwt_login("shop", Path(sys.argv[1]).read_text(), path="ci/jwt")["auth"]
assert login["renewable"] and 0 < login["lease_duration"] <= 600, login
assert client.auth.token.renew_self()["auth"]["client_token"] == login["client_token"]
v1 = client.secrets.kv.v1
v2 = client.secrets.kv.v2


def password(mount, path, version=None):
    return v2.read_secret_version(path, version, mount, raise_on_deleted_version=True)["data"]["data"]["password"]


assert password("kv/prod", "shop/db") == "prod-2"
assert password("kv/prod", "shop/db", 1) == "prod-1"
assert password("kv/test", "shop/db") == "test-1"
assert v2.list_secrets("shop", "kv/prod")["data"]["keys"] == ["db", "root"]
assert v1.read_secret("smtp", "legacy")["data"] == {"password": "mail"}
assert v1.list_secrets("", "legacy")["data"]["keys"] == ["smtp"]

last = v2.read_secret_metadata("shop/db", "kv/test")["data"]["current_version"]
assert v2.create_or_update_secret("shop/db", {"password": "test-1"}, last, "kv/test")["data"]["version"] == last + 1

for refused in (
    lambda: password("kv/prod", "shop/root"),
    lambda: password("kv/prod", "bank/db"),
    lambda: v2.list_secrets("bank", "kv/prod"),
    lambda: v2.create_or_update_secret("shop/db", {"password": "x"}, mount_point="kv/prod"),
    lambda: v2.delete_latest_version_of_secret("shop/db", "kv/test"),
    lambda: v1.create_or_update_secret("smtp", {"password": "x"}, mount_point="legacy"),
):
    unittest.TestCase().assertRaises(Forbidden, refused)
