import pickle
from datetime import UTC, datetime, timedelta

import pytest
from conftest import answer, secret

import dsv


def test_a_value_prints_as_a_mask(nodes):
    found = nodes.client(answer(**secret())).get("shop", "K")
    assert found.value.reveal() == "hunter2"
    printed = f"{found} {found.value} {found.value!r} {found.value:>20}"
    assert "hunter2" not in printed + repr(dsv.Operation("put", "K", "hunter2"))
    with pytest.raises(TypeError):
        pickle.dumps(found)


def test_the_error_for_a_binary_value_does_not_hold_it():
    with pytest.raises(dsv.InvalidError, match="reveal_bytes") as raised:
        dsv.Secret(b"\xff").reveal()
    assert raised.value.__context__ is None


@pytest.mark.parametrize(
    "arguments",
    [("", "K", "v"), ("..", "K", "v"), ("a", "", "v"), ("a", "K/undelete", "v"), ("a", "K", 5)],
)
def test_wrong_arguments_are_not_sent(nodes, arguments):
    with pytest.raises(dsv.InvalidError):
        nodes.client().put(*arguments)
    assert not nodes.requests


def test_nothing_is_cached_by_default(nodes):
    client = nodes.client(answer(**secret(b"old")), answer(**secret(b"new")))
    assert [client.get("shop", "K").value.reveal() for _ in range(2)] == ["old", "new"]


@pytest.mark.parametrize("end", ["time", "write", "expiry", "watch"])
def test_a_cached_value_ends(nodes, end):
    expires = datetime.now(UTC) + timedelta(seconds=100 if end == "expiry" else 9000)
    client = nodes.client(answer(**secret(b"old", expires=expires.isoformat())), cache=600)
    client.get("shop", "K")
    nodes.answers = [answer(**secret(b"new"), changes=[])]
    assert client.get("shop", "K").value.reveal() == "old"
    match end:
        case "time":
            nodes.sleep(600)
        case "expiry":
            nodes.sleep(101)
        case "write":
            client.put("shop", "K", "new")
        case "watch":
            next(client.watch("shop"))
    assert client.get("shop", "K").value.reveal() == "new"


def test_a_watch_skips_empty_polls_and_starts_over_when_its_place_is_gone(nodes):
    def poll(cursor, *keys):
        return answer(cursor=cursor, changes=[{"key": key, "version": 1} for key in keys])

    client = nodes.client(poll("1"), poll("2"), poll("3", "a%20b"), answer(410, "gone"), poll("9"))
    watch = client.watch_environment("shop")
    first, second, third = next(watch), next(watch), next(watch)
    assert (first.reset, second.reset, third.reset) == (True, False, True)
    assert [name.key for name in second.changes] == ["a b"]
    assert [sent.url.params.get("cursor") for sent in nodes.requests] == [None, "1", "2", "3", None]


def test_a_watch_outlasts_an_outage_but_not_a_refusal(nodes):
    outage = [answer(503, "not_ready")] * 200
    changed = answer(cursor="2", changes=[{"key": "K", "version": 1}])
    client = nodes.client(answer(cursor="1", changes=[]), *outage, changed, answer(403, "denied"))
    watch = client.watch_environment("shop")
    assert [next(watch).reset, next(watch).reset] == [True, False]
    with pytest.raises(dsv.DeniedError):
        next(watch)


def test_an_empty_name_lists_no_tree(nodes):
    with pytest.raises(dsv.InvalidError):
        next(nodes.client(answer(names=[])).list_tree(""))
    assert not nodes.requests
