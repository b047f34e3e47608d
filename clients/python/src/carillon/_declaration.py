"""A named type of work: its function, its options, and the payload type that the function's annotations give."""

import functools
import inspect
import re
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

from ._context import Context
from ._handler import Handler
from ._limits import LIMITS
from ._options import TypeOptions, format_options
from ._signature import signature_of, with_context
from ._types import members_of

type Exceptions = type[BaseException] | tuple[type[BaseException], ...]


class DeclarationOptions(TypeOptions, total=False):
    """The keyword arguments of the decorators."""

    retry_on: Exceptions | None
    """Any other exception fails the run without a retry. `Fail` and `Snooze` keep their meaning."""


class Arguments(dict[str, Any]):
    """The payload of a type that `Queue.function` has declared: the arguments of one call, by name."""


def check_type_name(name: object) -> None:
    rule = LIMITS["run"]["type"]
    if not isinstance(name, str) or not re.fullmatch(rule["exact"], name):
        raise ValueError(f"{name!r} is not the name of a type; allowed: {rule['allowed']}")


class Declaration:
    """A function that takes a payload, and optionally the context."""

    def __init__(self, function: Callable[..., Any], name: str | None, options: Mapping[str, Any]) -> None:
        if not callable(function):
            raise TypeError("the handler must be callable")
        self.function = function
        self.name: str = getattr(function, "__name__", "") if name is None else name
        check_type_name(self.name)
        format_options(options, DeclarationOptions, "type")
        self.options = {option: value for option, value in options.items() if value is not None}
        self._retry_on = _read_exceptions(self.options.pop("retry_on", BaseException))
        self._signature = _declared_signature(function)
        self._call = self._prepare()

    @functools.cached_property
    def handler(self) -> Handler:
        """Built on first use, because an annotation can refer to a class that the module defines later."""
        try:
            result_type = self._resolve(self._signature.return_annotation)
        except NameError:
            result_type = Any
        try:
            return Handler(self._call, self._payload_type(), result_type, retry_on=self._retry_on)
        except NameError as error:
            advice = "import it at run time, because payloads are converted to it"
            raise TypeError(f"an annotation of {self.name} cannot be resolved: {error}; {advice}") from error

    def _prepare(self) -> Callable[[Any, Context], Any]:
        """Checks the signature, and returns a function of the payload and the context."""
        parameters = list(self._signature.parameters.values())
        kinds = [parameter.kind for parameter in parameters]
        if inspect.Parameter.VAR_POSITIONAL in kinds[:1]:
            return with_context(self.function)
        has_context = len(parameters) > 1 and (_is_named_context(parameters[1]) or self._is_context(parameters[1]))
        taken, rest = parameters[: 1 + has_context], parameters[1 + has_context :]
        is_positional = bool(taken) and all(one.kind < one.VAR_POSITIONAL for one in taken)
        if not is_positional or self._is_context(taken[0]) or any(map(_takes_a_value, rest)):
            raise TypeError(
                f"{self.name}({', '.join(self._signature.parameters)}) must take (payload) or (payload, context); "
                "for a function with other parameters, use @queue.function"
            )
        return self.function if has_context else lambda payload, _context: self.function(payload)

    def _payload_type(self) -> Any:
        return self._resolve(next(iter(self._signature.parameters.values())).annotation)

    def _is_context(self, parameter: inspect.Parameter) -> bool:
        try:
            return Context in members_of(self._resolve(parameter.annotation))
        except NameError:
            source = getattr(parameter.annotation, "__forward_arg__", parameter.annotation)
            return str(source).strip("'").removeprefix("carillon.") == "Context"

    def _resolve(self, annotation: Any) -> Any:
        """Resolves one annotation, so that those of other parameters may be imported only for type checking."""
        if annotation is inspect.Parameter.empty:
            return Any
        function = inspect.unwrap(getattr(self.function, "func", self.function))
        names = getattr(function, "__globals__", None) or vars(inspect.getmodule(function) or typing)
        holder = type("holder", (), {"__annotations__": {"value": annotation}})
        return typing.get_type_hints(holder, names, {}, include_extras=True)["value"]


class FunctionDeclaration(Declaration):
    """A function with any parameters, optionally after the context. Its payload is `Arguments`."""

    def arguments(self, /, *args: Any, **kwargs: Any) -> Arguments:
        """Defaults are not included, so that those of the worker's code apply."""
        try:
            given = Arguments(self._signature.bind(*args, **kwargs).arguments)
        except TypeError as error:
            raise TypeError(f"{self.name}: {error}") from None
        others = given.pop(self._keywords, {}) if self._keywords else {}
        if clash := others.keys() & self._named.keys():
            raise TypeError(f"{self.name}: the keyword {min(clash)!r} is also the name of a parameter")
        return Arguments({**given, **others})

    def _prepare(self) -> Callable[[Any, Context], Any]:
        parameters = list(self._signature.parameters.values())
        # With another annotation, a parameter of this name is data, such as the context of a template.
        has_context = any(
            self._is_context(one) or (one.name.lstrip("_") == "context" and one.annotation is one.empty)
            for one in parameters[:1]
        )
        parameters = parameters[has_context:]
        if any(map(self._is_context, parameters)):
            raise TypeError(f"the context must be the first parameter of {self.name}")
        if parameters and parameters[0].name == "self":
            raise TypeError(f"{self.name} cannot take self; for the current attempt, take context: carillon.Context")
        self._signature = self._signature.replace(parameters=parameters)
        self._keywords = next((one.name for one in parameters if one.kind is one.VAR_KEYWORD), None)
        self._named = {one.name: one for one in parameters if one.kind is not one.VAR_KEYWORD}

        def call(payload: dict[str, Any] | None, context: Context) -> Any:
            given = payload or {}
            bound = self._signature.bind_partial()
            bound.arguments.update({name: given[name] for name in self._named if name in given})
            bound.apply_defaults()
            others = {name: value for name, value in given.items() if name not in self._named}
            return self.function(*[context][:has_context], *bound.args, **bound.kwargs, **others)

        return call

    def _payload_type(self) -> Any:
        hints = {name: self._resolve(one.annotation) for name, one in self._named.items()}
        for name, one in self._named.items():
            if one.kind is one.VAR_POSITIONAL:
                hints[name] = types.GenericAlias(tuple, (hints[name], ...))
        record: Any = typing.TypedDict
        # A schedule or a follow-up may have no payload.
        return record("arguments", hints, total=False) | None


def _declared_signature(function: Callable[..., Any]) -> inspect.Signature:
    """That of the outermost decorator, unless it only forwards its arguments."""
    own, wrapped = signature_of(function, follow_wrapped=False), signature_of(function)
    return wrapped if any(one.kind is one.VAR_POSITIONAL for one in own.parameters.values()) else own


def _is_named_context(parameter: inspect.Parameter) -> bool:
    return parameter.name.lstrip("_") in ("context", "ctx", "")


def _takes_a_value(parameter: inspect.Parameter) -> bool:
    is_optional_keyword = parameter.kind is parameter.KEYWORD_ONLY and parameter.default is not parameter.empty
    return not is_optional_keyword and parameter.kind is not parameter.VAR_KEYWORD


def _read_exceptions(given: Any) -> tuple[type[BaseException], ...]:
    classes = tuple(given) if isinstance(given, tuple | list | set) else (given,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in classes):
        raise TypeError(f"retry_on must be an exception class or a tuple of them, not {given!r}")
    return classes
