"""The steps in which the logic waits, so that both clients can share it.

The logic consists of generators. Each yields a step, which its client performs by blocking or by
awaiting. The client sends the result back, or throws the step's error into the generator.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any

import httpx2


@dataclass(slots=True)
class Sleep:
    seconds: float


@dataclass(slots=True)
class Block:
    """Call a function that may block, and return its result."""

    function: Callable[[], object]


@dataclass(slots=True)
class Alone:
    """Perform steps while no other call of the client does so, and return their result."""

    steps: Steps[object]


@dataclass(slots=True)
class Item[T]:
    """Hand the caller the next item of an iteration."""

    value: T


# A request is sent, and its result is the complete response.
type Step = httpx2.Request | Sleep | Block | Alone
type Steps[T] = Generator[Step, Any, T]
type Items[T] = Generator[Step | Item[T], Any]
