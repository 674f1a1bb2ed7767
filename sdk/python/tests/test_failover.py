import httpx2
import pytest
from conftest import answer, secret

import dsv

REFUSED = httpx2.ConnectError("refused")
SILENT = httpx2.ReadTimeout("")
IN_DOUBT = answer(504, "outcome_unknown", operation="op1")


def test_all_tries_have_one_key_and_later_calls_begin_at_the_node_that_served(nodes):
    client = nodes.client(SILENT, IN_DOUBT, answer(version=1))
    client.put("shop", "K", "v")
    client.put("shop", "K", "v")
    assert nodes.hosts == ["n1", "n2", "n3", "n3"]
    *tries, later = nodes.sent("Idempotency-Key")
    assert len(set(tries)) == 1
    assert later not in tries


@pytest.mark.parametrize(
    ("answers", "kind"),
    [
        ([REFUSED], dsv.UnavailableError),
        ([answer(503, "sealed")], dsv.UnavailableError),
        ([answer(429, "too_many_requests"), REFUSED], dsv.TooManyError),
        ([SILENT, answer(503, "sealed")], dsv.UnknownOutcomeError),
        ([httpx2.Response(502), REFUSED], dsv.UnknownOutcomeError),
        ([httpx2.Response(200)], dsv.UnknownOutcomeError),
        ([answer(503, "sealed"), answer(500, "internal")], dsv.UnknownOutcomeError),
        ([IN_DOUBT, answer(401, "unauthenticated")], dsv.UnknownOutcomeError),
        ([IN_DOUBT, answer(409, "exists")], dsv.ConflictError),
        ([answer(503, "sealed"), answer(403, "denied")], dsv.DeniedError),
    ],
)
def test_the_error_of_a_write_says_whether_it_may_have_taken_effect(nodes, answers, kind):
    began = nodes.now
    with pytest.raises(kind) as raised:
        nodes.client(*answers).create("shop", "K", "v")
    assert {raised.value.idempotency_key} == set(nodes.sent("Idempotency-Key"))
    assert nodes.now - began <= 15.1


def test_the_refusal_of_an_erasure_says_nothing_about_an_earlier_try(nodes):
    with pytest.raises(dsv.UnknownOutcomeError):
        nodes.client(IN_DOUBT, answer(409, "not_empty")).erase_namespace("shop")


@pytest.mark.parametrize(("then", "operation"), [(REFUSED, "op1"), (IN_DOUBT, None)])
def test_an_operation_is_named_only_if_no_other_try_is_in_doubt(nodes, then, operation):
    with pytest.raises(dsv.UnknownOutcomeError) as raised:
        nodes.client(IN_DOUBT, then).create("shop", "K", "v")
    assert raised.value.operation == operation


def test_nodes_that_are_equally_slow_fail_no_call(nodes):
    def slow(request):
        return answer(**secret()) if request.extensions["timeout"]["read"] > 5 else SILENT

    assert nodes.client(slow).get("shop", "K").version == 1


def test_a_refusal_after_a_silent_node_spares_later_calls_the_wait(nodes):
    client = nodes.client(SILENT, answer(404, "not_found"))
    for _ in range(2):
        with pytest.raises(dsv.NotFoundError):
            client.get("shop", "K")
    assert nodes.hosts == ["n1", "n2", "n2"]


def test_retry_after_is_kept(nodes):
    began = nodes.now
    busy = answer(429, "too_many_requests", {"Retry-After": "2"})
    nodes.client(busy, busy, busy, answer(**secret())).get("shop", "K")
    assert 2 <= nodes.now - began <= 4


@pytest.mark.parametrize(
    "response",
    [
        httpx2.Response(404),
        httpx2.Response(200, text="<p>Please log in"),
        httpx2.Response(307, headers={"Location": "https://elsewhere/"}),
        answer(404, "path_decoded"),
        answer(400, "no_route"),
        answer(unexpected=True),
    ],
)
def test_only_a_node_can_say_that_a_secret_is_missing(nodes, response):
    with pytest.raises(dsv.InternalError):
        nodes.client(response).get("shop", "K")
    assert nodes.hosts == ["n1"]


@pytest.mark.parametrize("call", ["environment", "erase_namespace"])
def test_a_node_that_lacks_the_route_is_no_empty_namespace(nodes, call):
    with pytest.raises(dsv.InternalError, match="too old"):
        getattr(nodes.client(answer(404, "not_found")), call)("shop")


def test_a_node_that_lacks_the_route_is_passed_over(nodes):
    client = nodes.client(answer(404, "not_found"), answer(secrets=[secret()]))
    assert list(client.environment("shop")) == ["K"]
    assert nodes.hosts == ["n1", "n2"]
