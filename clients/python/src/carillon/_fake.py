"""The in-memory backend of `carillon.testing`, and the context that records what an attempt does."""

import asyncio
import re
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Literal
from urllib.parse import unquote

from ._backend import Accepted, Submission, completed, settle
from ._batches import read_batch
from ._codec import convert, dumps, loads
from ._context import Context, EndedBatch, Progress
from ._errors import CarillonError
from ._handler import End, await_handler, call_handler
from ._options import format_fields, to_seconds
from ._requests import result_omitted, run_failed
from ._spec import WorkerSpec
from ._validation import check_fields, check_name

_DRAIN_RUNS_MAX = 100_000
_ACTIVE_STATES = ("pending", "running", "snoozed")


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


class _RecordingSaver:
    def __init__(self, data: bytes) -> None:
        self.data = data

    def save(self, data: bytes) -> None:
        self.data = data

    def confirm(self) -> Future[None]:
        return completed(None)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


class Recorder(Context):
    def __init__(self, queue: str, run_id: str, attempt: int, **fields: Any) -> None:
        """`fields` are those of a task."""
        identity = {"run": run_id, "execution": f"{run_id}-{attempt}", "job": queue, "attempt": attempt}
        defaults = {"fence": attempt, "max_result_bytes": 1024 * 1024, "enqueued_ms": _now_ms()}
        given = {name: value for name, value in fields.items() if value is not None}
        self.saver = _RecordingSaver(dumps(fields.get("checkpoint")))
        super().__init__({**identity, **defaults, **loads(dumps(given))}, open_saver=lambda _: self.saver)
        self.reported: list[tuple[int | None, str]] = []

    def _update(self, output: str, progress: Progress | None) -> None:
        super()._update(output, progress)
        if progress is not None:
            self.reported.append((progress.percent, progress.text))

    def outcome(self, end: End, result_type: Any) -> Outcome[Any]:
        delay = end.snooze or end.retry
        return Outcome(
            state="snoozed" if end.snooze else "succeeded" if end.error is None else "failed",
            result=None if end.result is None else convert(loads(end.result), result_type, "result"),
            error=end.error,
            exception=end.exception,
            retry=end.error is not None and end.retry is not False,
            delay=timedelta(seconds=to_seconds(delay)) if delay else None,
            output=self._take_update()[0],
            progress=self.reported,
            exact=end.is_exact,
            checkpoint=loads(self.saver.data),
            result_omitted=end.omission is not None,
            omission=end.omission,
        )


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
    _context: Context | None = field(default=None, repr=False, compare=False)
    """That of its latest attempt."""

    @property
    def type(self) -> str | None:
        return self.options.get("type") or None


@dataclass
class _Batch:
    id: str
    queue: str
    runs: list[EnqueuedRun]
    refused: int
    then: Mapping[str, Any] | None
    """None once the batch has ended."""


class _FakeWorker:
    def __init__(self, spec: WorkerSpec) -> None:
        self.spec = spec
        self.slots = spec.slots
        self.ended: Future[None] = Future()
        self.ended.set_running_or_notify_cancel()

    def stop(self, timeout: float | None) -> None:
        settle(self.ended)

    def set_slots(self, slots: int) -> None:
        self.slots = slots

    def takes(self, run: EnqueuedRun) -> bool:
        types = self.spec.types.get(run.queue)
        return run.queue in self.spec.handlers and (types is None or (run.type or "") in types)


