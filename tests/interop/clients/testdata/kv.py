"""KV v2 through hvac. clients_test.go explains MODE and MOUNT."""

import os
import unittest

import hvac
from hvac.exceptions import Forbidden, InvalidPath, InvalidRequest

raises = unittest.TestCase().assertRaises
client = hvac.Client()
kv = client.secrets.kv.v2
mount = {"mount_point": os.environ["MOUNT"]}
db = {"path": "my app/db", **mount}


def read(version=None):
    return kv.read_secret_version(version=version, raise_on_deleted_version=False, **db)["data"]


if os.environ["MODE"] == "all":
    kv.configure(max_versions=5, **mount)
    assert kv.read_configuration(**mount)["data"]["max_versions"] == 5
    assert kv.create_or_update_secret(secret={"port": 5432, "password": "one"}, cas=0, **db)["data"]["version"] == 1
    with raises(InvalidRequest):
        kv.create_or_update_secret(secret={}, cas=0, **db)
    kv.patch(secret={"password": "two"}, **db)
    kv.patch(secret={"password": "thrée"}, **db)
    kv.delete_latest_version_of_secret(**db)
    kv.delete_secret_versions(versions=[1], **db)
    for deleted in read(), read(1):
        assert deleted["data"] is None and deleted["metadata"]["deletion_time"], deleted
    kv.undelete_secret_versions(versions=[1, 3], **db)
    kv.destroy_secret_versions(versions=[2], **db)
    kv.update_metadata(max_versions=7, cas_required=True, delete_version_after="3h", custom_metadata={"a": "b"}, **db)
    with raises(InvalidRequest):
        kv.create_or_update_secret(secret={}, **db)
    kv.create_or_update_secret("gone", {"a": 1}, **mount)
    kv.delete_metadata_and_all_versions("gone", **mount)
    with raises(InvalidPath):
        kv.read_secret_metadata("gone", **mount)
    with raises(Forbidden):
        hvac.Client(token="wrong").secrets.kv.v2.read_secret_metadata(**db)
    assert client.sys.retrieve_mount_option(option_name="version", **mount) == "2"

assert client.is_authenticated() and client.sys.is_initialized() and not client.sys.is_sealed()
assert client.sys.read_health_status().status_code == 200
assert read()["data"] == {"port": 5432, "password": "thrée"}
assert read(1)["data"]["password"] == "one"
metadata = kv.read_secret_metadata(**db)["data"]
assert metadata["versions"]["2"]["destroyed"] and metadata["custom_metadata"] == {"a": "b"}, metadata
assert kv.list_secrets("", **mount)["data"]["keys"] == ["my app/"]
