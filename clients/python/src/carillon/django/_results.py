"""Presents a run as a `TaskResult`."""

import builtins
import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks.base import Task, TaskError, TaskResult, TaskResultStatus
from django.utils import timezone

from .._errors import ResultOmittedError
from .._requests import result_of


class _Result(TaskResult):
    """`_return_value` holds the error of an omitted result, because `refresh` copies only Django's own fields."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        value = super().return_value
        if isinstance(value, ResultOmittedError):
            raise value
        return value


def new_result(task: Task, run_id: str, payload: Mapping[str, Any]) -> TaskResult:
    return _Result(
        task=task,
        id=run_id,
        backend=task.backend,
        status=TaskResultStatus.READY,
        args=payload.get("args", []),
        kwargs=payload.get("kwargs", {}),
        errors=[],
        worker_ids=[],
        enqueued_at=read_time(payload.get("enqueued_at")),
        **dict.fromkeys(["started_at", "last_attempted_at", "finished_at"]),
    )


def update(result: TaskResult, **changes: Any) -> TaskResult:
    """The class is frozen, and its constructor takes no return value."""
    for name, value in changes.items():
        object.__setattr__(result, name, value)
    return result


def read_run(result: TaskResult, run: Mapping[str, Any]) -> TaskResult:
    attempts = [one for one in run["executions"] if one["outcome"] != "refused"]
    failures = [one for one in attempts if one["outcome"] not in (None, "succeeded") and one["reason"] != "snoozed"]
    status = _status(run)
    if status == TaskResultStatus.FAILED and not failures:
        failures = [{"reason": run["reason"] or run["state"]}]
    return update(
        result,
        status=status,
        enqueued_at=result.enqueued_at or read_time(run["created_at"]),
        started_at=read_time(attempts[0]["started_at"]) if attempts else None,
        last_attempted_at=read_time(attempts[-1]["started_at"]) if attempts else None,
        finished_at=read_time(run["finished_at"]),
        worker_ids=[one["node_name"] for one in attempts],
        errors=[_error(one["reason"], one.get("output", "")) for one in failures],
        _return_value=_return_value(run),
    )


def _return_value(run: Mapping[str, Any]) -> Any:
    try:
        return result_of(run)
    except ResultOmittedError as error:
        return error


def _status(run: Mapping[str, Any]) -> TaskResultStatus:
    if run["state"] in ("delayed", "pending", "running"):
        # A run is also `running` while it waits for a retry.
        is_running = any(one["outcome"] is None for one in run["executions"])
        return TaskResultStatus.RUNNING if is_running else TaskResultStatus.READY
    return TaskResultStatus.SUCCESSFUL if run["state"] == "succeeded" else TaskResultStatus.FAILED


def read_time(text: str | None) -> datetime | None:
    if not text:
        return None
    moment = datetime.fromisoformat(text)
    if not settings.USE_TZ:
        moment = timezone.make_naive(moment)
    return moment


def _error(reason: str, output: str) -> TaskError:
    """The reason starts with the exception's name, and the traceback in the output has its module."""
    name = reason.partition(":")[0]
    paths = re.findall(rf"^(?:\w+\.)+{re.escape(name)}(?=:|$)", output, re.MULTILINE)
    is_builtin = name[:1].isupper() and isinstance(getattr(builtins, name, None), type)
    path = paths[-1] if paths else f"builtins.{name}" if is_builtin else "carillon.RunFailedError"
    return TaskError(exception_class_path=path, traceback=output or reason)
