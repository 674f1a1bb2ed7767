"""The kinds of errors, which are those of the API."""

import re
from typing import ClassVar

# A token or a JWT gets into an error if it was given in the place of a file name or the like.
_TOKEN = re.compile(r"dsv\.(?:[0-9a-f]{16}|p)\.[\w.-]+|eyJ[\w-]+\.eyJ[\w.-]+")


class DSVError(Exception):
    """The base of all errors. Decide by the class and by `code`, never by the text."""

    kind: ClassVar[str]

    status: int | None = None
    """The HTTP status, if there was a response."""
    operation: str | None = None
    """The id by which a node can tell the outcome of the write."""
    index: int | None = None
    """The operation of a batch that has failed, counted from 1."""
    names: tuple[str, ...] = ()
    """The names that are at fault, if a request has several faults."""
    idempotency_key: str | None = None
    """Repeat a write of unknown outcome with this key, and it takes effect only once."""
    retry_after: float = 0
    """The seconds that the node has asked the client to wait."""

    def __init__(self, detail: str, code: str | None = None) -> None:
        detail = _TOKEN.sub("[a token]", detail)
        super().__init__(detail)
        self.detail = detail
        self.code = code or self.kind


class InternalError(DSVError):
    """A node has a fault, or something else has answered. It says nothing about a secret."""

    kind = "internal"


class InvalidError(DSVError):
    """The request or the client's settings are not well-formed."""

    kind = "invalid"


class UnauthenticatedError(DSVError):
    """The token is not valid, or the login has failed."""

    kind = "unauthenticated"


class DeniedError(DSVError):
    """The token lacks the right."""

    kind = "denied"


class NotFoundError(DSVError):
    """The secret or version does not exist."""

    kind = "not_found"


class ConflictError(DSVError):
    """The secret exists already, or its state does not allow the call."""

    kind = "conflict"


class GoneError(DSVError):
    """The version was destroyed."""

    kind = "gone"


class PreconditionError(DSVError):
    """The live version is not `if_version`."""

    kind = "precondition"


class TooLargeError(DSVError):
    """The value or the request exceeds a limit."""

    kind = "too_large"


class UnprocessableError(DSVError):
    """The request is well-formed, but its result would be wrong."""

    kind = "unprocessable"


class TooManyError(DSVError):
    """The nodes are overloaded. The call had no effect."""

    kind = "too_many"


class UnavailableError(DSVError):
    """No node could serve the call. It had no effect."""

    kind = "unavailable"


class UnknownOutcomeError(DSVError):
    """The write may have taken effect."""

    kind = "unknown_outcome"


class DiskFullError(DSVError):
    """The nodes have no room for the write."""

    kind = "disk_full"


BY_STATUS: frozendict[int, type[DSVError]] = frozendict(
    {
        400: InvalidError,
        401: UnauthenticatedError,
        403: DeniedError,
        404: NotFoundError,
        405: InvalidError,
        409: ConflictError,
        410: GoneError,
        412: PreconditionError,
        413: TooLargeError,
        415: InvalidError,
        422: UnprocessableError,
        429: TooManyError,
        503: UnavailableError,
        504: UnknownOutcomeError,
        507: DiskFullError,
    }
)
