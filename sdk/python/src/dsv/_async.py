"""The client whose calls are awaited."""

import asyncio
import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from typing import Any, Concatenate, Self, override

import httpx2

from . import _calls
from ._files import File
from ._steps import Alone, Block, Item, Items, Sleep, Step, Steps
from ._tls import LIMITS, Pools


def _awaited[**P, T](
    call: Callable[Concatenate[_calls.Calls, P], Steps[T]],
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(call)
    async def method(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        result: T = await self._run(call(self, *args, **kwargs))
        return result

    return method


def _iterated[**P, T](
    call: Callable[Concatenate[_calls.Calls, P], Items[T]],
) -> Callable[Concatenate[AsyncClient, P], AsyncGenerator[T]]:
    @functools.wraps(call)
    async def method(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[T]:
        items = call(self, *args, **kwargs)
        while item := await self._run(items):
            yield item.value

    return method


class AsyncClient(_calls.Calls):
    """A client of a cluster for the tasks of one event loop. Close it, or use `async with`."""

    create = _awaited(_calls.create)
    update = _awaited(_calls.update)
    put = _awaited(_calls.put)
    delete = _awaited(_calls.delete)
    batch = _awaited(_calls.batch)
    get = _awaited(_calls.get)
    get_many = _awaited(_calls.get_many)
    versions = _awaited(_calls.versions)
    environment = _awaited(_calls.environment)
    load_environment = _awaited(_calls.load_environment)
    erase_namespace = _awaited(_calls.erase_namespace)
    child_token = _awaited(_calls.child_token)
    list_tree = _iterated(_calls.list_tree)
    list = _iterated(_calls.list_names)
    watch = _iterated(_calls.watch)
    watch_environment = _iterated(_calls.watch_environment)

    async def aclose(self) -> None:
        """Close the connections, and drop the cached values."""
        self._cache.clear()
        for pool in self._pools.all:
            await pool.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    @override
    def _prepare(self, ca_file: File | None) -> None:
        self._pools = Pools(ca_file, lambda tls: httpx2.AsyncClient(verify=tls, limits=LIMITS))
        self._lock = asyncio.Lock()

    async def _run(self, steps: Generator[Step | Item[Any], Any, object]) -> Any:
        """Perform steps until they yield an item or end, and return that item or their result."""
        try:
            step = next(steps)
            while not isinstance(step, Item):
                try:
                    result = await self._perform(step)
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

    async def _perform(self, step: Step) -> object:
        match step:
            case httpx2.Request():
                return await self._pools.current().send(step)
            case Sleep(seconds):
                await asyncio.sleep(seconds)
                return None
            case Block(function):
                return await asyncio.to_thread(function)
            case Alone(steps):
                async with self._lock:
                    return await self._run(steps)
