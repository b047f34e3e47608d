"""The asyncio API. It mirrors `_sync`, and is not tied to one event loop."""

from __future__ import annotations

import asyncio
from asyncio import wrap_future
from collections.abc import AsyncIterator, Awaitable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, TypeVar, overload

from ._backend import Submission, WorkerHandle, quote_name
from ._batches import BatchResult, FollowUp, read_batch, read_result
from ._common import BaseClient, BaseQueue, BaseRun, BaseWorker, Item, optional_seconds, stop_on_signals
from ._middleware import EnqueueRequest, call_through
from ._options import Duration, RunOptions, format_options
from ._queue_handler import QueueHandler, by_queue
from ._schedules import Schedule, ScheduleOptions, ScheduleOutcome, StoredSchedule
from ._selection import AsyncSelection, FailureQuery, Selector
from ._signature import HandlerFunction
from ._spec import WorkerSpec

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = TypeVar("P")
R = TypeVar("R")


async def _wait_all(ends: Iterable[Future[None]]) -> None:
    pending = asyncio.gather(*map(wrap_future, ends), return_exceptions=True)
    # Wakes regularly, because a signal that another thread receives does not interrupt the wait.
    while not pending.done():
        await asyncio.wait([pending], timeout=0.25)


async def _run(workers: Sequence[WorkerHandle], shutdown_timeout: Duration | None) -> None:
    with stop_on_signals(workers, shutdown_timeout):
        try:
            await _wait_all(worker.ended for worker in workers)
        except asyncio.CancelledError:
            for worker in workers:
                worker.stop(optional_seconds(shutdown_timeout))
            await _wait_all(worker.ended for worker in workers)
            raise
    for worker in workers:
        worker.ended.result()


