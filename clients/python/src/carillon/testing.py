"""Unit test helpers that need no server: record what is enqueued, and run handlers inline.

Payloads and results pass through JSON as they do in production.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Awaitable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Generic, Literal, TypeVar

from ._async import AsyncClient
from ._backend import Accepted, Submission, completed, settle
from ._batches import read_batch
from ._codec import convert, dumps, loads
from ._context import Context, EndedBatch, Progress, Workflow
from ._errors import CarillonError
from ._handler import End, Handler, await_handler, call_handler
from ._middleware import Middleware
from ._options import format_fields, to_seconds
from ._requests import run_failed
from ._signature import HandlerFunction, with_context
from ._spec import WorkerSpec
from ._sync import Client
from ._validation import check_fields, check_name

__all__ = ["EnqueuedRun", "FakeCluster", "Outcome", "run_handler", "run_handler_async"]

P = TypeVar("P")
R = TypeVar("R")

_DRAIN_RUNS_MAX = 100_000


@dataclass(frozen=True)
class Outcome(Generic[R]):
    """What one attempt did."""

    state: Literal["succeeded", "failed", "snoozed"]
    result: R | None
    """None if the result could not be stored; `output` then says why."""
    error: str | None
    exception: BaseException | None
    retry: bool
    """False if the attempt succeeded or failed permanently."""
    delay: timedelta | None
    """The delay that `Snooze` or `Fail` requested."""
    output: str
    progress: list[tuple[int | None, str]]


class _Recorder(Context):
    def __init__(
        self, queue: str, run_id: str, payload: object, attempt: int, headers: Mapping[str, str] | None
    ) -> None:
        super().__init__(
            {"run": run_id, "execution": f"{run_id}-{attempt}", "job": queue, "attempt": attempt, "fence": attempt}
        )
        self._result_bytes_max = 1024 * 1024
        self.payload = loads(dumps(payload))
        self.headers = dict(headers or {})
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
        )


class _Inline:
    """A payload and a result come back from JSON as the class that went in."""

    def __init__(
        self,
        payload: object,
        attempt: int,
        cancelled: bool,
        workflow: Workflow | None,
        batch: EndedBatch | None,
        headers: Mapping[str, str] | None,
    ) -> None:
        self.context = _Recorder("test", "test-run", payload, attempt, headers)
        self.context.workflow, self.context.batch = workflow, batch
        self._cancelled = cancelled
        self._result_type: Any = Any

    def begin(self) -> None:
        if self._cancelled:
            self.context._cancelled.set()

    def note(self, result: R) -> R:
        self._result_type = type(result)
        return result

    def outcome(self, end: End) -> Outcome[Any]:
        return self.context.outcome(end, self._result_type)


def run_handler(
    handler: HandlerFunction[P, R],
    payload: P,
    *,
    attempt: int = 1,
    is_last_attempt: bool = False,
    cancelled: bool = False,
    workflow: Workflow | None = None,
    batch: EndedBatch | None = None,
    headers: Mapping[str, str] | None = None,
) -> Outcome[R]:
    """Runs one attempt on the calling thread. With `cancelled`, the handler finds its attempt cancelled."""
    inline = _Inline(payload, attempt, cancelled, workflow, batch, headers)
    inline.context.is_last_attempt = is_last_attempt
    function = with_context(handler)

    def call(value: P, context: Context) -> R:
        inline.begin()
        return inline.note(function(value, context))

    return inline.outcome(call_handler(Handler(call, type(payload)), inline.context))


async def run_handler_async(
    handler: HandlerFunction[P, Awaitable[R]],
    payload: P,
    *,
    attempt: int = 1,
    is_last_attempt: bool = False,
    cancelled: bool = False,
    workflow: Workflow | None = None,
    batch: EndedBatch | None = None,
    headers: Mapping[str, str] | None = None,
) -> Outcome[R]:
    """Like `run_handler`. With `cancelled`, the handler's task is cancelled when it first suspends."""
    inline = _Inline(payload, attempt, cancelled, workflow, batch, headers)
    inline.context.is_last_attempt = is_last_attempt
    function = with_context(handler)

    async def call(value: P, context: Context) -> R:
        inline.begin()
        if cancelled:
            asyncio.get_running_loop().call_soon(task.cancel)
        return inline.note(await function(value, context))

    task = asyncio.ensure_future(await_handler(Handler(call, type(payload)), inline.context))
    return inline.outcome(await task)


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


class FakeCluster:
    """An in-memory stand-in for a cluster.

    A run gets one attempt, when the test calls `drain` or waits for its result. Delays, priorities and retries are not
    simulated, and a duplicate `key` always keeps the existing run. Schedules are stored, but never fire.
    """

    def __init__(self, *, strict: bool = False) -> None:
        """An invalid name, option or schedule logs a warning or, with `strict`, raises a `CarillonError`."""
        self._backend = _FakeBackend(strict)
        self.jobs = self._backend.jobs
        """The fields of the saved queues and jobs, by name."""

    def client(self, *, middleware: Iterable[Middleware] = ()) -> Client:
        client = Client.__new__(Client)
        client._attach(self._backend, middleware, None)
        return client

    def async_client(self, *, middleware: Iterable[Middleware] = ()) -> AsyncClient:
        client = AsyncClient.__new__(AsyncClient)
        client._attach(self._backend, middleware, None)
        return client

    def enqueued(self, queue: str | None = None) -> list[EnqueuedRun]:
        """All runs so far, or those of one queue, oldest first."""
        return [run for run in self._backend.runs.values() if queue in (None, run.queue)]

    def payloads(self, queue: str, payload_type: Any = Any) -> list[Any]:
        """The payloads of a queue, oldest first, converted to `payload_type`."""
        return [convert(run.payload, payload_type, "payload") for run in self.enqueued(queue)]

    def drain(self) -> list[Outcome[Any]]:
        """Runs the pending runs that have a `Client` worker on this thread, including those that handlers enqueue."""
        return [self._backend.call(run, spec) for run, spec in self._backend.runnable(include_async=False)]

    async def drain_async(self) -> list[Outcome[Any]]:
        """Like `drain`, for the workers of both kinds of client."""
        return [await self._backend.call_async(run, spec) for run, spec in self._backend.runnable(include_async=True)]

    def clear(self) -> None:
        """Forgets all runs and schedules. Jobs and workers stay."""
        self._backend.runs.clear()
        self._backend.requests.clear()
        self._backend.scheduled.clear()


