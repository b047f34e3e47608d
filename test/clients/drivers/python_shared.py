"""What the two Python drivers have in common. See ../README.md."""

import json
import logging
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

import carillon
from carillon.testing import FakeCluster

_output_lock = threading.Lock()


def emit(**line: Any) -> None:
    with _output_lock:
        print(json.dumps(line), flush=True)


class _Warnings(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        emit(event="warning", message=record.getMessage())


def set_up_logging() -> None:
    logging.basicConfig(level=logging.INFO)
    logging.getLogger("carillon").addHandler(_Warnings(logging.WARNING))


class _Observer(carillon.Middleware):
    def __init__(self, name: str) -> None:
        self.name = name

    def enqueue(self, request: carillon.EnqueueRequest, call_next: Callable[[], Any]) -> Any:
        request.options["headers"]["path"] += f" {self.name}"
        request.options.update(attempt_timeout="45s", retries=1)
        return call_next()

    async def enqueue_async(self, request: carillon.EnqueueRequest, call_next: Callable[[], Awaitable[Any]]) -> Any:
        return await self.enqueue(request, call_next)

    def handle(self, context: carillon.Context, call_next: Callable[[], Any]) -> Any:
        with self._observe(context):
            return call_next()

    async def handle_async(self, context: carillon.Context, call_next: Callable[[], Awaitable[Any]]) -> Any:
        with self._observe(context):
            return await call_next()

    @contextmanager
    def _observe(self, context: carillon.Context) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            emit(
                event="caught",
                name=self.name,
                run=context.run_id,
                path=context.headers["path"],
                timeout_ms=context.timeout and context.timeout // timedelta(milliseconds=1),
                retries=context.retries,
                last=context.is_last_attempt,
                cause=str(error.__cause__),
            )
            raise


fake = FakeCluster(strict=True) if "FAKE" in os.environ else None
middleware = [_Observer(name) for name in os.environ.get("MIDDLEWARE", "").split()]


def page_options(command: dict[str, Any]) -> dict[str, Any]:
    return {name: command[name] for name in ("offset", "limit", "order") if name in command}


def page_fields(page: carillon.RunPage) -> list[Any]:
    return [page.total, *([run.get("type", ""), run["state"], run["phase"], run["payload"]] for run in page.items)]


def schedule_fields(schedule: carillon.StoredSchedule[Any]) -> dict[str, Any]:
    return {name: getattr(schedule, name) for name in ("key", "schedule", "timezone", "payload")}


def describe(error: Exception) -> dict[str, Any]:
    state = {"state": error.state} if isinstance(error, carillon.RunFailedError) else {}
    return {"code": getattr(error, "code", type(error).__name__), "message": str(error), **state}


def duration(fields: dict[str, Any], name: str) -> timedelta | None:
    return timedelta(milliseconds=fields[name]) if name in fields else None


def queue_fields(command: dict[str, Any]) -> dict[str, Any]:
    fields = {"retries": command.get("retries"), "lease": duration(command, "lease_ms"), **command.get("fields", {})}
    return {name: value for name, value in fields.items() if value is not None}


def run_options(run: dict[str, Any]) -> carillon.RunOptions:
    return {
        "delay": duration(run, "delay_ms"),
        "priority": run.get("priority"),
        "key": run.get("key"),
        "concurrency_key": run.get("concurrency_key"),
        "attempt_timeout": duration(run, "timeout_ms"),
        "retries": run.get("retries"),
        "headers": run.get("headers"),
        "type": run.get("type"),
        "retry": run.get("retry"),
        "start_within": duration(run, "start_within_ms"),
        "expires_in": duration(run, "expires_in_ms"),
    }


def given_options(run: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in run_options(run).items() if value is not None}


_types: dict[tuple[str, str], Any] = {}


def declare(queue: Any, name: str, handle: Callable[..., Any], defaults: dict[str, Any]) -> Any:
    """A client accepts each type only once, so later commands get the first declaration."""
    if (queue.name, name) not in _types:
        _types[queue.name, name] = queue.type(name, **given_options(defaults))(handle)
    return _types[queue.name, name]


def enqueue_target(queue: Any, command: dict[str, Any], handle: Callable[..., Any]) -> Any:
    return declare(queue, command["type"], handle, command.get("defaults", {})) if "type" in command else queue


def work_on_types(queue: Any, command: dict[str, Any], handle: Callable[..., Any]) -> Any:
    types = [declare(queue, name, handle, {}) for name in command["types"] if name]
    return queue.work(types=types, slots=command["slots"], untyped=handle if "" in command["types"] else None)


def items(command: dict[str, Any]) -> list[carillon.Item[Any]]:
    return [carillon.Item(run.get("payload"), **run_options(run)) for run in command["runs"]]


def begin(payload: Any, context: carillon.Context) -> bool:
    """Returns whether the handler must wait for the release."""
    omitted = any(parent.get("result_omitted") for parent in context.parents)
    emit(
        event="started",
        queue=context.queue,
        run=context.run_id,
        attempt=context.attempt,
        omitted=omitted,
        type=context.type or "",
        checkpoint=context.checkpoint,
        retries_used=context.retries_used,
        enqueued_ms=context.enqueued_at and round(context.enqueued_at.timestamp() * 1000),
    )
    if not isinstance(payload, dict) or "do" not in payload or not (payload["do"] == "wait" or payload.get("wait")):
        return False
    if "log" in payload:
        context.log(payload["log"])
    if "percent" in payload:
        context.progress(payload["percent"], payload.get("text", ""))
    return True


def saves(payload: Any, context: carillon.Context) -> Iterator[tuple[Any, bool]]:
    """Yields each checkpoint to save, and whether to wait for it."""
    if isinstance(payload, dict) and "save" in payload and context.attempt == 1:
        for value in payload["save"]:
            yield value, payload.get("awaited", False)
        emit(event="saved", run=context.run_id)


def finish(payload: Any, context: carillon.Context) -> Any:
    match payload:
        case {"do": "wait"}:
            return "released"
        case {"do": "batch"}:
            return context.batch and context.batch.id
        case {"do": "headers"}:
            return context.headers
        case {"do": "big"}:
            return "x" * payload["bytes"]
        case {"do": "unserializable"}:
            return object()
        case {"do": "snooze" | "exact" | "throw"} if context.attempt > 1:
            return context.attempt
        case {"do": "snooze"}:
            raise carillon.Snooze(timedelta(milliseconds=payload["ms"]))
        case {"do": "exact"}:
            raise carillon.Fail(payload["message"], retry=timedelta(milliseconds=payload["ms"]), exact=True)
        case {"do": "throw"}:
            raise RuntimeError(payload["message"])
        case {"do": "wrap"}:
            raise RuntimeError("wrapped") from OSError(payload["message"])
        case {"do": "fail"}:
            raise carillon.Fail(payload["message"], retry=False)
        case {"do": "panic"}:
            sys.exit(payload["message"])
        case {"do": "block"}:
            time.sleep(payload["ms"] / 1000)
            return "unblocked"
    return payload
