"""Foresees the refusals that depend neither on a server's state nor on its clock. The rules are generated."""

import json
import re
from collections.abc import Mapping
from typing import Any

from ._codec import dumps, loads
from ._errors import CarillonError
from ._limits import LIMITS, RETRY_PARTS
from ._options import equivalent_hint, format_run_options


def check_run(payload: object, options: Mapping[str, Any]) -> None:
    """Takes the `RunOptions` of `enqueue`, and raises the `CarillonError` that a server would return."""
    check_fields("run", loads(dumps({"payload": payload, **format_run_options(options)})))


def check_name(name: str) -> None:
    check_fields("job", {"name": name})


def check_fields(kind: str, fields: Mapping[str, Any]) -> None:
    """Checks the JSON values of a `run`, `job`, `queue` or `schedule`."""
    owner = "job" if kind == "queue" else kind
    rules = LIMITS[owner]
    # `format_run_options` has checked the names of a run's options.
    for name in fields if kind != "run" else ():
        if name.lower() not in rules:
            raise CarillonError(f"{name}: is not a field of a {kind}{equivalent_hint(owner, name)}", "invalid", 400)
    for name, rule in rules.items():
        value = fields.get(name)
        if value in (None, ""):
            problem = rule.get("missing")
        elif "excludes" in rule and fields.get(rule["excludes"]):
            raise CarillonError(f"{name}: cannot be used together with {rule['excludes']}", "invalid", 400)
        elif isinstance(value, list) and name != "payload" and name in LIMITS["run"]:
            problem = "is a list"
        else:
            problem = _problem(rule, value)
        if problem:
            raise CarillonError(f"{name}: {problem}; allowed: {rule['allowed']}", "invalid", 400)
    if isinstance(fields.get("retry"), dict):
        _check_retry(fields["retry"])


def _check_retry(policy: Mapping[str, Any]) -> None:
    for name, value in policy.items():
        rule = RETRY_PARTS.get(name)
        if rule is None:
            raise CarillonError(f"retry.{name}: is not known; allowed: {', '.join(RETRY_PARTS)}", "invalid", 400)
        for item in value if isinstance(value, list) else [value]:
            if item not in (None, "") and (problem := _problem(rule, item)):
                raise CarillonError(f"retry.{name}: {problem}; allowed: {rule['allowed']}", "invalid", 400)


def _problem(rule: Mapping[str, Any], value: Any) -> str | None:
    if "bytes" in rule and len(dumps(value)) > rule["bytes"]:
        size = len(_text(value).encode("utf-8", "surrogatepass"))
        if size > rule["bytes"]:
            return f"has {size} bytes"
    if isinstance(value, dict) and "entries" in rule:
        for name, entry in value.items():
            if not (isinstance(entry, str) and re.fullmatch(rule["names"], name.lower(), re.ASCII)):
                return f"the entry {name!r} is not allowed"
        return f"has {len(value)} entries" if len(value) > rule["entries"] else None
    return None if isinstance(value, dict | list) or _fits(rule, _text(value)) else f"{value!r:.200} is not allowed"


def _fits(rule: Mapping[str, Any], text: str) -> bool:
    for name, unit in (("range", ""), ("ms", "ms")):
        number = name in rule and re.fullmatch(rf"(-?[0-9]+(\.[0-9]+)?){unit}", text)
        if number and not rule[name][0] <= float(number[1]) <= rule[name][1]:
            return False
    if "refuses" in rule and re.fullmatch(rule["refuses"], text):
        return False
    if "exact" in rule:
        return bool(re.fullmatch(rule["exact"], text))
    return "pattern" not in rule or bool(re.fullmatch(rule["pattern"], text.strip().lower()))


def _text(value: Any) -> str:
    """A server measures a string without quotes or escapes, and reads 1.0 as 1."""
    if isinstance(value, str):
        return value
    plain = json.loads(dumps(value), parse_float=lambda text: int(text[:-2]) if text.endswith(".0") else float(text))
    return dumps(plain).decode()
