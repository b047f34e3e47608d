"""The backend for a real cluster: passes calls from any thread to the I/O loop. `Client` uses it only for workers."""

import asyncio
import math
import os
from collections.abc import Callable, Coroutine, Mapping, Sequence
from concurrent.futures import Future
from typing import Any
from urllib.parse import quote, urlencode

from ._backend import Accepted, Submission, WorkerHandle, completed, quote_name, settle
from ._cluster import RESPONSE_SECONDS, Cluster
from ._codec import dumps
from ._enqueuer import Call, Enqueuer
from ._errors import closed_error
from ._loop import io_loop
from ._main_guard import refuse_worker_in_pool_process
from ._options import format_fields
from ._requests import Requests
from ._session import Session
from ._settings import Settings
from ._spec import WorkerSpec

# The longest `wait` that an operation accepts is 50 s.
_ANY_REQUEST_SECONDS = 60.0


class _Process:
    """A client's state in one process. Apart from `sessions`, it is used only on the I/O loop."""

    def __init__(self, settings: Settings) -> None:
        self.loop = io_loop()
        self.cluster = Cluster(settings)
        self.enqueuers: dict[str, Enqueuer] = {}
        self.sessions: list[Session] = []
        self.tasks: set[asyncio.Task[Any]] = set()
        self.senders: dict[str, asyncio.Task[None]] = {}
        self.requests = Requests(self.cluster)

    def enqueue(self, queue: str, call: Call) -> None:
        if queue not in self.enqueuers:
            self.enqueuers[queue] = Enqueuer(self.cluster, queue)
            self.senders[queue] = self.loop.create_task(self._send_all(queue))
        self.enqueuers[queue].add(call)
        if call.deadline < math.inf:
            timer = self.loop.call_at(call.deadline, self.enqueuers[queue].time_out, call)
            call.future.add_done_callback(lambda _: self.loop.call_soon_threadsafe(timer.cancel))

    async def _send_all(self, queue: str) -> None:
        while self.enqueuers[queue].next_batch():
            await self.enqueuers[queue].send_batch()
        del self.enqueuers[queue], self.senders[queue]

    def spawn[T](self, work: Callable[[Requests], Coroutine[Any, Any, T]], future: Future[T]) -> None:
        def on_done(task: asyncio.Task[T]) -> None:
            self.tasks.discard(task)
            error = closed_error() if task.cancelled() else task.exception()
            settle(future, task.result() if error is None else None, error=error)

        task = self.loop.create_task(work(self.requests))
        self.tasks.add(task)
        task.add_done_callback(on_done)
        future.add_done_callback(lambda _: future.cancelled() and self.loop.call_soon_threadsafe(task.cancel))

    async def close(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, *self.senders.values(), return_exceptions=True)
        await self.cluster.close()


class RemoteBackend:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._is_closed = False
        # By process ID. A forked child keeps its parent's state, so that no finalizer touches it.
        self._processes: dict[int, _Process] = {}

    def _check_open(self) -> None:
        if self._is_closed:
            raise closed_error()

    def _process(self) -> _Process:
        self._check_open()
        pid = os.getpid()
        return self._processes.get(pid) or self._processes.setdefault(pid, _Process(self._settings))

    def _run[T](self, work: Callable[[Requests], Coroutine[Any, Any, T]]) -> Future[T]:
        process = self._process()
        future: Future[T] = Future()
        process.loop.call_soon_threadsafe(process.spawn, work, future)
        return future

    def _submit(self, queue: str, call: Call) -> None:
        process = self._process()
        process.loop.call_soon_threadsafe(process.enqueue, queue, call)

    def _send(
        self,
        method: str,
        path: str,
        body: object,
        deadline: float,
        timeout: float = RESPONSE_SECONDS,
    ) -> Future[Any]:
        data = b"" if body is None else dumps(format_fields(body))
        return self._run(lambda requests: requests.send(method, path, data, timeout, deadline))

    def request(self, method: str, path: str, body: object, deadline: float) -> Future[Any]:
        return self._send(method, path, body, deadline, _ANY_REQUEST_SECONDS)

    def put_queue(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        return self._send("PUT", f"/v1/queues/{quote_name(name)}", {**fields, "name": name}, deadline)

    def put_job(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        return self._send("POST", "/v1/jobs", {**fields, "name": name}, deadline)

    def cancel(self, run_id: str, deadline: float) -> Future[Any]:
        return self._send("POST", f"/v1/runs/{quote_name(run_id)}/stop?wait=false", None, deadline)

    def schedules(self, method: str, queue: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        path = f"/v1/queues/{quote_name(queue)}/schedules"
        if method == "PUT":
            return self._send(method, path, fields, deadline)
        return self._send(method, f"{path}?{urlencode(fields, quote_via=quote)}", None, deadline)

    def result(self, run_id: str, timeout: float | None) -> Future[Any]:
        return self._run(lambda requests: requests.result(run_id, timeout))

    def enqueue(
        self, queue: str, runs: Sequence[Submission], deadline: float, *, is_bulk: bool, request_id: str | None
    ) -> Future[list[Accepted]]:
        self._check_open()
        if not runs:
            return completed([])
        call = Call([run.data for run in runs], Future(), is_bulk, request_id, deadline)
        self._submit(queue, call)
        return call.future

    def work(self, spec: WorkerSpec) -> WorkerHandle:
        refuse_worker_in_pool_process()
        process = self._process()
        session = Session(process.cluster, spec, process.loop)
        process.sessions.append(session)
        session.ended.add_done_callback(lambda ended: None if ended.exception() else process.sessions.remove(session))
        process.loop.call_soon_threadsafe(session.start)
        return session

    def workers(self) -> Sequence[WorkerHandle]:
        process = self._processes.get(os.getpid())
        return [] if self._is_closed or process is None else list(process.sessions)

    def close(self) -> Future[None]:
        was_closed, self._is_closed = self._is_closed, True
        process = self._processes.get(os.getpid())
        if was_closed or process is None:
            return completed(None)
        return asyncio.run_coroutine_threadsafe(process.close(), process.loop)
