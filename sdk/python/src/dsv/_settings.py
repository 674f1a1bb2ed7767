"""The client's settings, from its arguments and the variables that dsvctl reads."""

import os
from collections.abc import Sequence

import httpx2

from . import _jwt
from ._errors import InvalidError
from ._failover import Nodes
from ._files import File
from ._login import Login
from ._secret import Secret
from ._tokens import Token, TokenFile, checked


def find_nodes(addresses: str | Sequence[str] | None) -> Nodes:
    if os.environ.get("DSV_FINGERPRINT"):
        raise InvalidError("DSV_FINGERPRINT asks for end-to-end mode, which only the Go client has")
    if addresses is None:
        addresses = os.environ.get("DSV_ADDR")
    if not addresses:
        raise InvalidError(
            "DSV_ADDR is not set: name the nodes, like https://n1:8400,https://n2:8400"
        )
    if isinstance(addresses, str):
        addresses = addresses.split(",")
    return Nodes([_origin(text.strip(), number) for number, text in enumerate(addresses, 1)])


def _origin(address: str, number: int) -> str:
    """Return https://host:port. An error does not quote the address, which may have a password."""
    try:
        url = httpx2.URL(address if "://" in address else "https://" + address)
    except httpx2.InvalidURL:
        url = httpx2.URL()
    has_more = url.userinfo or url.path.strip("/") or url.query or url.fragment
    if not url.host or has_more or not 0 < (url.port or 443) < 1 << 16:
        raise InvalidError(f"address number {number} is not https://host:port")
    if url.scheme != "https":
        raise InvalidError(f"address number {number} is not https: tokens are never sent in clear")
    return "https://" + url.netloc.decode()


def find_token(
    nodes: Nodes,
    token: str | Secret | None,
    token_file: File | None,
    jwt: _jwt.JWTSource | None,
    binding: str | None,
) -> Token:
    """Return the source of tokens. The variables count only if no argument names one."""
    given = sum(source is not None for source in (token, token_file, jwt))
    if given > 1:
        raise InvalidError("give only one of token, token_file and jwt")
    if given == 0:
        token = os.environ.get("DSV_TOKEN") or None
        token_file = os.environ.get("DSV_TOKEN_FILE") or None
        jwt = _jwt.from_environment()
    if token is not None:
        return Token(checked(Secret(token).reveal().removeprefix("\ufeff").strip()))
    if token_file is not None:
        return TokenFile(token_file)
    if jwt is not None:
        return Login(nodes, jwt, os.environ.get("DSV_BINDING", "") if binding is None else binding)
    raise InvalidError("there is no token: set DSV_TOKEN_FILE, DSV_TOKEN, DSV_JWT_FILE or DSV_JWT")
