"""Decides from a handler's signature whether it gets the context."""

import annotationlib
import ast
import inspect
import logging
import textwrap
from collections.abc import Callable
from functools import partial
from types import FunctionType, MethodType
from typing import Any, Protocol

from ._context import Context

logger = logging.getLogger("carillon")

# How many methods and stacked decorators are read to see whether they use the context.
_DEPTH_MAX = 8


class _PayloadHandler[P, R](Protocol):
    """Not a `Callable`, because mypy infers the types of a lambda only from a union with a single one."""

    def __call__(self, payload: P, /) -> R: ...


type HandlerFunction[P, R] = Callable[[P, Context], R] | _PayloadHandler[P, R]


def with_context[R](function: Callable[..., R]) -> Callable[[Any, Context], R]:
    """Returns a function of the payload and the context. Logs an error if no call could succeed."""
    called = _called_function(function)
    try:
        own, wrapped = signature_of(called, follow_wrapped=False), signature_of(function)
    except TypeError, ValueError:
        # Some built-in functions have no signature.
        return function
    name = getattr(function, "__name__", type(function).__name__)
    is_proxy = hasattr(called, "__wrapped__") and type(called) not in (FunctionType, MethodType)
    if _is_variadic(own) and _is_decorator_without_context(function):
        return lambda payload, _context: function(payload)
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


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """An annotation may use a name that is defined later, or only for type checking. It becomes a `ForwardRef`."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=annotationlib.Format.FORWARDREF)


def _called_function(function: Callable[..., Any]) -> Callable[..., Any]:
    """`inspect` mistakes an object that forwards attributes for the function inside it, so use its `__call__`."""
    if type(function) is partial:
        return partial(_called_function(function.func), *function.args, **function.keywords)
    call = inspect.getattr_static(type(function), "__call__", None)
    return MethodType(call, function) if type(call) is FunctionType else function


def _is_decorator_without_context(function: Any) -> bool:
    """Whether it is an object that forwards the attributes of a one-argument handler, and needs no context."""
    decorator, position = (function.func, len(function.args) + 1) if type(function) is partial else (function, 1)
    if _called_function(decorator) is decorator or not hasattr(decorator, "__code__"):
        return False
    is_used = _uses_argument(decorator, position)
    if is_used is not None:
        return not is_used
    # These objects have always been given the context, and may use it where their own source does not show it.
    if hasattr(decorator, "__wrapped__") or hasattr(decorator, "__signature__"):
        return False
    inner = signature_of(function)
    return _takes(inner, 1) and not _takes(inner, 2)


def _uses_argument(function: Any, position: int, depth: int = _DEPTH_MAX) -> bool | None:
    """True if the source may use the argument at `position`, False if passing it would fail, and otherwise None."""
    called = _called_function(function)
    try:
        signature = signature_of(called, follow_wrapped=False)
        if not _is_variadic(signature):
            return sum(each.kind < each.VAR_POSITIONAL for each in signature.parameters.values()) > position
        definition = ast.parse(textwrap.dedent(inspect.getsource(called))).body[0]
        variables = inspect.getclosurevars(called)
    except IndexError, OSError, SyntaxError, TypeError, ValueError:
        return None
    if type(called) is not MethodType or not isinstance(definition, (ast.FunctionDef, ast.AsyncFunctionDef)):
        return None
    names = [parameter.arg for parameter in definition.args.posonlyargs + definition.args.args]
    if not names or definition.args.vararg is None or depth == 0:
        return None
    rest, index = definition.args.vararg.arg, position - len(names[1:])
    nodes = list(ast.walk(definition))
    if index < 0 or _reads_item(nodes, rest, index):
        return True
    uses = [node for node in nodes if isinstance(node, ast.Name) and node.id == rest]
    if any(type(node.ctx) is ast.Store for node in uses):
        return True
    scope = {**variables.globals, **variables.nonlocals, names[0]: called.__self__}
    forwarded = {
        _uses_argument(target, len(node.args) - 1 + index, depth - 1)
        for node in nodes
        if isinstance(node, ast.Call) and node.args and ast.unparse(node.args[-1]) == f"*{rest}"
        if callable(target := _call_target(node.func, called.__self__, scope))
    }
    if False in forwarded:
        return False
    # Code that slices or searches the tuple, or gives it to a helper, may rely on its last item.
    unpacked = [node.value for node in nodes if isinstance(node, ast.Starred)]
    return True if True in forwarded or any(node not in unpacked for node in uses) else None


def _call_target(callee: ast.expr, owner: object, scope: dict[str, Any]) -> Any:
    """Looks up `name`, `self.name` or `super().name` in a method of `owner`, without running any of its code."""
    if not isinstance(callee, ast.Attribute):
        return scope.get(ast.unparse(callee))
    receiver, bases = ast.unparse(callee.value), type(owner).__mro__
    if scope.get(receiver) is owner:
        target = inspect.getattr_static(owner, callee.attr, None)
    elif receiver.startswith("super(") and scope.get("__class__") in bases:
        later = bases[bases.index(scope["__class__"]) + 1 :]
        target = next((vars(base)[callee.attr] for base in later if callee.attr in vars(base)), None)
    else:
        return None
    is_method = type(target) is FunctionType and any(vars(base).get(callee.attr) is target for base in bases)
    return MethodType(target, owner) if is_method else target


def _reads_item(nodes: list[ast.AST], rest: str, index: int) -> bool:
    """Whether the code takes the last item, which is at `index`, out of the tuple `rest` or a list made from it."""
    names = {rest, f"list({rest})", f"[*{rest}]"}
    assignments = [(node.targets[0], ast.unparse(node.value)) for node in nodes if isinstance(node, ast.Assign)]
    names |= {target.id for target, value in assignments if value in names and isinstance(target, ast.Name)}
    reads = {f"{name}{suffix}" for name in names for suffix in (f"[{index}]", "[-1]", ".pop()", f".pop({index})")}
    return any(isinstance(node, (ast.Subscript, ast.Call)) and ast.unparse(node) in reads for node in nodes) or any(
        value in names and isinstance(target, (ast.Tuple, ast.List)) and len(target.elts) > index
        for target, value in assignments
    )


def _forwards_arguments(function: Any) -> bool:
    """Whether each decorator passes its positional arguments on unchanged, so that a call with the context would fail.

    This reads the source, because a trial call would repeat the decorator's side effects. Returns False if in doubt.
    """
    function = function.func if type(function) is partial else function
    function = function.__func__ if type(function) is MethodType else function
    try:
        inner, variables = function.__wrapped__, inspect.getclosurevars(function)
        definition = ast.parse(textwrap.dedent(inspect.getsource(function.__code__))).body[0]
    except AttributeError, IndexError, OSError, SyntaxError, TypeError, ValueError:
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
