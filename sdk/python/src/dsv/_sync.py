"""The client whose calls block."""

import functools
import threading
import time
from collections.abc import Callable, Generator
from typing import Any, Concatenate, Self, override

import httpx2

from . import _calls
from ._files import File
from ._steps import Alone, Block, Item, Items, Sleep, Step, Steps
from ._tls import LIMITS, Pools


def _blocking[**P, T](
    call: Callable[Concatenate[_calls.Calls, P], Steps[T]],
) -> Callable[Concatenate[Client, P], T]:
    @functools.wraps(call)
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        result: T = self._run(call(self, *args, **kwargs))
        return result

    return method


def _iterated[**P, T](
    call: Callable[Concatenate[_calls.Calls, P], Items[T]],
) -> Callable[Concatenate[Client, P], Generator[T]]:
    @functools.wraps(call)
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Generator[T]:
        items = call(self, *args, **kwargs)
        while item := self._run(items):
            yield item.value

    return method


class Client(_calls.Calls):
    """A client of a cluster, which threads can share. Close it, or use `with`."""

    create = _blocking(_calls.create)
    update = _blocking(_calls.update)
    put = _blocking(_calls.put)
    delete = _blocking(_calls.delete)
    batch = _blocking(_calls.batch)
    get = _blocking(_calls.get)
    get_many = _blocking(_calls.get_many)
    versions = _blocking(_calls.versions)
    environment = _blocking(_calls.environment)
    load_environment = _blocking(_calls.load_environment)
    erase_namespace = _blocking(_calls.erase_namespace)
    child_token = _blocking(_calls.child_token)
    list_tree = _iterated(_calls.list_tree)
    list = _iterated(_calls.list_names)
    watch = _iterated(_calls.watch)
    watch_environment = _iterated(_calls.watch_environment)

    def close(self) -> None:
        """Close the connections, and drop the cached values."""
        self._cache.clear()
        for pool in self._pools.all:
            pool.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @override
    def _prepare(self, ca_file: File | None) -> None:
        self._pools = Pools(ca_file, lambda tls: httpx2.Client(verify=tls, limits=LIMITS))
        self._lock = threading.Lock()

    def _run(self, steps: Generator[Step | Item[Any], Any, object]) -> Any:
        """Perform steps until they yield an item or end, and return that item or their result."""
        try:
            step = next(steps)
            while not isinstance(step, Item):
                try:
                    result = self._perform(step)
                except Exception as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return end.value
        except BaseException:
            steps.close()
            raise
        return step

    def _perform(self, step: Step) -> object:
        match step:
            case httpx2.Request():
                return self._pools.current().send(step)
            case Sleep(seconds):
                time.sleep(seconds)
                return None
            case Block(function):
                return function()
            case Alone(steps):
                with self._lock:
                    return self._run(steps)
