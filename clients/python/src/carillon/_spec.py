"""What a worker serves: one or more queues with their handlers, which share its slots."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from ._handler import Handler
from ._middleware import hooks_of

if TYPE_CHECKING:
    from ._common import BaseQueue
    from ._launchers import Launcher

SLOTS_MAX = 1000
_QUEUES_MAX = 100
_WEIGHT_MAX = 1000


class QueueHandler(Handler):
    """A queue with its handler, for `Client.work` or the worker command. `Queue.handler` creates it."""

    def __init__(
        self, queue: BaseQueue[Any, Any], function: Callable[..., Any], weight: int | None, is_async: bool
    ) -> None:
        if not callable(function):
            raise TypeError("the handler must be callable")
        if weight is not None:
            _check_count("weight", weight, _WEIGHT_MAX)
        hooks = hooks_of(queue._middleware, "handle", is_async)
        super().__init__(function, queue._payload_type, queue._result_type, hooks)
        self.queue = queue
        self.weight = weight
        self.is_async = is_async


def by_queue(handlers: Iterable[QueueHandler], backend: object) -> dict[str, QueueHandler]:
    found: dict[str, QueueHandler] = {}
    for handler in handlers:
        if not isinstance(handler, QueueHandler):
            raise TypeError(f"expected the value of queue.handler(function), not {handler!r}")
        if handler.queue._backend is not backend:
            raise ValueError(f"the queue {handler.queue.name} belongs to another client")
        if handler.queue.name in found:
            raise ValueError(f"the queue {handler.queue.name} has two handlers")
        found[handler.queue.name] = handler
    _check_count("the number of queues", len(found), _QUEUES_MAX)
    return found


@dataclass(frozen=True)
class WorkerSpec:
    handlers: Mapping[str, QueueHandler]
    slots: int
    tags: Mapping[str, str] | None
    name: str
    loop: asyncio.AbstractEventLoop | None = None
    """The application's loop for async handlers, or None to run the handlers on threads."""
    launcher: Launcher | None = None
    """Runs the handlers instead of those threads."""
    variables: contextvars.Context = field(default_factory=contextvars.copy_context)
    """The context variables of the code that starts the worker. Each attempt gets a copy."""

    def __post_init__(self) -> None:
        _check_count("slots", self.slots, SLOTS_MAX)

    def request_fields(self) -> dict[str, Any]:
        fields = {"jobs": list(self.handlers), "name": self.name, "slots": self.slots, "tags": dict(self.tags or {})}
        if len(self.handlers) == 1:
            return fields
        fields["partial"] = True
        weights = {queue: handler.weight for queue, handler in self.handlers.items() if handler.weight is not None}
        return {**fields, "weights": weights} if weights else {**fields, "ordered": True}


def _check_count(name: str, value: object, maximum: int) -> None:
    if type(value) is not int or not 1 <= value <= maximum:
        raise ValueError(f"{name} must be an integer from 1 to {maximum}, not {value!r}")
