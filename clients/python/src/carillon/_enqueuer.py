"""Gathers concurrent enqueue calls for one queue into requests. One request is in flight, which preserves order."""

import functools
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

from ._backend import Accepted, quote_name, settle
from ._cluster import BaseCluster
from ._deadline import deadline_error, has_passed, within
from ._errors import CarillonError, RefusedRunsError, UnavailableError, error_from_problem

RUNS_MAX = 500
BYTES_MAX = 300_000
_ENVELOPE_BYTES = len(b'{"runs":[]}')
# Servers close the connection on a larger body, which would look like an outage.
_BODY_BYTES_MAX = 2 * 1024 * 1024
_OVERLOADED_PAUSE_SECONDS = 0.5


@dataclass(eq=False)
class Call:
    runs: Sequence[bytes]
    future: Future[list[Accepted]]
    is_bulk: bool = False
    request_id: str | None = None
    deadline: float = math.inf
    retry_until: float = math.inf

    @property
    def is_alone(self) -> bool:
        return self.is_bulk or self.request_id is not None


def split(runs: Sequence[bytes]) -> Iterator[Sequence[bytes]]:
    """Yields parts that each fit into one request."""
    start, size = 0, _ENVELOPE_BYTES
    for index, run in enumerate(runs):
        if index > start and (index - start == RUNS_MAX or size + len(run) > BYTES_MAX):
            yield runs[start:index]
            start, size = index, _ENVELOPE_BYTES
        size += len(run) + 1
    if runs:
        yield runs[start:]


