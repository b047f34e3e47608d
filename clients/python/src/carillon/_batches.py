"""Batches with a follow-up: their form in requests and responses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from ._backend import Accepted, Submission
from ._codec import convert, loads
from ._errors import RefusedRunsError, error_from_problem

R = TypeVar("R")


@dataclass(frozen=True)
class FollowUp:
    """A job that starts once when all runs of a batch have ended. Its handler finds the batch in `context.batch`."""

    job: str
    payload: object = None
    inputs: Mapping[str, Any] | None = None


@dataclass(frozen=True)
class BatchResult(Generic[R]):
    run_id: str
    state: str
    """`expired` if the run is no longer retained."""
    result: R | None
    error: str | None
    result_omitted: bool


def format_batch(runs: Sequence[Submission], then: str | FollowUp) -> dict[str, Any]:
    fields = vars(FollowUp(then) if isinstance(then, str) else then)
    given = {name: value for name, value in fields.items() if value is not None}
    return {"runs": [loads(run.data) for run in runs], "then": given}


def read_batch(response: Mapping[str, Any]) -> list[Accepted]:
    runs = response["runs"]
    refused = {index: error_from_problem(run["problem"]) for index, run in enumerate(runs) if "id" not in run}
    if refused:
        message = f"{len(refused)} of {len(runs)} runs were refused; run {min(refused)}: {refused[min(refused)]}"
        raise RefusedRunsError(message, [run.get("id") for run in runs], refused)
    return [Accepted(run["id"], run.get("repeated", False)) for run in runs]


def read_result(item: Mapping[str, Any], result_type: Any) -> BatchResult[Any]:
    result = None if item["result"] is None else convert(item["result"], result_type, "result")
    return BatchResult(item["run"], item["state"], result, item.get("error"), item.get("result_omitted", False))