class AsyncClient(BaseClient):
    """A connection to a Carillon cluster. It can be created outside an event loop, and before a fork."""

    _is_async = True

    @overload
    async def queue(self, name: str, payload: type[P], result: type[R], **fields: Any) -> AsyncQueue[P, R]: ...
    @overload
    async def queue(self, name: str, payload: type[P], **fields: Any) -> AsyncQueue[P, Any]: ...
    @overload
    async def queue(self, name: str, payload: Any = ..., result: Any = ..., **fields: Any) -> AsyncQueue[Any, Any]: ...
    async def queue(
        self,
        name: str,
        payload: Any = Any,
        result: Any = Any,
        *,
        request_timeout: Duration | None = None,
        **fields: Any,
    ) -> AsyncQueue[Any, Any]:
        """Creates the queue unless it exists, and sets the given job fields, such as `retries=3`.

        Payloads and results are converted to the types `payload` and `result`.
        """
        await wrap_future(self._backend.put_queue(name, fields, self._deadline(request_timeout)))
        return self.get_queue(name, payload, result)

    @overload
    def get_queue(self, name: str, payload: type[P], result: type[R]) -> AsyncQueue[P, R]: ...
    @overload
    def get_queue(self, name: str, payload: type[P]) -> AsyncQueue[P, Any]: ...
    @overload
    def get_queue(self, name: str, payload: Any = ..., result: Any = ...) -> AsyncQueue[Any, Any]: ...
    def get_queue(self, name: str, payload: Any = Any, result: Any = Any) -> AsyncQueue[Any, Any]:
        """Returns a handle for any job, without sending a request."""
        return AsyncQueue(self, name, payload, result)

    async def put_job(self, name: str, *, request_timeout: Duration | None = None, **fields: Any) -> dict[str, Any]:
        """Creates or replaces a job, and returns it as stored."""
        job: dict[str, Any] = await wrap_future(self._backend.put_job(name, fields, self._deadline(request_timeout)))
        return job

    async def request(
        self, method: str, path: str, body: object = None, *, request_timeout: Duration | None = None
    ) -> Any:
        """Calls any API operation, such as `request("GET", "/v1/queues/mail")`, and returns its JSON or text."""
        return await wrap_future(self._request(method, path, body, request_timeout))

    def runs(self, *, request_timeout: Duration | None = None, **selector: Unpack[Selector]) -> AsyncSelection:
        """Returns a handle to find, count and repair the matching runs. `request_timeout` applies to each request."""
        return AsyncSelection(self, selector, request_timeout)

    def work(
        self,
        handlers: Iterable[QueueHandler],
        *,
        slots: int = 1,
        tags: Mapping[str, str] | None = None,
        name: str = "python",
    ) -> AsyncWorker:
        """Starts one worker for several queues. They share its slots by weight or, without weights, in order."""
        spec = WorkerSpec(by_queue(handlers, self._backend), slots, tags, name, asyncio.get_running_loop())
        return AsyncWorker(self._backend.work(spec))

    async def run_workers(self, *, shutdown_timeout: Duration | None = None) -> None:
        """Like `AsyncWorker.run`, for all workers of this client. A worker that fails does not stop the others."""
        await _run(self._backend.workers(), shutdown_timeout)

    async def close(self, timeout: Duration | None = None) -> None:
        """Closes all workers like `AsyncWorker.close`, completes pending enqueues, and closes the connections."""
        await _wait_all(self._stop_workers(timeout))
        await asyncio.shield(wrap_future(self._backend.close()))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class AsyncQueue(BaseQueue[P, R]):
    """A queue with payloads of type `P` and results of type `R`."""

    async def enqueue(
        self,
        payload: P,
        *,
        request_id: str | None = None,
        request_timeout: Duration | None = None,
        **options: Unpack[RunOptions],
    ) -> AsyncRun[R]:
        """Returns once the run is stored. Repeating a call with the same `request_id` has no further effect."""
        request, deadline = self._request(payload, {**options}), self._deadline(request_timeout)

        async def send() -> AsyncRun[R]:
            [accepted] = await wrap_future(self._enqueue(request, request_id, deadline))
            return AsyncRun(self, *accepted)

        run: AsyncRun[R] = await call_through(self._hooks, request, send)
        return run

    async def enqueue_many(
        self,
        items: Iterable[P | Item[P]],
        *,
        then: str | FollowUp | None = None,
        request_timeout: Duration | None = None,
        **options: Unpack[RunOptions],
    ) -> list[AsyncRun[R]]:
        """Enqueues any number of runs, in order. Raises `RefusedRunsError` if some are refused.

        The job `then` starts once when all have ended. They must then fit into one request: 10,000 runs in 2 MiB.
        """
        deadline = self._deadline(request_timeout)
        runs: list[Submission] = []

        async def collect(request: EnqueueRequest) -> None:
            runs.append(self._submission(request))

        for request in self._requests(items, options):
            await call_through(self._hooks, request, partial(collect, request))
        if then is not None:
            response = await wrap_future(self._enqueue_then(runs, then, deadline))
            return [AsyncRun(self, *accepted) for accepted in read_batch(response)]
        return [AsyncRun(self, *accepted) for accepted in await wrap_future(self._enqueue_many(runs, deadline))]

    async def schedule(
        self,
        key: str,
        schedule: str,
        *,
        payload: P | None = None,
        request_timeout: Duration | None = None,
        **options: Unpack[ScheduleOptions],
    ) -> ScheduleOutcome:
        """Creates or replaces the schedule with this key, which enqueues `payload` at each scheduled time."""
        entry = Schedule(key, schedule, payload=payload, **options)
        [outcome] = await self.schedule_many([entry], request_timeout=request_timeout)
        return outcome

    async def schedule_many(
        self, schedules: Iterable[Schedule[P]], *, request_timeout: Duration | None = None
    ) -> list[ScheduleOutcome]:
        """Saves any number of schedules. After an error some may be saved, and the call can safely be repeated."""
        responses = [await wrap_future(part) for part in self._save_schedules(schedules, request_timeout)]
        return [saved["outcome"] for response in responses for saved in response["schedules"]]

    async def schedules(
        self, *, prefix: str = "", request_timeout: Duration | None = None
    ) -> AsyncIterator[StoredSchedule[P]]:
        """Iterates over the schedules in key order. `request_timeout` applies to each page."""
        cursor: str | None = ""
        while cursor is not None:
            page = await wrap_future(self._list_schedules(prefix, cursor, request_timeout))
            for item in page["items"]:
                yield StoredSchedule(item, self._payload_type)
            cursor = page["next"]

    async def unschedule(self, key: str, *, request_timeout: Duration | None = None) -> bool:
        """Removes a schedule, and returns whether it existed."""
        response = await wrap_future(self._unschedule(key, request_timeout))
        return bool(response["removed"])

    async def batch_results(
        self, batch: str, *, request_timeout: Duration | None = None
    ) -> AsyncIterator[BatchResult[R]]:
        """Iterates over the runs of a batch that has a follow-up, in request order."""
        path = f"batches/{quote_name(batch)}/results"
        cursor: str | None = ""
        while cursor is not None:
            page = await wrap_future(self._call("GET", path, {"cursor": cursor or None}, request_timeout))
            for item in page["items"]:
                yield read_result(item, self._result_type)
            cursor = page["next"]

    async def counts(self, *, request_timeout: Duration | None = None) -> dict[str, Any]:
        """The runs by state, such as `waiting` and `failed`, with the throughput and the number of workers."""
        queue = await wrap_future(self._call("GET", "queues/{}", {}, request_timeout))
        return {name: value for name, value in queue.items() if name not in ("history", "worker_list", "schedules")}

    async def failures(
        self, *, request_timeout: Duration | None = None, **query: Unpack[FailureQuery]
    ) -> dict[str, Any]:
        """The kept failures: their `count`, their `groups` by error, a page of `items`, and the `next` cursor."""
        fields = format_options(query, FailureQuery, "failure")
        return dict(await wrap_future(self._call("GET", "queues/{}/failures", fields, request_timeout)))

    def runs(self, *, request_timeout: Duration | None = None, **selector: Unpack[Selector]) -> AsyncSelection:
        """Selects runs of this queue, for example to retry or discard its failures."""
        return AsyncSelection(self._client, {**selector, "job": self.name}, request_timeout)

    async def purge(
        self,
        *,
        only: Literal["waiting", "delayed", "retrying"] | None = None,
        delete_payloads: bool = False,
        request_timeout: Duration | None = None,
    ) -> int:
        """Cancels the waiting, delayed and retrying runs, and returns their number. None of them starts afterwards."""
        query = {"only": only, "delete_payloads": "true" if delete_payloads else None}
        purge = await wrap_future(self._call("POST", "queues/{}/purge", query, request_timeout))
        return int(purge["runs"])

    async def pause(
        self,
        *,
        reason: str | None = None,
        until: datetime | timedelta | str | None = None,
        request_timeout: Duration | None = None,
    ) -> None:
        """Running attempts finish. New runs are accepted, and wait until `resume` or `until`."""
        await wrap_future(self._call("POST", "jobs/{}/pause", {"reason": reason, "until": until}, request_timeout))

    async def resume(self, *, request_timeout: Duration | None = None) -> None:
        await wrap_future(self._call("POST", "jobs/{}/resume", {}, request_timeout))

    def get_run(self, run_id: str) -> AsyncRun[R]:
        """Returns a handle for a run, without sending a request."""
        return AsyncRun(self, run_id)

    def work(
        self,
        handler: HandlerFunction[P, Awaitable[R]],
        *,
        slots: int = 1,
        tags: Mapping[str, str] | None = None,
        name: str = "python",
    ) -> AsyncWorker:
        """Starts a worker in the background, which runs `handler` in up to `slots` tasks on the current loop."""
        spec = WorkerSpec({self.name: self.handler(handler)}, slots, tags, name, asyncio.get_running_loop())
        return AsyncWorker(self._backend.work(spec))

    def handler(self, function: HandlerFunction[P, Awaitable[R]], *, weight: int | None = None) -> QueueHandler:
        """Pairs this queue with a handler, for `AsyncClient.work` or the worker command. Starts nothing."""
        return QueueHandler(self, function, weight, is_async=True)


