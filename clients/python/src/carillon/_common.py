"""The parts of the public API that are the same for threads and asyncio."""

import contextlib
import copy
import inspect
import math
import os
import re
import signal
import ssl
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from typing import Any, ClassVar, Generic, Self, TypeVar, Unpack
from urllib.parse import quote, urlencode

from ._backend import Accepted, Backend, Submission, WorkerHandle, quote_name
from ._batches import FollowUp, Named, format_follow_up
from ._blocking.backend import BlockingBackend
from ._codec import convert, dumps, loads
from ._declaration import Declaration
from ._enqueuer import split
from ._middleware import EnqueueRequest, Middleware, hooks_of
from ._options import Duration, RunOptions, format_fields, format_run_options, merge_options, to_seconds
from ._remote import RemoteBackend
from ._round_trip import check_payload, check_replaced_payload
from ._schedules import Schedule, format_schedule
from ._settings import read_settings
from ._spec import SLOTS_MAX, WorkerSpec, check_count

_SCHEDULES_PER_PAGE = 1000


def optional_seconds(duration: Duration | None) -> float | None:
    return None if duration is None else to_seconds(duration)


def check_request_id(request_id: str | None) -> None:
    if request_id is not None and not re.fullmatch(r"[!-~]+", request_id):
        raise ValueError("request_id must consist of printable ASCII characters, without spaces")


P_co = TypeVar("P_co", covariant=True)


class Item(Generic[P_co]):  # noqa: UP046 (the attribute `payload` would make it invariant)
    """A payload with its own options, for `enqueue_many`."""

    def __init__(self, payload: P_co, **options: Unpack[RunOptions]) -> None:
        self.payload = payload
        self.options = options


class BaseClient:
    _is_async: ClassVar[bool]

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        ssl_context: ssl.SSLContext | None = None,
        retry_for: Duration = 30,
        request_timeout: Duration | None = None,
        middleware: Iterable[Middleware] = (),
    ) -> None:
        """Connects on first use.

        `url` is one or more server addresses, as a list or separated by commas. It defaults to `CARILLON_URL`, and
        `token` to `CARILLON_TOKEN`. A request is retried for `retry_for` while the cluster is unavailable.
        `request_timeout` limits each call, including its retries. The first `middleware` is the outermost.
        """
        settings = read_settings(url, token, ca_file, ssl_context, retry_for)
        self._attach((RemoteBackend if self._is_async else BlockingBackend)(settings), middleware, request_timeout)

    def _attach(self, backend: Backend, middleware: Iterable[Middleware], request_timeout: Duration | None) -> None:
        self._backend = backend
        self._declarations: dict[str, dict[str, Declaration]] = {}
        self._middleware = tuple(middleware)
        self._enqueue_hooks = hooks_of(self._middleware, "enqueue", self._is_async)
        self._request_seconds = math.inf if request_timeout is None else to_seconds(request_timeout)

    def _deadline(self, request_timeout: Duration | None) -> float:
        return time.monotonic() + (self._request_seconds if request_timeout is None else to_seconds(request_timeout))

    def _request(self, method: str, path: str, body: object, request_timeout: Duration | None) -> Future[Any]:
        if not re.fullmatch(r"(GET|PUT|POST|PATCH|DELETE) /[!-~]*", f"{method} {path}"):
            raise ValueError(f"{method} {path} is not a method with a URL-encoded path, such as GET /v1/queues")
        return self._backend.request(method, path, body, self._deadline(request_timeout))

    def _stop_workers(self, timeout: Duration | None) -> list[Future[None]]:
        workers = self._backend.workers()
        for worker in workers:
            worker.stop(optional_seconds(timeout))
        return [worker.ended for worker in workers]


