"""Code that runs around every enqueue and every attempt of a client."""

import inspect
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from ._context import Context


class Middleware:
    """Override the methods that you need. `Client` calls the plain ones, and `AsyncClient` those ending in `_async`."""

    def enqueue(self, request: EnqueueRequest, call_next: Callable[[], Any]) -> Any:
        """May change `request` before it calls `call_next`, whose value it must return.

        That value is the stored run. In `enqueue_many` it is None: the runs are sent after the last one has passed.
        """
        return call_next()

    async def enqueue_async(self, request: EnqueueRequest, call_next: Callable[[], Awaitable[Any]]) -> Any:
        return await call_next()

    def handle(self, context: Context, call_next: Callable[[], Any]) -> Any:
        """`call_next` converts the payload and calls the handler. It returns the result or raises the exception."""
        return call_next()

    async def handle_async(self, context: Context, call_next: Callable[[], Awaitable[Any]]) -> Any:
        return await call_next()


@dataclass
class EnqueueRequest:
    """A run that is about to be enqueued. `options` and its `headers`, which are always present, are copies."""

    queue: str
    payload: Any
    options: dict[str, Any]

    def __post_init__(self) -> None:
        self._original_payload = self.payload

    @property
    def type(self) -> str | None:
        return self.options.get("type")


Hook = Callable[[Any, Callable[[], Any]], Any]


def hooks_of(middleware: Iterable[Middleware], verb: Literal["enqueue", "handle"], is_async: bool) -> list[Hook]:
    """Returns the overridden methods. Refuses middleware for the other kind of client, which would have no effect."""
    name, other = (f"{verb}_async", str(verb)) if is_async else (str(verb), f"{verb}_async")
    hooks = []
    for one in middleware:
        if not isinstance(one, Middleware):
            raise TypeError(f"middleware must be an instance of a subclass of carillon.Middleware, not {one!r}")
        if _overrides(one, name) and (is_async or not inspect.iscoroutinefunction(getattr(one, name))):
            hooks.append(getattr(one, name))
        elif _overrides(one, name) or _overrides(one, other):
            client, keyword = ("AsyncClient", "async def") if is_async else ("Client", "def")
            raise TypeError(f"{type(one).__name__} needs `{keyword} {name}` to work with {client}")
    return hooks


def _overrides(middleware: Middleware, name: str) -> bool:
    return getattr(type(middleware), name) is not getattr(Middleware, name)


def call_through(hooks: Sequence[Hook], subject: object, innermost: Callable[[], Any]) -> Any:
    """The first hook is the outermost. With async hooks and an async `innermost`, await the value."""
    if not hooks:
        return innermost()
    return hooks[0](subject, lambda: call_through(hooks[1:], subject, innermost))
