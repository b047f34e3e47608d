"""Decides from a handler's signature whether it gets the context."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable
from types import FunctionType, MethodType
from typing import Any, Protocol, TypeAlias, TypeVar

from ._context import Context

logger = logging.getLogger("carillon")

P = TypeVar("P")
R = TypeVar("R")
P_contra = TypeVar("P_contra", contravariant=True)
R_co = TypeVar("R_co", covariant=True)


class _PayloadHandler(Protocol[P_contra, R_co]):
    """Not a `Callable`, because mypy infers the types of a lambda only from a union with a single one."""

    def __call__(self, payload: P_contra, /) -> R_co: ...


HandlerFunction: TypeAlias = Callable[[P, Context], R] | _PayloadHandler[P, R]


def with_context(function: Callable[..., R]) -> Callable[[Any, Context], R]:
    """Returns a function of the payload and the context. Logs an error if no call could succeed."""
    try:
        own, wrapped = inspect.signature(function, follow_wrapped=False), inspect.signature(function)
    except (TypeError, ValueError):
        # Some built-in functions have no signature.
        return function
    name = getattr(function, "__name__", type(function).__name__)
    is_proxy = hasattr(function, "__wrapped__") and type(function) not in (FunctionType, MethodType)
    if is_proxy or hasattr(function, "__signature__") or _is_variadic(own):
        # A decorator may use the context itself, so the function inside does not decide.
        if _takes(wrapped, 1) and not _takes(wrapped, 2):
            logger.warning("the decorated handler %s gets two arguments: add the parameter context", name)
        return function
    if _takes(own, 2):
        return function
    if _takes(own, 1):
        return lambda payload, _context: function(payload)
    parameters = ", ".join(own.parameters)
    # An exception would also stop the worker's other queues.
    logger.error("the handler %s(%s) must take (payload) or (payload, context) by position", name, parameters)
    return function


def _is_variadic(signature: inspect.Signature) -> bool:
    return any(parameter.kind is parameter.VAR_POSITIONAL for parameter in signature.parameters.values())


def _takes(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True
