"""The runs of a fake cluster, and how the API shows them: their phases, their order and their documents."""

import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Literal

from ._codec import dumps
from ._context import Context
from ._options import format_fields, to_seconds

ACTIVE_STATES = ("pending", "running", "snoozed")
_PREVIEW_CHARACTERS_MAX = 200
_LISTED_RESULT_BYTES_MAX = 64 * 1024
_LISTED_OUTPUT_CHARACTERS_MAX = 4 * 1024


@dataclass(frozen=True)
class Outcome[R]:
    """What one attempt did."""

    state: Literal["succeeded", "failed", "snoozed"]
    result: R | None
    error: str | None
    exception: BaseException | None
    retry: bool
    """False if the attempt succeeded or failed permanently."""
    delay: timedelta | None
    """The delay that `Snooze` or `Fail` requested."""
    output: str
    progress: list[tuple[int | None, str]]
    exact: bool = False
    """Whether `delay` replaces the backoff."""
    checkpoint: Any = None
    """What the next attempt would get. After a success, it is the last value that was saved."""
    result_omitted: bool = False
    """Whether `result` is None because it could not be stored."""
    omission: str | None = None
    """Why the result could not be stored."""


@dataclass
class History:
    """What selectors need to know about a run."""

    created_ms: int = 0
    due_ms: int = 0
    """The end of its delay or snooze, or else its creation."""
    priority: int = 0
    """Its own, or that of its queue."""
    started_ms: int | None = None
    finished_ms: int | None = None
    outcomes: list[Outcome[Any]] = field(default_factory=list)
    retried_as: str | None = None
    is_discarded: bool = False
    is_repair: bool = False
    """It retries a failure, which is open again if it is cancelled."""


@dataclass
class EnqueuedRun:
    id: str
    queue: str
    payload: Any
    """As JSON values: a dataclass is a dict here."""
    options: dict[str, Any]
    """As passed to `enqueue`."""
    state: Literal["pending", "running", "succeeded", "failed", "snoozed", "cancelled"] = "pending"
    outcome: Outcome[Any] | None = field(default=None, repr=False)
    checkpoint: Any = field(default=None, repr=False)
    _task: dict[str, Any] = field(default_factory=dict, repr=False, compare=False)
    """The fields of its next attempt that neither the payload nor the options give."""
    _history: History = field(default_factory=History, repr=False, compare=False)
    _context: Context | None = field(default=None, repr=False, compare=False)
    """That of its latest attempt."""

    @property
    def type(self) -> str | None:
        return self.options.get("type") or None


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def read_instant(text: str) -> int | None:
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        return None
    return None if moment.tzinfo is None else round(moment.timestamp() * 1000)


def new_history(options: Mapping[str, Any], job: Mapping[str, Any]) -> History:
    now = now_ms()
    given = {name: value for source in (job, options) for name, value in source.items() if value is not None}
    delay_ms = round(to_seconds(given.get("delay") or 0) * 1000)
    due = read_instant(format_fields(given["at"])) if "at" in given else now + delay_ms
    return History(now, max(now, due or 0), given.get("priority", 0))


def phase_of(run: EnqueuedRun) -> str:
    if run.state not in ("pending", "snoozed"):
        return run.state
    if run._history.due_ms <= now_ms():
        return "waiting"
    return "retrying" if run._history.outcomes else "delayed"


def is_settled(run: EnqueuedRun) -> bool:
    return run._history.retried_as is not None or run._history.is_discarded


def is_owed(run: EnqueuedRun) -> bool:
    """Whether it is an open failure."""
    return not is_settled(run) and (run.state == "failed" or (run.state == "cancelled" and run._history.is_repair))


def time_of(run: EnqueuedRun) -> int:
    """When it finished or, if it is active, when it was created."""
    return run._history.finished_ms or run._history.created_ms


def behind_keys(all_runs: Iterable[EnqueuedRun]) -> set[str]:
    """The IDs of the runs that wait for an earlier one with their concurrency key. `all_runs` is oldest first."""
    heads: dict[tuple[str, str], str] = {}
    behind = set()
    for run in all_runs:
        key = run.options.get("concurrency_key")
        is_lined_up = run.state in ACTIVE_STATES and phase_of(run) != "delayed"
        if key and is_lined_up and heads.setdefault((run.queue, key), run.id) != run.id:
            behind.add(run.id)
    return behind


