"""Runs handlers away from the I/O loop: on threads, or on the application's event loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import Callable
from queue import SimpleQueue
from typing import Any

from ._backend import WorkerSpec
from ._context import Context
from ._handler import End, await_handler, call_handler, failure

OnEnd = Callable[[Context, End], None]


class ThreadLauncher:
    """Reuses threads, so that thread-local database connections last.

    They are daemon threads: unlike those of `ThreadPoolExecutor`, a stuck one cannot keep the process from exiting.
    """

    def __init__(self, spec: WorkerSpec, on_end: OnEnd) -> None:
        self._spec = spec
        self._on_end = on_end
        self._work: SimpleQueue[tuple[Any, Context] | None] = SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._threads = 0

    def start(self, payload: Any, context: Context) -> None:
        if not self._idle.acquire(blocking=False):
            threading.Thread(
                target=self._serve, name=f"carillon-{self._spec.queue}-{self._threads}", daemon=True
            ).start()
            self._threads += 1
        self._work.put((payload, context))

    def cancel(self, context: Context) -> None:
        context._cancelled.set()

    def close(self) -> None:
        for _ in range(self._threads):
            self._work.put(None)

    def _serve(self) -> None:
        while (work := self._work.get()) is not None:
            end = contextvars.Context().run(
                call_handler, self._spec.handler, self._spec.payload_type, self._spec.result_type, *work
            )
            self._idle.release()
            self._on_end(work[1], end)
            del work, end


class TaskLauncher:
    """`start` raises RuntimeError if the application's loop is closed."""

    def __init__(self, spec: WorkerSpec, loop: asyncio.AbstractEventLoop, on_end: OnEnd) -> None:
        self._spec = spec
        self._loop = loop
        self._on_end = on_end
        self._tasks: dict[Context, asyncio.Task[End]] = {}

    def start(self, payload: Any, context: Context) -> None:
        self._loop.call_soon_threadsafe(self._create_task, payload, context)

    def cancel(self, context: Context) -> None:
        if not context.cancelled:
            context._cancelled.set()
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(self._cancel_task, context)

    def close(self) -> None:
        pass

    def _create_task(self, payload: Any, context: Context) -> None:
        def on_done(task: asyncio.Task[End]) -> None:
            del self._tasks[context]
            # A task that is cancelled before its first step never enters `await_handler`.
            self._on_end(context, failure(asyncio.CancelledError(), context) if task.cancelled() else task.result())

        task = self._loop.create_task(
            await_handler(self._spec.handler, self._spec.payload_type, self._spec.result_type, payload, context)
        )
        self._tasks[context] = task
        task.add_done_callback(on_done)

    def _cancel_task(self, context: Context) -> None:
        if context in self._tasks:
            self._tasks[context].cancel()
