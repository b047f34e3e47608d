"""Unit test helpers that need no server: record what is enqueued, and run handlers inline.

Payloads and results pass through JSON as they do in production.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from ._async import AsyncClient, AsyncFunctionType
from ._cancellation import CancelReason
from ._codec import convert
from ._common import BaseClient
from ._context import Context, EndedBatch, Workflow
from ._fake import FakeBackend, Recorder
from ._fake_eager import ClientBackend
from ._fake_run import EnqueuedRun, Outcome
from ._handler import End, Handler, await_handler, call_handler
from ._middleware import Middleware
from ._signature import HandlerFunction, with_context
from ._sync import Client, FunctionType
from ._type_handle import BaseType

__all__ = ["EnqueuedRun", "FakeCluster", "Outcome", "run_handler", "run_handler_async"]


class _Inline:
    """A payload and a result come back from JSON as the class that went in, or as a declared type's annotations say."""

    def __init__(
        self, handler: Any, payload: object, attempt: int, cancelled: bool | CancelReason, **fields: Any
    ) -> None:
        if isinstance(handler, BaseType):
            self.handler, fields["type"] = handler._declaration.handler, fields["type"] or handler.name
        else:
            self.handler = Handler(with_context(handler), type(payload))
        if fields["retries_used"] is None:
            fields["retries_used"] = attempt - 1
        self.context = Recorder("test", "test-run", attempt, input=payload, **fields)
        self._cancelled = cancelled
        self._result_type: Any = Any

    def begin(self) -> None:
        if self._cancelled:
            self.context._cancel("cancelled" if self._cancelled is True else self._cancelled)

    def note[R](self, result: R) -> R:
        self._result_type = type(result) if self.handler.result_type is Any else self.handler.result_type
        return result

    def outcome(self, end: End) -> Outcome[Any]:
        return self.context.outcome(end, self._result_type)


def run_handler[P, R](
    handler: HandlerFunction[P, R] | FunctionType[..., ..., Any],
    payload: P,
    *,
    attempt: int = 1,
    is_last_attempt: bool = False,
    cancelled: bool | CancelReason = False,
    workflow: Workflow | None = None,
    batch: EndedBatch | None = None,
    headers: Mapping[str, str] | None = None,
    type: str | None = None,
    retries_used: int | None = None,
    checkpoint: object = None,
) -> Outcome[R]:
    """Runs one attempt on the calling thread. With `cancelled`, true or a reason, the handler must stop."""
    inline = _Inline(
        handler,
        payload,
        attempt,
        cancelled,
        headers=headers,
        type=type,
        retries_used=retries_used,
        checkpoint=checkpoint,
    )
    context = inline.context
    context.is_last_attempt, context.workflow, context.batch = is_last_attempt, workflow, batch

    def call(value: P, context: Context) -> Any:
        inline.begin()
        return inline.note(inline.handler.function(value, context))

    return inline.outcome(call_handler(replace(inline.handler, function=call), context))


async def run_handler_async[P, R](
    handler: HandlerFunction[P, Awaitable[R]] | AsyncFunctionType[..., ..., Any],
    payload: P,
    *,
    attempt: int = 1,
    is_last_attempt: bool = False,
    cancelled: bool | CancelReason = False,
    workflow: Workflow | None = None,
    batch: EndedBatch | None = None,
    headers: Mapping[str, str] | None = None,
    type: str | None = None,
    retries_used: int | None = None,
    checkpoint: object = None,
) -> Outcome[R]:
    """Like `run_handler`. With `cancelled`, the handler's task is cancelled when it first suspends."""
    inline = _Inline(
        handler,
        payload,
        attempt,
        cancelled,
        headers=headers,
        type=type,
        retries_used=retries_used,
        checkpoint=checkpoint,
    )
    context = inline.context
    context.is_last_attempt, context.workflow, context.batch = is_last_attempt, workflow, batch

    async def call(value: P, context: Context) -> Any:
        inline.begin()
        if cancelled:
            asyncio.get_running_loop().call_soon(task.cancel)
        return inline.note(await inline.handler.function(value, context))

    task = asyncio.ensure_future(await_handler(replace(inline.handler, function=call), context))
    return inline.outcome(await task)