class Enqueuer:
    """One sender at a time calls `next_batch` and then `send_batch`. Any thread can add a call or time it out."""

    def __init__(self, cluster: BaseCluster, queue: str) -> None:
        self._cluster = cluster
        self._queue = queue
        self._name = quote_name(queue)
        self._lock = threading.Lock()
        self._waiting: deque[Call] = deque()
        self._batch: list[Call] = []
        # The idempotency key of the batch, from when it is first sent until it has a response.
        self._key: str | None = None
        self._last_error: CarillonError | None = None
        self._responded_at = self._resume_at = -math.inf

    def add(self, call: Call) -> None:
        call.retry_until = time.monotonic() + self._cluster.settings.retry_seconds
        with self._lock:
            self._waiting.append(call)

    def time_out(self, call: Call) -> None:
        # A list that is being sent ends by itself, and reports which of its runs were stored.
        if not (call.is_bulk and call in self._batch):
            settle(call.future, error=deadline_error(self._last_error))

    def next_batch(self) -> list[Call]:
        """Returns the pending calls of the next request. After an interrupted `send_batch`, that is the same one."""
        if calls := _pending(self._batch):
            return calls
        with self._lock:
            self._batch, self._key = self._take(), None
        return self._batch

    async def send_batch(self) -> None:
        """Returns by the latest deadline of the batch."""
        deadline = max((call.deadline for call in _pending(self._batch)), default=0)
        if not has_passed(self._resume_at):
            await self._cluster.sleep(within(min(deadline, self._resume_at)))
        if self._key is None:
            for call in self._batch:
                if has_passed(call.deadline):
                    self.time_out(call)
            self._batch = _pending(self._batch)
        calls = self._batch
        try:
            if calls and calls[0].is_bulk:
                await self._send_bulk(calls[0])
            elif calls:
                await self._send_gathered(calls, deadline)
        except Exception as error:
            for call in calls:
                settle(call.future, error=error)

    def _take(self) -> list[Call]:
        calls: list[Call] = []
        size = _ENVELOPE_BYTES
        while self._waiting and len(calls) < RUNS_MAX:
            call = self._waiting[0]
            if not call.future.done():
                size += len(call.runs[0]) + 1
                if calls and (call.is_alone or calls[0].is_alone or size > BYTES_MAX):
                    break
                calls.append(call)
            self._waiting.popleft()
        return calls

    async def _send_gathered(self, calls: list[Call], deadline: float) -> None:
        def keep_trying(error: CarillonError) -> bool:
            self._expire(calls, error)
            return not all(call.future.done() for call in calls)

        outcomes = await self._post([call.runs[0] for call in calls], calls[0].request_id, keep_trying, deadline)
        overloaded = []
        for call, outcome in zip(calls, outcomes, strict=True):
            if isinstance(outcome, Accepted):
                settle(call.future, [outcome])
            elif outcome.code == "overloaded" and not has_passed(call.retry_until):
                self._last_error, self._resume_at = outcome, time.monotonic() + _OVERLOADED_PAUSE_SECONDS
                overloaded.append(call)
            else:
                settle(call.future, error=outcome)
        with self._lock:
            self._batch = []
            self._waiting.extendleft(reversed(overloaded))

    async def _send_bulk(self, call: Call) -> None:
        def keep_trying(error: CarillonError) -> bool:
            self._expire([], error)
            return not call.future.done() and not self._is_overdue(call)

        outcomes: list[Accepted | CarillonError] = []
        for part in split(call.runs):
            answers: Sequence[Accepted | CarillonError]
            try:
                answers = await self._post(part, None, keep_trying, call.deadline)
            except CarillonError as error:
                if not outcomes:
                    raise
                answers = [error] * len(part)
            outcomes += answers
            self._key = None
            if call.future.done() or any(isinstance(answer, CarillonError) for answer in answers):
                break
        refused = {index: error for index, error in enumerate(outcomes) if isinstance(error, CarillonError)}
        if refused:
            ids = [outcome.id if isinstance(outcome, Accepted) else None for outcome in outcomes]
            first, unsent = min(refused), len(call.runs) - len(outcomes)
            summary = f"{len(refused)} of {len(call.runs)} runs were refused and {unsent} not sent"
            raise RefusedRunsError(f"{summary}; run {first}: {refused[first]}", ids + [None] * unsent, refused)
        settle(call.future, [outcome for outcome in outcomes if isinstance(outcome, Accepted)])

    def _is_overdue(self, call: Call) -> bool:
        """Time spent behind successful requests does not count towards the retry period."""
        return has_passed(max(call.retry_until, self._responded_at + self._cluster.settings.retry_seconds))

    def _expire(self, sent: list[Call], error: CarillonError) -> None:
        """Fails the calls whose retry period has passed, including those that wait behind the failing request."""
        self._last_error = error
        with self._lock:
            self._waiting = deque(_pending(self._waiting))
            calls = [*sent, *self._waiting]
        for call in filter(self._is_overdue, calls):
            settle(call.future, error=UnavailableError(str(error), error.code, error.status))

    async def _post(
        self,
        runs: Sequence[bytes],
        request_id: str | None,
        keep_trying: Callable[[CarillonError], bool],
        deadline: float,
    ) -> list[Accepted | CarillonError]:
        body = b'{"runs":[%b]}' % b",".join(runs)
        if len(body) > _BODY_BYTES_MAX:
            return [CarillonError(f"the run has {len(body)} bytes, but a payload can be at most 1 MiB", "too-large")]
        request = functools.partial(self._cluster.request, keep_trying=keep_trying, deadline=deadline)
        if request_id is None:
            path = f"/v1/queues/{self._name}/runs"
            with nullcontext(self._key) if self._key else self._cluster.sequences.next_key(self._queue) as key:
                self._key = key
                response = await request("POST", path, body, request_id=key, queue=self._queue)
        else:
            # The response to a list is stored with its refusals, so the call could never succeed under the same ID.
            path = f"/v1/jobs/{self._name}/run?wait=false"
            try:
                response = await request("POST", path, runs[0], request_id=request_id)
            except CarillonError as error:
                if error.reason != "expired" or error.subject is None or error.subject.kind != "run":
                    raise
                # An earlier copy of the request was accepted, and retention has removed its run.
                response = {"run": {"id": error.subject.name}, "repeated": True}
        self._responded_at, self._last_error = time.monotonic(), None
        if request_id is not None:
            return [Accepted(response["run"]["id"], response.get("repeated", False))]
        return [_outcome(run) for run in response["runs"]]


def _pending(calls: Iterable[Call]) -> list[Call]:
    return [call for call in calls if not call.future.done()]


def _outcome(run: Any) -> Accepted | CarillonError:
    return Accepted(run["id"], run.get("repeated", False)) if "id" in run else error_from_problem(run["problem"])
