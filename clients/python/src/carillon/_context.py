"""The second argument of a handler."""

import asyncio
import logging
import math
import threading
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field, fields
from datetime import UTC, date, datetime, timedelta
from typing import Any, NamedTuple, Protocol

from ._cancellation import CancelReason
from ._codec import dumps
from ._errors import Cancelled, CarillonError, Fail, Snooze
from ._main_guard import missing_guard_advice
from ._options import Duration, to_seconds
from ._round_trip import check_checkpoint
from ._warnings import warn_once

# Servers keep no more than this.
OUTPUT_CHARACTERS_MAX = 256_000
DROPPED_OUTPUT_MARK = "carillon: earlier output was dropped\n"
_PROGRESS_CHARACTERS_MAX = 200
_CHECKPOINT_BYTES_MAX = 16_384

_Exceptions = tuple[type[BaseException], ...]

current_context: ContextVar[Context | None] = ContextVar("carillon_context", default=None)


class Progress(NamedTuple):
    percent: int | None
    text: str


class Saver(Protocol):
    """Stores the checkpoints of one attempt. Any thread can call it."""

    def save(self, data: bytes) -> None:
        """Takes JSON, and does not wait."""

    def confirm(self) -> Future[None]:
        """Sends the latest checkpoint at once. Completes when that one or a newer one is durable."""


class Save:
    """The value of `Context.save`. Awaiting it is optional, so it is not a coroutine."""

    def __init__(self, saver: Saver) -> None:
        self._saver = saver

    def __await__(self) -> Generator[Any]:
        return asyncio.wrap_future(self._saver.confirm()).__await__()


def attempt_ended_error() -> CarillonError:
    return CarillonError("the checkpoint was not saved, because the attempt has ended", "conflict", 409)


class _EndedSaver:
    """For a handler that is still running after its attempt has ended."""

    def save(self, data: bytes) -> None:
        warn_once("late-checkpoint", str(attempt_ended_error()))

    def confirm(self) -> Future[None]:
        future: Future[None] = Future()
        future.set_exception(attempt_ended_error())
        return future


@dataclass(frozen=True)
class Workflow:
    """What all runs of a workflow run inherit from its root."""

    id: str
    logical_time: datetime
    logical_date: date
    """The date of `logical_time` in the root job's time zone."""
    inputs: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class EndedBatch:
    """A batch whose runs have all ended."""

    id: str
    job: str
    runs: int = 0
    succeeded: int = 0
    failed: int = 0
    cancelled: int = 0
    missed: int = 0
    refused: int = 0
    """Runs of the request that were refused. They are not among `runs`."""


def _read_workflow(sent: Mapping[str, Any]) -> Workflow:
    logical_date = date.fromisoformat(sent["logical_date"])
    return Workflow(sent["id"], datetime.fromisoformat(sent["logical_time"]), logical_date, sent["inputs"])


def _read_batch(sent: Mapping[str, Any]) -> EndedBatch:
    return EndedBatch(**{known.name: sent[known.name] for known in fields(EndedBatch)})


def append_output(output: str, text: str) -> str:
    """Drops the oldest output if it is produced faster than it can be sent, and says so."""
    output += text
    if len(output) <= 2 * OUTPUT_CHARACTERS_MAX:
        return output
    return DROPPED_OUTPUT_MARK + output[-OUTPUT_CHARACTERS_MAX:]


