"""Decides from a handler's signature whether it gets the context."""

import annotationlib
import inspect
import typing
from collections.abc import Callable
from functools import partial
from types import FunctionType, MethodType
from typing import Any, Protocol

from ._context import Context
from ._types import members_of

_DECORATORS_MAX = 100
_WRAP = "or pass a function such as lambda payload: handler(payload)"


class _PayloadHandler[P, R](Protocol):
    """Not a `Callable`, because mypy infers the types of a lambda only from a union with a single one."""

    def __call__(self, payload: P, /) -> R: ...


type HandlerFunction[P, R] = Callable[[P, Context], R] | _PayloadHandler[P, R]


def with_context[R](function: Callable[..., R]) -> Callable[[Any, Context], R]:
    """Returns a function of the payload and the context, which is the handler's second positional parameter.

    Raises TypeError if the signature fits neither call, or does not show which of them is meant.
    """
    name = getattr(function, "__name__", type(function).__name__)
    try:
        signature = declared_signature(function)
    except ValueError:
        raise TypeError(f"the handler {name} has no signature: declare its parameters, {_WRAP}") from None
    handler = f"the handler {name}({', '.join(signature.parameters)})"
    taken = [one for one in signature.parameters.values() if one.kind <= one.VAR_POSITIONAL][:2]
    if taken and taken[-1].kind is taken[-1].VAR_POSITIONAL:
        remedy = f"use functools.wraps in its decorator, declare (payload) or (payload, context), {_WRAP}"
        raise TypeError(f"{handler} may or may not expect the context in *{taken[-1].name}: {remedy}")
    if not taken or is_annotated_context(function, taken[0]) or not _takes(signature, len(taken)):
        raise TypeError(f"{handler} must take (payload) or (payload, context) by position")
    if len(taken) == 1:
        return lambda payload, _context: function(payload)
    if taken[1].default is not taken[1].empty and not is_context(function, taken[1]):
        remedy = f"name it context if it does; otherwise make it keyword-only, {_WRAP}"
        raise TypeError(f"{handler} may or may not expect the context in {taken[1].name}: {remedy}")
    return function


def declared_signature(function: Callable[..., Any]) -> inspect.Signature:
    """The outermost signature without `*args`, or else the innermost one."""
    for _ in range(_DECORATORS_MAX):
        inner = _wrapped_function(function)
        try:
            signature = signature_of(_called_function(function), follow_wrapped=False)
            if inner is None or all(one.kind is not one.VAR_POSITIONAL for one in signature.parameters.values()):
                return signature
        except ValueError:
            # A decorator that is written in C, such as `functools.cache`, has no signature of its own.
            if inner is None:
                raise
        function = inner
    raise ValueError(f"a function has more than {_DECORATORS_MAX} decorators")


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """An annotation may use a name that is defined later, or only for type checking. It becomes a `ForwardRef`."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=annotationlib.Format.FORWARDREF)


def is_context(function: Callable[..., Any], parameter: inspect.Parameter) -> bool:
    return parameter.name.lstrip("_") in ("context", "ctx", "") or is_annotated_context(function, parameter)


def is_annotated_context(function: Callable[..., Any], parameter: inspect.Parameter) -> bool:
    try:
        return Context in members_of(resolve_annotation(function, parameter.annotation))
    except Exception:
        # An annotation can be any expression or text, and may use names that exist only for type checking.
        source = getattr(parameter.annotation, "__forward_arg__", parameter.annotation)
        return str(source).strip("'").removeprefix("carillon.") == "Context"


def resolve_annotation(function: Callable[..., Any], annotation: Any) -> Any:
    """Resolves one annotation, so that those of other parameters may be imported only for type checking."""
    if annotation is inspect.Parameter.empty:
        return Any
    function = inspect.unwrap(getattr(function, "func", function))
    names = getattr(function, "__globals__", None) or vars(inspect.getmodule(function) or typing)
    holder = type("holder", (), {"__annotations__": {"value": annotation}})
    return typing.get_type_hints(holder, names, {}, include_extras=True)["value"]


def _called_function(function: Callable[..., Any]) -> Callable[..., Any]:
    """`inspect` mistakes an object that forwards attributes for the function inside it, so use its `__call__`."""
    if type(function) is partial:
        return partial(_called_function(function.func), *function.args, **function.keywords)
    call = inspect.getattr_static(type(function), "__call__", None)
    return (
        MethodType(call, function)
        if type(call) is FunctionType and not hasattr(function, "__signature__")
        else function
    )


def _wrapped_function(function: Callable[..., Any]) -> Callable[..., Any] | None:
    """Removes one decorator that `functools.wraps` has marked, and keeps the arguments that are bound."""
    if type(function) is partial:
        inner = _wrapped_function(function.func)
        return None if inner is None else partial(inner, *function.args, **function.keywords)
    if type(function) is MethodType:
        inner = _wrapped_function(function.__func__)
        return None if inner is None else MethodType(inner, function.__self__)
    if (inner := getattr(function, "__wrapped__", None)) is None and (
        call := _called_function(function)
    ) is not function:
        return _wrapped_function(call)
    return inner


def _takes(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True
