"""Assigns attempts to child processes, and replaces those that die or are used up. It runs on the I/O loop."""

import asyncio
import contextlib
import logging
import math
from collections.abc import Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from .._backend import settle
from .._cancellation import CancelReason
from .._context import Context, Progress, attempt_ended_error
from .._errors import CarillonError, UnavailableError
from .._handler import End
from .._launchers import OnEnd
from .crashes import CrashReporter
from .process import Process

logger = logging.getLogger("carillon")

# An attempt's timeout counts from its delivery, so it should not wait while a replacement loads the application.
_SPARES = 1
# Then the process is killed.
_START_SECONDS = 120.0
_EXIT_SECONDS = 5.0
_STARTING_MAX = 8
# Then the worker shuts down, instead of taking runs that it cannot start.
_FAILED_STARTS_MAX = 3
RESTART_PAUSE_SECONDS = 1.0
# A server that is reachable stops the attempt first, and so records it as timed out.
TIMEOUT_MARGIN_SECONDS = 1.0


@dataclass(eq=False)
class _Attempt:
    context: Context
    on_end: OnEnd
    timer: asyncio.TimerHandle | None = None
    child: _Child | None = None
    end: End | None = None


@dataclass(eq=False)
class _Child:
    process: Process = field(default_factory=Process)
    has_started: bool = False
    is_retired: bool = False
    runs: int = 0
    attempt: _Attempt | None = None


