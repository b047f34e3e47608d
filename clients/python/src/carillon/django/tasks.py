"""A backend for the Tasks API of Django 6. A task is a run, whose type is the task's path."""

import contextlib
import math
import os
import socket
import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from django.core import checks
from django.tasks import TaskContext, TaskResult, TaskResultStatus
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import Task, TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_enqueued, task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import import_string

from .._backend import quote_name
from .._codec import dumps
from .._context import Context
from .._errors import CarillonError, Fail
from .._fake_eager import eager_fake_of, eagerly
from .._handler import check_result, format_error
from .._options import merge_options
from .._queue_handler import QueueHandler
from . import get_client
from ._results import new_result, read_run, read_time, update
from ._task import CarillonTask, run_type, task
from ._task_types import TaskHandler, TaskTypes

__all__ = ["CarillonBackend", "CarillonTask", "task"]

# The API does not show a payload above 64 KiB, so such a run also has its task and enqueue time in headers.
_SHOWN_BYTES_MAX = 60_000
_HEADERS = {"task": "django-task", "enqueued_at": "django-enqueued-at"}
_OPTIONS = ("QUEUE_PREFIX", "QUEUE_FIELDS", "STRICT_RESULTS")


class CarillonBackend(BaseTaskBackend):
    task_class = CarillonTask
    supports_defer = supports_async_task = supports_get_result = supports_priority = True

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        # The base class keeps a set, but the order is the workers' priority.
        self.queue_names: list[str] = list(params.get("QUEUES") or ["default"])
        self._prefix: str = self.options.get("QUEUE_PREFIX", "")
        self._has_strict_results: bool = self.options.get("STRICT_RESULTS", False)

    def check(self, **kwargs: Any) -> list[checks.CheckMessage]:
        hint = f"Allowed: {', '.join(_OPTIONS)}"
        return [
            checks.Warning(f"TASKS[{self.alias!r}] has the unknown option {name!r}", hint, id="carillon.W001")
            for name in self.options
            if name not in _OPTIONS
        ]

    def save_queue(self, name: str) -> None:
        """Creates the queue unless it exists, and sets the option `QUEUE_FIELDS`."""
        get_client().queue(self._prefix + name, **self.options.get("QUEUE_FIELDS", {}))

    def handlers(self, names: Sequence[str] = ()) -> list[QueueHandler]:
        """The handlers that execute the tasks of these queues, or of all in `QUEUES`."""
        queues = {name: get_client().get_queue(self._prefix + name) for name in names or self.queue_names}
        types = TaskTypes(queues)
        return [TaskHandler(queue, self._execute, types) for queue in queues.values()]

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        self.validate_task(task)
        if (fake := eager_fake_of(get_client())) is None:
            return self._enqueue(task, args, kwargs)
        # No worker has saved the queue or offered a handler. The task starts after the signal `task_enqueued`.
        self.save_queue(task.queue_name)
        queue = get_client().get_queue(self._prefix + task.queue_name)
        fake.task_handlers[queue.name] = queue.handler(self._execute)
        with eagerly(fake):
            result = self._enqueue(task, args, kwargs)
        result.refresh()
        return result

    def _enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        payload = normalize_json({"task": task.module_path, "args": args, "kwargs": kwargs, "priority": task.priority})
        payload["enqueued_at"] = datetime.now().astimezone().isoformat(timespec="milliseconds")
        options: dict[str, Any] = {"type": run_type(task.module_path), "priority": _run_priority(task.priority)}
        if task.run_after is not None:
            payload["run_after"] = task.run_after.astimezone(task.run_after.tzinfo).isoformat()
            options["delay"] = max(0, task.run_after.timestamp() - time.time())
        if len(dumps(payload)) > _SHOWN_BYTES_MAX:
            options["headers"] = {header: payload[name] for name, header in _HEADERS.items()}
        options = merge_options(task.options if isinstance(task, CarillonTask) else {}, options)
        queue = get_client().get_queue(self._prefix + task.queue_name)
        try:
            run = queue.enqueue(payload, **options)
        except CarillonError as error:
            if error.code != "not-found":
                raise
            self.save_queue(task.queue_name)
            run = queue.enqueue(payload, **options)
        result = new_result(task, run.id, payload)
        task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult:
        try:
            run = get_client().request("GET", f"/v1/runs/{quote_name(str(result_id))}?consistent=true")
        except (CarillonError, ValueError) as error:
            if isinstance(error, CarillonError) and error.code not in ("not-found", "invalid"):
                raise
            raise TaskResultDoesNotExist(result_id) from error
        payload = run.get("payload", {name: run.get("headers", {}).get(header) for name, header in _HEADERS.items()})
        name = run["job"].removeprefix(self._prefix)
        is_own = run["job"].startswith(self._prefix) and (not self.queues or name in self.queues)
        if not is_own or not _is_task_payload(payload):
            raise TaskResultDoesNotExist(result_id)
        return read_run(new_result(self._find_task(run["job"], payload), run["id"], payload), run)

    def _find_task(self, queue: str, payload: Mapping[str, Any]) -> Task:
        task = import_string(payload["task"])
        if not isinstance(task, Task):
            raise TypeError(f"{payload['task']} is not a Django task")
        name = queue.removeprefix(self._prefix)
        run_after = read_time(payload.get("run_after"))
        return task.using(backend=self.alias, queue_name=name, priority=payload.get("priority"), run_after=run_after)

    def _execute(self, payload: Any, context: Context) -> Any:
        if not _is_task_payload(payload):
            raise Fail('the payload is not a task such as {"task": "shop.tasks.report", "args": []}', retry=False)
        # The unknown task of an untyped run is retried: during a deployment, a newer worker may have it.
        task, now = self._find_task(context.queue, payload), timezone.now()
        result = new_result(task, context.run_id, payload)
        workers = [f"{socket.gethostname()}-{os.getpid()}"] * context.attempt
        update(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers)
        try:
            task_started.send(type(self), task_result=result)
            first = [TaskContext(task_result=result)] if task.takes_context else []
            value = task.call(*first, *result.args, **result.kwargs)
        except BaseException as error:
            if context.is_final(error):
                self._fail(result, error)
            raise
        try:
            value = normalize_json(value)
            if self._has_strict_results:
                check_result(dumps(value), context._result_bytes_max)
        except Exception as error:
            if self._has_strict_results:
                self._fail(result, error)
                # A retry would repeat finished work, and fail in the same way.
                raise Fail(f"{type(error).__name__}: {error}", retry=False) from error
            with contextlib.suppress(Exception):
                value = _normalize_parts(value)
        self._finish(result, status=TaskResultStatus.SUCCESSFUL, _return_value=value)
        return value

    def _fail(self, result: TaskResult, error: BaseException) -> None:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        errors = [TaskError(exception_class_path=path, traceback=format_error(error))]
        self._finish(result, status=TaskResultStatus.FAILED, errors=errors)

    def _finish(self, result: TaskResult, **changes: Any) -> None:
        # A failing receiver must not cause a retry of finished work.
        task_finished.send_robust(type(self), task_result=update(result, finished_at=timezone.now(), **changes))


def _normalize_parts(value: Any) -> Any:
    """Converts the parts that Django can convert, and leaves others, such as dates, to the client's encoder."""
    if isinstance(value, Mapping):
        return {_normalize_parts(key): _normalize_parts(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_normalize_parts(item) for item in value]
    try:
        return normalize_json(value)
    except TypeError, ValueError:
        return value


def _run_priority(priority: int) -> int:
    """Maps -100 to 100 onto 0 to 9, so that only 0 has the default's level."""
    return 4 + (math.ceil(priority / 20) if priority > 0 else math.floor(priority / 25))


def _is_task_payload(payload: object) -> bool:
    return isinstance(payload, dict) and isinstance(payload.get("task"), str)
