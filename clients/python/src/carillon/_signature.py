"""Decides from a handler's signature whether it gets the context."""

from __future__ import annotations

import inspect
import logging
import re
import traceback
from collections.abc import Awaitable, Callable
from functools import partial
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
    called = _called_function(function)
    try:
        own, wrapped = inspect.signature(called, follow_wrapped=False), inspect.signature(function)
    except (TypeError, ValueError):
        # Some built-in functions have no signature.
        return function
    name = getattr(function, "__name__", type(function).__name__)
    is_proxy = hasattr(called, "__wrapped__") and type(called) not in (FunctionType, MethodType)
    if is_proxy or hasattr(called, "__signature__") or _is_variadic(own):
        return _OpaqueDecorator(function) if _takes(wrapped, 1) and not _takes(wrapped, 2) else function
    if _takes(own, 2):
        return function
    if _takes(own, 1):
        return lambda payload, _context: function(payload)
    parameters = ", ".join(own.parameters)
    # An exception would also stop the worker's other queues.
    logger.error("the handler %s(%s) must take (payload) or (payload, context) by position", name, parameters)
    return function


def _called_function(function: Callable[..., Any]) -> Callable[..., Any]:
    """`inspect` mistakes an object that forwards attributes for the function inside it, so use its `__call__`."""
    if type(function) is partial:
        return partial(_called_function(function.func), *function.args, **function.keywords)
    call = inspect.getattr_static(type(function), "__call__", None)
    return MethodType(call, function) if type(call) is FunctionType else function


class _OpaqueDecorator:
    """Calls a decorator with unknown parameters around a function that takes only the payload.

    The decorator may use the context or forward it, and only a call shows which. If it forwards the context, Python
    rejects the call before the function starts. The decorator is then called again, and gets no context from then on.
    """

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        self._inner = inspect.unwrap(function.func if isinstance(function, partial) else function)
        self._takes_context = True

    def __call__(self, payload: Any, context: Context) -> Any:
        if self._takes_context:
            try:
                result = self._function(payload, context)
                return self._await(result, payload) if inspect.iscoroutine(result) else result
            except TypeError as error:
                if not self._is_rejected_call(error):
                    raise
            self._drop_context()
        return self._function(payload)

    async def _await(self, result: Awaitable[Any], payload: Any) -> Any:
        try:
            return await result
        except TypeError as error:
            if not self._is_rejected_call(error):
                raise
        self._drop_context()
        return await self._function(payload)

    def _drop_context(self) -> None:
        self._takes_context = False
        name = getattr(self._inner, "__name__", "")
        logger.warning("the decorator of %s runs twice for this attempt: add the parameter context to avoid that", name)

    def _is_rejected_call(self, error: TypeError) -> bool:
        code, name = getattr(self._inner, "__code__", None), getattr(self._inner, "__qualname__", "")
        if code is None or any(frame.f_code is code for frame, _ in traceback.walk_tb(error.__traceback__)):
            return False
        return re.match(rf"{re.escape(name)}\(\) takes .+ positional arguments? but ", str(error)) is not None


def _is_variadic(signature: inspect.Signature) -> bool:
    return any(parameter.kind is parameter.VAR_POSITIONAL for parameter in signature.parameters.values())


def _takes(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True