class FakeBackend:
    def __init__(self) -> None:
        self.jobs: dict[str, dict[str, Any]] = {}
        self.runs: dict[str, EnqueuedRun] = {}
        self.requests: dict[str, list[Accepted]] = {}
        self.scheduled: dict[str, dict[str, Any]] = {}
        self.batches: dict[str, _Batch] = {}
        self._workers: list[_FakeWorker] = []
        self._lock = threading.RLock()
        self._count = 0

    def _check(self, kind: str, name: str, fields: Mapping[str, Any]) -> None:
        check_name(name)
        check_fields(kind, fields)

    def put_queue(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        return self._save("queue", name, {**self.jobs.get(name, {}), **fields})

    def put_job(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        return self._save("job", name, fields)

    def _save(self, kind: str, name: str, fields: Mapping[str, Any]) -> Future[Any]:
        stored = loads(dumps(format_fields({**fields, "name": name})))
        self._check(kind, name, stored)
        self.jobs[name] = dict(fields)
        return completed(stored)

    def enqueue(
        self, queue: str, runs: Sequence[Submission], deadline: float, *, is_bulk: bool, request_id: str | None
    ) -> Future[list[Accepted]]:
        with self._lock:
            if is_bulk:
                return completed(read_batch({"runs": [self._try_add(queue, run) for run in runs]}))
            accepted = self.requests.get(request_id or "") or [self._add(queue, run) for run in runs]
            if request_id is not None:
                self.requests[request_id] = accepted
        return completed(accepted)

    def _try_add(self, queue: str, submission: Submission) -> dict[str, Any]:
        try:
            return self._add(queue, submission)._asdict()
        except CarillonError as error:
            return {"problem": {"code": error.code, "status": error.status, "detail": str(error)}}

    def _add(self, queue: str, submission: Submission) -> Accepted:
        fields = loads(submission.data)
        self._check("run", queue, fields)
        payload, key = fields.pop("payload"), submission.options.get("key")
        for run in self.runs.values() if key else ():
            if (run.queue, run.options.get("key")) == (queue, key) and run.state in _ACTIVE_STATES:
                _check_update(run, fields)
                return Accepted(run.id, True)
        self._count += 1
        run = EnqueuedRun(f"run-{self._count}", queue, payload, dict(submission.options))
        run._task = {"attempt": 1, "retries_used": 0, "enqueued_ms": _now_ms()}
        self.runs[run.id] = run
        return Accepted(run.id, False)

    def _find(self, run_id: str) -> EnqueuedRun:
        if run_id not in self.runs:
            raise CarillonError(f"there is no run '{run_id}'", "not-found", 404)
        return self.runs[run_id]

    def _spec(self, run: EnqueuedRun) -> WorkerSpec | None:
        return next((worker.spec for worker in self.workers() if worker.takes(run)), None)

    def runnable(self, include_async: bool) -> Iterator[tuple[EnqueuedRun, WorkerSpec]]:
        before = self._count
        while self._count - before < _DRAIN_RUNS_MAX:
            count = self._count
            for run in list(self.runs.values()):
                spec = self._spec(run)
                if run.state == "pending" and spec is not None:
                    if spec.loop is not None and not include_async:
                        raise RuntimeError(f"{run.queue} has an async handler: use drain_async")
                    yield run, spec
            if self._count == count:
                return
        raise RuntimeError(f"handlers have enqueued {_DRAIN_RUNS_MAX} runs during one drain")

    def call(self, run: EnqueuedRun, spec: WorkerSpec) -> Outcome[Any]:
        context = _start(run)
        return self._record(run, context, call_handler(spec.handlers[run.queue], context))

    async def call_async(self, run: EnqueuedRun, spec: WorkerSpec) -> Outcome[Any]:
        if spec.loop is None:
            return self.call(run, spec)
        context = _start(run)
        return self._record(run, context, await await_handler(spec.handlers[run.queue], context))

    def _record(self, run: EnqueuedRun, context: Recorder, end: End) -> Outcome[Any]:
        outcome = run.outcome = context.outcome(end, Any)
        run.state = "cancelled" if context.cancelled else outcome.state
        run.checkpoint = None if outcome.state == "succeeded" else outcome.checkpoint
        self._start_follow_ups()
        return outcome

    def retry(self) -> list[EnqueuedRun]:
        runs = [run for run in self.runs.values() if run.state in ("failed", "snoozed")]
        runs = [run for run in runs if run.outcome is not None and run.outcome.retry and not _is_final(run)]
        for run in runs:
            run._task["attempt"] += 1
            run._task["retries_used"] += run.state == "failed"
            run.state = "pending"
        return runs

    def result(self, run_id: str, timeout: float | None) -> Future[Any]:
        run = self._find(run_id)
        spec = self._spec(run)
        if run.state == "pending" and spec is not None:
            if spec.loop is not None:
                return asyncio.run_coroutine_threadsafe(self._async_result(run, spec), spec.loop)
            self.call(run, spec)
        return completed(_result(run))

    async def _async_result(self, run: EnqueuedRun, spec: WorkerSpec) -> Any:
        await self.call_async(run, spec)
        return _result(run)

    def cancel(self, run_id: str, deadline: float) -> Future[Any]:
        run = self._find(run_id)
        outcome = "already-finished"
        if run.state in ("pending", "snoozed"):
            run.state = outcome = "cancelled"
            self._start_follow_ups()
        elif run.state == "running" and run._context is not None:
            outcome = "stopping"
            run._context._cancel("cancelled")
        return completed({"cancel_outcome": outcome, "run": {"state": run.state}})

    def schedules(self, method: str, queue: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        stored = self.scheduled.setdefault(queue, {})
        if method == "DELETE":
            return completed({"removed": stored.pop(fields["key"], None) is not None})
        if method == "GET":
            keys = sorted(key for key in stored if key.startswith(fields.get("prefix", "")))
            return completed({"items": [stored[key] for key in keys], "next": None})
        for new in fields["schedules"]:
            self._check("schedule", queue, new)
        outcomes = []
        for new in fields["schedules"]:
            old, stored[new["key"]] = stored.get(new["key"]), new
            outcomes.append({"outcome": "created" if old is None else "unchanged" if old == new else "updated"})
        return completed({"schedules": outcomes})

    def request(self, method: str, path: str, body: Any, deadline: float) -> Future[Any]:
        line = f"{method} {path}"
        if (found := re.fullmatch(r"POST /v1/jobs/([^/]+)/runs", line)) and isinstance(body, dict) and "then" in body:
            return completed(self._add_batch(unquote(found[1]), body["runs"], loads(dumps(body["then"]))))
        if (found := re.match(r"GET /v1/batches/([^/]+)/results", line)) and found[1] in self.batches:
            return completed({"items": list(map(_batch_result, self.batches[found[1]].runs)), "next": None})
        raise NotImplementedError(f"FakeCluster does not implement {line}")

    def _add_batch(self, queue: str, runs: Sequence[dict[str, Any]], then: dict[str, Any]) -> dict[str, Any]:
        if then.get("only_if", "succeeded") != "succeeded":
            raise CarillonError(f"then.only_if: {then['only_if']!r} is not allowed; allowed: succeeded", "invalid", 400)
        self._check("run", then["job"], then)
        with self._lock:
            outcomes = [self._try_add(queue, _submission(run)) for run in runs]
            members = [self.runs[one["id"]] for one in outcomes if "id" in one]
            batch = _Batch(f"batch-{len(self.batches) + 1}", queue, members, len(runs) - len(members), then)
            self.batches[batch.id] = batch
            self._start_follow_ups()
        return {"runs": outcomes}

    def _start_follow_ups(self) -> None:
        with self._lock:
            for batch in self.batches.values():
                if batch.then is None or any(run.state in _ACTIVE_STATES for run in reversed(batch.runs)):
                    continue
                then, batch.then = {**batch.then}, None
                counts: Counter[str] = Counter(run.state for run in batch.runs)
                if then.pop("only_if", None) is None or counts["succeeded"] == len(batch.runs) + batch.refused:
                    run = self.runs[self._add(then.pop("job"), _submission({"payload": None, **then})).id]
                    ended = EndedBatch(batch.id, batch.queue, len(batch.runs), refused=batch.refused, **counts)
                    run._task["batch"] = vars(ended)

    def work(self, spec: WorkerSpec) -> _FakeWorker:
        worker = _FakeWorker(spec)
        self._workers = [*self.workers(), worker]
        return worker

    def workers(self) -> list[_FakeWorker]:
        return [worker for worker in self._workers if not worker.ended.done()]

    def close(self) -> Future[None]:
        return completed(None)


def _submission(fields: Mapping[str, Any]) -> Submission:
    return Submission(dumps(fields), {name: value for name, value in fields.items() if name != "payload"})


def _check_update(run: EnqueuedRun, fields: Mapping[str, Any]) -> None:
    """An update must not give a payload to the handler of another type. A run that has started is never updated."""
    is_updated = fields.get("on_same_key") in ("update", "postpone") and run.state == "pending" and run.outcome is None
    own, wanted = (f"the type {name}" if name else "no type" for name in (run.type, fields.get("type")))
    if is_updated and own != wanted:
        why = f"it has {own}, but the request has {wanted}"
        raise CarillonError(f"run {run.id} cannot be updated: {why}; use on_same_key replace instead", "conflict", 409)


def _is_final(run: EnqueuedRun) -> bool:
    """Whether the run has failed, and its own policy retries only other outcomes."""
    outcomes = (run.options.get("retry") or {}).get("on")
    return run.state == "failed" and outcomes is not None and "failed" not in outcomes


def _start(run: EnqueuedRun) -> Recorder:
    run.state = "running"
    fields = {"input": run.payload, "headers": run.options.get("headers"), "checkpoint": run.checkpoint}
    context = run._context = Recorder(run.queue, run.id, type=run.type, **fields, **run._task)
    return context


def _batch_result(run: EnqueuedRun) -> dict[str, Any]:
    result, error = (None, None) if run.outcome is None else (run.outcome.result, run.outcome.error)
    is_omitted = run.outcome is not None and run.outcome.result_omitted
    return {"run": run.id, "state": run.state, "result": result, "result_omitted": is_omitted, "error": error}


def _result(run: EnqueuedRun) -> Any:
    if run.state == "cancelled":
        raise run_failed(run.id, run.state, "")
    if run.outcome is None or run.state in ("pending", "snoozed"):
        raise RuntimeError(f"{run.id} is {run.state} and would never finish: {run.queue} needs a worker that ends it")
    if run.outcome.error is not None:
        raise run_failed(run.id, run.state, run.outcome.error) from run.outcome.exception
    if run.outcome.result_omitted:
        raise result_omitted(run.id, f"result omitted: {run.outcome.omission}")
    return run.outcome.result
