"""Connects a worker's state machine to a cluster and to its handlers. Everything here runs on the I/O loop."""

import asyncio
import atexit
import contextlib
import logging
import math
import os
from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any

from ._backend import settle
from ._cancellation import CancelReason
from ._checkpoints import CheckpointWriter
from ._cluster import Cluster, backoff_seconds, is_from_server, jitter
from ._context import Context
from ._errors import CarillonError, UnavailableError
from ._handler import End, failure
from ._http import NETWORK_ERRORS
from ._launchers import Launcher, TaskLauncher, ThreadLauncher
from ._spec import WorkerSpec
from ._state import WorkerState
from ._variables import warn_about_shared_objects
from ._warnings import warn_once
from ._websocket import FALLBACK_SECONDS, UpgradeRefused
from ._worker_stream import ANSWER_SECONDS, WorkerStream, check_answer

logger = logging.getLogger("carillon")

TICK_SECONDS = 0.25
_IDLE_TICK_SECONDS = 5.0
HAND_BACK_SECONDS = 5.0
_SHUTDOWN_GRACE_SECONDS = 1.0
# How long the end of an attempt waits for its checkpoint. With the grace period, it must fit into the hand-back.
LAST_SAVE_SECONDS = 3.0
# For a stream's handshake and first answer. Where streams have not worked so far, trying must not cost any lease.
_OPEN_SECONDS = 5.0
_REOPEN_SECONDS = 2.0
_IDLE_WAIT_SECONDS = 10.0
_BUSY_WAIT_SECONDS = 0.1
# An open poll delays results, so a busy worker first waits for its handlers: briefly if it has a free slot.
_BUSY_PAUSE_SECONDS = 0.02
FULL_PAUSE_SECONDS = 0.5
_WARNING_INTERVAL_SECONDS = 60.0
_FALLBACK_NOTE = (
    "the worker for %s polls, because it cannot open a WebSocket (%s): "
    "a proxy does not forward the Upgrade and Connection headers"
)

# The workers that have neither ended nor been told to stop.
_running: set[Session] = set()


# Registered on import, so that it runs after an application's own hook has closed its workers.
@atexit.register
def _warn_about_running_workers() -> None:
    if queues := sorted({session._queues for session in _running.copy() if not session.ended.done()}):
        logger.warning(
            "the process is exiting, which ends the worker for %s: call client.run_workers() to keep it running",
            ", ".join(queues),
        )


