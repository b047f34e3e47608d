"""A Django task with run options, and the type of its runs."""

import dataclasses
import hashlib
import re
from collections.abc import Callable, Mapping
from typing import Any, Self

from django.tasks.base import DEFAULT_TASK_BACKEND_ALIAS, DEFAULT_TASK_PRIORITY, DEFAULT_TASK_QUEUE_NAME, Task

from .._options import CallOptions, format_options, merge_options

_TYPE_CHARACTERS_MAX = 128
_DJANGO_FIELDS = frozenset(field.name for field in dataclasses.fields(Task))
# Django has `run_after` and a priority of its own, and a task has arguments in place of inputs.
_OPTIONS = [name for name in CallOptions.__annotations__ if name not in ("delay", "at", "priority", "inputs")]

declared_tasks: dict[str, Task] = {}
"""The tasks of the modules that this process has imported, by path."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True, init=False)
class CarillonTask(Task):
    """Takes run options, such as `retries`, as keyword arguments. Other backends ignore them."""

    # A task that is read back from a run has only the options of its declaration.
    options: Mapping[str, Any] = dataclasses.field(compare=False)

    def __init__(self, *, options: Mapping[str, Any] = frozendict(), **given: Any) -> None:
        own = {name: given.pop(name) for name in _DJANGO_FIELDS & given.keys()}
        object.__setattr__(self, "options", _with_options(options, given))
        Task.__init__(self, **own)
        declared_tasks.setdefault(self.module_path, self)

    def using(self, **changes: Any) -> Self:
        """Like Django's method, but also takes run options, such as `key`."""
        own = {name: changes.pop(name, None) for name in ("priority", "queue_name", "run_after", "backend")}
        given = {name: value for name, value in own.items() if value is not None}
        return dataclasses.replace(self, options=_with_options(self.options, changes), **given)


def task(
    function: Callable[..., Any] | None = None,
    *,
    priority: int = DEFAULT_TASK_PRIORITY,
    queue_name: str = DEFAULT_TASK_QUEUE_NAME,
    backend: str = DEFAULT_TASK_BACKEND_ALIAS,
    takes_context: bool = False,
    **options: Any,
) -> Any:
    """Django's decorator with run options. Unlike that one, it accepts them under any backend, as in tests."""
    fields = {"priority": priority, "queue_name": queue_name, "backend": backend, "takes_context": takes_context}

    def declare(function: Callable[..., Any]) -> CarillonTask:
        return CarillonTask(func=function, run_after=None, options=_with_options({}, options), **fields)

    return declare if function is None else declare(function)


def run_type(path: str) -> str:
    """The path itself if it is a valid type. Otherwise its readable end, and a hash that keeps similar paths apart."""
    readable = re.sub(r"[^A-Za-z0-9_.-]", "_", path)
    if readable == path and len(path) <= _TYPE_CHARACTERS_MAX:
        return path
    suffix = f":{hashlib.sha256(path.encode()).hexdigest()[:12]}"
    return (readable + suffix)[-_TYPE_CHARACTERS_MAX:]


def _with_options(options: Mapping[str, Any], changes: Mapping[str, Any]) -> Mapping[str, Any]:
    if not changes:
        return options
    if unknown := [name for name in changes if name not in _OPTIONS]:
        raise TypeError(f"unknown task option {unknown[0]!r}; allowed in addition to Django's: {', '.join(_OPTIONS)}")
    format_options(changes, CallOptions, "task")
    return merge_options(options, changes)
