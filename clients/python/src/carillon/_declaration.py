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
from ._signature import declared_signature, is_annotated_context, is_context, resolve_annotation, with_context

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
        self._signature = declared_signature(function)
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
        advice = "for a function with other parameters, use @queue.function"
        try:
            call = with_context(self.function)
        except TypeError as error:
            raise TypeError(f"{error}; {advice}") from None
        # Here a second parameter is more likely an argument that was meant for `Queue.function`.
        others = list(self._signature.parameters.values())[1:]
        if others and is_context(self.function, others[0]):
            del others[0]
        if any(map(_takes_a_value, others)):
            parameters = ", ".join(self._signature.parameters)
            raise TypeError(f"{self.name}({parameters}) must take (payload) or (payload, context); {advice}")
        return call

    def _payload_type(self) -> Any:
        return self._resolve(next(iter(self._signature.parameters.values())).annotation)

    def _resolve(self, annotation: Any) -> Any:
        return resolve_annotation(self.function, annotation)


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
            is_annotated_context(self.function, one)
            or (one.name.lstrip("_") == "context" and one.annotation is one.empty)
            for one in parameters[:1]
        )
        parameters = parameters[has_context:]
        if any(is_annotated_context(self.function, one) for one in parameters):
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


def _takes_a_value(parameter: inspect.Parameter) -> bool:
    is_optional_keyword = parameter.kind is parameter.KEYWORD_ONLY and parameter.default is not parameter.empty
    return not is_optional_keyword and parameter.kind is not parameter.VAR_KEYWORD


def _read_exceptions(given: Any) -> tuple[type[BaseException], ...]:
    classes = tuple(given) if isinstance(given, tuple | list | set) else (given,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in classes):
        raise TypeError(f"retry_on must be an exception class or a tuple of them, not {given!r}")
    return classes
