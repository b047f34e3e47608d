"""Checks that a value is still the same after it has been converted to JSON and back to its declared type."""

import dataclasses
import enum
import json
import logging
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, get_args

from ._codec import convert, dumps, loads
from ._types import field_types, is_model, is_typed_dict, is_untyped, item_type, members_of, origin_of

logger = logging.getLogger("carillon")

# Called with a part as it is sent, the part as it arrives, and its path.
_OnChange = Callable[[Any, Any, str], None]

_SCALARS = (str, int, float, bool)
# At this many, all are forgotten and so logged again.
_WARNED_MAX = 1000
_warned: set[tuple[type, type]] = set()
# What JSON makes of a key that is not a string, and what Pydantic makes of a secret.
_CONVERTED_KEY = re.compile(rb'"(?:-?[0-9][0-9.e+-]*|true|false|null)":')
_MASK = b'"**********"'


def check_payload(value: object, data: bytes, kind: Any, *, must_fit: bool = True) -> None:
    """`data` is the JSON of `value`. Raises TypeError if it does not fit `kind`, or if data would be lost.

    Warns if only its class changes.
    """
    _check(value, data, kind, "payload", _warn_once, must_fit)
    _refuse_masked_secret(value, data, "payload")
    if isinstance(value, _SCALARS) or not _CONVERTED_KEY.search(data):
        return
    json.loads(data, object_pairs_hook=_refuse_equal_keys, parse_int=str)


def check_replaced_payload(value: object, data: bytes, original: object, kind: Any) -> None:
    """Middleware may have converted `original` to `kind`, or have encoded it for a worker that decodes it again."""
    try:
        check_payload(value, data, kind)
    except TypeError:
        check_payload(value, data, kind, must_fit=False)
        try:
            original_data = dumps(original)
        except TypeError, ValueError:
            # Only the middleware knows its JSON form.
            return
        check_payload(original, original_data, kind)


def check_checkpoint(value: object, data: bytes, warn: Callable[[str, str], None]) -> None:
    """`data` is the JSON of `value`. A checkpoint has no declared type that could restore its keys."""
    _refuse_masked_secret(value, data, "checkpoint")
    if _CONVERTED_KEY.search(data) and _has_converted_key(value):
        message = 'some keys are not strings, but the next attempt gets them as strings, such as "1" for 1'
        warn("checkpoint-keys", f"checkpoint: {message}; use string keys")


def _has_converted_key(value: Any) -> bool:
    """Skips Pydantic models, whose validation restores their keys."""
    parts = _fields_of(value) if dataclasses.is_dataclass(value) else value
    if isinstance(parts, Mapping):
        return any(not isinstance(key, str) or _has_converted_key(item) for key, item in parts.items())
    return isinstance(parts, list | tuple) and any(map(_has_converted_key, parts))


def _refuse_masked_secret(value: object, data: bytes, path: str) -> None:
    if _MASK in data and _has_masked_secret(value):
        advice = "add a serializer, or pass an ID instead"
        raise TypeError(f"{path}: Pydantic masks a secret, so only asterisks would arrive; {advice}")


def _has_masked_secret(value: Any) -> bool:
    if hasattr(value, "get_secret_value"):
        return True
    parts = _fields_of(value) or value
    items = parts.values() if isinstance(parts, Mapping) else parts if isinstance(parts, list | tuple) else ()
    return any(map(_has_masked_secret, items))


def _refuse_equal_keys(pairs: list[tuple[str, Any]]) -> None:
    if len(dict(pairs)) < len(pairs):
        raise TypeError('payload: two keys such as 1 and "1" are equal in JSON, so only the last value would arrive')


def check_result_type(value: object, data: bytes, kind: Any) -> None:
    """Raises TypeError for any change."""
    _check(value, data, kind, "result", _refuse, must_fit=False)


def _check(value: object, data: bytes, kind: Any, path: str, on_recast: _OnChange, must_fit: bool) -> None:
    """`on_recast` is called for each part that arrives with all its data, but in another class."""
    if kind is Any:
        return
    try:
        received = convert(loads(data), kind, path)
    except Exception as error:
        if must_fit and isinstance(error, TypeError):
            raise TypeError(f"{error}; the handler would fail, so correct the value or its annotation") from error
        # Nothing arrives changed. Other errors may be local, such as an annotation that only the receiver imports.
        return
    # An annotation may be imported only for type checking.
    with suppress(NameError):
        _compare(value, received, [kind], path, on_recast)


