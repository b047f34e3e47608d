"""Decides from a handler's signature whether it gets the context."""

from __future__ import annotations

import ast
import inspect
import logging
import textwrap
from collections.abc import Callable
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
        if _takes(wrapped, 1) and not _takes(wrapped, 2) and _forwards_arguments(function):
            return lambda payload, _context: function(payload)
        return function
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


def _forwards_arguments(function: Any) -> bool:
    """Whether each decorator passes its positional arguments on unchanged, so that a call with the context would fail.

    This reads the source, because a trial call would repeat the decorator's side effects. Returns False if in doubt.
    """
    function = function.func if type(function) is partial else function
    function = function.__func__ if type(function) is MethodType else function
    try:
        inner, variables = function.__wrapped__, inspect.getclosurevars(function)
        definition = ast.parse(textwrap.dedent(inspect.getsource(function.__code__))).body[0]
    except (AttributeError, IndexError, OSError, SyntaxError, TypeError, ValueError):
        return False
    if not isinstance(definition, (ast.FunctionDef, ast.AsyncFunctionDef)) or definition.args.vararg is None:
        return False
    rest = definition.args.vararg.arg
    parameters = [parameter.arg for parameter in definition.args.posonlyargs + definition.args.args] + [f"*{rest}"]
    names = {name for name, value in {**variables.globals, **variables.nonlocals}.items() if value is inner}
    nodes = list(ast.walk(definition))
    calls = [node for node in nodes if isinstance(node, ast.Call) and ast.unparse(node.func) in names]
    return (
        bool(calls)
        and all([ast.unparse(argument) for argument in call.args] == parameters for call in calls)
        and not any(isinstance(node, ast.Name) and node.id == rest and type(node.ctx) is ast.Store for node in nodes)
        and (not hasattr(inner, "__wrapped__") or _forwards_arguments(inner))
    )


def _is_variadic(signature: inspect.Signature) -> bool:
    return any(parameter.kind is parameter.VAR_POSITIONAL for parameter in signature.parameters.values())


def _takes(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True