class _FakeWorker:
    def __init__(self, spec: WorkerSpec) -> None:
        self.spec = spec
        self.ended: Future[None] = Future()
        self.ended.set_running_or_notify_cancel()

    def stop(self, timeout: float | None) -> None:
        settle(self.ended)


class _FakeBackend:
    def __init__(self, strict: bool) -> None:
        self.is_strict = strict
        self.jobs: dict[str, dict[str, Any]] = {}
        self.runs: dict[str, EnqueuedRun] = {}
        self.requests: dict[str, list[Accepted]] = {}
        self.scheduled: dict[str, dict[str, Any]] = {}
        self._workers: list[_FakeWorker] = []
        self._lock = threading.Lock()
        self._count = 0

    def _check(self, kind: str, name: str, fields: Mapping[str, Any]) -> None:
        try:
            check_name(name)
            check_fields(kind, fields)
        except CarillonError as error:
            if self.is_strict:
                raise
            # Unlike `warnings.warn`, this does not fail a test suite that turns warnings into errors.
            logging.getLogger("carillon").warning("a server would refuse this, as does a strict FakeCluster: %s", error)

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
        payload, key = fields.pop("payload"), submission.options.get("key")
        # An oversized payload is refused even without `strict`.
        check_fields("run", {"payload": payload})
        self._check("run", queue, fields)
        for run in self.runs.values() if key else ():
            if (run.queue, run.options.get("key")) == (queue, key) and run.state in ("pending", "running", "snoozed"):
                return Accepted(run.id, True)
        self._count += 1
        run = EnqueuedRun(f"run-{self._count}", queue, payload, dict(submission.options))
        self.runs[run.id] = run
        return Accepted(run.id, False)

    def _find(self, run_id: str) -> EnqueuedRun:
        if run_id not in self.runs:
            raise CarillonError(f"there is no run '{run_id}'", "not-found", 404)
        return self.runs[run_id]

    def _spec(self, queue: str) -> WorkerSpec | None:
        return next((worker.spec for worker in self.workers() if queue in worker.spec.handlers), None)

    def runnable(self, include_async: bool) -> Iterator[tuple[EnqueuedRun, WorkerSpec]]:
        before = self._count
        while self._count - before < _DRAIN_RUNS_MAX:
            count = self._count
            for run in list(self.runs.values()):
                spec = self._spec(run.queue)
                if run.state == "pending" and spec is not None:
                    if spec.loop is not None and not include_async:
                        raise RuntimeError(f"{run.queue} has an async handler: use drain_async")
                    yield run, spec
            if self._count == count:
                return
        raise RuntimeError(f"handlers have enqueued {_DRAIN_RUNS_MAX} runs during one drain")

    def call(self, run: EnqueuedRun, spec: WorkerSpec) -> Outcome[Any]:
        run.state, context = "running", _Recorder(run.queue, run.id, run.payload, 1, run.options.get("headers"))
        return _record(run, context, call_handler(spec.handlers[run.queue], context))

    async def call_async(self, run: EnqueuedRun, spec: WorkerSpec) -> Outcome[Any]:
        if spec.loop is None:
            return self.call(run, spec)
        run.state, context = "running", _Recorder(run.queue, run.id, run.payload, 1, run.options.get("headers"))
        return _record(run, context, await await_handler(spec.handlers[run.queue], context))

    def result(self, run_id: str, timeout: float | None) -> Future[Any]:
        run = self._find(run_id)
        spec = self._spec(run.queue)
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
        if run.state in ("pending", "snoozed"):
            run.state = "cancelled"
        return completed(None)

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

    def request(self, method: str, path: str, body: object, deadline: float) -> Future[Any]:
        raise NotImplementedError(f"FakeCluster does not implement {method} {path}")

    def work(self, spec: WorkerSpec) -> _FakeWorker:
        worker = _FakeWorker(spec)
        self._workers = [*self.workers(), worker]
        return worker

    def workers(self) -> list[_FakeWorker]:
        return [worker for worker in self._workers if not worker.ended.done()]

    def close(self) -> Future[None]:
        return completed(None)


def _record(run: EnqueuedRun, context: _Recorder, end: End) -> Outcome[Any]:
    run.outcome = context.outcome(end, Any)
    run.state = run.outcome.state
    return run.outcome


def _result(run: EnqueuedRun) -> Any:
    if run.state == "cancelled":
        raise run_failed(run.id, run.state, "")
    if run.outcome is None or run.state == "snoozed":
        raise RuntimeError(f"{run.id} is {run.state} and would never finish: {run.queue} needs a worker that ends it")
    if run.outcome.error is not None:
        raise run_failed(run.id, run.state, run.outcome.error) from run.outcome.exception
    return run.outcome.result
