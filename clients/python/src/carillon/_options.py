"""Durations, times and the options of a run, and their form in a request."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, Literal, TypeAlias, TypedDict

from ._limits import EQUIVALENTS

Duration: TypeAlias = timedelta | float | str
"""A `timedelta`, a number of seconds, or a string such as `"1h30m"`."""


class RunOptions(TypedDict, total=False):
    """The keyword arguments of `enqueue` and `Item`. None selects the default."""

    delay: Duration | None
    at: datetime | str | None
    key: str | None
    on_same_key: Literal["keep", "update", "postpone", "replace"] | None
    key_for: Duration | None
    concurrency_key: str | None
    priority: int | None
    inputs: Mapping[str, Any] | None
    attempt_timeout: Duration | None
    retries: int | None
    headers: Mapping[str, str] | None


_UNIT_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
_PART = re.compile(r"([0-9]+(?:\.[0-9]+)?)(ms|s|m|h|d|w)")
_SECONDS_MAX = 200 * 365 * 86400
_DURATION_FIELDS = frozenset({"delay", "key_for", "attempt_timeout", "jitter", "catch_up_within"})


def to_seconds(duration: Duration) -> float:
    """Validates locally, because a server rejects a worker that sends an invalid duration."""
    if isinstance(duration, timedelta):
        seconds = duration.total_seconds()
    elif isinstance(duration, str):
        if not duration or _PART.sub("", duration):
            raise ValueError(f"{duration!r} is not a duration such as '30s' or '1h30m'")
        seconds = sum(float(amount) * _UNIT_SECONDS[unit] for amount, unit in _PART.findall(duration))
    elif isinstance(duration, int | float) and not isinstance(duration, bool):
        seconds = duration
    else:
        raise TypeError(f"a duration must be a timedelta, a number of seconds or a string, not {duration!r}")
    if not 0 <= seconds <= _SECONDS_MAX:
        raise ValueError(f"a duration must be between 0 and 200 years, not {duration!r}")
    return seconds


def format_duration(duration: Duration) -> str:
    return f"{math.ceil(round(to_seconds(duration) * 1000, 3))}ms"


def format_fields(value: Any) -> Any:
    """Converts the durations and times in job fields, at any depth."""
    if isinstance(value, timedelta):
        return format_duration(value)
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise ValueError(f"{value!r} has no time zone: use an aware datetime")
        return value.isoformat(timespec="milliseconds")
    if isinstance(value, Mapping):
        return {name: format_fields(item) for name, item in value.items()}
    return value


def format_run_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return format_options(options, RunOptions, "run")


def format_options(options: Mapping[str, Any], known: type, kind: str) -> dict[str, Any]:
    fields = {}
    for name, value in options.items():
        if name not in known.__annotations__:
            hint = equivalent_hint(kind, name) or f"; allowed: {', '.join(known.__annotations__)}"
            raise TypeError(f"unknown {kind} option {name!r}{hint}")
        if value is not None:
            fields[name] = format_duration(value) if name in _DURATION_FIELDS else format_fields(value)
    return fields


def equivalent_hint(kind: str, name: str) -> str:
    """For a name from Celery or another queue library, returns the end of an error message that gives ours."""
    if (kind, name) == ("run", "idempotency_key"):
        return "; use request_id, or key with key_for to deduplicate for longer"
    ours = EQUIVALENTS.get(kind, {}).get(re.sub("[-_ ]", "", name.lower()))
    return f"; use {ours}" if ours else ""
