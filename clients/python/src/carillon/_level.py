"""Recognises what a cluster before 0.17 would ignore, so that the client can refuse it instead."""

from collections.abc import Iterable, Mapping
from typing import Any

from ._errors import CarillonError

LEVEL = 17


class KnownLevel:
    """A client's knowledge of its cluster. Only a sufficient level is remembered, because levels never fall."""

    is_sufficient = False


def upgrade_error(option: str) -> CarillonError:
    return CarillonError(f"{option} needs feature level {LEVEL}: upgrade the cluster to 0.17", "conflict", 409)


def new_run_option(runs: Iterable[Mapping[str, Any]]) -> str | None:
    """Takes the options of runs or schedules, and returns the first one that needs the level."""
    return next((name for run in runs for name in ("type", "retry", "start_within") if run.get(name) is not None), None)


def new_job_field(fields: Mapping[str, Any]) -> str | None:
    retry = _in_lower_case(fields).get("retry")
    return "retry.jitter" if isinstance(retry, Mapping) and _in_lower_case(retry).get("jitter") else None


def _in_lower_case(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Servers accept job fields in any letter case."""
    return {str(name).lower(): value for name, value in fields.items()}
