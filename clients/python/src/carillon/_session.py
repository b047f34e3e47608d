"""Connects a worker's state machine to a cluster and to its handlers. Everything here runs on the I/O loop."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import os
from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any

from ._backend import WorkerSpec, settle
from ._cluster import Cluster, backoff_seconds
from ._codec import loads
from ._context import Context
from ._errors import CarillonError, UnavailableError, error_from_problem
from ._handler import End, failure
from ._http import NETWORK_ERRORS, Connection, error_from_response
from ._launchers import TaskLauncher, ThreadLauncher
from ._state import LINE_BYTES_MAX, WorkerState

logger = logging.getLogger("carillon")

TICK_SECONDS = 0.25
HEARTBEAT_SECONDS = 0.7
SILENCE_SECONDS = 5.0
HAND_BACK_SECONDS = 5.0
# How long to poll before trying the stream again. A silent stream costs more to try than a refused one.
POLLING_SECONDS = 30.0
_POLLING_AFTER_SILENCE_SECONDS = 300.0
_IDLE_WAIT_SECONDS = 10.0
_BUSY_WAIT_SECONDS = 0.1
# An open poll delays results, so a busy worker first waits for its handlers: briefly if it has a free slot.
_BUSY_PAUSE_SECONDS = 0.02
FULL_PAUSE_SECONDS = 0.5
_WARNING_INTERVAL_SECONDS = 60.0
# What an older server or a proxy answers if it cannot carry the stream.
_NO_STREAM_STATUSES = frozenset({404, 405, 411, 413, 415, 501})


class Session:
    """A running worker. Only `stop` and `ended` may be used from other threads."""

    def __init__(self, cluster: Cluster, spec: WorkerSpec, loop: asyncio.AbstractEventLoop) -> None:
        self._cluster = cluster
        self._spec = spec
        self._loop = loop
        self._pid = os.getpid()
        identity = {"jobs": [spec.queue], "name": spec.name, "slots": spec.slots, "tags": spec.tags}
        self._state = WorkerState({"worker": os.urandom(16).hex(), **identity})
        self._launcher = (
            ThreadLauncher(spec, self._on_end) if spec.loop is None else TaskLauncher(spec, spec.loop, self._on_end)
        )
        self._contexts: dict[str, Context] = {}
        self._updated: set[Context] = set()
        self._stream: Connection | None = None
        self._flush_handle: asyncio.Handle | None = None
        self._sent_at = -math.inf
        self._hand_back_at = math.inf
        self._polling_until = -math.inf
        self._silent_streams = 0
        self._was_silent = False
        self._has_polled = False
        self._has_news = asyncio.Event()
        self._failures = 0
        self._warned: tuple[str, float] | None = None
        self._interruptible: asyncio.Future[Any] | None = None
        self._ended: Future[None] = Future()
        # A running future cannot be cancelled, as it would be along with a task that awaits it.
        self._ended.set_running_or_notify_cancel()

    @property
    def ended(self) -> Future[None]:
        if os.getpid() != self._pid:
            # A worker stays in the process that started it.
            self._pid, self._ended = os.getpid(), Future()
            self._ended.set_result(None)
        return self._ended

    def stop(self, timeout: float | None) -> None:
        if not self.ended.done():
            self._loop.call_soon_threadsafe(self._leave, timeout)

    def start(self) -> None:
        self._task = self._loop.create_task(self._serve())
        self._task.add_done_callback(self._on_served)
        self._timer = self._loop.call_later(TICK_SECONDS, self._tick)

    def _on_served(self, task: asyncio.Task[None]) -> None:
        self._timer.cancel()
        for context in self._contexts.values():
            self._launcher.cancel(context)
        self._launcher.close()
        error = None if task.cancelled() else task.exception()
        if error is not None:
            logger.error("the worker for %s has stopped: %s", self._spec.queue, error)
        settle(self._ended, error=error)

    def _leave(self, timeout: float | None) -> None:
        self._state.is_leaving = True
        if timeout is not None:
            self._hand_back_at = min(self._hand_back_at, self._loop.time() + timeout)
            self._hand_back_if_due()
        if self._interruptible is not None:
            self._interruptible.cancel()
        self._flush_soon()

    def _hand_back_if_due(self) -> None:
        if self._loop.time() >= self._hand_back_at:
            self._collect_updates()
            self._cancel(self._state.hand_back_running())
            self._flush_soon()

    def _tick(self) -> None:
        self._timer = self._loop.call_later(TICK_SECONDS, self._tick)
        now = self._loop.time()
        if self._spec.loop is not None and self._spec.loop.is_closed():
            self._leave(0)
        self._collect_updates()
        self._cancel(self._state.expire_leases(now))
        self._hand_back_if_due()
        if now >= self._hand_back_at + HAND_BACK_SECONDS:
            logger.warning("the worker for %s could not report its last attempts", self._spec.queue)
            self._task.cancel()
        self._flush()

    # Handlers

    def _apply(self, response: Mapping[str, Any]) -> bool:
        """Returns false if the response came too late for its tasks to start."""
        effects = self._state.receive(response, self._loop.time())
        self._failures = 0
        if self._warned is not None:
            self._warned = None
            logger.info("the worker for %s has reconnected", self._spec.queue)
        for task in effects.start:
            self._launch(task)
        self._cancel(effects.stop)
        self._flush_soon()
        return not effects.is_stale

    def _launch(self, task: Mapping[str, Any]) -> None:
        context = Context(task, lambda: self._loop.call_soon_threadsafe(self._updated.add, context))
        self._contexts[context.execution_id] = context
        try:
            self._launcher.start(task.get("input"), context)
        except RuntimeError as error:
            # No thread can be started, or the application's loop is closed.
            if self._spec.loop is None:
                self._finish(context, failure(error, context))
            else:
                self._leave(0)

    def _cancel(self, executions: list[str]) -> None:
        for execution in executions:
            if execution in self._contexts:
                self._launcher.cancel(self._contexts[execution])

    def _on_end(self, context: Context, end: End) -> None:
        self._loop.call_soon_threadsafe(self._finish, context, end)

    def _finish(self, context: Context, end: End) -> None:
        del self._contexts[context.execution_id]
        self._state.report(context.execution_id, *context._take_update())
        self._state.finish(context.execution_id, end)
        self._flush_soon()

    def _collect_updates(self) -> None:
        while self._updated:
            context = self._updated.pop()
            self._state.report(context.execution_id, *context._take_update())

    # Connection

    async def _serve(self) -> None:
        state = self._state
        while not state.has_left:
            # Another silent stream would endanger the leases of running attempts.
            if self._loop.time() >= self._polling_until and not (self._was_silent and state.is_running):
                self._polling_until = -math.inf
            try:
                await (self._run_stream() if self._polling_until == -math.inf else self._poll())
            except CarillonError as error:
                is_job_error = error.code in ("not-found", "conflict") and not error._is_from_proxy
                if not is_job_error and not _is_outage(error):
                    raise
                # No server accepts the results of a deleted job.
                if state.is_leaving and (state.is_idle or (is_job_error and not state.is_running)):
                    return
                await self._back_off(error, is_job_error)

    async def _back_off(self, error: CarillonError, is_job_error: bool) -> None:
        self._failures += 1
        now, count = self._loop.time(), len(self._cluster.settings.addresses)
        is_repeated = self._warned is not None and self._warned[0] == error.code and now < self._warned[1]
        if not is_repeated:
            self._warned = (error.code, now + _WARNING_INTERVAL_SECONDS)
            logger.warning("the worker for %s is retrying: %s", self._spec.queue, error)
        pause = backoff_seconds(self._failures, 1, 3) if is_job_error else backoff_seconds(self._failures, count, 1)
        await self._unless_leaving(asyncio.ensure_future(asyncio.sleep(pause)))

    async def _unless_leaving(self, future: asyncio.Future[Any]) -> Any:
        """Returns None if a shutdown interrupts the wait."""
        self._interruptible = future
        try:
            await asyncio.wait([future])
            return None if future.cancelled() else future.result()
        finally:
            self._interruptible = None
            future.cancel()

    async def _run_stream(self) -> None:
        cluster, state = self._cluster, self._state
        address = await cluster.pick()
        try:
            connection = await Connection.open(address, cluster.settings.tls)
        except NETWORK_ERRORS as cause:
            raise cluster.on_failure(address, cause) from cause
        has_line = False
        try:
            connection.close_after(SILENCE_SECONDS)
            headers = {**cluster.settings.headers, "Content-Type": "application/x-ndjson"}
            connection.send("POST", "/v1/work/stream", headers, None)
            self._stream, self._sent_at = connection, self._loop.time()
            connection.send_chunk(state.first_line(self._sent_at))
            head = await connection.read_head()
            cluster.observe(head)
            if head.status != 200:
                self._stream = None
                error = error_from_response(address, head, await connection.read_body(head))
                is_refused = head.status in _NO_STREAM_STATUSES or (
                    error._is_from_proxy and not isinstance(error, UnavailableError)
                )
                if is_refused and not str(error).startswith("there is no job"):
                    return self._fall_back(was_silent=False)
                raise error
            async for line in connection.read_lines(head):
                response = loads(line)
                if isinstance(response, dict) and "problem" in response:
                    raise error_from_problem(response["problem"])
                _check_response(response)
                has_line, self._silent_streams = True, 0
                connection.close_after(SILENCE_SECONDS)
                if not self._apply(response):
                    return None
                if state.has_left:
                    break
            if not has_line:
                raise EOFError
            connection.send_chunk(b"")
        except CarillonError as error:
            raise cluster.on_failure(address, error) from None
        except NETWORK_ERRORS as cause:
            if not has_line:
                self._silent_streams += 1
                if self._silent_streams >= 2:
                    self._fall_back(was_silent=isinstance(cause, TimeoutError))
            raise cluster.on_failure(address, cause) from cause
        finally:
            self._stream = None
            connection.close()

    def _flush_soon(self) -> None:
        """Waits for the rest of this loop iteration, so that ends that arrive together share a line."""
        if self._flush_handle is None and self._state.has_updates:
            self._flush_handle = self._loop.call_soon(self._flush)
            self._has_news.set()

    def _flush(self) -> None:
        self._flush_handle = None
        now, stream = self._loop.time(), self._stream
        while stream is not None and stream.is_open and stream.unsent_bytes < LINE_BYTES_MAX:
            if not self._state.has_updates and now < self._sent_at + HEARTBEAT_SECONDS:
                break
            self._sent_at = now
            stream.send_chunk(self._state.next_line(now))

    def _fall_back(self, *, was_silent: bool) -> None:
        logger.info("the worker for %s cannot open a stream, and polls instead", self._spec.queue)
        self._polling_until = self._loop.time() + (_POLLING_AFTER_SILENCE_SECONDS if was_silent else POLLING_SECONDS)
        self._was_silent, self._has_polled = was_silent, False

    @property
    def _is_full(self) -> bool:
        return self._state.is_running and len(self._contexts) >= self._spec.slots

    async def _poll(self) -> None:
        state = self._state
        if self._has_polled and state.is_running and not state.has_updates:
            pause = FULL_PAUSE_SECONDS if self._is_full else _BUSY_PAUSE_SECONDS
            self._has_news.clear()
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._has_news.wait(), pause)
        is_long = state.is_idle and not state.is_leaving
        wait = _IDLE_WAIT_SECONDS if is_long else 0 if self._is_full else _BUSY_WAIT_SECONDS
        body = state.first_line(self._loop.time(), f"{wait}s")
        request = self._cluster.request_once("POST", "/v1/work", body, {}, wait + 3.5, _check_response)
        try:
            response = await (self._unless_leaving(asyncio.ensure_future(request)) if is_long else request)
        except CarillonError as error:
            if _is_outage(error) and not self._has_polled:
                # Polls fail too, so the streams failed because of an outage.
                self._polling_until, self._silent_streams = -math.inf, 0
            raise
        if response is not None:
            self._has_polled = True
            self._apply(response)


def _is_outage(error: CarillonError) -> bool:
    """While the servers behind it restart, a proxy can respond with any status."""
    return isinstance(error, UnavailableError) or error._is_from_proxy


def _check_response(response: object) -> None:
    if not isinstance(response, dict) or "place" not in response:
        raise ValueError("something other than a Carillon server responded")
