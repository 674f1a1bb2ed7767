import base64
import json

import httpx2
import pytest
from conftest import TOKEN, answer, secret

import dsv

OTHER = "dsv." + "b" * 60
FOUND = answer(**secret())
REFUSED = answer(401, "unauthenticated")


def jwt(audience="dsv"):
    parts = ({"alg": "RS256"}, {"aud": audience})
    encoded = (base64.urlsafe_b64encode(json.dumps(part).encode()).decode() for part in parts)
    return ".".join(encoded).replace("=", "") + ".signature"


def login(token):
    return answer(token=token, ttl_seconds=90)


@pytest.mark.parametrize(
    "wrong",
    [
        {"DSV_TOKEN": "admin.hidden"},
        {"DSV_TOKEN": "e2e.hidden"},
        {"DSV_TOKEN": "hidden"},
        {"DSV_TOKEN": "dsv.hidden\nmore"},
        {"DSV_TOKEN": ""},
        {"DSV_ADDR": ""},
        {"DSV_ADDR": "http://n1"},
        {"DSV_ADDR": "n1,https://user:hidden@n2"},
        {"DSV_ADDR": "n1:port"},
        {"DSV_CA_PEM": "hidden"},
        {"DSV_FINGERPRINT": "any"},
    ],
)
def test_wrong_settings_are_refused_without_being_quoted(variables, wrong):
    variables.update(wrong)
    with pytest.raises(dsv.InvalidError) as raised:
        dsv.Client()
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_token_file_is_read_as_editors_save_it(nodes, tmp_path, encoding):
    file = tmp_path / "token"
    file.write_bytes(f"{OTHER}\r\n".encode(encoding))
    nodes.client(FOUND, token_file=file).get("shop", "K")
    assert nodes.sent("Authorization") == ["Bearer " + OTHER]


def test_a_token_file_is_followed_except_while_it_is_half_written(nodes, tmp_path):
    file = tmp_path / "token"
    file.write_text(TOKEN)
    client = nodes.client(FOUND, token_file=file)
    for text in ("", OTHER[:20], OTHER):
        file.write_text(text)
        nodes.sleep(1)
        client.get("shop", "K")
    assert nodes.sent("Authorization") == ["Bearer " + token for token in (TOKEN, TOKEN, OTHER)]


def test_a_login_is_renewed_early_and_a_failed_renewal_fails_no_call(nodes):
    client = nodes.client(login(TOKEN), FOUND, REFUSED, FOUND, login(OTHER), FOUND, jwt=jwt)
    for seconds in (0, 61, 10):
        nodes.sleep(seconds)
        client.get("shop", "K")
    assert nodes.sent("Authorization")[1::2] == ["Bearer " + t for t in (TOKEN, TOKEN, OTHER)]


def test_a_failed_login_is_not_repeated_at_once(nodes):
    client = nodes.client(REFUSED, jwt=jwt)
    for _ in range(3):
        with pytest.raises(dsv.UnauthenticatedError):
            client.get("shop", "K")
    assert len(nodes.requests) == 1


@pytest.mark.parametrize(
    "text", ["a key", "a.b.c", jwt("dsv-e2e"), jwt(["shop.dsv-e2e"]), jwt("x")]
)
def test_what_no_node_may_see_is_not_sent_to_log_in(nodes, text):
    with pytest.raises((dsv.InvalidError, dsv.UnauthenticatedError)):
        nodes.client(answer(end_to_end=True), jwt=lambda: text).get("shop", "K")
    assert not [request for request in nodes.requests if request.method == "POST"]


def test_a_github_job_logs_in(nodes, variables):
    variables.update(
        DSV_TOKEN="",
        DSV_AUDIENCE="dsv-0123456789ab",
        DSV_BINDING="github/deploy",
        ACTIONS_ID_TOKEN_REQUEST_URL="https://runner/token?job=1",
        ACTIONS_ID_TOKEN_REQUEST_TOKEN="runner",
    )
    issued = httpx2.Response(200, json={"value": jwt()})
    nodes.client(httpx2.Response(503), issued, login(OTHER), FOUND).get("shop", "K")
    _, asked, logged_in, _ = nodes.requests
    assert dict(asked.url.params) == {"job": "1", "audience": "dsv-0123456789ab"}
    assert json.loads(logged_in.content) == {"issuer": "github", "binding": "deploy", "jwt": jwt()}


@pytest.mark.parametrize("option", ["token_file", "ca_file"])
@pytest.mark.parametrize("start", ["dsv.0123456789abcdef.", "dsv.p.", "eyJh.eyJi."])
def test_a_token_in_the_place_of_a_file_is_not_in_the_error(nodes, option, start):
    with pytest.raises(dsv.InvalidError, match=r"\[a token\] cannot be read") as raised:
        nodes.client(**{option: start + "hidden"})
    assert "hidden" not in repr(raised.value)
