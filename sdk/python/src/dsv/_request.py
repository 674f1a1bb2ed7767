"""A request of the API, whichever node gets it, and the meaning of a response."""

import contextlib
import json
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import urlencode

import httpx2

from ._errors import BY_STATUS, DSVError, InternalError, InvalidError, NotFoundError
from ._names import namespace_path, spell
from ._types import JSON

# Any other 404 is about the route, and must not look like a missing secret.
_MISSING_SECRET = frozenset({"not_found", "expired", "deleted", "unused_layer"})
_ABOUT_ROUTE = frozenset({"no_route", "path_decoded"})


@dataclass(slots=True)
class Request:
    method: str
    path: str
    query: dict[str, object] = field(default_factory=dict)
    """A parameter that is None or the empty text is left out."""
    body: JSON | None = field(default=None, repr=False)
    headers: dict[str, str] = field(default_factory=dict)
    subject: str = ""
    """The name of the secret or namespace, for errors."""
    takes: float = 0
    """The seconds that a healthy node may take to answer, if that is long by design."""
    is_atomic: bool = True
    """A write is one transaction, so that the refusal of one try holds for all."""
    has_new_route: bool = False
    """An older node lacks the route, and only such a node answers it with not_found."""

    @property
    def idempotency_key(self) -> str | None:
        """Return the key, which each write has and no read."""
        return self.headers.get("Idempotency-Key")

    def make_write(self, idempotency_key: str | None) -> None:
        key = uuid.uuid4().hex if idempotency_key is None else idempotency_key
        if not (key and key.isascii() and key.isprintable() and key == key.strip()):
            raise InvalidError("idempotency_key must be printable ASCII, without outer spaces")
        self.headers["Idempotency-Key"] = key

    def to(self, address: str, token: str, timeout: httpx2.Timeout) -> httpx2.Request:
        headers = {"Accept": "application/json", "User-Agent": "dsv-python", **self.headers}
        if token:
            headers["Authorization"] = "Bearer " + token
        given = {name: value for name, value in self.query.items() if value not in (None, "")}
        url = address + self.path + ("?" + urlencode(given, doseq=True) if given else "")
        try:
            return httpx2.Request(
                self.method,
                url,
                headers=headers,
                json=self.body,
                extensions={"timeout": timeout.as_dict()},
            )
        except httpx2.InvalidURL as error:
            raise InvalidError(f"the names do not fit into a request: {error}") from None


def in_namespace(method: str, namespace: str, rest: str, key: str = "") -> Request:
    request = Request(method, namespace_path(namespace) + rest, subject=f"{namespace}:{key}")
    # The node then knows the namespace even if it is "-", or a proxy has decoded its slashes.
    request.headers["X-DSV-Namespace"] = spell(namespace)
    return request


def is_from_node(response: httpx2.Response) -> bool:
    return "DSV-Code" in response.headers


def parse[T](response: httpx2.Response, read: Callable[[JSON], T]) -> T:
    try:
        return read(json.loads(response.content))
    except ValueError, LookupError, TypeError, AttributeError:  # It may quote a value.
        pass
    raise InternalError("the answer does not have the form that the API specifies")


def node_error(request: Request, response: httpx2.Response) -> DSVError:
    """Return the error that a node has answered with."""
    problem: JSON = {}
    with contextlib.suppress(InternalError):
        problem = parse(response, dict)
    code = response.headers["DSV-Code"]
    detail = problem.get("detail", response.reason_phrase)
    faults = problem.get("faults", ())
    for fault in faults:
        detail += "; " + " ".join(filter(None, (fault.get("name"), fault.get("detail"))))
    kind = BY_STATUS.get(response.status_code, InternalError)
    if code == "not_found" and request.has_new_route:
        kind = InternalError
        code = "no_route"
        detail = "the node is too old for this call: upgrade the cluster"
    elif code in _ABOUT_ROUTE or (kind is NotFoundError and code not in _MISSING_SECRET):
        kind = InternalError
    error = kind(f"{request.subject} {detail}".lstrip(), code)
    error.operation = problem.get("operation")
    error.index = problem.get("index")
    error.names = tuple(fault.get("name", "") for fault in faults)
    return error
