"""The in-memory backend of `carillon.testing`, and the context that records what an attempt does."""

import asyncio
import re
import threading
from collections import Counter, deque
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote

from ._backend import Accepted, Submission, completed, settle
from ._batches import read_batch
from ._codec import convert, dumps, loads
from ._common import BaseClient
from ._context import Context, EndedBatch, Progress
from ._errors import CarillonError
from ._fake_run import ACTIVE_STATES, EnqueuedRun, Outcome, is_settled, new_history, now_ms, whole_run
from ._fake_selection import FakeSelection
from ._handler import End, Handler, await_handler, call_handler
from ._middleware import hooks_of
from ._options import format_fields, to_seconds
from ._requests import result_omitted, run_failed
from ._spec import WorkerSpec
from ._validation import check_fields, check_name

_DRAIN_RUNS_MAX = 100_000
_SELECTOR_REQUEST = r"(?:GET /v1/runs/(find|count|page)|POST /v1/runs/(cancel|retry|now|discard|delete))(?:\?(.*))?"


class _RecordingSaver:
    def __init__(self, data: bytes) -> None:
        self.data = data

    def save(self, data: bytes) -> None:
        self.data = data

    def confirm(self) -> Future[None]:
        return completed(None)


class Recorder(Context):
    def __init__(self, queue: str, run_id: str, attempt: int, **fields: Any) -> None:
        """`fields` are those of a task."""
        identity = {"run": run_id, "execution": f"{run_id}-{attempt}", "job": queue, "attempt": attempt}
        defaults = {"fence": attempt, "max_result_bytes": 1024 * 1024, "enqueued_ms": now_ms()}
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
class _Batch:
    id: str
    queue: str
    runs: list[EnqueuedRun]
    refused: int
    then: Mapping[str, Any] | None
    """None once the batch has ended."""


