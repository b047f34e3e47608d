"""Pairs a client's queues with their handlers."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from ._common import BaseQueue
from ._middleware import hooks_of
from ._signature import with_context
from ._spec import WeightedHandler, check_count

_QUEUES_MAX = 100
_WEIGHT_MAX = 1000


class QueueHandler(WeightedHandler):
    """A queue with its handler, for `Client.work` or the worker command. `Queue.handler` creates it."""

    def __init__(
        self, queue: BaseQueue[Any, Any], function: Callable[..., Any], weight: int | None, is_async: bool
    ) -> None:
        if not callable(function):
            raise TypeError("the handler must be callable")
        if weight is not None:
            check_count("weight", weight, _WEIGHT_MAX)
        hooks = hooks_of(queue._middleware, "handle", is_async)
        super().__init__(with_context(function), queue._payload_type, queue._result_type, hooks)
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
    check_count("the number of queues", len(found), _QUEUES_MAX)
    return found
