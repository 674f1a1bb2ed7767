"""What calls take and return, and its form in the API."""

import base64
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime
from typing import Any, Literal, Self

from ._errors import InvalidError
from ._names import plain, spell_key
from ._secret import Secret, Value

type JSON = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Found:
    """A version of a secret, with its value."""

    namespace: str
    key: str
    version: int
    value: Secret
    expires: datetime | None

    @classmethod
    def _parse(cls, body: JSON) -> Self:
        value = Secret(base64.b64decode(body["value"]))
        expires = _time(body.get("expires"))
        return cls(plain(body["namespace"]), plain(body["key"]), body["version"], value, expires)


@dataclass(frozen=True, slots=True)
class Written:
    """The result of a write."""

    version: int
    unchanged: bool
    """The value was current already, so there is no new version."""

    @classmethod
    def _parse(cls, body: JSON) -> Self:
        return cls(body["version"], body.get("unchanged", False))


@dataclass(frozen=True, slots=True)
class Name:
    """A secret in a list, or one that has changed."""

    namespace: str
    key: str
    version: int
    deleted: bool

    @classmethod
    def _parse(cls, body: JSON, namespace: str) -> Self:
        namespace = plain(body["namespace"]) if "namespace" in body else namespace
        return cls(namespace, plain(body["key"]), body["version"], body.get("deleted", False))


@dataclass(frozen=True, slots=True)
class Version:
    """An entry in the history of a secret."""

    version: int
    state: str
    author: str
    requested_at: datetime | None

    @classmethod
    def _parse(cls, body: JSON) -> Self:
        return cls(body["version"], body["state"], body["author"], _time(body["requested_at"]))


@dataclass(frozen=True, slots=True)
class Changes:
    """What a watch has seen."""

    changes: tuple[Name, ...]
    reset: bool
    """Any secret may have changed, so read all of them now."""


@dataclass(frozen=True, slots=True)
class Operation:
    """A write in a batch. It takes what the client's method of the same name takes."""

    op: Literal["create", "update", "put", "delete"]
    key: str
    value: Value | None = field(default=None, repr=False)
    _: KW_ONLY
    if_version: int | None = None
    ttl: int | None = None

    def _body(self) -> JSON:
        body: JSON = {"op": self.op, "key": spell_key(self.key)}
        if self.op != "delete" or self.value is not None:
            body |= value_body(self.value, self.ttl)
        if self.if_version is not None:
            body["if_version"] = self.if_version
        return body


def value_body(value: Value | None, ttl: int | None) -> JSON:
    if value is None:
        raise InvalidError("a value must be str or bytes, not None")
    return {"value": base64.b64encode(Secret(value).reveal_bytes()).decode(), **ttl_body(ttl)}


def ttl_body(ttl: int | None) -> JSON:
    if ttl is None:
        return {}
    if ttl <= 0:  # A node takes 0 for no limit of the caller's.
        raise InvalidError("ttl must be a number of seconds above zero")
    return {"ttl_seconds": ttl}


def _time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None