def _compare(sent: Any, received: Any, kinds: list[Any], path: str, on_recast: _OnChange) -> None:
    if type(sent) is type(received) and type(sent) in _SCALARS and sent == received:
        return
    members = [member for kind in kinds for member in members_of(kind)]
    declared = [member for member in members if _is_instance(sent, member)]
    fields, arrived = _fields_of(sent), _fields_of(received)
    if fields is not None and arrived is not None:
        if _class_of(sent) is not _class_of(received):
            is_base = isinstance(sent, _class_of(received)) and fields.keys() == arrived.keys()
            # If a union lists the subclass, the class is data: a `Void` must not pass for a `Charge`.
            _require(is_base and all(_is_instance(received, member) for member in declared), sent, received, path)
            on_recast(sent, received, path)
        hints = [field_types(kind) for kind in declared or [type(received)]]
        for name, item in fields.items():
            _compare(item, arrived.get(name), [hint.get(name, Any) for hint in hints], f"{path}.{name}", on_recast)
    elif isinstance(sent, Mapping) and isinstance(received, Mapping):
        _require(len(sent) == len(received), sent, received, path)
        key_kinds = [kind for member in declared for kind in get_args(member)[:1]]
        for (key, item), converted in zip(sent.items(), received, strict=True):
            arrived_key = key if key in received else converted
            _compare(key, arrived_key, key_kinds, f"a key of {path}", on_recast)
            _compare(
                item, received[arrived_key], [item_type(kind, key) for kind in declared], f"{path}.{key}", on_recast
            )
    elif isinstance(sent, list | tuple) and isinstance(received, list | tuple):
        _require(len(sent) == len(received), sent, received, path)
        if type(sent) is not type(received) and type(sent) in map(origin_of, declared):
            _require(type(sent) in (list, tuple), sent, received, path)
            on_recast(sent, received, path)
        containers = [member for member in members if _is_instance(received, member)]
        for index, item in enumerate(sent):
            _compare(
                item, received[index], [item_type(kind, index) for kind in containers], f"{path}[{index}]", on_recast
            )
    elif declared or type(sent) is type(received) or (received is None and not isinstance(sent, enum.Enum)):
        if _is_equal(sent, received):
            return
        _require(_is_restorable(sent, received), sent, received, path)
        on_recast(sent, received, path)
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


def _is_restorable(sent: Any, received: Any) -> bool:
    """Whether one is the plain form of the other, such as a UUID and its text. Base64 would pass for other content."""
    kind: Any = type(sent)
    if kind is type(received) or any(isinstance(value, bytes | bytearray) for value in (sent, received)):
        return False
    try:
        if type(received) not in _SCALARS:
            return kind in _SCALARS and dumps(received) == dumps(sent)
        with suppress(TypeError):
            return _is_equal(sent, convert(received, kind, ""))
        return bool(sent == kind(received))
    except Exception:
        return False


def _require(is_same: bool, sent: Any, received: Any, path: str) -> None:
    if not is_same:
        _refuse(sent, received, path)


def _refuse(sent: Any, received: Any, path: str) -> None:
    raise TypeError(_describe(sent, received, path))


def _warn_once(sent: Any, received: Any, path: str) -> None:
    classes = (type(sent), type(received))
    if classes in _warned:
        return
    if len(_warned) >= _WARNED_MAX:
        _warned.clear()
    _warned.add(classes)
    logger.warning("%s", _describe(sent, received, path))


def _describe(sent: Any, received: Any, path: str) -> str:
    """The message has no values, because they may be secrets."""
    name = type(sent).__name__
    if type(sent) is type(received):
        return f"{path}: this {name} would arrive with a different value, as its JSON does not restore it"
    advice = "declare its exact type, and give similar classes in a union a Literal field that tells them apart"
    return f"{path}: this {name} would arrive as {type(received).__name__}; {advice}"
