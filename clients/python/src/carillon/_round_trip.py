"""Checks that a value is still the same after it has been converted to JSON and back to its declared type."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, get_args

from ._codec import convert, loads
from ._types import field_types, is_model, is_typed_dict, is_untyped, item_type, members_of, origin_of


def check_round_trip(value: object, data: bytes, kind: Any, path: str) -> None:
    """`data` is the JSON of `value`. Raises TypeError, with the path of the first part that would change."""
    if kind is Any:
        return
    try:
        received = convert(loads(data), kind, path)
    except Exception:
        # Nothing arrives changed: the receiver reports this error, unless it has a type of its own that fits.
        return
    # An annotation may be imported only for type checking.
    with suppress(NameError):
        _compare(value, received, [kind], path)


def _compare(sent: Any, received: Any, kinds: list[Any], path: str) -> None:
    if type(sent) is type(received) and type(sent) in (str, int, float, bool) and sent == received:
        return
    members = [member for kind in kinds for member in members_of(kind)]
    declared = [member for member in members if _is_instance(sent, member)]
    fields, arrived = _fields_of(sent), _fields_of(received)
    if fields is not None and arrived is not None:
        _require(_class_of(sent) is _class_of(received), sent, received, path)
        hints = [field_types(kind) for kind in declared or [type(received)]]
        for name, item in fields.items():
            _compare(item, arrived.get(name), [hint.get(name, Any) for hint in hints], f"{path}.{name}")
    elif isinstance(sent, Mapping) and isinstance(received, Mapping):
        _require(len(sent) == len(received), sent, received, path)
        key_kinds = [kind for member in declared for kind in get_args(member)[:1]]
        for (key, item), converted in zip(sent.items(), received, strict=True):
            arrived_key = key if key in received else converted
            _compare(key, arrived_key, key_kinds, f"a key of {path}")
            _compare(item, received[arrived_key], [item_type(kind, key) for kind in declared], f"{path}.{key}")
    elif isinstance(sent, list | tuple) and isinstance(received, list | tuple):
        keeps_class = type(sent) is type(received) or type(sent) not in map(origin_of, declared)
        _require(keeps_class and len(sent) == len(received), sent, received, path)
        containers = [member for member in members if _is_instance(received, member)]
        for index, item in enumerate(sent):
            _compare(item, received[index], [item_type(kind, index) for kind in containers], f"{path}[{index}]")
    elif declared or type(sent) is type(received) or (received is None and not isinstance(sent, enum.Enum)):
        _require(_is_equal(sent, received), sent, received, path)
    # Otherwise the declaration asks for a conversion: a dict to a dataclass, or a date to plain JSON under `Any`.


def _is_instance(value: Any, kind: Any) -> bool:
    origin = origin_of(kind)
    if is_untyped(kind):
        return False
    if not isinstance(origin, type):
        return value in get_args(kind)
    return isinstance(value, dict if is_typed_dict(origin) else origin)


def _fields_of(value: Any) -> dict[str, Any] | None:
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    if is_model(type(value)):
        fields = {name: vars(value).get(name) for name in type(value).model_fields}
        return {**fields, **(value.model_extra or {})}
    return None


def _class_of(value: Any) -> Any:
    """Pydantic makes `Page[int]` a subclass of `Page`."""
    return getattr(value, "__pydantic_generic_metadata__", {}).get("origin") or type(value)


def _is_equal(sent: Any, received: Any) -> bool:
    if isinstance(sent, datetime) and isinstance(received, datetime):
        # In the hour that DST repeats, a time is never equal to one in another zone.
        return sent == received or sent.isoformat() == received.isoformat()
    kind: Any = type(sent)
    if kind.__eq__ is object.__eq__ and not isinstance(sent, enum.Enum):
        return kind is type(received)
    equal = sent == received
    # Arrays compare item by item, and NaN differs from itself.
    return bool(equal.all() if hasattr(equal, "all") else equal or (sent != sent and received != received))


def _require(is_same: bool, sent: Any, received: Any, path: str) -> None:
    """The message has no values, because they may be secrets."""
    if is_same:
        return
    name = type(sent).__name__
    if type(sent) is type(received):
        raise TypeError(f"{path}: this {name} would arrive with a different value, as its JSON does not restore it")
    advice = "declare its exact type, and give similar classes in a union a Literal field that tells them apart"
    raise TypeError(f"{path}: this {name} would arrive as {type(received).__name__}; {advice}")
