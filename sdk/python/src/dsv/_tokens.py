"""Tokens that the client is given, as text or in a file."""

import contextlib
from time import monotonic
from typing import override

from ._errors import InvalidError, UnauthenticatedError
from ._files import File, TextFile
from ._steps import Sleep, Steps

_MAX_AGE = 1.0
_REWRITE_WAIT = 1.0
_REWRITE_POLL = 0.05
_SHORTEST_TOKEN = 64


def checked(token: str) -> str:
    """Refuse a text that no node must see, such as an admin token or a key."""
    if token.startswith("admin."):
        raise InvalidError("the token is an admin token, which is never sent: use another one")
    if token.startswith("e2e."):
        raise InvalidError("the token is an end-to-end token, which only the Go client can use")
    if not (token.startswith("dsv.") and token.isascii() and token.isprintable()):
        raise InvalidError('a token is one line that begins with "dsv.", so this text was not sent')
    return token


class Token:
    """A token that never changes. Subclasses get new ones."""

    def __init__(self, token: str) -> None:
        self._token = token

    def get(self, deadline: float) -> Steps[str]:
        """Return the token to send."""
        yield from ()
        return self._token

    def replace(self, refused: str, deadline: float) -> Steps[str]:
        """Return the token to send after a node has refused one. It may be that same token."""
        yield from ()
        return self._token

    def note_accepted(self, token: str) -> None:
        """Note that a node has accepted a token."""


class TokenFile(Token):
    """Follows a file, and keeps the last token that worked while the file has none."""

    def __init__(self, path: File) -> None:
        self._file = TextFile(path)
        super().__init__(checked(self._file.read()))
        self._accepted = self._token
        self._read_at = monotonic()

    @override
    def get(self, deadline: float) -> Steps[str]:
        if monotonic() - self._read_at >= _MAX_AGE:
            with contextlib.suppress(InvalidError):  # The last token may still be valid.
                self._reload()
        return super().get(deadline)

    @override
    def replace(self, refused: str, deadline: float) -> Steps[str]:
        deadline = min(deadline, monotonic() + _REWRITE_WAIT)
        while True:
            try:
                self._reload()
            except InvalidError as error:
                if monotonic() >= deadline:
                    raise UnauthenticatedError(f"the token was refused, and {error}") from None
                yield Sleep(_REWRITE_POLL)
            else:
                # Only a node can tell whether a long token is complete.
                return self._accepted if self._token == refused else self._token

    @override
    def note_accepted(self, token: str) -> None:
        self._accepted = token

    def _reload(self) -> None:
        self._read_at = monotonic()
        token = checked(self._file.read())
        if len(token) < _SHORTEST_TOKEN:
            raise InvalidError(f"{self._file.path} has only a part of a token")
        self._token = token
