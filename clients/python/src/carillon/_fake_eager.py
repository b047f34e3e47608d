"""The eager mode of a fake cluster: a call runs what it has enqueued before it returns."""

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any

from ._common import BaseClient
from ._fake import FakeBackend, Taker
from ._fake_run import EnqueuedRun

_RUNS_MAX = 10_000


class ClientBackend:
    """The backend of one client of a fake cluster. Unlike the cluster, it knows whether the caller is async."""

    def __init__(self, fake: FakeBackend, client: BaseClient) -> None:
        self.fake = fake
        self._is_async = client._is_async

    def __getattr__(self, name: str) -> Any:
        method = getattr(self.fake, name)
        return partial(self._call, method) if name in ("enqueue", "request", "cancel", "result") else method

    def _call(self, method: Callable[..., Future[Any]], *arguments: Any, **options: Any) -> Future[Any]:
        call = partial(method, *arguments, **options)
        if self._is_async and _is_outermost(self.fake):
            return asyncio.run_coroutine_threadsafe(self._call_async(call), asyncio.get_running_loop())
        with eagerly(self.fake):
            return call()

    async def _call_async(self, call: Callable[[], Future[Any]]) -> Any:
        with _collect(self.fake) as due:
            try:
                return await asyncio.wrap_future(call())
            finally:
                for run, taker in _each(self.fake, due):
                    await self.fake.call_async(run, taker)


def eager_fake_of(client: BaseClient) -> FakeBackend | None:
    backend = client._backend
    return backend.fake if isinstance(backend, ClientBackend) and backend.fake.is_eager else None


@contextlib.contextmanager
def eagerly(fake: FakeBackend) -> Iterator[None]:
    """Runs what the block has enqueued when it ends, also if a batch was refused in part."""
    if not _is_outermost(fake):
        yield
        return
    with _collect(fake) as due:
        try:
            yield
        finally:
            for run, taker in _each(fake, due):
                if taker.is_async:
                    asyncio.run(fake.call_async(run, taker))
                else:
                    fake.call(run, taker)


def _is_outermost(fake: FakeBackend) -> bool:
    return fake.is_eager and not fake.due.get([])


@contextlib.contextmanager
def _collect(fake: FakeBackend) -> Iterator[deque[EnqueuedRun]]:
    due: deque[EnqueuedRun] = deque()
    holder = [due]
    token = fake.due.set(holder)
    try:
        yield due
    finally:
        # A task that outlives its handler keeps a copy of the variable, and must run its own enqueues.
        holder.clear()
        fake.due.reset(token)


def _each(fake: FakeBackend, due: deque[EnqueuedRun]) -> Iterator[tuple[EnqueuedRun, Taker]]:
    """Yields the runs that have a handler, including those that are added meanwhile."""
    first_error, left = None, len(due) + _RUNS_MAX
    while due:
        run = due.popleft()
        if (left := left - 1) < 0:
            advice = "test a handler that enqueues itself with run_handler"
            raise RuntimeError(f"handlers have enqueued {_RUNS_MAX} runs during one eager call: {advice}")
        if run.state == "pending" and (taker := fake.taker(run)) is not None:
            yield run, taker
            error = _error_of(run)
            if isinstance(error, KeyboardInterrupt | asyncio.CancelledError):
                raise error
            first_error = error if first_error is None else first_error
    if first_error is not None and fake.propagates:
        raise first_error


def _error_of(run: EnqueuedRun) -> BaseException | None:
    return run.outcome.exception if run.outcome and run.state == "failed" else None
