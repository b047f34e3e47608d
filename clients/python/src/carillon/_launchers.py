"""Runs handlers away from the I/O loop: on threads, or on the application's event loop."""

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import Callable, Mapping
from queue import SimpleQueue
from typing import Protocol

from ._cancellation import CancelReason
from ._context import Context
from ._handler import End, Handler, await_handler, call_handler, failure
from ._variables import attempt_variables

OnEnd = Callable[[Context, End], None]


class Launcher(Protocol):
    kills: bool
    """A cancelled attempt is certain to end."""

    def start(self, context: Context, on_end: OnEnd) -> None:
        """Calls `on_end` once, from any thread, when the handler no longer runs."""

    def cancel(self, context: Context, reason: CancelReason, grace_seconds: float | None = None) -> None:
        """For a launcher that kills, `grace_seconds` replaces the job's grace period."""

    def resize(self, slots: int) -> None: ...

    def close(self) -> None: ...


class ThreadLauncher:
    """Reuses threads, so that thread-local database connections last.

    They are daemon threads: unlike those of `ThreadPoolExecutor`, a stuck one cannot keep the process from exiting.
    """

    kills = False

    def __init__(self, handlers: Mapping[str, Handler], variables: contextvars.Context) -> None:
        self._handlers = handlers
        self._variables = variables
        self._work: SimpleQueue[tuple[Context, OnEnd] | None] = SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._threads = 0

    def lend_thread(self) -> Callable[[], None]:
        """Counts the caller's thread as idle. It must call the returned function, which runs handlers until `close`."""
        self._threads += 1
        self._idle.release()
        return self._serve

    def start(self, context: Context, on_end: OnEnd) -> None:
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._serve, name=f"carillon-{context.queue}-{self._threads}", daemon=True).start()
            self._threads += 1
        self._work.put((context, on_end))

    def cancel(self, context: Context, reason: CancelReason, grace_seconds: float | None = None) -> None:
        context._cancel(reason)

    def resize(self, slots: int) -> None:
        """Threads start on demand."""

    def close(self) -> None:
        for _ in range(self._threads):
            self._work.put(None)

    def _serve(self) -> None:
        while (work := self._work.get()) is not None:
            context, on_end = work
            end = attempt_variables(self._variables).run(call_handler, self._handlers[context.queue], context)
            self._idle.release()
            on_end(context, end)
            del work, context, end


class TaskLauncher:
    """`start` raises RuntimeError if the application's loop is closed."""

    kills = False

    def __init__(
        self, handlers: Mapping[str, Handler], variables: contextvars.Context, loop: asyncio.AbstractEventLoop
    ) -> None:
        self._handlers = handlers
        self._variables = variables
        self._loop = loop
        self._tasks: dict[Context, asyncio.Task[End]] = {}

    def start(self, context: Context, on_end: OnEnd) -> None:
        self._loop.call_soon_threadsafe(self._create_task, context, on_end, context=attempt_variables(self._variables))

    def cancel(self, context: Context, reason: CancelReason, grace_seconds: float | None = None) -> None:
        if not context.cancelled:
            context._cancel(reason)
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(self._cancel_task, context)

    def resize(self, slots: int) -> None:
        pass

    def close(self) -> None:
        pass

    def _create_task(self, context: Context, on_end: OnEnd) -> None:
        def on_done(task: asyncio.Task[End]) -> None:
            del self._tasks[context]
            # A task that is cancelled before its first step never enters `await_handler`.
            on_end(context, failure(asyncio.CancelledError(), context) if task.cancelled() else task.result())

        task = self._loop.create_task(await_handler(self._handlers[context.queue], context))
        self._tasks[context] = task
        task.add_done_callback(on_done)

    def _cancel_task(self, context: Context) -> None:
        if context in self._tasks:
            self._tasks[context].cancel()
