"""The JWT of a pod or a CI job."""

import base64
import contextlib
import json
import os
import time
from collections.abc import Callable
from functools import partial

import httpx2

from ._errors import InvalidError
from ._files import TextFile
from ._types import JSON

type JWTSource = Callable[[], str]

DEFAULT_AUDIENCE = "dsv"
_POD_FILE = "/var/run/secrets/dsv/token"
_MAX_JWT = 16 << 10
_GITHUB_SECONDS = 10


def from_environment() -> JWTSource | None:
    """Return the first source that the environment offers, in the order of dsvctl."""
    if jwt := os.environ.get("DSV_JWT"):
        return lambda: jwt
    if path := os.environ.get("DSV_JWT_FILE"):
        return TextFile(path).read
    if url := os.environ.get("ACTIONS_ID_TOKEN_REQUEST_URL"):
        token = os.environ.get("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "")
        return partial(_ask_github, url, token, os.environ.get("DSV_AUDIENCE") or DEFAULT_AUDIENCE)
    if os.environ.get("KUBERNETES_SERVICE_HOST") and os.path.exists(_POD_FILE):
        return TextFile(_POD_FILE).read
    return None


def _ask_github(url: str, token: str, audience: str) -> str:
    target = httpx2.URL(url).copy_set_param("audience", audience)
    deadline = time.monotonic() + _GITHUB_SECONDS
    backoff = 0.05
    while True:
        try:
            response = httpx2.get(target, headers={"Authorization": "Bearer " + token})
        except httpx2.RequestError as error:
            reason = type(error).__name__
        else:
            if response.is_success:
                return str(response.json()["value"])
            reason = f"HTTP {response.status_code}"
            if response.status_code != 429 and not response.is_server_error:
                break
        if time.monotonic() + backoff >= deadline:
            break
        time.sleep(backoff)
        backoff = min(2 * backoff, 1)
    raise InvalidError(f"GitHub gave no ID token: {reason}")


def claims_of(jwt: str) -> JSON:
    """Return the claims. Any other text is refused, since it may be a key that no node must see."""
    if len(jwt) <= _MAX_JWT:
        with contextlib.suppress(ValueError):
            header, claims, _ = jwt.split(".")
            _decode(header)
            return _decode(claims)
    raise InvalidError("the text is not a signed JWT of at most 16 KiB, and was not sent")


def _decode(part: str) -> JSON:
    found = json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))
    if not isinstance(found, dict):
        raise ValueError("not an object")
    return found
