"""What the handles of declared types have in common, for threads and asyncio."""

import copy
import functools
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Self, Unpack, cast

from ._common import BaseQueue, Item
from ._declaration import Arguments, Declaration, FunctionDeclaration
from ._options import CallOptions, Duration, format_options, merge_options
from ._selection import RunCount


class BaseType:
    def __init__(self, queue: BaseQueue[Any, Any], declaration: Declaration) -> None:
        functools.update_wrapper(cast(Any, self), declaration.function, updated=())
        self._owner = queue
        self._declaration = declaration
        self._options: dict[str, Any] = {}

    @property
    def name(self) -> str:
        return self._declaration.name

    @property
    def queue_name(self) -> str:
        return self._owner.name

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self.queue_name}>"

    def using(
        self, *, request_id: str | None = None, request_timeout: Duration | None = None, **options: Unpack[CallOptions]
    ) -> Self:
        """Returns a handle whose runs have these options."""
        format_options(options, CallOptions, "run")
        given = {"request_id": request_id, "request_timeout": request_timeout, **options}
        handle = copy.copy(self)
        handle._options = merge_options(self._options, {name: one for name, one in given.items() if one is not None})
        return handle

    @functools.cached_property
    def _queue(self) -> Any:
        """The queue, with the payload and result types of this type."""
        return self._owner._typed_as(self._declaration)

    def _merge(self, options: Mapping[str, Any]) -> dict[str, Any]:
        if "type" in options:
            raise TypeError(f"the runs of {self.name} cannot have another type: use the queue's method")
        return {**merge_options(self._options, options), "type": self.name}

    def _payload(self, payload: Any) -> Any:
        if isinstance(self._declaration, FunctionDeclaration) and not isinstance(payload, Arguments | None):
            raise TypeError(f"the payload of {self.name} must come from {self.name}.arguments(...)")
        return payload

    def _items(self, items: Iterable[Any]) -> Iterator[Any]:
        if isinstance(items, str | bytes | Mapping):
            raise TypeError(f"enqueue_many takes an iterable of payloads, not a {type(items).__name__}")
        for item in items:
            if isinstance(item, Item):
                self._merge(item.options)
            self._payload(item.payload if isinstance(item, Item) else item)
            yield item

    def _arguments(self, /, *args: Any, **kwargs: Any) -> Arguments:
        assert isinstance(self._declaration, FunctionDeclaration)
        return self._declaration.arguments(*args, **kwargs)


def counts_by_phase(count: RunCount) -> dict[str, int]:
    found = {group.value: group.count for group in count.groups}
    return {phase: found.get(phase, 0) for phase in ("waiting", "delayed", "retrying", "running")}


def decorate(
    queue: BaseQueue[Any, Any],
    kind: type[Declaration],
    handle: Callable[[Any, Declaration], BaseType],
    name: str | Callable[..., Any] | None,
    options: Mapping[str, Any],
) -> Any:
    """Implements a decorator that works with and without parentheses."""

    def declare(function: Callable[..., Any], name: str | None) -> BaseType:
        return handle(queue, queue._declare(kind(function, name, options)))

    return declare(name, None) if callable(name) else functools.partial(declare, name=name)
