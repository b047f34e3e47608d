"""Durations, times and the options of a run, and their form in a request."""

import math
import re
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict

from ._limits import EQUIVALENTS

# Not a `type` statement, whose alias `isinstance` would reject.
Duration = timedelta | float | str
"""A `timedelta`, a number of seconds, or a string such as `"1h30m"`."""


class RetryPolicy(TypedDict, total=False):
    """The option `retry`. Each part that is given replaces that part of the queue's policy."""

    delay: Duration | None
    factor: float | None
    max_delay: Duration | None
    jitter: float | None
    """From 0 to 1: the largest fraction by which a backoff is shortened at random."""
    on: Sequence[Literal["failed", "timed-out", "lost"]] | None
    node: Literal["same", "other", "any"] | None


class TypeOptions(TypedDict, total=False):
    """The options that a type, a run and a schedule have in common. None selects the default."""

    concurrency_key: str | None
    priority: int | None
    attempt_timeout: Duration | None
    retries: int | None
    retry: RetryPolicy | None
    start_within: Duration | None
    expires_in: Duration | None
    headers: Mapping[str, str] | None


class _SingleRunOptions(TypedDict, total=False):
    delay: Duration | None
    at: datetime | str | None
    key: str | None
    on_same_key: Literal["keep", "update", "postpone", "replace"] | None
    key_for: Duration | None
    inputs: Mapping[str, Any] | None


class CallOptions(_SingleRunOptions, TypeOptions, total=False):
    """The keyword arguments of a type's `enqueue`."""


class RunOptions(CallOptions, total=False):
    """The keyword arguments of `enqueue` and `Item`."""

    type: str | None


_UNIT_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
_PART = re.compile(r"([0-9]+(?:\.[0-9]+)?)(ms|s|m|h|d|w)")
_SECONDS_MAX = 200 * 365 * 86400
_DURATION_FIELDS = frozenset(
    {"delay", "key_for", "attempt_timeout", "start_within", "expires_in", "jitter", "catch_up_within"}
)
# Advice that applies only to Python. The generated table has the rest.
_PYTHON_EQUIVALENTS = {
    "run": {"idempotencykey": "request_id, or key with key_for to deduplicate for longer"},
    "type": {
        "bind": "a parameter of the type carillon.Context",
        "autoretryfor": "retry_on; without it, every exception is retried",
        "dontautoretryfor": "retry_on, or raise Fail(reason, retry=False)",
        "ackslate": 'nothing: a run whose worker dies is retried. For only that retry, set retry={"on": ["lost"]}',
        "queue": "the decorator of that queue",
    },
}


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
    fields: dict[str, Any] = {}
    for name, value in options.items():
        if name not in known.__annotations__:
            hint = equivalent_hint(kind, name) or f"; allowed: {', '.join(known.__annotations__)}"
            raise TypeError(f"unknown {kind} option {name!r}{hint}")
        if name == "retry" and value is not None:
            fields[name] = _format_retry(value)
        elif value is not None:
            fields[name] = format_duration(value) if name in _DURATION_FIELDS else format_fields(value)
    return fields


def _format_retry(policy: object) -> dict[str, Any]:
    if not isinstance(policy, Mapping):
        raise TypeError(f'retry must be a dict such as {{"delay": "10s"}}, not {policy!r}; retries sets their number')
    parts = RetryPolicy.__annotations__
    if unknown := [name for name in policy if name not in parts]:
        raise TypeError(f"unknown retry option {unknown[0]!r}; allowed: {', '.join(parts)}")
    given = {name: value for name, value in policy.items() if value is not None}
    return {name: format_duration(value) if name.endswith("delay") else value for name, value in given.items()}


def merge_options(defaults: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """`options` take precedence unless they are None. `retry` and `headers` are merged part by part."""
    merged = dict(defaults)
    for name, value in options.items():
        if name in ("retry", "headers") and isinstance(value, Mapping) and merged.get(name):
            merged[name] = {**merged[name], **{part: one for part, one in value.items() if one is not None}}
        elif value is not None or name not in merged:
            merged[name] = value
    return merged


def equivalent_hint(kind: str, name: str) -> str:
    """For a name from Celery or another queue library, returns the end of an error message that gives ours."""
    table = {**EQUIVALENTS.get("run" if kind == "type" else kind, {}), **_PYTHON_EQUIVALENTS.get(kind, {})}
    ours = table.get(re.sub("[-_ ]", "", name.lower()))
    return f"; use {ours}" if ours else ""