class BaseQueue[P, R]:
    def __init__(self, client: BaseClient, name: str, payload_type: Any, result_type: Any) -> None:
        quote_name(name)
        self.name = name
        self._client = client
        self._middleware = client._middleware
        self._hooks = client._enqueue_hooks
        self._deadline = client._deadline
        self._payload_type = payload_type
        self._result_type = result_type

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name}>"

    @property
    def _backend(self) -> Backend:
        return self._client._backend

    @property
    def _declarations(self) -> Mapping[str, Declaration]:
        """All handles that one client has for a queue share its types."""
        return self._client._declarations.get(self.name, {})

    def _declare(self, declaration: Declaration) -> Declaration:
        if not self._client._is_async and inspect.iscoroutinefunction(declaration.function):
            raise TypeError("use AsyncClient for an async handler")
        if (
            self._client._declarations.setdefault(self.name, {}).setdefault(declaration.name, declaration)
            is declaration
        ):
            return declaration
        raise ValueError(
            f"the queue {self.name} already has the type {declaration.name}: give one of them another name"
        )

    def _typed_as(self, declaration: Declaration) -> Self:
        queue = copy.copy(self)
        queue._payload_type, queue._result_type = declaration.handler.payload_type, declaration.handler.result_type
        return queue

    def _with_type_options(self, options: Mapping[str, Any]) -> dict[str, Any]:
        name = options.get("type")
        declaration = self._declarations.get(name) if isinstance(name, str) else None
        return {**options} if declaration is None else merge_options(declaration.options, options)

    def _payload_type_for(self, options: Mapping[str, Any]) -> Any:
        name = options.get("type")
        declaration = self._declarations.get(name) if isinstance(name, str) else None
        return self._payload_type if declaration is None else declaration.handler.payload_type

    def _request(self, payload: object, options: dict[str, Any]) -> EnqueueRequest:
        if "type" in options:
            options = self._with_type_options(options)
        if self._hooks:
            options["headers"] = dict(options.get("headers") or {})
        return EnqueueRequest(self.name, payload, options)

    def _requests(self, items: Iterable[P | Item[P]], options: Mapping[str, Any]) -> Iterator[EnqueueRequest]:
        if isinstance(items, str | bytes | Mapping):
            raise TypeError(f"enqueue_many takes an iterable of payloads, not a {type(items).__name__}")
        for item in items:
            if isinstance(item, Item):
                yield self._request(item.payload, {**options, **item.options})
            else:
                yield self._request(item, {**options})

    def _enqueue(self, request: EnqueueRequest, request_id: str | None, deadline: float) -> Future[list[Accepted]]:
        check_request_id(request_id)
        runs = [self._submission(request)]
        return self._backend.enqueue(self.name, runs, deadline, is_bulk=False, request_id=request_id)

    def _enqueue_many(self, runs: Sequence[Submission], deadline: float) -> Future[list[Accepted]]:
        return self._backend.enqueue(self.name, runs, deadline, is_bulk=True, request_id=None)

    def _enqueue_then(self, runs: Sequence[Submission], then: str | Named | FollowUp, deadline: float) -> Future[Any]:
        fields = format_follow_up(then)
        declaration = self._client._declarations.get(fields["job"], {}).get(fields.get("type", ""))
        # A type that was declared on another client brings its own declaration.
        declaration = getattr(then.job if isinstance(then, FollowUp) else then, "_declaration", declaration)
        if declaration is not None:
            payload = fields.get("payload")
            check_payload(payload, dumps(payload), declaration.handler.payload_type, must_fit=payload is not None)
            fields.update(format_run_options(declaration.options))
        body = {"runs": [loads(run.data) for run in runs], "then": fields}
        return self._backend.request("POST", f"/v1/jobs/{quote_name(self.name)}/runs", body, deadline)

    def _call(self, method: str, path: str, query: Mapping[str, Any], timeout: Duration | None) -> Future[Any]:
        """`{}` in the path stands for the name of the queue."""
        fields = format_fields({**query, "consistent": "true" if method == "GET" else None})
        text = urlencode({name: value for name, value in fields.items() if value is not None}, quote_via=quote)
        path = f"/v1/{path.format(quote_name(self.name))}?{text}"
        return self._client._request(method, path, None, timeout)

    def _save_schedules(self, schedules: Iterable[Schedule[P]], timeout: Duration | None) -> Iterator[Future[Any]]:
        """Sends each part when the caller asks for it."""
        deadline = self._deadline(timeout)
        entries = [(schedule, self._with_type_options(schedule.options)) for schedule in schedules]
        formatted = [format_schedule(one, options, self._payload_type_for(options)) for one, options in entries]
        for part in split(formatted):
            yield self._backend.schedules("PUT", self.name, {"schedules": list(map(loads, part))}, deadline)

    def _list_schedules(self, prefix: str, type: str | None, cursor: str, timeout: Duration | None) -> Future[Any]:
        query = {"prefix": prefix, "type": type, "cursor": cursor, "limit": _SCHEDULES_PER_PAGE, "consistent": "true"}
        given = {name: value for name, value in query.items() if value} | {"missing": "empty"}
        return self._backend.schedules("GET", self.name, given, self._deadline(timeout))

    def _unschedule(self, key: str, type: str | None, timeout: Duration | None) -> Future[Any]:
        query = {"key": key} if type is None else {"key": key, "type": type}
        return self._backend.schedules("DELETE", self.name, query, self._deadline(timeout))

    def _submission(self, request: EnqueueRequest) -> Submission:
        payload, options = request.payload, request.options
        if request.queue != self.name:
            raise ValueError("middleware cannot change the queue of a run")
        if options.get("headers") == {}:
            # `_request` adds an empty dict for middleware to fill.
            options = {name: value for name, value in options.items() if name != "headers"}
        # Serializes once, so that the JSON that is sent is the JSON that was checked.
        data, fields = dumps(payload), format_run_options(options)
        kind = self._payload_type_for(options) if "type" in options else self._payload_type
        if payload is request._original_payload:
            check_payload(payload, data, kind)
        else:
            check_replaced_payload(payload, data, request._original_payload, kind)
        rest = b"," + dumps(fields)[1:] if fields else b"}"
        return Submission(b'{"payload":' + data + rest, options)


