"""The second argument of a handler."""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field, fields
from datetime import date, datetime, timedelta
from typing import Any, NamedTuple

from ._codec import parse_datetime
from ._errors import Cancelled
from ._options import Duration, to_seconds

# Servers keep no more than this.
OUTPUT_CHARACTERS_MAX = 256_000
_PROGRESS_CHARACTERS_MAX = 200

current_context: ContextVar[Context | None] = ContextVar("carillon_context", default=None)


class Progress(NamedTuple):
    percent: int | None
    text: str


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
    return Workflow(sent["id"], parse_datetime(sent["logical_time"]), logical_date, sent["inputs"])


def _read_batch(sent: Mapping[str, Any]) -> EndedBatch:
    return EndedBatch(**{known.name: sent[known.name] for known in fields(EndedBatch)})


def append_output(output: str, text: str) -> str:
    """Drops the oldest output if it is produced faster than it can be sent, and says so."""
    output += text
    if len(output) <= 2 * OUTPUT_CHARACTERS_MAX:
        return output
    return f"carillon: earlier output was dropped\n{output[-OUTPUT_CHARACTERS_MAX:]}"


class Context:
    """Describes the current attempt, and reports on it. Its methods are thread-safe and do no I/O."""

    run_id: str
    execution_id: str
    queue: str
    attempt: int
    """Counts from 1, and includes snoozed attempts."""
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
    """The run's own setting, or else the queue's. None on an older server."""
    is_last_attempt: bool
    """No retry follows if this attempt fails. Always false on an older server."""
    traceparent: str | None
    """The W3C trace context of the parent for the handler's spans."""

    def __init__(self, task: Mapping[str, Any], on_update: Callable[[], object] = lambda: None) -> None:
        self.run_id = task["run"]
        self.execution_id = task["execution"]
        self.queue = task["job"]
        self.attempt = task["attempt"]
        self.fence = task["fence"]
        self.scheduled_at = parse_datetime(task["scheduled_at"]) if task.get("scheduled_at") else None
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
        # Older servers announce no limit.
        self._result_bytes_max: int = task.get("max_result_bytes", 64 * 1024)
        self._cancelled = threading.Event()
        self._lock = threading.RLock()
        self._output = ""
        self._progress: Progress | None = None

    @property
    def cancelled(self) -> bool:
        """Whether the attempt must stop: it was cancelled, timed out, lost its lease, or was handed back."""
        return self._cancelled.is_set()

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
        share = round(min(100, max(0, percent))) if percent is not None and math.isfinite(percent) else None
        self._update("", Progress(share, str(text)[:_PROGRESS_CHARACTERS_MAX]))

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
