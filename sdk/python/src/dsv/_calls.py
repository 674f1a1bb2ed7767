"""The calls of the API. Client and AsyncClient each perform their steps in their own way."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from time import monotonic

import httpx2

from ._cache import Cache
from ._errors import DSVError, GoneError, InvalidError, UnauthenticatedError
from ._failover import is_outage
from ._files import File
from ._jwt import JWTSource
from ._names import key_path, spell, spell_key
from ._process import load
from ._request import Request, in_namespace, parse
from ._secret import Secret, Value
from ._settings import find_nodes, find_token
from ._steps import Item, Items, Sleep, Steps
from ._types import JSON, Changes, Found, Name, Operation, Version, Written, ttl_body, value_body

# A node answers these calls within so many seconds.
_POLL_SECONDS = 6
_ERASE_SECONDS = 55

_OUTAGE_PAUSE = 1


class Calls:
    def __init__(
        self,
        addresses: str | Sequence[str] | None = None,
        *,
        ca_file: File | None = None,
        token: str | Secret | None = None,
        token_file: File | None = None,
        jwt: JWTSource | None = None,
        binding: str | None = None,
        timeout: float = 15,
        cache: float = 0,
    ) -> None:
        """Make a client, without connecting. What is not given comes from dsvctl's variables.

        `jwt` returns a JWT for each login, and `binding` is ISSUER/NAME or ISSUER. A call retries
        for `timeout` seconds. `get` and `environment` reuse their results for `cache` seconds.
        """
        if not timeout > 0 or not cache >= 0:
            raise InvalidError("timeout must be above zero, and cache must not be negative")
        self._nodes = find_nodes(addresses)
        self._token = find_token(self._nodes, token, token_file, jwt, binding)
        self._timeout = timeout
        self._cache = Cache(cache)
        self._prepare(ca_file)

    def _prepare(self, ca_file: File | None) -> None:
        """Make what the client needs to perform steps."""
        raise NotImplementedError

    def _send(self, request: Request) -> Steps[httpx2.Response]:
        """Send a request, and send it again if its token is refused and there is a new one."""
        deadline = monotonic() + self._timeout + request.takes
        token = yield from self._token.get(deadline)
        try:
            response = yield from self._nodes.send(request, token, deadline)
        except UnauthenticatedError:  # No try of such a call has taken effect.
            refused = token
            token = yield from self._token.replace(refused, deadline)
            if token == refused:
                raise
            response = yield from self._nodes.send(request, token, deadline)
        self._token.note_accepted(token)
        return response

    def _read[T](self, request: Request, read: Callable[[JSON], T]) -> Steps[T]:
        return parse((yield from self._send(request)), read)

    def _write(
        self, request: Request, if_version: int | None, idempotency_key: str | None
    ) -> Steps[httpx2.Response]:
        request.make_write(idempotency_key)
        if if_version is not None:
            request.headers["If-Match"] = f'"{if_version:d}"'
        try:
            return (yield from self._send(request))
        finally:
            self._cache.clear()


def _of_secret(method: str, namespace: str, key: str, rest: str = "") -> Request:
    return in_namespace(method, namespace, key_path(key) + rest, key)


def create(
    self: Calls,
    namespace: str,
    key: str,
    value: Value,
    *,
    ttl: int | None = None,
    idempotency_key: str | None = None,
) -> Steps[Written]:
    """Store a secret that is not live, or raise ConflictError. It expires after `ttl` seconds."""
    request = _of_secret("POST", namespace, key)
    request.body = value_body(value, ttl)
    return parse((yield from self._write(request, None, idempotency_key)), Written._parse)


def update(
    self: Calls,
    namespace: str,
    key: str,
    value: Value,
    *,
    if_version: int | None = None,
    ttl: int | None = None,
    idempotency_key: str | None = None,
) -> Steps[Written]:
    """Give a live secret a new value, or raise NotFoundError.

    With `if_version`, raise PreconditionError unless that version is the live one.
    """
    request = _of_secret("PUT", namespace, key)
    request.query = {"upsert": "false"}
    request.body = value_body(value, ttl)
    return parse((yield from self._write(request, if_version, idempotency_key)), Written._parse)


def put(
    self: Calls,
    namespace: str,
    key: str,
    value: Value,
    *,
    if_version: int | None = None,
    ttl: int | None = None,
    idempotency_key: str | None = None,
) -> Steps[Written]:
    """Create a secret, or update it if it is live. With `if_version=0`, none may be live."""
    request = _of_secret("PUT", namespace, key)
    request.query = {"upsert": "true"}
    request.body = value_body(value, ttl)
    return parse((yield from self._write(request, if_version, idempotency_key)), Written._parse)


def delete(
    self: Calls,
    namespace: str,
    key: str,
    *,
    if_version: int | None = None,
    idempotency_key: str | None = None,
) -> Steps[None]:
    """Hide a secret. Its history stays."""
    yield from self._write(_of_secret("DELETE", namespace, key), if_version, idempotency_key)


def batch(
    self: Calls,
    namespace: str,
    operations: Iterable[Operation],
    *,
    idempotency_key: str | None = None,
) -> Steps[list[Written]]:
    """Apply all writes or none. The `index` of an error says which one has failed."""
    request = in_namespace("POST", namespace, "/batch")
    request.body = {"operations": [operation._body() for operation in operations]}
    response = yield from self._write(request, None, idempotency_key)
    return parse(response, lambda body: [Written._parse(one) for one in body["results"]])


def get(self: Calls, namespace: str, key: str, *, version: int | None = None) -> Steps[Found]:
    """Read the live version of a secret, or the given one."""
    request = _of_secret("GET", namespace, key)
    request.query = {"version": version}
    read = self._read(request, lambda body: [Found._parse(body)])
    (found,) = yield from self._cache.get((namespace, key, version), read)
    return found


def get_many(self: Calls, namespace: str, keys: Iterable[str]) -> Steps[list[Found]]:
    """Read several secrets as they were at one moment, all or none."""
    if isinstance(keys, str):
        raise InvalidError("keys must be a list of keys, not one text")
    request = in_namespace("POST", namespace, "/batch")
    request.body = {"operations": [{"op": "get", "key": spell_key(key)} for key in keys]}
    return self._read(request, lambda body: [Found._parse(one) for one in body["results"]])


def versions(self: Calls, namespace: str, key: str) -> Steps[list[Version]]:
    """Return the history of a secret, without values."""
    request = _of_secret("GET", namespace, key, "/versions")
    return self._read(request, lambda body: [Version._parse(one) for one in body["versions"]])


def environment(self: Calls, namespace: str) -> Steps[dict[str, Secret]]:
    """Read all values of a namespace and of the layers that it inherits from."""
    request = in_namespace("GET", namespace, "/environment")
    request.has_new_route = True
    read = self._read(request, lambda body: [Found._parse(one) for one in body["secrets"]])
    return {found.key: found.value for found in (yield from self._cache.get(namespace, read))}


def load_environment(
    self: Calls, namespace: str, *, override: bool = False, allow: Collection[str] = ()
) -> Steps[list[str]]:
    """Put an environment into `os.environ`, all or nothing, and return the names that were set.

    A variable that is set keeps its value, unless `override` is true. Keys that cannot name a
    variable are left out. One like LD_PRELOAD is refused, unless `allow` names it.
    """
    values = yield from environment(self, namespace)
    return (yield from load(self._send, namespace, values, override, allow))


def list_names(
    self: Calls,
    namespace: str,
    *,
    prefix: str = "",
    labels: Mapping[str, str] | None = None,
    deleted: bool = False,
    page_size: int | None = None,
) -> Items[Name]:
    """Iterate over the secrets of a namespace. Each page is fetched when it is needed."""
    request = in_namespace("GET", namespace, "/secrets")
    request.query = _filters(prefix, labels, deleted, page_size)
    return _pages(self, request, namespace)


def list_tree(
    self: Calls,
    below: str,
    *,
    prefix: str = "",
    labels: Mapping[str, str] | None = None,
    deleted: bool = False,
    page_size: int | None = None,
) -> Items[Name]:
    """Like `list`, for a namespace and all below it."""
    if not below:  # A name that is missing must not list the secrets of all tenants.
        raise InvalidError("the namespace must not be empty")
    query = {"below": spell(below), **_filters(prefix, labels, deleted, page_size)}
    return _pages(self, Request("GET", "/v1/cluster/secrets", query, has_new_route=True), below)


def _filters(
    prefix: str, labels: Mapping[str, str] | None, deleted: bool, page_size: int | None
) -> dict[str, object]:
    return {
        "prefix": spell_key(prefix),
        "label": [f"{name}={value}" for name, value in (labels or {}).items()],
        "deleted": "true" if deleted else None,
        "limit": page_size,
    }


def _pages(self: Calls, request: Request, namespace: str) -> Items[Name]:
    def read(page: JSON) -> tuple[list[Name], str | None]:
        return [Name._parse(one, namespace) for one in page["names"]], page.get("next")

    while True:
        names, after = yield from self._read(request, read)
        for name in names:
            yield Item(name)
        if not after:
            return
        request.query["after"] = after


def erase_namespace(self: Calls, namespace: str, *, recursive: bool = False) -> Steps[None]:
    """Remove a namespace for good, with its deleted secrets. The call is safe to repeat.

    If there are namespaces below it, raise ConflictError, or erase them too with `recursive`.
    """
    request = in_namespace("POST", namespace, "/erase")
    request.query = {"recursive": "true" if recursive else None}
    request.takes = _ERASE_SECONDS
    request.is_atomic = False
    request.has_new_route = True
    yield from self._write(request, None, None)


def child_token(
    self: Calls, namespace: str, *, verbs: Sequence[str] | None = None, ttl: int | None = None
) -> Steps[Secret]:
    """Return a token that has the client's rights only in and below a namespace.

    `verbs` narrows them further. The token expires after `ttl` seconds, or else after an hour.
    """
    if not namespace or (verbs is not None and not verbs):  # An empty limit may count as none.
        raise InvalidError("namespace and verbs must not be empty")
    body = {"namespace": spell(namespace), **ttl_body(ttl)}
    if verbs is not None:
        body["verbs"] = verbs
    request = Request("POST", "/v1/token/children", body=body)
    return self._read(request, lambda login: Secret(login["token"]))


def watch(self: Calls, namespace: str, *, prefix: str = "") -> Items[Changes]:
    """Iterate over the changes of a namespace. The first item comes at once, and has `reset`.

    After that item, the watch outlasts any outage of the cluster.
    """

    def poll(last: httpx2.Response | None) -> Request:
        request = in_namespace("GET", namespace, "/watch")
        request.query = {"prefix": spell_key(prefix)}
        if last is not None:
            request.query["from"] = last.headers.get("DSV-Position")
            request.headers["DSV-As-Of"] = parse(last, lambda body: body.get("as_of", ""))
        return request

    return _watch(self, namespace, poll)


def watch_environment(self: Calls, namespace: str) -> Items[Changes]:
    """Like `watch`, for all layers of an environment. A new list of layers sets `reset`."""

    def poll(last: httpx2.Response | None) -> Request:
        request = in_namespace("GET", namespace, "/environment-watch")
        request.has_new_route = True
        if last is not None:
            request.query = {"cursor": parse(last, lambda body: body["cursor"])}
        return request

    return _watch(self, namespace, poll)


def _watch(
    self: Calls, namespace: str, poll: Callable[[httpx2.Response | None], Request]
) -> Items[Changes]:
    def read(body: JSON) -> Changes:
        names = tuple(Name._parse(one, namespace) for one in body["changes"])
        return Changes(names, reset=last is None or body.get("reset", False))

    last: httpx2.Response | None = None
    has_begun = False
    while True:
        request = poll(last)
        request.takes = 0 if last is None else _POLL_SECONDS
        try:
            response = yield from self._send(request)
        except DSVError as error:
            if isinstance(error, GoneError) and last is not None:
                last = None  # The nodes no longer know what has changed since then.
            elif has_begun and is_outage(error):
                yield Sleep(_OUTAGE_PAUSE)
            else:
                raise
            continue
        has_begun = True
        seen = parse(response, read)
        last = response
        if seen.changes or seen.reset:
            self._cache.clear()
            yield Item(seen)