class BaseRun[R]:
    id: str
    repeated: bool
    """Whether this is an existing run with the same `key`."""

    def __init__(self, queue: BaseQueue[Any, R], run_id: str, repeated: bool = False) -> None:
        self.id = run_id
        self.repeated = repeated
        self._backend = queue._backend
        self._deadline = queue._deadline
        self._result_type = queue._result_type

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.id}>"

    def _convert(self, value: Any) -> R:
        try:
            result: R = convert(value, self._result_type, "result")
        except TypeError as error:
            if value is None:
                raise TypeError(f"run {self.id} succeeded without a result") from error
            raise
        return result


class BaseWorker:
    def __init__(self, client: BaseClient, spec: WorkerSpec) -> None:
        self._client = client
        self._handle = client._backend.work(spec)

    @property
    def slots(self) -> int:
        return self._handle.slots

    def _set_slots(self, slots: int) -> None:
        check_count("slots", slots, SLOTS_MAX)
        self._handle.set_slots(slots)

    def stop(self, timeout: Duration | None = None) -> None:
        """Starts a graceful shutdown like `close`, but does not wait. Safe in handlers and signal handlers."""
        self._handle.stop(optional_seconds(timeout))


@contextlib.contextmanager
def stop_on_signals(workers: Sequence[WorkerHandle], shutdown_timeout: Duration | None) -> Iterator[None]:
    """The first SIGINT or SIGTERM starts a graceful shutdown, and the second hands running attempts back at once."""
    timeout, pid = optional_seconds(shutdown_timeout), os.getpid()

    def on_signal(number: int, _frame: object) -> None:
        nonlocal timeout
        if os.getpid() != pid:
            # A process that a handler has forked inherits this function, but must still be able to terminate.
            restore()
            signal.raise_signal(number)
            return
        # The next signal can interrupt this function.
        remaining, timeout = timeout, 0
        for worker in workers:
            worker.stop(remaining)

    def restore() -> None:
        for number, handler in previous.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)

    is_main = threading.current_thread() is threading.main_thread()
    previous = {number: signal.signal(number, on_signal) for number in (signal.SIGINT, signal.SIGTERM) if is_main}
    try:
        yield
    finally:
        restore()
