"""A value that hides itself."""

import hmac
from typing import NoReturn, Self, final

from ._errors import InvalidError

type Value = str | bytes | Secret


@final
class Secret:
    """A value that prints as a mask, so that a log line cannot leak it."""

    __slots__ = ("_bytes",)

    def __init__(self, value: Value) -> None:
        match value:
            case Secret():
                self._bytes: bytes = value._bytes
            case bytes():
                self._bytes = value
            case str():
                self._bytes = _encode(value)
            case _:
                raise InvalidError(f"a value must be str or bytes, not {type(value).__name__}")

    def reveal(self) -> str:
        """Return the value as text."""
        try:
            return self._bytes.decode()
        except UnicodeError:  # That error has the value, so it must not become the context.
            pass
        raise InvalidError("the value is not UTF-8: call reveal_bytes")

    def reveal_bytes(self) -> bytes:
        """Return the value as it is stored."""
        return self._bytes

    def __repr__(self) -> str:
        return "[secret]"

    def __format__(self, spec: str) -> str:
        return format(repr(self), spec)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and hmac.compare_digest(self._bytes, other._bytes)

    def __hash__(self) -> int:
        return hash(self._bytes)

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Secret is never pickled: call reveal if you mean to pass it on")


def _encode(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeError:  # That error has the value, so it must not become the context.
        pass
    raise InvalidError("the value has a lone surrogate: pass bytes")