class Session:
    """A running worker. Only `stop`, `ended`, `slots` and the setters may be used from other threads."""

    def __init__(self, cluster: Cluster, spec: WorkerSpec, loop: asyncio.AbstractEventLoop) -> None:
        self._cluster = cluster
        self._spec = spec
        self._loop = loop
        self._pid = os.getpid()
        self._queues = ", ".join(spec.handlers)
        self._launcher: Launcher = spec.launcher or (
            ThreadLauncher(spec.handlers, spec.variables)
            if spec.loop is None
            else TaskLauncher(spec.handlers, spec.variables, spec.loop)
        )
        if spec.launcher is None:
            warn_about_shared_objects(spec.variables, self._queues)
        kills = {"kills": True} if self._launcher.kills else {}
        self._state = WorkerState({"worker": os.urandom(16).hex(), **spec.request_fields(), **kills})
        self._contexts: dict[str, Context] = {}
        self._updated: set[Context] = set()
        self._writers: dict[str, CheckpointWriter] = {}
        self._last_saves: dict[str, asyncio.Task[None]] = {}
        self.slots = spec.slots
        self._stream: WorkerStream | None = None
        self._flush_handle: asyncio.Handle | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._hand_back_at = math.inf
        self._polling_until = -math.inf
        self._silent_streams = 0
        # False for the first stream, and for one that fetches expired tasks again.
        self._takes_turns = False
        self._refusal = ""
        # Polling has worked where a stream did not, and no stream has worked since.
        self._has_polled = False
        self._has_news = asyncio.Event()
        self._failures = 0
        self._warned: tuple[str, float] | None = None
        self._unserved: list[str] = []
        self._interruptible: asyncio.Future[Any] | None = None
        self._ended: Future[None] = Future()
        # A running future cannot be cancelled, as it would be along with a task that awaits it.
        self._ended.set_running_or_notify_cancel()
        _running.add(self)
        self._ended.add_done_callback(lambda _: _running.discard(self))

    @property
    def ended(self) -> Future[None]:
        if os.getpid() != self._pid:
            # A worker stays in the process that started it.
            self._pid, self._ended = os.getpid(), Future()
            self._ended.set_result(None)
        return self._ended

    def stop(self, timeout: float | None) -> None:
        _running.discard(self)
        if not self.ended.done():
            self._loop.call_soon_threadsafe(self._leave, timeout)

    def set_slots(self, slots: int) -> None:
        self.slots = slots
        if not self.ended.done():
            self._loop.call_soon_threadsafe(self._resize)

    def _resize(self) -> None:
        self._launcher.resize(self.slots)
        self._state.set_slots(self.slots)
        if self._interruptible is not None:
            self._interruptible.cancel()
        self._flush_soon()

    def set_types(self, types: Mapping[str, list[str]]) -> None:
        if not self.ended.done():
            self._loop.call_soon_threadsafe(self._declare_types, types)

    def _declare_types(self, types: Mapping[str, list[str]]) -> None:
        """A server resumes the running attempts, as after any reconnection."""
        self._state.set_types(types)
        if self._stream is not None:
            self._stream.end()
        if self._interruptible is not None:
            self._interruptible.cancel()

    def start(self) -> None:
        self._task = self._loop.create_task(self._serve())
        self._task.add_done_callback(self._on_served)
        self._timer = self._loop.call_later(TICK_SECONDS, self._tick)

    def _on_served(self, task: asyncio.Task[None]) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._cancel(list(self._contexts), "shutdown", _SHUTDOWN_GRACE_SECONDS)
        self._launcher.close()
        for writer in self._writers.copy().values():
            writer.close()
        error = None if task.cancelled() else task.exception()
        if error is not None:
            logger.error("the worker for %s has stopped: %s", self._queues, error)
        settle(self._ended, error=error)

    def _leave(self, timeout: float | None) -> None:
        self._state.is_leaving = True
        self._tick_soon()
        if timeout is not None:
            self._hand_back_at = min(self._hand_back_at, self._loop.time() + timeout)
            self._hand_back_if_due()
        if self._interruptible is not None:
            self._interruptible.cancel()
        self._flush_soon()

    def _hand_back_if_due(self) -> None:
        if self._loop.time() >= self._hand_back_at:
            self._collect_updates()
            unsaved = {execution for execution, writer in self._writers.copy().items() if writer.has_unsaved}
            running = self._state.hand_back_running(when_ended=self._launcher.kills, unsaved=unsaved)
            self._cancel(running, "shutdown", _SHUTDOWN_GRACE_SECONDS)
            for execution in () if self._launcher.kills else unsaved & self._contexts.keys():
                if execution not in self._last_saves:
                    self._save_and_end(self._contexts[execution], End(error="cancelled"))
            self._flush_soon()

    def _tick_soon(self) -> None:
        if self._timer is not None and self._timer.when() > self._loop.time() + TICK_SECONDS:
            self._timer.cancel()
            self._timer = self._loop.call_later(TICK_SECONDS, self._tick)

    def _tick(self) -> None:
        is_idle = self._state.is_idle and not self._state.is_leaving
        self._timer = self._loop.call_later(_IDLE_TICK_SECONDS if is_idle else TICK_SECONDS, self._tick)
        now = self._loop.time()
        if self._spec.loop is not None and self._spec.loop.is_closed():
            self._leave(0)
        self._collect_updates()
        # The retry may start elsewhere now, so there is no grace period.
        self._cancel(self._state.expire_leases(now), "lease-expired", 0)
        self._hand_back_if_due()
        if now >= self._hand_back_at + HAND_BACK_SECONDS:
            logger.warning("the worker for %s could not report its last attempts", self._queues)
            self._task.cancel()
        self._flush()

    # Handlers

    def _apply(self, response: Mapping[str, Any]) -> bool:
        """Returns false if the response came too late for its tasks to start."""
        effects = self._state.receive(response, self._loop.time())
        self._failures = 0
        if self._warned is not None:
            self._warned = None
            logger.info("the worker for %s has reconnected", self._queues)
        if not response["start"]:
            known, self._unserved = self._unserved, response.get("unserved", [])
            for reason in self._unserved:
                if reason not in known:
                    logger.warning("the worker for %s serves only its other queues: %s", self._queues, reason)
        if effects.start:
            self._tick_soon()
        for task in effects.start:
            self._launch(task)
        for execution in effects.stop:
            self._cancel([execution], response.get("stop_reasons", {}).get(execution, "cancelled"))
        self._flush_soon()
        return not effects.is_stale

    def _launch(self, task: Mapping[str, Any]) -> None:
        context = Context(task, lambda: self._loop.call_soon_threadsafe(self._updated.add, context), self._writer)
        self._contexts[context.execution_id] = context
        try:
            self._launcher.start(context, self._on_end)
        except RuntimeError as error:
            # No thread can be started, or the application's loop is closed.
            if self._spec.loop is None:
                self._finish(context, failure(error, context))
            else:
                self._leave(0)

    def _cancel(self, executions: list[str], reason: CancelReason, grace_seconds: float | None = None) -> None:
        """Only a hand-back has its own `grace_seconds`."""
        for execution in executions:
            if execution in self._contexts:
                self._contexts[execution]._is_handed_back |= grace_seconds is not None
                self._launcher.cancel(self._contexts[execution], reason, grace_seconds)

    def _on_end(self, context: Context, end: End) -> None:
        self._loop.call_soon_threadsafe(self._finish, context, end)

    def _finish(self, context: Context, end: End) -> None:
        writer = self._writers.get(context.execution_id)
        if end.error is not None and writer is not None and writer.has_unsaved:
            self._save_and_end(context, end)
        else:
            self._end(context, end)
        del self._contexts[context.execution_id]

    def _writer(self, context: Context) -> CheckpointWriter:
        """Called on a handler's thread, with the context's lock."""
        if context.execution_id not in self._writers:
            self._writers[context.execution_id] = CheckpointWriter(self._cluster, context, self._loop)
        return self._writers[context.execution_id]

    def _save_and_end(self, context: Context, end: End) -> None:
        """The next attempt can start as soon as a server has the end, so the checkpoint goes first."""
        execution = context.execution_id
        if execution not in self._last_saves:
            flush = self._writers[execution].flush(LAST_SAVE_SECONDS)
            self._last_saves[execution] = self._loop.create_task(flush)
            self._last_saves[execution].add_done_callback(lambda _: self._last_saves.pop(execution))
        self._last_saves[execution].add_done_callback(lambda _: self._end(context, end))

    def _end(self, context: Context, end: End) -> None:
        with context._lock:
            context._open_saver = None
            writer = self._writers.pop(context.execution_id, None)
        if writer is not None:
            writer.close()
        self._report(context)
        self._state.finish(context.execution_id, end)
        self._flush_soon()

    def _collect_updates(self) -> None:
        while self._updated:
            self._report(self._updated.pop())

    def _report(self, context: Context) -> None:
        if self._state.report(context.execution_id, *context._take_update()):
            cause = "because it was written faster than it could be sent"
            warn_once("output", f"run {context.run_id} of {context.queue}: output was dropped, {cause}")

    # Connection

    async def _serve(self) -> None:
        state = self._state
        while not state.has_left:
            try:
                await (self._poll() if self._loop.time() < self._polling_until else self._run_stream())
            except UpgradeRefused as refusal:
                # If a server has rejected the worker, the poll gets the same error.
                self._refusal, self._silent_streams = str(refusal), 0
                self._polling_until = self._loop.time() + FALLBACK_SECONDS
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
            logger.warning("the worker for %s is retrying: %s", self._queues, error)
        if self._state.is_idle:
            pause = error._retry_after_seconds + idle_backoff_seconds(self._failures)
        elif is_job_error:
            pause = backoff_seconds(self._failures, 1, 3)
        else:
            pause = backoff_seconds(self._failures, max(count, 2), 1)
        await self._unless_leaving(asyncio.ensure_future(asyncio.sleep(pause)))

    async def _unless_leaving(self, future: asyncio.Future[Any]) -> Any:
        """Returns None if a shutdown or a change of slots or types interrupts the wait."""
        self._interruptible = future
        try:
            await asyncio.wait([future])
            return None if future.cancelled() else future.result()
        finally:
            self._interruptible = None
            future.cancel()

    async def _run_stream(self) -> None:
        cluster, state = self._cluster, self._state

        def apply(answer: Mapping[str, Any]) -> bool:
            turn.close()
            self._silent_streams, self._has_polled = 0, False
            self._takes_turns = is_in_time = self._apply(answer)
            return is_in_time

        with contextlib.ExitStack() as turn:
            needs_turn = self._takes_turns and state.is_idle and not state.is_leaving
            if needs_turn and await self._unless_leaving(asyncio.ensure_future(cluster.reconnections.acquire())):
                turn.callback(cluster.reconnections.release)
            self._takes_turns = True
            address = await cluster.pick()
            # Some proxies drop an upgrade. That differs from an outage only in that plain requests work.
            is_reachable = self._has_polled or (self._silent_streams >= 2 and await cluster.responds(address))
            self._silent_streams += 1
            self._stream = WorkerStream(cluster, address, state)
            try:
                await self._stream.run(_REOPEN_SECONDS if self._has_polled else _OPEN_SECONDS, apply)
            except (CarillonError, *NETWORK_ERRORS) as cause:
                if is_from_server(cause):
                    self._silent_streams = 0
                elif is_reachable and not self._stream.has_answer:
                    raise UpgradeRefused(f"{address.url} drops it") from cause
                error = cluster.on_failure(address, cause)
                raise error from error.__cause__

    def _flush_soon(self) -> None:
        """Waits for the rest of this loop iteration, so that ends that arrive together share a line."""
        if self._flush_handle is None and self._state.has_updates:
            self._flush_handle = self._loop.call_soon(self._flush)
            self._has_news.set()

    def _flush(self) -> None:
        self._flush_handle = None
        if self._stream is not None:
            self._stream.flush()

    @property
    def _is_full(self) -> bool:
        return self._state.is_running and len(self._contexts) >= self.slots

    async def _poll(self) -> None:
        state = self._state
        if self._has_polled and state.is_running and not state.has_updates:
            pause = FULL_PAUSE_SECONDS if self._is_full else _BUSY_PAUSE_SECONDS
            self._has_news.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._has_news.wait(), pause)
        is_long = state.is_idle and not state.is_leaving
        wait = 0 if self._is_full or not self._has_polled else _IDLE_WAIT_SECONDS if is_long else _BUSY_WAIT_SECONDS
        body = state.first_line(self._loop.time(), f"{wait}s")
        request = self._cluster.request_once("POST", "/v1/work", body, {}, wait + ANSWER_SECONDS, check_answer)
        try:
            response = await (self._unless_leaving(asyncio.ensure_future(request)) if is_long else request)
        except CarillonError as error:
            if error.status == 413 and state.isolate_result(str(error)):
                return
            if not self._has_polled:
                # Polls fail too, so the stream was not the problem.
                self._polling_until = -math.inf
            raise
        if response is not None:
            if not self._has_polled:
                logger.warning(_FALLBACK_NOTE, self._queues, self._refusal)
            self._has_polled = True
            self._apply(response)


def _is_outage(error: CarillonError) -> bool:
    """While the servers behind it restart, a proxy can respond with any status."""
    return isinstance(error, UnavailableError) or error._is_from_proxy


def idle_backoff_seconds(failures: int) -> float:
    """Uses full jitter, so that the workers of a failed server do not return together."""
    return jitter.uniform(0, min(5, 0.25 * 2.0 ** min(failures, 10)))