def in_queue_order(runs: Sequence[EnqueuedRun], behind: set[str]) -> list[EnqueuedRun]:
    """Sorts runs that are oldest first."""

    def rank(run: EnqueuedRun) -> tuple[Any, ...]:
        phase, history = phase_of(run), run._history
        if phase == "waiting":
            return 1, run.queue, 1 if run.id in behind else -history.priority, history.due_ms
        return (0,) if phase == "running" else (2, history.due_ms)

    active = sorted((run for run in runs if run.state in ACTIVE_STATES), key=rank)
    return active + sorted((run for run in runs if run.state not in ACTIVE_STATES), key=time_of)[::-1]


def _state_of(run: EnqueuedRun, is_behind_key: bool) -> str:
    if run.state not in ("pending", "snoozed"):
        return run.state
    if run._history.outcomes:
        return "running"
    return "delayed" if is_behind_key or phase_of(run) == "delayed" else "pending"


def listed_run(run: EnqueuedRun, is_whole: bool, is_behind_key: bool = False) -> dict[str, Any]:
    """The fields of a listed run that do not depend on nodes or schedules."""
    phase, history = phase_of(run), run._history
    started, finished = history.started_ms, history.finished_ms
    error = run.outcome.error if run.outcome and phase == "failed" else None
    exception = None if run.outcome is None or "Traceback" not in run.outcome.output else error
    optional = {
        **{name: run.options.get(name) for name in ("type", "key", "concurrency_key", "priority")},
        "begins_at": _write_time(history.due_ms) if phase == "delayed" else None,
        "next_try_at": _write_time(history.due_ms) if phase == "retrying" else None,
        "retried_as": history.retried_as,
        "discarded": history.is_discarded or None,
        "why": error,
        "exception": exception,
        "error_line": exception,
        "headers": dict(run.options.get("headers") or {}) or None if is_whole else None,
        **(_list_outcome(run.outcome) if is_whole and run.outcome and phase == run.outcome.state else {}),
    }
    return {
        "id": run.id,
        "job": run.queue,
        "cause": "hand",
        "state": _state_of(run, is_behind_key),
        "phase": phase,
        "reason": "stopped" if phase == "cancelled" else "",
        "scheduled_at": None,
        "created_at": _write_time(history.created_ms),
        "started_at": _write_time(started),
        "finished_at": _write_time(finished),
        "took_ms": None if started is None or finished is None else finished - started,
        "waiting_since": _write_time(history.due_ms) if phase == "waiting" else None,
        "nodes": [],
        "payload_preview": dumps(run.payload).decode()[:_PREVIEW_CHARACTERS_MAX],
        **{name: value for name, value in optional.items() if value is not None},
        **({"payload": run.payload} if is_whole else {}),
    }


def _list_outcome(outcome: Outcome[Any]) -> dict[str, Any]:
    if outcome.state == "failed":
        return {"output": outcome.output[-_LISTED_OUTPUT_CHARACTERS_MAX:] or None}
    is_omitted = outcome.result_omitted or len(dumps(outcome.result)) > _LISTED_RESULT_BYTES_MAX
    return {"result_omitted": True} if is_omitted else {"result": outcome.result}


def whole_run(run: EnqueuedRun) -> dict[str, Any]:
    """A run with its attempts, which all have the run's start time."""
    document = listed_run(run, is_whole=True)
    shared = {"node_name": "fake", "started_at": document["started_at"]}
    attempts = [{**shared, **_describe_outcome(outcome)} for outcome in run._history.outcomes]
    if run.state == "running":
        attempts.append({**shared, "outcome": None, "success": False, "reason": ""})
    return {**document, "executions": [{"attempt": number, **one} for number, one in enumerate(attempts, 1)]}


def _describe_outcome(outcome: Outcome[Any]) -> dict[str, Any]:
    return {
        "outcome": "cancelled" if outcome.state == "snoozed" else outcome.state,
        "success": outcome.state == "succeeded",
        "reason": f"result omitted: {outcome.omission}" if outcome.result_omitted else outcome.error or "",
        "result": outcome.result,
        "result_omitted": outcome.result_omitted,
        "output": outcome.output,
    }


def _write_time(ms: int | None) -> str | None:
    if ms is None:
        return None
    return datetime.fromtimestamp(ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
