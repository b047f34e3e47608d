"""Lets Pydantic validate its own models. Pydantic is imported only if the application has declared one."""

import contextlib
import functools
import importlib
import json
from typing import Any

from ._types import input_keys, is_model, is_untyped, item_type, key_types, members_of, misfit, root_type


def validate(value: Any, kind: Any) -> Any:
    """`kind` is a model, or an `Annotated` union of models. Raises ValueError."""
    if isinstance(kind, type):
        model: Any = kind
        from_json, from_python = model.model_validate_json, model.model_validate
    else:
        try:
            adapter = _adapter(kind)
        except TypeError:
            # The annotations are not hashable.
            adapter = _adapter.__wrapped__(kind)
        from_json, from_python = adapter.validate_json, adapter.validate_python
    # Pydantic can resolve local names in the annotations of a nested dataclass, and `typing` cannot.
    with contextlib.suppress(NameError):
        value = _with_input_keys(value, kind)
    try:
        # Only JSON mode lets a strict model read a date or UUID from a string.
        return from_json(json.dumps(value))
    except ValueError:
        # Only Python mode accepts lone surrogates, and arbitrary classes from validators.
        with contextlib.suppress(ValueError):
            return from_python(value)
        raise


@functools.lru_cache(maxsize=1024)
def _adapter(kind: Any) -> Any:
    return importlib.import_module("pydantic").TypeAdapter(kind)


def _with_input_keys(value: Any, kind: Any) -> Any:
    """Models are sent with their serialization aliases, which other languages expect and Pydantic does not read."""
    if not isinstance(value, dict | list):
        return value
    members = members_of(kind)
    kind = members[0] if len(members) == 1 else min(members, key=lambda member: misfit(value, member))
    if is_untyped(kind):
        return value
    if root_type(kind) is not None:
        return _with_input_keys(value, root_type(kind))
    if isinstance(value, list):
        return [_with_input_keys(item, item_type(kind, index)) for index, item in enumerate(value)]
    keys = key_types(kind)
    items = {
        key: _with_input_keys(item, item_type(kind, key) if keys is None else keys.get(key, Any))
        for key, item in value.items()
    }
    return _rename(items, kind) if is_model(kind) else items


def _rename(items: dict[str, Any], model: Any) -> dict[str, Any]:
    accepted = {name: input_keys(name, field) for name, field in model.model_fields.items()}
    for name, field in model.model_fields.items():
        sent = field.serialization_alias or name
        if sent in items and accepted[name] and not any(key in items for key in accepted[name]):
            is_another_input = any(sent in keys for keys in accepted.values())
            if not is_another_input:
                items[accepted[name][0]] = items.pop(sent)
    if model.model_config.get("extra") == "forbid":
        for name, field in model.model_computed_fields.items():
            items.pop(field.alias or name, None)
    return items
