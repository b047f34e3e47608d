"""Pairs a client's queues with their handlers."""

import inspect
from collections.abc import Callable, Iterable
from typing import Any

from ._batches import Named
from ._common import BaseQueue
from ._declaration import check_type_name
from ._handler import UNKNOWN_TYPE, Handler
from ._middleware import hooks_of
from ._signature import with_context
from ._spec import WeightedHandler, check_count
from ._type_handle import BaseType

_QUEUES_MAX = 100
_WEIGHT_MAX = 1000


class QueueHandler(WeightedHandler):
    """A queue with its handlers, for `Client.work` or the worker command. `Queue.handler` creates it."""

    def __init__(
        self,
        queue: BaseQueue[Any, Any],
        function: Callable[..., Any] | None,
        weight: int | None,
        types: Iterable[str | Named] | None,
        untyped: Callable[..., Any] | None,
    ) -> None:
        self.queue = queue
        self.weight = weight
        self.is_async = queue._client._is_async
        if weight is not None:
            check_count("weight", weight, _WEIGHT_MAX)
        if isinstance(function, BaseType):
            if types is not None:
                raise TypeError(f"{function.name} is a declared type: list it in types instead")
            function, types = None, [function]
        if isinstance(types, str | BaseType):
            types = [types]
        self._names = None if types is None else [self._name_of(one) for one in types]
        self._plain = None if function is None else self._plain_handler(function)
        self._untyped = None if untyped is None else self._plain_handler(untyped)
        if self._plain is not None and self._untyped is not None and self._names is None:
            raise TypeError("a handler without types already takes the runs without a type: omit untyped, or add types")
        hooks = hooks_of(queue._middleware, "handle", self.is_async)
        own = self._plain or UNKNOWN_TYPE
        super().__init__(own.function, own.payload_type, own.result_type, hooks)

    def _plain_handler(self, function: Callable[..., Any]) -> Handler:
        if isinstance(function, BaseType):
            return function._declaration.handler
        if not callable(function):
            raise TypeError("the handler must be callable")
        if not self.is_async and inspect.iscoroutinefunction(function):
            raise TypeError("use AsyncClient for an async handler")
        return Handler(with_context(function), self.queue._payload_type, self.queue._result_type)

    def _name_of(self, given: str | Named) -> str:
        if isinstance(given, BaseType):
            if self.queue._declarations.get(given.name) is not given._declaration:
                raise ValueError(f"the type {given.name} belongs to another queue or client")
            return given.name
        if given != "":
            check_type_name(given)
        return str(given)

    def _collect_types(self) -> None:
        """Called when a worker starts, because modules can declare types after `Queue.handler`."""
        if self._plain is not None and self._names is None:
            return
        declared = self.queue._declarations
        by_type = {} if self._untyped is None else {"": self._untyped}
        for name in declared if self._names is None else self._names:
            if name not in by_type:
                if self._plain is None and name not in declared:
                    known = ", ".join(declared) or "none"
                    raise ValueError(f"the queue {self.queue.name} has no type {name!r}; declared: {known}")
                by_type[name] = self._plain or declared[name].handler
        if not by_type:
            advice = "pass a handler, or import the modules that declare its types"
            raise ValueError(f"the worker for {self.queue.name} would take no runs: {advice}")
        self.by_type = by_type

    def _search_types(self) -> None:
        """The worker command calls this several times a second, and declares the types again if `by_type` changes."""


def by_queue(handlers: Iterable[QueueHandler | BaseQueue[Any, Any]], backend: object) -> dict[str, QueueHandler]:
    """A queue stands for all its declared types."""
    found: dict[str, QueueHandler] = {}
    for given in handlers:
        handler = QueueHandler(given, None, None, None, None) if isinstance(given, BaseQueue) else given
        if not isinstance(handler, QueueHandler):
            raise TypeError(f"expected a queue or the value of queue.handler(function), not {handler!r}")
        if handler.queue._backend is not backend:
            raise ValueError(f"the queue {handler.queue.name} belongs to another client")
        if handler.queue.name in found:
            raise ValueError(f"the queue {handler.queue.name} has two handlers")
        handler._collect_types()
        found[handler.queue.name] = handler
    check_count("the number of queues", len(found), _QUEUES_MAX)
    return found