class AsyncRun(BaseRun[R]):
    """An enqueued run."""

    async def result(self, timeout: Duration | None = None) -> R:
        """Waits until the run has finished, including retries. Raises `RunFailedError` or `ResultTimeoutError`."""
        return self._convert(await wrap_future(self._backend.result(self.id, optional_seconds(timeout))))

    async def cancel(self, *, request_timeout: Duration | None = None) -> None:
        """Cancels the run, without waiting for its handler to stop."""
        await wrap_future(self._backend.cancel(self.id, self._deadline(request_timeout)))


class AsyncWorker(BaseWorker):
    """A running worker. It does not keep the process alive: call `run`, or use it in an `async with` block."""

    async def run(self, *, shutdown_timeout: Duration | None = None) -> None:
        """Waits until the worker has ended. SIGINT, SIGTERM and cancellation call `close(shutdown_timeout)`."""
        await _run([self._handle], shutdown_timeout)

    async def wait(self) -> None:
        """Waits until the worker has ended, without handling signals. Raises the error if a server rejected it."""
        await wrap_future(self._handle.ended)

    async def close(self, timeout: Duration | None = None) -> None:
        """Accepts no more runs, and waits for running attempts. After `timeout`, they are cancelled and handed back."""
        self.stop(timeout)
        await self.wait()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
