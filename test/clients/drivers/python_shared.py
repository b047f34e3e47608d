"""What the two Python drivers have in common. See ../README.md."""

import json
import logging
import sys
import threading
import time
from datetime import timedelta
from typing import Any

import carillon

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


def describe(error: Exception) -> dict[str, Any]:
    state = {"state": error.state} if isinstance(error, carillon.RunFailedError) else {}
    return {"code": getattr(error, "code", type(error).__name__), "message": str(error), **state}


def duration(fields: dict[str, Any], name: str) -> timedelta | None:
    return timedelta(milliseconds=fields[name]) if name in fields else None


def queue_fields(command: dict[str, Any]) -> dict[str, Any]:
    fields = {"retries": command.get("retries"), "lease": duration(command, "lease_ms")}
    return {name: value for name, value in fields.items() if value is not None}


def run_options(run: dict[str, Any]) -> carillon.RunOptions:
    return {
        "delay": duration(run, "delay_ms"),
        "key": run.get("key"),
        "attempt_timeout": duration(run, "timeout_ms"),
        "retries": run.get("retries"),
        "headers": run.get("headers"),
    }


def items(command: dict[str, Any]) -> list[carillon.Item[Any]]:
    return [carillon.Item(run.get("payload"), **run_options(run)) for run in command["runs"]]


def begin(payload: Any, context: carillon.Context) -> bool:
    """Returns whether the handler must wait for the release."""
    emit(event="started", queue=context.queue, run=context.run_id, attempt=context.attempt)
    if not isinstance(payload, dict) or "do" not in payload or not (payload["do"] == "wait" or payload.get("wait")):
        return False
    if "log" in payload:
        context.log(payload["log"])
    if "percent" in payload:
        context.progress(payload["percent"], payload.get("text", ""))
    return True


def finish(payload: Any, context: carillon.Context) -> Any:
    match payload:
        case {"do": "wait"}:
            return "released"
        case {"do": "headers"}:
            return context.headers
        case {"do": "big"}:
            return "x" * payload["bytes"]
        case {"do": "unserializable"}:
            return object()
        case {"do": "snooze" | "throw"} if context.attempt > 1:
            return context.attempt
        case {"do": "snooze"}:
            raise carillon.Snooze(timedelta(milliseconds=payload["ms"]))
        case {"do": "throw"}:
            raise RuntimeError(payload["message"])
        case {"do": "fail"}:
            raise carillon.Fail(payload["message"], retry=False)
        case {"do": "panic"}:
            sys.exit(payload["message"])
        case {"do": "block"}:
            time.sleep(payload["ms"] / 1000)
            return "unblocked"
    return payload