class ProcessPool:
    """A `Launcher`. It reports the end of a cancelled attempt only once its process is dead."""

    kills = True

    def __init__(
        self,
        startup: Mapping[str, Any],
        slots: int,
        runs_max: int | None,
        bytes_max: int | None,
        crashes: CrashReporter | None,
    ) -> None:
        self._crashes = crashes
        self._startup = {**startup, "reports_memory": bool(bytes_max)}
        self._slots = slots
        self._runs_max = runs_max or math.inf
        self._bytes_max = bytes_max or math.inf
        self._children: set[_Child] = set()
        self._idle: list[_Child] = []
        self._attempts: dict[Context, _Attempt] = {}
        self._waiting: list[_Attempt] = []
        self._starting = asyncio.Semaphore(_STARTING_MAX)
        self._closed = asyncio.Event()
        self._keepers: set[asyncio.Task[Any]] = set()
        self.ready: Future[None] = Future()
        self.failed: Future[None] = Future()

    async def serve(self) -> None:
        """Returns after `close`, when all processes are dead."""
        self.resize(self._slots)
        await self._closed.wait()
        await asyncio.gather(*self._keepers)

    def resize(self, slots: int) -> None:
        """A surplus process exits as soon as it is idle."""
        self._slots = slots
        while len(self._keepers) < slots + _SPARES and not self._closed.is_set():
            self._keepers.add(asyncio.get_running_loop().create_task(self._keep_one_child()))
        self._dispatch()

    def start(self, context: Context, on_end: OnEnd) -> None:
        attempt = self._attempts[context] = _Attempt(context, on_end)
        if context.timeout is not None:
            seconds = context.timeout.total_seconds() + TIMEOUT_MARGIN_SECONDS
            attempt.timer = asyncio.get_running_loop().call_later(seconds, self.cancel, context, "timeout")
        self._waiting.append(attempt)
        self._dispatch()

    def cancel(self, context: Context, reason: CancelReason, grace_seconds: float | None = None) -> None:
        attempt = self._attempts.get(context)
        if attempt is None:
            return
        if attempt.child is None:
            self._waiting.remove(attempt)
            context.log("carillon: the handler did not start, because no process was ready")
            self._finish(attempt, End(error="cancelled", is_unstarted=True))
            return
        if grace_seconds is None:
            grace_seconds = context._task["grace_ms"] / 1000
        attempt.child.process.kill_within(grace_seconds)
        if not context.cancelled:
            context._cancel(reason)
            attempt.child.process.send("cancel", reason, context._is_handed_back)

    def close(self) -> None:
        self._closed.set()
        while self._idle:
            self._retire(self._idle.pop())
        for child in self._children:
            child.process.kill_within(_EXIT_SECONDS if child.has_started else 0)

    async def _keep_one_child(self) -> None:
        failures = 0
        while True:
            await self._starting.acquire()
            if self._closed.is_set() or len(self._keepers) > self._slots + _SPARES:
                self._keepers.discard(asyncio.current_task())
                self._starting.release()
                return
            child = _Child()
            self._children.add(child)
            child.process.kill_within(_START_SECONDS)
            how = await child.process.run(self._startup, partial(self._receive, child))
            self._on_exit(child, how)
            failures = 0 if child.has_started else failures + 1
            if failures >= (_FAILED_STARTS_MAX if self.ready.done() else 1) and not self._closed.is_set():
                self._fail(CarillonError(f"a child process cannot start: it {how}"))
                return
            if child.runs == 0:
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._closed.wait(), RESTART_PAUSE_SECONDS)

    def _fail(self, error: CarillonError) -> None:
        settle(self.ready, error=error)
        # This starts the shutdown, so the waiting attempts are handed back.
        settle(self.failed, error=error)
        asyncio.get_running_loop().call_soon(self._dispatch)

    def _dispatch(self) -> None:
        while self._waiting and self._idle and len(self._attempts) - len(self._waiting) < self._slots:
            child = self._idle.pop()
            if not child.process.has_exited:
                attempt = self._waiting.pop(0)
                attempt.child, child.attempt = child, attempt
                child.runs += 1
                child.process.send("start", attempt.context._task)
        while self._waiting and self.failed.done():
            self.cancel(self._waiting[0].context, "shutdown")
        while self._idle and self._has_surplus:
            self._retire(self._idle.pop(0))

    @property
    def _has_surplus(self) -> bool:
        wanted = self._slots + _SPARES
        return len(self._children) > wanted and sum(not child.is_retired for child in self._children) > wanted

    def _receive(self, child: _Child, message: list[Any]) -> None:
        attempt = child.attempt
        match message:
            case ["ready"] if not self._closed.is_set():
                child.has_started = True
                child.process.cancel_kill()
                self._starting.release()
                self._idle.insert(0, child)
                if len(self._idle) == self._slots + _SPARES:
                    settle(self.ready)
            # A thread of an earlier attempt can still log.
            case ["update", execution, output, progress] if attempt and attempt.context.execution_id == execution:
                attempt.context._update(output, progress and Progress(*progress))
            case ["save", execution, text] if attempt and attempt.context.execution_id == execution:
                attempt.context._saver().save(text.encode())
            case ["confirm", execution, number] if attempt and attempt.context.execution_id == execution:
                confirmed = attempt.context._saver().confirm()
                confirmed.add_done_callback(lambda _: _answer_confirm(child, number, confirmed.exception()))
            case ["confirm", _, number]:
                _answer_confirm(child, number, attempt_ended_error())
            case ["end", result, fields, resident_bytes] if attempt:
                attempt.end = replace(End(**fields), result=result and result.encode())
                if attempt.context.cancelled:
                    # Its threads or subprocesses may still be running.
                    self._retire(child)
                else:
                    self._finish(attempt, attempt.end)
                    self._release(child, resident_bytes)
        self._dispatch()

    def _release(self, child: _Child, resident_bytes: int) -> None:
        child.attempt = None
        if resident_bytes > self._bytes_max:
            logger.warning(
                "replacing process %d: its %d MB exceed --max-memory", child.process.pid, resident_bytes >> 20
            )
        if resident_bytes > self._bytes_max or child.runs >= self._runs_max:
            self._retire(child)
        else:
            self._idle.append(child)

    def _retire(self, child: _Child) -> None:
        child.is_retired = True
        child.process.request_exit()
        child.process.kill_within(_EXIT_SECONDS)

    def _on_exit(self, child: _Child, how: str) -> None:
        self._children.remove(child)
        if child in self._idle:
            self._idle.remove(child)
        if not child.has_started:
            self._starting.release()
        if child.attempt is not None:
            context = child.attempt.context
            if child.process.was_killed and context.cancelled:
                how = "was killed, because the handler did not stop in time"
            if child.attempt.end is None and self._crashes is not None:
                code = "process-killed" if child.process.was_killed else "process-crashed"
                self._crashes.report(CarillonError(f"the handler's process {how}", code), context)
            self._finish(child.attempt, child.attempt.end or _report_death(context, how))
            self._dispatch()
        elif not child.is_retired and not self._closed.is_set():
            logger.warning("%s process %s", "an idle" if child.has_started else "a starting", how)

    def _finish(self, attempt: _Attempt, end: End) -> None:
        del self._attempts[attempt.context]
        if attempt.timer is not None:
            attempt.timer.cancel()
        attempt.on_end(attempt.context, end)


def _answer_confirm(child: _Child, number: int, error: BaseException | None) -> None:
    if child.process.has_exited:
        return
    if isinstance(error, CarillonError):
        is_unavailable = isinstance(error, UnavailableError)
        child.process.send("confirmed", number, is_unavailable, str(error), error.code, error.status)
    else:
        child.process.send("confirmed", number)


def _report_death(context: Context, how: str) -> End:
    logger.error("attempt %d of run %s of %s: its process %s", context.attempt, context.run_id, context.queue, how)
    context.log(f"carillon: the process {how}")
    return End(error=f"its process {how}")
