"""What the sync and asyncio clients need from a cluster. `_remote` implements it, and `testing` fakes it."""

import contextlib
from collections.abc import Mapping, Sequence
from concurrent.futures import Future, InvalidStateError
from typing import Any, NamedTuple, Protocol
from urllib.parse import quote

from ._spec import WorkerSpec


class Accepted(NamedTuple):
    id: str
    repeated: bool


class Submission(NamedTuple):
    """A run to enqueue: its JSON, and the options as the caller passed them."""

    data: bytes
    options: Mapping[str, Any]


class WorkerHandle(Protocol):
    @property
    def ended(self) -> Future[None]: ...

    def stop(self, timeout: float | None) -> None:
        """Takes no lock, so that a signal handler can call it."""

    @property
    def slots(self) -> int: ...

    def set_slots(self, slots: int) -> None: ...


class Backend(Protocol):
    """Every method can be called from any thread. It returns at once, except in the backend of `Client`."""

    def put_queue(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]: ...

    def put_job(self, name: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]: ...

    def enqueue(
        self, queue: str, runs: Sequence[Submission], deadline: float, *, is_bulk: bool, request_id: str | None
    ) -> Future[list[Accepted]]: ...

    def result(self, run_id: str, timeout: float | None) -> Future[Any]: ...

    def cancel(self, run_id: str, deadline: float) -> Future[Any]: ...

    def schedules(self, method: str, queue: str, fields: Mapping[str, Any], deadline: float) -> Future[Any]:
        """Saves (PUT), lists (GET) or removes (DELETE) schedules of a queue."""

    def request(self, method: str, path: str, body: object, deadline: float) -> Future[Any]: ...

    def work(self, spec: WorkerSpec) -> WorkerHandle: ...

    def workers(self) -> Sequence[WorkerHandle]:
        """The workers that are running or have failed."""

    def close(self) -> Future[None]: ...


def settle[T](future: Future[T], value: Any = None, *, error: BaseException | None = None) -> None:
    """Completes a future, unless its caller has cancelled it."""
    with contextlib.suppress(InvalidStateError):
        if error is None:
            future.set_result(value)
        else:
            future.set_exception(error)


def completed[T](value: T) -> Future[T]:
    future: Future[T] = Future()
    future.set_result(value)
    return future


def quote_name(name: str) -> str:
    if name in ("", ".", ".."):
        raise ValueError(f"{name!r} is not a valid name or ID")
    return quote(name, safe="")
