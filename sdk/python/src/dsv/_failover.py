"""The choice of a node, and retries. docs/reference/api-clients.md has the rules."""

import random
import ssl
from collections.abc import Sequence
from dataclasses import dataclass
from time import monotonic

import httpx2

from ._errors import (
    ConflictError,
    DSVError,
    GoneError,
    InternalError,
    NotFoundError,
    PreconditionError,
    TooManyError,
    UnavailableError,
    UnknownOutcomeError,
    UnprocessableError,
)
from ._request import Request, is_from_node, node_error
from ._steps import Sleep, Steps

# These are in seconds.
_FIRST_TRY = 1.0
_LONGEST_TRY = 6.0
_MIN_BACKOFF = 0.1
_MAX_BACKOFF = 1.0
_LOG_BACKOFF = 0.3

_NOT_SENT = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.ProxyError, httpx2.PoolTimeout)
_PASSING_PROXY_STATUSES = frozenset({429, 500, 502, 503, 504})
# The log keeps these refusals under the idempotency key, so they hold for earlier tries too.
_STORED_REFUSALS = (NotFoundError, ConflictError, GoneError, PreconditionError, UnprocessableError)


@dataclass(slots=True)
class _Failure:
    """A try that has failed."""

    error: DSVError
    try_next_node: bool
    try_again: bool
    timed_out: bool = False


class Nodes:
    """Sends a request to one node after another, until one serves it."""

    def __init__(self, addresses: Sequence[str]) -> None:
        self._addresses = addresses
        self._preferred = 0

    def send(self, request: Request, token: str, deadline: float) -> Steps[httpx2.Response]:
        """Return a node's successful response. All tries have one token and idempotency key."""
        count = len(self._addresses)
        patience = _FIRST_TRY if count > 1 else _LONGEST_TRY
        backoff = _MIN_BACKOFF
        failures: list[_Failure] = []
        while True:
            first = self._preferred
            for step in range(count):
                index = (first + step) % count
                timeout = _timeout(request, patience, deadline)
                result = yield from _try(request, self._addresses[index], token, timeout)
                if isinstance(result, httpx2.Response):
                    if index != first:
                        self._preferred = index
                    return result
                failures.append(result)
                if result.timed_out:  # All nodes may be equally slow.
                    patience = min(2 * patience, _LONGEST_TRY)
                    self._leave(index)
                if not result.try_next_node or monotonic() >= deadline:
                    raise _outcome(request, failures)
            last_round = failures[-count:]
            wait = min(_wait(last_round, backoff), (deadline - monotonic()) / 2)
            if wait < _MIN_BACKOFF / 2 or not any(failed.try_again for failed in last_round):
                raise _outcome(request, failures)
            yield Sleep(wait)
            backoff = min(2 * backoff, _MAX_BACKOFF)

    def _leave(self, index: int) -> None:
        """Have later calls begin after a silent node, even if this call ends with a refusal."""
        if self._preferred == index:
            self._preferred = (index + 1) % len(self._addresses)


def is_outage(error: DSVError) -> bool:
    """Report whether a read has failed only because no node could serve it for now."""
    return isinstance(error, UnavailableError) or error.status in _PASSING_PROXY_STATUSES


def _timeout(request: Request, patience: float, deadline: float) -> httpx2.Timeout:
    left = max(deadline - monotonic(), _MIN_BACKOFF)
    for_response = max(request.takes, patience)
    return httpx2.Timeout(min(patience, left), read=min(for_response, left))


def _try(
    request: Request, address: str, token: str, timeout: httpx2.Timeout
) -> Steps[httpx2.Response | _Failure]:
    try:
        response: httpx2.Response = yield request.to(address, token, timeout)
    except httpx2.RequestError as cause:
        return _without_response(request, address, cause)
    if not is_from_node(response):
        error = _proxy_error(request, address, response)
        retry = response.status_code in _PASSING_PROXY_STATUSES
    elif response.is_success:
        return response
    else:
        error = node_error(request, response)
        if error.code == "no_route" and request.has_new_route:
            error.status = response.status_code
            return _Failure(error, try_next_node=True, try_again=False)  # The next may be newer.
        is_write = request.idempotency_key is not None
        in_doubt = is_write and isinstance(error, UnknownOutcomeError)
        retry = in_doubt or isinstance(error, UnavailableError | TooManyError)
        if is_write and response.is_server_error and isinstance(error, InternalError):
            detail = f"the write may have taken effect: {error.detail}"
            error = UnknownOutcomeError(detail, "outcome_unknown")
    error.status = response.status_code
    if (seconds := response.headers.get("Retry-After", "")).isdecimal():
        error.retry_after = float(seconds)
    return _Failure(error, try_next_node=retry, try_again=retry)


def _without_response(request: Request, address: str, cause: httpx2.RequestError) -> _Failure:
    timed_out = isinstance(cause, httpx2.TimeoutException)
    reason = "it took too long" if timed_out else str(cause) or "the connection broke"
    error: DSVError
    if isinstance(cause, _NOT_SENT):
        error = UnavailableError(f"no connection to {address}: {reason}", "unreachable")
    else:
        kind = UnknownOutcomeError if request.idempotency_key else UnavailableError
        error = kind(f"no answer from {address}: {reason}", "unreachable")
    will_pass = not _is_about_certificate(cause)
    return _Failure(error, try_next_node=True, try_again=will_pass, timed_out=timed_out)


def _is_about_certificate(error: BaseException | None) -> bool:
    while error is not None and not isinstance(error, ssl.SSLCertVerificationError):
        error = error.__cause__ or error.__context__
    return error is not None


def _proxy_error(request: Request, address: str, response: httpx2.Response) -> DSVError:
    detail = (
        f"{address} does not answer as a DSV node does (HTTP {response.status_code}): "
        "check the address, and any proxy in front of it"
    )
    # A proxy does not know what the node did, and may have dropped a header of its success.
    if request.idempotency_key and (response.is_server_error or response.is_success):
        return UnknownOutcomeError(detail, "outcome_unknown")
    return InternalError(detail)


def _wait(last_round: Sequence[_Failure], backoff: float) -> float:
    """Return a random wait, so that clients which have failed together do not return together."""
    least = max(backoff, *(failed.error.retry_after for failed in last_round))
    if any(failed.error.code == "log_unavailable" for failed in last_round):
        least = _LOG_BACKOFF
    return random.uniform(least, 2 * least)


def _outcome(request: Request, failures: Sequence[_Failure]) -> DSVError:
    """Choose the error that says most about the call as a whole."""
    last = failures[-1].error
    in_doubt = [f.error for f in failures if isinstance(f.error, UnknownOutcomeError)]
    is_decided = request.is_atomic and isinstance(last, _STORED_REFUSALS)
    error: DSVError
    if in_doubt and not is_decided:
        error = in_doubt[-1]
        if len(in_doubt) > 1:
            error.operation = None  # It identifies only one of the tries.
        if error is not last:
            error.__cause__ = last
    else:
        error = max(reversed(failures), key=_usefulness).error
    error.idempotency_key = request.idempotency_key
    return error


def _usefulness(failed: _Failure) -> tuple[bool, bool, bool]:
    """Rank a final refusal first, then any response, and then a refused certificate."""
    return not failed.try_next_node, failed.error.status is not None, not failed.try_again
