"""Converts payloads and results to JSON, and back to their declared types."""

import base64
import dataclasses
import enum
import json
import math
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from ._pydantic import validate
from ._types import field_types, is_model, is_typed_dict, is_untyped, matching_literals, members_of, misfit, origin_of


def _to_json(value: Any) -> Any:
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()
    if isinstance(value, UUID | Decimal):
        return str(value)
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, Mapping):
        return dict(value)
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    raise TypeError(f"a value of type {type(value).__name__} has no JSON form")


_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_to_json)


def dumps(value: object) -> bytes:
    # UTF-8 cannot hold a lone surrogate, but its backslash form is a valid JSON escape.
    return _ENCODER.encode(value).encode("utf-8", "backslashreplace")


def loads(data: bytes) -> Any:
    try:
        return json.loads(data)
    except ValueError:
        # Python refuses to parse very long integers. One such payload must not block the tasks that arrive with it.
        return json.loads(data, parse_int=lambda digits: int(digits) if len(digits) < 640 else float(digits))


_FROM_STRING: dict[Any, Callable[[str], Any]] = {
    datetime: datetime.fromisoformat,
    date: date.fromisoformat,
    time: time.fromisoformat,
    bytes: lambda text: base64.b64decode(text, validate=True),
    bytearray: lambda text: bytearray(base64.b64decode(text, validate=True)),
    UUID: UUID,
    Decimal: Decimal,
}
_MAPPINGS = (dict, frozendict, Mapping)


def convert(value: Any, kind: Any, path: str) -> Any:
    """Builds an instance of `kind` from parsed JSON. Raises TypeError, with the `path` of a value that does not fit."""
    if kind is Any or kind is type(value):
        return value
    members = members_of(kind)
    if (len(members) == 1 or origin_of(kind) is typing.Annotated) and all(map(is_model, members)):
        return _parse(lambda data: validate(data, kind), value, kind, path)
    if len(members) > 1:
        return _convert_union(value, members, path)
    kind = members[0]
    if is_untyped(kind):
        return value
    origin, arguments = origin_of(kind), typing.get_args(kind)
    if origin is typing.Literal:
        literals = matching_literals(value, kind)
        _require(bool(literals), value, kind, path)
        return literals[0]
    if dataclasses.is_dataclass(origin) or is_typed_dict(origin):
        return _convert_record(value, kind, path)
    if origin in (list, Sequence, tuple):
        _require(isinstance(value, list), value, origin, path)
        is_fixed = origin is tuple and bool(arguments) and arguments[-1] is not ...
        kinds = arguments if is_fixed else (arguments[:1] or (Any,)) * len(value)
        _require(len(kinds) == len(value), value, kind, path)
        items = [_convert_member(item, kinds[index], f"{path}[{index}]") for index, item in enumerate(value)]
        return tuple(items) if origin is tuple else items
    if origin in _MAPPINGS:
        _require(isinstance(value, dict), value, origin, path)
        key_kind, item_kind = arguments or (Any, Any)
        entries = {
            _parse(int, key, int, path) if key_kind is int else convert(key, key_kind, path): _convert_member(
                item, item_kind, f"{path}.{key}"
            )
            for key, item in value.items()
        }
        return frozendict(entries) if origin is frozendict else entries
    return _convert_scalar(value, origin, path)


def _convert_union(value: Any, members: list[Any], path: str) -> Any:
    """Prefers the member that ignores the fewest keys, then the one that needs the fewest defaults, then the first."""
    if type(value) is int and int in members:
        members = [member for member in members if member not in (float, Decimal)]
    ranked = [(*misfit(value, member), member) for member in members]
    # A plain dict never needs a default, which must not put it ahead of a record.
    plain = [member for member in members if is_untyped(member) or origin_of(member) in _MAPPINGS]
    ranked.sort(key=lambda rank: rank[: 1 if plain else 2])
    errors, unknown_max = [], math.inf
    for unknown, _, member in ranked:
        # An invalid `Refund` must fail, and not pass for a `Charge` that ignores the invalid field.
        if unknown > unknown_max:
            break
        try:
            return convert(value, member, path)
        except TypeError as error:
            errors.append(str(error))
        if member not in plain:
            unknown_max = unknown
    raise TypeError("; or ".join(errors))


def _convert_member(value: Any, kind: Any, path: str) -> Any:
    """Go sends a nil slice or map as null. At the top level, null is a missing result, which must not look empty."""
    if value is None:
        origin = origin_of(kind)
        if origin in (list, Sequence, tuple):
            value = []
        elif origin in _MAPPINGS:
            value = {}
        elif origin in (bytes, bytearray):
            value = ""
    return convert(value, kind, path)


def _convert_record(value: Any, kind: Any, path: str) -> Any:
    _require(isinstance(value, dict), value, kind, path)
    hints, origin = field_types(kind), origin_of(kind)
    items = {name: _convert_member(item, hints.get(name, Any), f"{path}.{name}") for name, item in value.items()}
    if is_typed_dict(origin):
        return items
    # Unknown fields are ignored, so that producers can be upgraded before workers.
    known = [field for field in dataclasses.fields(origin) if field.name in items]
    try:
        record = origin(**{field.name: items[field.name] for field in known if field.init})
    except (TypeError, ValueError) as error:
        raise TypeError(f"{path}: {error}") from error
    for field in known:
        if not field.init and getattr(record, field.name, dataclasses.MISSING) != items[field.name]:
            object.__setattr__(record, field.name, items[field.name])
    return record


def _convert_scalar(value: Any, kind: Any, path: str) -> Any:
    if hasattr(kind, "model_validate"):
        return _parse(kind.model_validate, value, kind, path)
    if issubclass(kind, enum.Enum):
        return _parse(kind, value, kind, path)
    if kind is Decimal and type(value) is int:
        return Decimal(value)
    if kind in _FROM_STRING:
        _require(isinstance(value, str), value, kind, path)
        return _parse(_FROM_STRING[kind], value, kind, path)
    if kind is float or kind is timedelta:
        _require(type(value) in (int, float), value, kind, path)
        return float(value) if kind is float else timedelta(seconds=value)
    if hasattr(kind, "_fields") and isinstance(value, list):
        kinds = [field_types(kind).get(name, Any) for name in kind._fields]
        return kind(*convert(value, types.GenericAlias(tuple, tuple(kinds)), path))
    _require(type(value) is kind, value, kind, path)
    return value


def _parse(parse: Callable[[Any], Any], value: Any, kind: Any, path: str) -> Any:
    try:
        return parse(value)
    except (ValueError, ArithmeticError) as error:
        raise TypeError(
            f"{path}: not a valid {kind.__name__ if isinstance(kind, type) else 'value'}: {error}"
        ) from error


def _require(fits: bool, value: Any, kind: Any, path: str) -> None:
    if not fits:
        raise TypeError(f"{path}: expected {kind.__name__ if type(kind) is type else kind}, got {type(value).__name__}")