class FakeCluster:
    """An in-memory stand-in for a cluster.

    A run gets one attempt, when the test calls `drain` or waits for its result. Delays, expiry, priorities and backoff
    are not simulated, and a duplicate `key` always keeps the existing run. Schedules are stored, but never fire.

    With `eager`, an enqueue runs the handler of a worker or of the declared type before it returns, and repeats a
    failed attempt at once if `retries` is set. With `propagate`, it then raises the exception of a failed run.
    """

    def __init__(self, *, eager: bool = False, propagate: bool = False, strict: bool = True) -> None:
        """`strict` is deprecated: an invalid name, option or schedule always raises a `CarillonError`."""
        if not strict:
            raise ValueError("FakeCluster always refuses what a server refuses: remove the option strict")
        self._backend = FakeBackend()
        self._backend.is_eager, self._backend.propagates = eager, propagate
        self.jobs = self._backend.jobs
        """The fields of the saved queues and jobs, by name."""

    @property
    def eager(self) -> bool:
        """A test can switch the mode of a shared cluster. Runs that are already pending still need `drain`."""
        return self._backend.is_eager

    @eager.setter
    def eager(self, eager: bool) -> None:
        self._backend.is_eager = eager

    def client(self, *, middleware: Iterable[Middleware] = ()) -> Client:
        return self._attach(Client.__new__(Client), middleware)

    def async_client(self, *, middleware: Iterable[Middleware] = ()) -> AsyncClient:
        return self._attach(AsyncClient.__new__(AsyncClient), middleware)

    def _attach[C: BaseClient](self, client: C, middleware: Iterable[Middleware]) -> C:
        client._attach(ClientBackend(self._backend, client), middleware, None)
        self._backend.clients.append(client)
        return client

    @contextlib.contextmanager
    def intercept(self, client: BaseClient) -> Iterator[None]:
        """Within the block, an existing client and its queues and types use this cluster."""
        original, client._backend = client._backend, ClientBackend(self._backend, client)
        self._backend.clients.append(client)
        try:
            yield
        finally:
            client._backend = original
            self._backend.clients.remove(client)

    def enqueued(self, queue: str | None = None, *, type: str | None = None) -> list[EnqueuedRun]:
        """All runs so far, or those of one queue or type, oldest first."""
        return [run for run in self._backend.runs.values() if queue in (None, run.queue) and type in (None, run.type)]

    def payloads(self, queue: str, payload_type: Any = Any, *, type: str | None = None) -> list[Any]:
        """The payloads of a queue, oldest first, converted to `payload_type`."""
        return [convert(run.payload, payload_type, "payload") for run in self.enqueued(queue, type=type)]

    def drain(self) -> list[Outcome[Any]]:
        """Runs the pending runs that have a `Client` worker on this thread, including those that handlers enqueue."""
        return [self._backend.call(run, taker) for run, taker in self._backend.runnable(include_async=False)]

    async def drain_async(self) -> list[Outcome[Any]]:
        """Like `drain`, for the workers of both kinds of client."""
        return [await self._backend.call_async(run, taker) for run, taker in self._backend.runnable(include_async=True)]

    def retry(self) -> list[EnqueuedRun]:
        """Makes snoozed runs and retryable failures pending again, with their checkpoints. Returns those runs."""
        return self._backend.retry()

    def clear(self) -> None:
        """Forgets all runs, schedules and pauses. Jobs and workers stay."""
        self._backend.runs.clear()
        self._backend.requests.clear()
        self._backend.scheduled.clear()
        self._backend.paused.clear()
        self._backend.batches.clear()
