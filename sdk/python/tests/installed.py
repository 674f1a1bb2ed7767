"""Checks the installed package and the Django example against the cluster in the variables."""

import os
import sys
import uuid

import django
import pytest
from django.conf import settings
from django.core import management, signing

import dsv


@pytest.fixture
def vault():
    with dsv.Client() as client:
        yield client


@pytest.fixture
def ns():
    return "python/" + uuid.uuid4().hex


def test_django_takes_its_settings_from_an_environment(vault, ns, monkeypatch):
    vault.put(ns, "SECRET_KEY", "signs cookies")
    vault.put(ns, "PAYMENT_API_KEY", "takes payments")
    monkeypatch.setenv("SHOP_ENVIRONMENT", ns)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    django.setup()
    management.call_command("check")
    assert signing.loads(signing.dumps("cart"), key="signs cookies") == "cart"
    assert settings.PAYMENT_API_KEY == "takes payments"


def test_an_environment_is_loaded_whole_or_not_at_all(vault, ns, monkeypatch):
    monkeypatch.setattr(os, "environ", {"B": "mine"})
    with pytest.raises(dsv.NotFoundError):
        vault.load_environment(ns)
    keys = ("A", "B", "LD_PRELOAD", "db.host-1", "9", "no variable")
    vault.batch(ns, [dsv.Operation("create", key, "stored") for key in keys])
    with pytest.raises(dsv.UnprocessableError, match=r"allow=\['LD_PRELOAD'\]"):
        vault.load_environment(ns)
    assert os.environ == {"B": "mine"}
    vault.delete(ns, "LD_PRELOAD")
    vault.put(ns, "PYTHONPATH", "stored")
    loaded = vault.load_environment(ns, allow=["PYTHONPATH"])
    assert loaded == ["9", "A", "PYTHONPATH", "db.host-1"]
    assert os.environ == {"B": "mine", **dict.fromkeys(loaded, "stored")}
    vault.load_environment(ns, override=True, allow=["PYTHONPATH"])
    assert os.environ["B"] == "stored"


def test_versions_and_batches(vault, ns):
    watch = vault.watch_environment(ns)
    assert next(watch).reset
    vault.create(ns, "A", b"\x00\xff")
    assert [name.key for name in next(watch).changes] == ["A"]
    vault.put(ns, "A", "", ttl=600)
    assert [(one.version, one.state == "current") for one in vault.versions(ns, "A")] == [
        (1, False),
        (2, True),
    ]
    with pytest.raises(dsv.PreconditionError) as raised:
        vault.batch(
            ns, [dsv.Operation("put", "B", "b"), dsv.Operation("delete", "A", if_version=1)]
        )
    assert raised.value.index == 2
    assert [name.key for name in vault.list(ns, deleted=True)] == ["A"]
    (found,) = vault.get_many(ns, ["A"])
    assert found.value.reveal() == ""
    assert found.expires is not None
    assert vault.get(ns, "A", version=1).value.reveal_bytes() == b"\x00\xff"


def test_a_forked_worker_leaves_the_connection_of_its_parent_alone(vault, ns):
    vault.put(ns, "A", "a")
    pool = vault._pools.current()
    if (child := os.fork()) == 0:
        try:
            os._exit(int(vault.get(ns, "A").version != 1 or vault._pools.current() is pool))
        finally:
            os._exit(2)
    assert os.waitpid(child, 0)[1] == 0
    assert vault.get(ns, "A").value.reveal() == "a"


def test_the_package_is_the_installed_one():
    assert dsv.__file__.startswith(sys.prefix)