class Taker(NamedTuple):
    """What handles a run."""

    handler: Handler
    is_async: bool
    loop: asyncio.AbstractEventLoop | None = None
    """The loop of an async worker."""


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
        self.scheduled: dict[str, dict[tuple[str, str], Any]] = {}
        self.paused: set[tuple[str, str | None]] = set()
        """Queues, or their types. A fake has no timers, so each pause lasts until it is resumed."""
        self.batches: dict[str, _Batch] = {}
        self.is_eager = self.propagates = False
        self.clients: list[BaseClient] = []
        self.task_handlers: dict[str, Handler] = {}
        """In eager mode, these take the other runs of their queues."""
        self.due: ContextVar[list[deque[EnqueuedRun]]] = ContextVar("carillon_eager_runs")
        """Holds the runs of the outermost eager call, while that lasts."""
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
            is_same = (run.queue, run.type, run.options.get("key")) == (queue, fields.get("type"), key)
            if is_same and run.state in ACTIVE_STATES:
                return Accepted(run.id, True)
        return Accepted(self.store(queue, payload, submission.options).id, False)

    def store(self, queue: str, payload: Any, options: Mapping[str, Any]) -> EnqueuedRun:
        self._count += 1
        run = self.runs[f"run-{self._count}"] = EnqueuedRun(f"run-{self._count}", queue, payload, dict(options))
        run._history = new_history(options, self.jobs.get(queue, {}))
        run._task = {"attempt": 1, "retries_used": 0, "enqueued_ms": run._history.created_ms}
        self._offer(run)
        return run

    def wake(self, run: EnqueuedRun) -> None:
        """Ends a delay or a snooze."""
        if run.state == "snoozed":
            _requeue(run)
        run._history.due_ms = now_ms()
        self._offer(run)

    def _offer(self, run: EnqueuedRun) -> None:
        for due in self.due.get([]):
            due.append(run)

    def _find(self, run_id: str) -> EnqueuedRun:
        if run_id not in self.runs:
            raise CarillonError(f"there is no run '{run_id}'", "not-found", 404)
        return self.runs[run_id]

    def _is_paused(self, run: EnqueuedRun) -> bool:
        return (run.queue, None) in self.paused or (run.queue, run.type) in self.paused

    def _control(self, queue: str, action: str, query: Mapping[str, str]) -> dict[str, Any]:
        """Pauses, resumes or purges a queue, or one of its types."""
        if action == "purge":
            selector = {"job": queue, "phase": query.get("only", "waiting,delayed,retrying")}
            selector |= {"type": query["type"]} if "type" in query else {}
            return {"runs": FakeSelection(self, selector).respond("cancel")["changed"]}
        held = [run for run in self.runs.values() if self._is_paused(run)]
        (self.paused.add if action == "pause" else self.paused.discard)((queue, query.get("type")))
        for run in held:
            self._offer(run)
        return {}

    def taker(self, run: EnqueuedRun) -> Taker | None:
        if self._is_paused(run):
            return None
        for worker in self.workers():
            if worker.takes(run):
                return Taker(worker.spec.handlers[run.queue], worker.spec.loop is not None, worker.spec.loop)
        if not self.is_eager:
            return None
        for client in reversed(self.clients):
            if declaration := client._declarations.get(run.queue, {}).get(run.type or ""):
                hooks = hooks_of(client._middleware, "handle", client._is_async)
                return Taker(replace(declaration.handler, hooks=hooks), client._is_async)
        return Taker(self.task_handlers[run.queue], False) if run.queue in self.task_handlers else None

    def runnable(self, include_async: bool) -> Iterator[tuple[EnqueuedRun, Taker]]:
        before = self._count
        while self._count - before < _DRAIN_RUNS_MAX:
            count = self._count
            for run in list(self.runs.values()):
                if run.state == "pending" and (taker := self.taker(run)) is not None:
                    if taker.is_async and not include_async:
                        raise RuntimeError(f"{run.queue} has an async handler: use drain_async")
                    yield run, taker
            if self._count == count:
                return
        raise RuntimeError(f"handlers have enqueued {_DRAIN_RUNS_MAX} runs during one drain")

    def call(self, run: EnqueuedRun, taker: Taker) -> Outcome[Any]:
        """Runs one attempt or, in eager mode, also its retries."""
        while True:
            context = _start(run, self._is_last_attempt(run))
            outcome = self._record(run, context, call_handler(taker.handler, context))
            if run.state != "pending":
                return outcome

    async def call_async(self, run: EnqueuedRun, taker: Taker) -> Outcome[Any]:
        if not taker.is_async:
            return self.call(run, taker)
        while True:
            context = _start(run, self._is_last_attempt(run))
            outcome = self._record(run, context, await await_handler(taker.handler, context))
            if run.state != "pending":
                return outcome

    def _is_last_attempt(self, run: EnqueuedRun) -> bool:
        """Only eager mode counts retries, and only those that the run or its queue sets."""
        sources = (run.options, self.jobs.get(run.queue, {}))
        retries = next((one["retries"] for one in sources if one.get("retries") is not None), 0)
        outcomes = next(filter(None, ((one.get("retry") or {}).get("on") for one in sources)), ["failed"])
        return self.is_eager and (run._task["retries_used"] >= retries or "failed" not in outcomes)

    def _record(self, run: EnqueuedRun, context: Recorder, end: End) -> Outcome[Any]:
        outcome = run.outcome = context.outcome(end, Any)
        run.state = "cancelled" if context.cancelled else outcome.state
        run.checkpoint = None if outcome.state == "succeeded" else outcome.checkpoint
        run._history.outcomes.append(outcome)
        if run.state == "snoozed" and outcome.delay is not None:
            run._history.due_ms = now_ms() + outcome.delay // timedelta(milliseconds=1)
        elif run.state != "snoozed":
            run._history.finished_ms = now_ms()
        is_over = context.is_last_attempt or isinstance(end.exception, KeyboardInterrupt | asyncio.CancelledError)
        if self.is_eager and run.state == "failed" and outcome.retry and not is_over:
            _requeue(run)
        self._start_follow_ups()
        return outcome

    def retry(self) -> list[EnqueuedRun]:
        runs = [run for run in self.runs.values() if run.state in ("failed", "snoozed")]
        runs = [run for run in runs if run.outcome is not None and run.outcome.retry and not _is_final(run)]
        runs = [run for run in runs if not is_settled(run)]
        for run in runs:
            _requeue(run)
        return runs

    def result(self, run_id: str, timeout: float | None) -> Future[Any]:
        run = self._find(run_id)
        if run.state == "pending" and (taker := self.taker(run)) is not None:
            if taker.is_async:
                loop = taker.loop or asyncio.get_running_loop()
                return asyncio.run_coroutine_threadsafe(self._async_result(run, taker), loop)
            self.call(run, taker)
        return completed(_result(run))

    async def _async_result(self, run: EnqueuedRun, taker: Taker) -> Any:
        await self.call_async(run, taker)
        return _result(run)

    def cancel(self, run_id: str, deadline: float) -> Future[Any]:
        run = self._find(run_id)
        outcome = "already-finished"
        if run.state in ("pending", "snoozed"):
            run.state = outcome = "cancelled"
            run._history.finished_ms = now_ms()
            self._start_follow_ups()
        elif run.state == "running" and run._context is not None:
            outcome = "stopping"
            run._context._cancel("cancelled")
        return completed({"cancel_outcome": outcome, "run": {"state": run.state}})

    def schedules(self, method: str, queue: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        stored = self.scheduled.setdefault(queue, {})
        selected = sorted(one for one in stored if fields.get("type") in (None, one[1]))
        if method == "DELETE":
            removed = [stored.pop(one) for one in selected if one[0] == fields["key"]]
            return completed({"removed": bool(removed)})
        if method == "GET":
            items = [stored[one] for one in selected if one[0].startswith(fields.get("prefix", ""))]
            return completed({"items": items, "next": None})
        for new in fields["schedules"]:
            self._check("schedule", queue, new)
        outcomes = []
        for new in fields["schedules"]:
            identity = (new["key"], new.get("type") or "")
            old, stored[identity] = stored.get(identity), new
            outcomes.append({"outcome": "created" if old is None else "unchanged" if old == new else "updated"})
        return completed({"schedules": outcomes})

    def request(self, method: str, path: str, body: Any, deadline: float) -> Future[Any]:
        line = f"{method} {path}"
        if (found := re.fullmatch(r"POST /v1/jobs/([^/]+)/runs", line)) and isinstance(body, dict) and "then" in body:
            return completed(self._add_batch(unquote(found[1]), body["runs"], loads(dumps(body["then"]))))
        if (found := re.match(r"GET /v1/batches/([^/]+)/results", line)) and found[1] in self.batches:
            return completed({"items": list(map(_batch_result, self.batches[found[1]].runs)), "next": None})
        if found := re.fullmatch(r"POST /v1/(?:jobs|queues)/([^/]+)/(pause|resume|purge)(?:\?(.*))?", line):
            query = dict(parse_qsl(found[3] or "", keep_blank_values=True))
            with self._lock:
                return completed(self._control(unquote(found[1]), found[2], query))
        if found := re.fullmatch(_SELECTOR_REQUEST, line):
            query = dict(parse_qsl(found[3] or "", keep_blank_values=True))
            with self._lock:
                return completed(loads(dumps(FakeSelection(self, query).respond(found[1] or found[2]))))
        if found := re.fullmatch(r"GET /v1/runs/([^/?]+)(?:\?consistent=true)?", line):
            return completed(loads(dumps(whole_run(self._find(unquote(found[1]))))))
        raise NotImplementedError(f"FakeCluster does not implement {line}")

    def needed_runs(self) -> set[str]:
        """The IDs of the runs that an unfinished batch or its follow-up needs."""
        following = {run._task.get("batch", {}).get("id") for run in self.runs.values() if run.state in ACTIVE_STATES}
        unfinished = [batch for batch in self.batches.values() if batch.then is not None or batch.id in following]
        return {run.id for batch in unfinished for run in batch.runs}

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
                if batch.then is None or any(run.state in ACTIVE_STATES for run in reversed(batch.runs)):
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


def _is_final(run: EnqueuedRun) -> bool:
    """Whether the run has failed, and its own policy retries only other outcomes."""
    outcomes = (run.options.get("retry") or {}).get("on")
    return run.state == "failed" and outcomes is not None and "failed" not in outcomes


def _requeue(run: EnqueuedRun) -> None:
    run._task["attempt"] += 1
    run._task["retries_used"] += run.state == "failed"
    run.state = "pending"
    run._history.due_ms, run._history.finished_ms = now_ms(), None


def _start(run: EnqueuedRun, is_last_attempt: bool) -> Recorder:
    run.state = "running"
    run._history.started_ms = run._history.started_ms or now_ms()
    fields = {"input": run.payload, "headers": run.options.get("headers"), "checkpoint": run.checkpoint}
    context = run._context = Recorder(
        run.queue, run.id, type=run.type, last_attempt=is_last_attempt, **fields, **run._task
    )
    return context


def _batch_result(run: EnqueuedRun) -> dict[str, Any]:
    result, error = (None, None) if run.outcome is None else (run.outcome.result, run.outcome.error)
    is_omitted = run.outcome is not None and run.outcome.result_omitted
    return {"run": run.id, "state": run.state, "result": result, "result_omitted": is_omitted, "error": error}


def _result(run: EnqueuedRun) -> Any:
    if run.state == "cancelled":
        raise run_failed(run.id, run.state, "")
    if run.outcome is None or run.state in ("pending", "snoozed"):
        raise RuntimeError(
            f"{run.id} is {run.state} and would never finish: {run.queue} needs a worker that ends it, and no pause"
        )
    if run.outcome.error is not None:
        raise run_failed(run.id, run.state, run.outcome.error) from run.outcome.exception
    if run.outcome.result_omitted:
        raise result_omitted(run.id, f"result omitted: {run.outcome.omission}")
    return run.outcome.result
