"""Finds the handlers that `MODULE:NAME` refers to, in the parent and in each child."""

import asyncio
import contextvars
import importlib
import inspect
import re
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from .._common import BaseQueue
from .._queue_handler import QueueHandler, by_queue
from .._signature import signature_of
from .._type_handle import BaseType


class UsageError(Exception):
    """The command line is wrong. Errors of the application itself keep their traceback instead."""


def load_handlers(target: str, arguments: Sequence[Any], loop: asyncio.AbstractEventLoop) -> dict[str, QueueHandler]:
    value = resolve(target, arguments)
    if inspect.isawaitable(value):
        value = _await_keeping_variables(value, loop)
    handlers = value if isinstance(value, list | tuple) else [value]
    if not handlers or not all(isinstance(handler, QueueHandler | BaseQueue) for handler in handlers):
        raise UsageError(
            f"{target} must be or return queue.handler(function), a queue with types, or a list of them, not {value!r}"
        )
    backend = (handlers[0] if isinstance(handlers[0], BaseQueue) else handlers[0].queue)._backend
    if backend.workers():
        raise UsageError(f"{target} starts a worker of its own, which would run in every process: remove work()")
    try:
        return by_queue(handlers, backend)
    except ValueError as error:
        raise UsageError(f"{target}: {error}") from None


def load_start_hook(target: str) -> Callable[[], Any]:
    hook: Callable[[], Any] = import_name(target)
    if not accepts(hook, ()):
        raise UsageError(f"--on-start: {target} must be a function without parameters")
    return hook


def call_start_hook(target: str, loop: asyncio.AbstractEventLoop) -> None:
    if inspect.isawaitable(value := load_start_hook(target)()):
        _await_keeping_variables(value, loop)


def _await_keeping_variables(awaitable: Awaitable[Any], loop: asyncio.AbstractEventLoop) -> Any:
    """A task has its own context variables, but handlers must see those that an async target sets."""

    async def run() -> tuple[Any, contextvars.Context]:
        return await awaitable, contextvars.copy_context()

    result, variables = loop.run_until_complete(run())
    for variable, value in variables.items():
        variable.set(value)
    return result


def resolve(target: str, arguments: Sequence[Any]) -> Any:
    value = import_name(target)
    return value(*arguments) if not isinstance(value, BaseType) and accepts(value, arguments) else value


def import_name(target: str) -> Any:
    if not re.fullmatch(r"\w[\w.-]*:\w+", target):
        raise UsageError(f"{target!r} is not MODULE:NAME, such as shop.tasks:handlers")
    module_name, name = target.split(":")
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        # A failed import inside the application keeps its traceback. Both cases exit with status 1.
        if not f"{module_name}.".startswith(f"{error.name}."):
            raise
        raise SystemExit(f"carillon: cannot find the module {error.name}; check its name and directory") from None
    if not hasattr(module, name):
        raise UsageError(f"the module {module_name} has no attribute {name}")
    return getattr(module, name)


def accepts(function: Any, arguments: Sequence[Any]) -> bool:
    """False also for a bare handler function, which is the most likely mistake."""
    try:
        signature_of(function).bind(*arguments)
    except TypeError, ValueError:
        return False
    return True