class Context:
    """Describes the current attempt, and reports on it. Its methods are thread-safe; only `save` can wait."""

    run_id: str
    execution_id: str
    queue: str
    type: str | None
    attempt: int
    """Counts from 1, and includes snoozed attempts."""
    retries_used: int
    """Unlike `attempt`, it does not count snoozes and deploys."""
    enqueued_at: datetime
    checkpoint: Any
    """The JSON value that an earlier attempt saved last, or None. `save` does not change it."""
    fence: int
    """A fencing token that increases with each attempt."""
    scheduled_at: datetime | None
    schedule_key: str | None
    """The key of the queue schedule that enqueued the run."""
    event: str | None
    """The name of the webhook event that triggered the run."""
    parents: list[dict[str, Any]]
    """The parent runs of a dependent job, each with `job`, `run`, `state`, `result` and perhaps `result_omitted`."""
    workflow: Workflow | None
    """The workflow run that this run belongs to."""
    batch: EndedBatch | None
    """The batch whose end started this run."""
    headers: Mapping[str, str]
    """The headers that the run was enqueued with."""
    payload: Any
    """The payload as JSON values. Middleware can replace it before it is converted for the handler."""
    timeout: timedelta | None
    """The time limit of this attempt."""
    retries: int | None
    """The run's own setting, or else the queue's."""
    is_last_attempt: bool
    """No retry follows if this attempt fails."""
    traceparent: str | None
    """The W3C trace context of the parent for the handler's spans."""

    def __init__(
        self,
        task: Mapping[str, Any],
        on_update: Callable[[], object] = lambda: None,
        open_saver: Callable[[Context], Saver] | None = None,
    ) -> None:
        self.run_id = task["run"]
        self.execution_id = task["execution"]
        self.queue = task["job"]
        self.type = task.get("type")
        self.attempt = task["attempt"]
        self.retries_used = task.get("retries_used", 0)
        self.enqueued_at = datetime.fromtimestamp(task["enqueued_ms"] / 1000, UTC)
        self.checkpoint = task.get("checkpoint")
        self.fence = task["fence"]
        self.scheduled_at = datetime.fromisoformat(task["scheduled_at"]) if task.get("scheduled_at") else None
        self.schedule_key = task.get("schedule_key")
        self.event = task.get("event")
        self.headers = task.get("headers", {})
        self.payload = task.get("input")
        self.timeout = timedelta(milliseconds=task["timeout_ms"]) if task.get("timeout_ms") else None
        self.retries = task.get("retries")
        self.is_last_attempt = task.get("last_attempt", False)
        self.traceparent = task.get("traceparent") or self.headers.get("traceparent")
        self.parents = task.get("parents", [])
        self.workflow = _read_workflow(task["workflow"]) if task.get("workflow") else None
        self.batch = _read_batch(task["batch"]) if task.get("batch") else None
        self._task = task
        self._on_update = on_update
        self._open_saver = open_saver
        self._warned: tuple[str, ...] = ()
        self._result_bytes_max: int = task["max_result_bytes"]
        self._cancelled = threading.Event()
        self._cancel_reason: CancelReason | None = None
        self._is_handed_back = False
        self._retry_on: _Exceptions = (BaseException,)
        self._lock = threading.RLock()
        self._output = ""
        self._progress: Progress | None = None

    @property
    def cancelled(self) -> bool:
        """Whether the attempt must stop; `cancel_reason` says why."""
        return self._cancelled.is_set()

    @property
    def cancel_reason(self) -> CancelReason | None:
        """`cancelled`, `shutdown` (such as a deploy), `timeout` or `lease-expired`. None until `cancelled` is true."""
        return self._cancel_reason

    def _cancel(self, reason: CancelReason) -> None:
        self._cancel_reason = self._cancel_reason or reason
        self._cancelled.set()

    def is_final(self, error: BaseException) -> bool:
        """Whether `error` fails the run for good, because it rules out a retry or this is the last attempt.

        False for `Snooze`, for `Cancelled`, and if the worker hands the attempt back.
        """
        if self._is_handed_back or isinstance(error, Snooze | Cancelled):
            return False
        if isinstance(error, Fail):
            return self.is_last_attempt or error.retry is False
        return self.is_last_attempt or not self._allows_retry(error)

    def _allows_retry(self, error: BaseException) -> bool:
        # The exception may be the handler's reaction to a shutdown or a timeout.
        return self.cancelled or (isinstance(error, self._retry_on) and not missing_guard_advice(error))

    def raise_if_cancelled(self) -> None:
        if self.cancelled:
            raise Cancelled("cancelled")

    def sleep(self, duration: Duration) -> None:
        """Like `time.sleep`, but raises `Cancelled` as soon as the attempt must stop. Not for async handlers."""
        self._cancelled.wait(to_seconds(duration))
        self.raise_if_cancelled()

    def log(self, *values: object) -> None:
        """Appends a line to the run's output, formatted like `print`."""
        self._update(" ".join(map(str, values)) + "\n", None)

    def progress(self, percent: float | None, text: str = "") -> None:
        """Reports progress from 0 to 100, or None if it is unknown."""
        try:
            share = round(min(100, max(0, percent))) if percent is not None and math.isfinite(percent) else None
        except TypeError:
            advice = "pass a number from 0 to 100 and a text, or keep other state with save"
            self._warn("progress-type", f"progress of the type {type(percent).__name__} is ignored: {advice}")
            share = None
        text = str(text)
        if len(text) > _PROGRESS_CHARACTERS_MAX:
            self._warn("progress-text", f"the progress text is shortened to {_PROGRESS_CHARACTERS_MAX} characters")
        self._update("", Progress(share, text[:_PROGRESS_CHARACTERS_MAX]))

    def save(self, value: object, *, wait: bool = False) -> Save:
        """Saves up to 16 KiB of JSON, which the run's next attempt gets as `checkpoint`. None deletes it.

        Await the result, or pass `wait=True`, to continue only when it is durable. That raises `CarillonError` if the
        attempt has lost the run. Otherwise, at most one checkpoint is written every five seconds.
        """
        data = dumps(value)
        if len(data) > _CHECKPOINT_BYTES_MAX:
            message = f"checkpoint: has {len(data)} bytes; allowed: {_CHECKPOINT_BYTES_MAX} bytes of JSON"
            raise CarillonError(message, "invalid", 400)
        check_checkpoint(value, data, self._warn)
        saver = self._saver()
        saver.save(data)
        if wait:
            saver.confirm().result()
        return Save(saver)

    def _saver(self) -> Saver:
        with self._lock:
            return _EndedSaver() if self._open_saver is None else self._open_saver(self)

    def _warn(self, kind: str, message: str) -> None:
        """Reports each kind once in the attempt's output, and once in the log of the process."""
        if kind not in self._warned:
            self._warned += (kind,)
            self.log(f"carillon: {message}")
            warn_once(kind, f"run {self.run_id} of {self.queue}: {message}")

    def _update(self, output: str, progress: Progress | None) -> None:
        with self._lock:
            is_first = not self._output and self._progress is None
            self._output = append_output(self._output, output)
            self._progress = progress or self._progress
        if is_first:
            self._on_update()

    def _take_update(self) -> tuple[str, Progress | None]:
        with self._lock:
            update = self._output, self._progress
            self._output, self._progress = "", None
        return update


class RunLogHandler(logging.Handler):
    """A logging handler that copies the records emitted during an attempt to the output of its run."""

    def emit(self, record: logging.LogRecord) -> None:
        context = current_context.get()
        if context is not None:
            try:
                context.log(self.format(record))
            except Exception:
                self.handleError(record)
