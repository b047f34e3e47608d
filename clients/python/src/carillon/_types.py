"""Inspects declared types: the members of a union, the fields of a record, and which member a JSON value fits best."""

import dataclasses
import enum
import functools
import math
import typing
from collections.abc import Collection, Mapping
from typing import Any

# Bounds the cost of choosing among the members of a recursive union.
_LOOKAHEAD_LEVELS = 4


def origin_of(kind: Any) -> Any:
    return kind if type(kind) is type else typing.get_origin(kind) or kind


def is_model(kind: Any) -> bool:
    """Whether this is a Pydantic model class."""
    return hasattr(kind, "model_validate_json") and hasattr(kind, "model_fields")


def is_typed_dict(kind: Any) -> bool:
    return hasattr(kind, "__required_keys__")


def is_untyped(kind: Any) -> bool:
    origin = origin_of(kind)
    return kind is Any or kind is object or not (isinstance(origin, type) or origin is typing.Literal)


def members_of(kind: Any) -> list[Any]:
    """Flattens unions, and unwraps `Annotated`, `NewType` and type aliases."""
    if type(kind) is type:
        return [kind]
    origin, arguments = origin_of(kind), typing.get_args(kind)
    if origin is typing.Union:
        return [member for argument in arguments for member in members_of(argument)]
    if origin is typing.Annotated:
        return members_of(arguments[0])
    if isinstance(kind, typing.NewType):
        return members_of(kind.__supertype__)
    if type(origin).__name__ == "TypeAliasType":
        return members_of(_substitute(origin.__value__, kind))
    return [kind]


def field_types(kind: Any) -> Mapping[str, Any]:
    origin = origin_of(kind)
    if is_model(origin):
        return {name: field.annotation for name, field in origin.model_fields.items()}
    hints = _class_hints(origin)
    return hints if kind is origin else {name: _substitute(hint, kind) for name, hint in hints.items()}


@functools.lru_cache(maxsize=1024)
def _class_hints(kind: Any) -> dict[str, Any]:
    hints = typing.get_type_hints(kind)
    for base in vars(kind).get("__orig_bases__", kind.__bases__):
        if dataclasses.is_dataclass(origin_of(base)):
            # A base such as `Envelope[Mail]` determines the types of the inherited fields.
            inherited = typing.get_type_hints(origin_of(base))
            hints |= {name: hint for name, hint in field_types(base).items() if hints[name] == inherited[name]}
    return {name: hint for name, hint in hints.items() if origin_of(hint) is not typing.ClassVar}


def _substitute(hint: Any, generic: Any) -> Any:
    """Replaces the type variables in `hint` with the arguments of `generic`."""
    bound = dict(zip(getattr(origin_of(generic), "__parameters__", ()), typing.get_args(generic), strict=False))
    if isinstance(hint, typing.TypeVar):
        return bound.get(hint, hint)
    variables = getattr(hint, "__parameters__", ()) if typing.get_origin(hint) else ()
    return hint[tuple(bound.get(variable, variable) for variable in variables)] if variables else hint


def input_keys(name: str, field: Any) -> list[str]:
    """The keys from which Pydantic reads a field, apart from paths into nested values."""
    alias = field.validation_alias or name
    return [choice for choice in getattr(alias, "choices", [alias]) if isinstance(choice, str)]


def key_types(kind: Any) -> Mapping[str, Any] | None:
    """The JSON keys that a record declares, with their types. None for any other type."""
    origin = origin_of(kind)
    if is_model(origin):
        # Resolves forward references, if the model has not been used yet.
        origin.model_rebuild(raise_errors=False)
        return {
            key: field.annotation
            for name, field in origin.model_fields.items()
            for key in (*input_keys(name, field), field.serialization_alias or name)
        } | {field.alias or name: Any for name, field in origin.model_computed_fields.items()}
    return field_types(kind) if dataclasses.is_dataclass(origin) or is_typed_dict(origin) else None


def item_type(kind: Any, key: Any) -> Any:
    """The type of the item at an index or key of a collection."""
    origin, arguments = origin_of(kind), typing.get_args(kind)
    if is_typed_dict(origin):
        return field_types(kind).get(key, Any)
    if hasattr(origin, "_fields"):
        arguments = tuple(field_types(kind).get(name, Any) for name in origin._fields)
    elif origin is not tuple:
        return arguments[-1] if arguments else Any
    elif ... in arguments:
        return arguments[0]
    return dict(enumerate(arguments)).get(key, Any)


def matching_literals(value: Any, kind: Any) -> list[Any]:
    return [one for one in typing.get_args(kind) if value == (one.value if isinstance(one, enum.Enum) else one)]


def root_type(kind: Any) -> Any:
    """The type that a Pydantic `RootModel` wraps, or None."""
    return field_types(kind)["root"] if getattr(kind, "__pydantic_root_model__", False) else None


def misfit(value: Any, kind: Any, levels: int = _LOOKAHEAD_LEVELS) -> tuple[float, float]:
    """Counts the keys of a JSON value that `kind` does not declare, and the declared fields that the value lacks.

    The first count is infinite if the shape or a `Literal` tag rules the type out.
    """
    if levels == 0 or not isinstance(value, dict | list):
        return 0, 0
    return min(_member_misfit(value, member, levels) for member in members_of(kind))


def _member_misfit(value: Any, kind: Any, levels: int) -> tuple[float, float]:
    if is_untyped(kind):
        return 0, 0
    if root_type(kind) is not None:
        return misfit(value, root_type(kind), levels)
    keys = key_types(kind)
    if keys is None and _is_container_for(value, origin_of(kind)):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        counts = [misfit(item, item_type(kind, key), levels - 1) for key, item in items]
    elif keys is not None and isinstance(value, dict):
        known = [(item, keys[key]) for key, item in value.items() if key in keys]
        if any(origin_of(hint) is typing.Literal and not matching_literals(item, hint) for item, hint in known):
            return math.inf, 0
        counts = [misfit(item, hint, levels - 1) for item, hint in known]
        counts.append((len(value) - len(known), max(0, len(field_types(kind)) - len(known))))
    else:
        return math.inf, 0
    return sum(unknown for unknown, _ in counts), sum(missing for _, missing in counts)


def _is_container_for(value: Any, origin: Any) -> bool:
    if not isinstance(origin, type) or issubclass(origin, str | bytes | bytearray):
        return False
    return issubclass(origin, Collection) and issubclass(origin, Mapping) == isinstance(value, dict)
