"""Each login through hvac, and the life of the token that it gives."""

import unittest
from os import environ

import hvac
from hvac.exceptions import Forbidden, InvalidRequest

raises = unittest.TestCase().assertRaisesRegex

for login in (
    lambda auth: auth.jwt.jwt_login("shop", environ["JWT"]),
    lambda auth: auth.kubernetes.login("web", environ["POD_JWT"]),
    lambda auth: auth.approle.login(environ["ROLE_ID"], environ["SECRET_ID"]),
):
    client = hvac.Client(token="stale")
    assert not client.is_authenticated()
    login(client.auth)
    assert client.auth.token.renew_self()["auth"]["lease_duration"] > 60
    child = hvac.Client(token=client.auth.token.create(ttl="5m")["auth"]["client_token"])
    for caller in client, child:
        entry = caller.secrets.kv.v2.read_secret_version("shop/api", raise_on_deleted_version=True)
        assert entry["data"]["data"] == {"key": "k1"}
        with raises(Forbidden, "permission denied"):
            caller.secrets.kv.v2.create_or_update_secret("shop/api", {})
    client.auth.token.revoke_self()
    assert not client.is_authenticated() and not child.is_authenticated()

with raises(InvalidRequest, "invalid audience"):
    hvac.Client().auth.jwt.jwt_login("shop", environ["OTHER_AUDIENCE"])
