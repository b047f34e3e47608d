"""What a worker serves: one or more queues with their handlers, which share its slots."""

import asyncio
import contextvars
import functools
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ._handler import Handler
from ._launchers import Launcher

SLOTS_MAX = 1000
TYPES_MAX = 1000


class WeightedHandler(Handler):
    weight: int | None
    """Its queue's share of the worker's slots."""


@dataclass(frozen=True)
class WorkerSpec:
    handlers: Mapping[str, WeightedHandler]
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
        check_count("slots", self.slots, SLOTS_MAX)
        if self.types:
            check_count("the number of types", sum(map(len, self.types.values())), TYPES_MAX)

    @functools.cached_property
    def types(self) -> dict[str, list[str]]:
        """The types of the queues whose runs the worker does not all take, when it starts."""
        return types_of(self.handlers)

    def request_fields(self) -> dict[str, Any]:
        fields = {"jobs": list(self.handlers), "name": self.name, "slots": self.slots, "tags": dict(self.tags or {})}
        if self.types:
            fields["types"] = self.types
        if len(self.handlers) == 1:
            return fields
        fields["partial"] = True
        weights = {queue: handler.weight for queue, handler in self.handlers.items() if handler.weight is not None}
        return {**fields, "weights": weights} if weights else {**fields, "ordered": True}


def types_of(handlers: Mapping[str, Handler]) -> dict[str, list[str]]:
    return {queue: list(one.by_type) for queue, one in handlers.items() if one.by_type is not None}


def check_count(name: str, value: object, maximum: int) -> None:
    if type(value) is not int or not 1 <= value <= maximum:
        raise ValueError(f"{name} must be an integer from 1 to {maximum}, not {value!r}")
