"""Tokens that the client gets by logging in."""

import contextlib
import copy
import math
import re
from time import monotonic
from typing import override

from ._errors import DSVError, InvalidError, UnauthenticatedError
from ._failover import Nodes
from ._jwt import DEFAULT_AUDIENCE, JWTSource, claims_of
from ._request import Request, parse
from ._steps import Alone, Block, Steps
from ._tokens import Token, checked
from ._types import JSON

# For so many seconds all calls get the error of a failed login, and do not flood the issuer.
_RETRY_INTERVAL = 1.0
_MAX_RENEWAL_BACKOFF = 30.0
_CLUSTER_AUDIENCE = re.compile(r"dsv-[0-9a-f]{12}")


class Login(Token):
    """Logs in at the first call, after two thirds of a token's life, and after a refusal."""

    def __init__(self, nodes: Nodes, source: JWTSource, binding: str) -> None:
        super().__init__("")
        self._nodes = nodes
        self._source = source
        self._issuer, _, self._binding = binding.partition("/")
        self._renew_at = -math.inf
        self._expires = -math.inf
        self._failure: DSVError | None = None
        self._failed_at = -math.inf

    @override
    def get(self, deadline: float) -> Steps[str]:
        now = monotonic()
        token = self._token
        if self._renew_at <= now < self._expires:
            # Other calls keep the old token meanwhile, and so does this one if the login fails.
            backoff = min(_MAX_RENEWAL_BACKOFF, (self._expires - now) / 4)
            self._renew_at = now + max(_RETRY_INTERVAL, backoff)
            with contextlib.suppress(DSVError):
                yield from self.replace(token, now + (deadline - now) / 3)
        if monotonic() >= self._expires:
            return (yield from self.replace(token, deadline))
        return self._token

    @override
    def replace(self, refused: str, deadline: float) -> Steps[str]:
        yield Alone(self._log_in_once(refused, deadline))
        return self._token

    def _log_in_once(self, refused: str, deadline: float) -> Steps[None]:
        if self._token != refused:  # Another call has logged in meanwhile.
            return
        if self._failure and monotonic() - self._failed_at < _RETRY_INTERVAL:
            raise copy.copy(self._failure)
        try:
            yield from self._log_in(deadline)
        except DSVError as error:
            self._failure = error
            self._failed_at = monotonic()
            raise

    def _log_in(self, deadline: float) -> Steps[None]:
        try:
            jwt: str = (yield Block(self._source)).strip()
            claims = claims_of(jwt)
        except Exception as error:
            raise UnauthenticatedError(f"no JWT to log in with: {error}", "no_jwt") from error
        if (yield from self._is_end_to_end(claims, deadline)):
            raise InvalidError("the JWT is for end-to-end mode, which only the Go client has")
        began = monotonic()
        body = {"issuer": self._issuer, "binding": self._binding, "jwt": jwt}
        request = Request("POST", "/v1/login", body=body, subject="login:")
        response = yield from self._nodes.send(request, "", deadline)
        token, ttl = parse(response, lambda login: (login["token"], login["ttl_seconds"]))
        self._token = checked(token)
        self._renew_at = began + ttl * 2 / 3
        self._expires = began + ttl

    def _is_end_to_end(self, claims: JSON, deadline: float) -> Steps[bool]:
        """Report whether a node could use the JWT to read what end-to-end mode hides from it."""
        match claims.get("aud"):
            case str(audience) | [str(audience)]:
                pass
            case _:
                return False
        if audience in ("", DEFAULT_AUDIENCE) or _CLUSTER_AUDIENCE.fullmatch(audience):
            return False
        if f".{audience}".endswith(".dsv-e2e"):
            return True
        request = Request("GET", "/v1/login/mode", {"iss": claims.get("iss"), "aud": audience})
        request.has_new_route = True
        response = yield from self._nodes.send(request, "", deadline)
        return parse(response, lambda mode: bool(mode.get("end_to_end")))
