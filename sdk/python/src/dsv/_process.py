"""Secrets as variables of this process."""

import itertools
import os
from collections.abc import Callable, Collection, Mapping, Sequence

from ._errors import InternalError, NotFoundError, UnprocessableError
from ._names import spell_key
from ._request import Request, in_namespace
from ._secret import Secret
from ._steps import Steps

type Send = Callable[[Request], Steps[object]]

_NAMES_PER_CHECK = 1000  # A template may have 2,000 references.
_KNOWN_LOADER = "LD_PRELOAD"


def load(
    send: Send, namespace: str, values: Mapping[str, Secret], override: bool, allow: Collection[str]
) -> Steps[list[str]]:
    """Set all variables or none, and return the names of those that were set."""
    names = [name for name in values if spell_key(name) == name]
    if not names:
        raise NotFoundError(f"there is no secret in {namespace}: check the namespace")
    for name in names:
        if b"\0" in values[name].reveal_bytes():
            raise UnprocessableError(f"{name} has a NUL byte, which no variable can hold")
    allowed = {allow} if isinstance(allow, str) else set(allow)
    unchecked = (name for name in names if name not in allowed)
    for some in itertools.batched(unchecked, _NAMES_PER_CHECK, strict=False):
        if loaders := (yield from _find_loaders(send, namespace, some)):
            raise UnprocessableError(
                f"{', '.join(loaders)} can make programs run other code, or leak their token: "
                f"if you intend this, pass allow={loaders}"
            )
    names = [name for name in names if override or name not in os.environ]
    os.environ.update({name: os.fsdecode(values[name].reveal_bytes()) for name in names})
    return names


def _find_loaders(send: Send, namespace: str, names: Sequence[str]) -> Steps[list[str]]:
    """Ask a node which names are loader variables, by a dry run of a template that assigns them.

    The first line is always refused, so the node reads no secret, and shows that it has the rule.
    """
    request = in_namespace("POST", namespace, "/env")
    request.query = {"dry_run": "true", "dialect": None if os.name == "nt" else "systemd"}
    request.body = {"text": "".join(f"{name}=secret(NAME)\n" for name in (_KNOWN_LOADER, *names))}
    try:
        yield from send(request)
    except UnprocessableError as error:
        if error.names[:1] != (_KNOWN_LOADER,):
            raise
        return list(error.names[1:])
    raise InternalError("the node is too old to check variables: upgrade the cluster")
