"""Decides which tasks a worker takes. Django has no list of tasks: one can be in a module that nothing has imported."""

import functools
import importlib
import math
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from django.apps import apps
from django.tasks.base import Task
from django.utils.module_loading import import_string, module_has_submodule

from .._backend import quote_name
from .._context import Context
from .._errors import CarillonError, UnavailableError
from .._handler import Handler, logger
from .._queue_handler import QueueHandler
from .._spec import TYPES_MAX
from .._sync import Queue
from ._task import declared_tasks, run_type

SEARCH_INTERVAL_SECONDS = 5.0
_REQUEST_SECONDS = 2.0
# Beyond this many, the oldest answers are forgotten and looked up again.
_REMEMBERED_MAX = 10_000


class TaskHandler(QueueHandler):
    """Executes the tasks of one queue, and its runs without a type."""

    def __init__(self, queue: Queue[Any, Any], execute: Callable[[Any, Context], Any], types: TaskTypes) -> None:
        super().__init__(queue, execute, None, None, None)
        self._types = types

    def select(self, context: Context) -> Handler:
        """A child process imports a task on demand, so it also executes those that only its parent has found."""
        return self

    def _collect_types(self) -> None:
        self.by_type = dict.fromkeys(self._types.of_queue(self.queue.name), self)

    def _search_types(self) -> None:
        self._types.search()
        self._collect_types()


class TaskTypes:
    """The types of all queues of one worker. If there are too many, those that were needed last are kept."""

    def __init__(self, queues: Mapping[str, Queue[Any, Any]]) -> None:
        """The keys of `queues` are Django's names."""
        _import_task_modules()
        self._queues = list(queues.values())
        self._searched_at = -math.inf
        # `using` can send a task to any queue, but its own comes first.
        pairs = [(name, task) for name in queues for task in list(declared_tasks.values())]
        pairs.sort(key=lambda pair: pair[0] != pair[1].queue_name)
        self._set([(queues[name].name, run_type(task.module_path)) for name, task in pairs])

    def of_queue(self, queue: str) -> list[str]:
        return self._by_queue[queue]

    def search(self) -> None:
        """Adds the tasks that this release has, but had not imported, once they wait or another worker takes them."""
        if time.monotonic() < self._searched_at + SEARCH_INTERVAL_SECONDS:
            return
        for queue in self._queues:
            try:
                self._search_queue(queue)
            except CarillonError as error:
                # The worker itself reports an outage or a missing queue.
                if isinstance(error, UnavailableError):
                    break
        self._searched_at = time.monotonic()

    def _search_queue(self, queue: Queue[Any, Any]) -> None:
        view = queue._client._request("GET", f"/v1/queues/{quote_name(queue.name)}", None, _REQUEST_SECONDS).result()
        own = set(self.of_queue(queue.name))
        untaken = set(view.get("types_without_worker", ())) - own
        waiting = [name for name in sorted(untaken) if _has_task(_path_of(queue, name))]
        # Without these, the first worker that finds a task would be the only one to execute it.
        others = {name for worker in view["worker_list"] for name in worker.get("types") or ()} - own
        shared = [name for name in sorted(others) if _has_task(name)]
        self._set([*((queue.name, name) for name in waiting), *self._pairs, *((queue.name, name) for name in shared)])

    def _set(self, pairs: Sequence[tuple[str, str]]) -> None:
        self._pairs = list(dict.fromkeys(pairs))[: TYPES_MAX - len(self._queues)]
        self._by_queue = {queue.name: [""] for queue in self._queues}
        for queue, name in self._pairs:
            self._by_queue[queue].append(name)


def _import_task_modules() -> None:
    for app in apps.get_app_configs():
        if module_has_submodule(app.module, "tasks"):
            try:
                importlib.import_module(f"{app.name}.tasks")
            except Exception as error:
                # The module of a reusable app may be meant for another queue library, which is not installed.
                logger.warning("the worker skips the tasks of %s: %s: %s", app.name, type(error).__name__, error)


@functools.lru_cache(maxsize=_REMEMBERED_MAX)
def _path_of(queue: Queue[Any, Any], name: str) -> str:
    """A type is not the path if it has a hash, or if a schedule has chosen it."""
    run = next(queue.runs(type=name, request_timeout=_REQUEST_SECONDS).find(payloads=True), {})
    match run:
        case {"payload": {"task": str(path)}}:
            return path
    return name


@functools.lru_cache(maxsize=_REMEMBERED_MAX)
def _has_task(path: str) -> bool:
    try:
        return isinstance(import_string(path), Task)
    except (Exception, SystemExit) as error:
        logger.warning("the worker leaves the task %s to other workers: %s: %s", path, type(error).__name__, error)
        return False
