"""Values that the caller has asked the client to keep."""

from collections.abc import Hashable
from datetime import UTC, datetime
from time import monotonic

from ._steps import Steps
from ._types import Found

_MAX_ENTRIES = 10_000


class Cache:
    """Keeps the results of reads for some seconds, but not beyond the expiry of a value."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._entries: dict[Hashable, tuple[float, list[Found]]] = {}

    def clear(self) -> None:
        self._entries = {}  # A read that is under way stores its result in the old dictionary.

    def get(self, name: Hashable, read: Steps[list[Found]]) -> Steps[list[Found]]:
        """Return the result that is kept under a name, or else perform the read."""
        if not self._seconds:
            return (yield from read)
        if len(self._entries) >= _MAX_ENTRIES:
            self.clear()
        entries = self._entries
        began = monotonic()
        until, found = entries.get(name, (began, []))
        if began < until:
            return found
        now = datetime.now(UTC)
        found = yield from read
        lives = [(one.expires - now).total_seconds() for one in found if one.expires]
        entries[name] = (began + min([self._seconds, *lives]), found)
        return found
