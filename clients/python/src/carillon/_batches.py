"""Batches with a follow-up: their form in requests and responses."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from ._backend import Accepted
from ._codec import convert
from ._errors import RefusedRunsError, error_from_problem


class Named(Protocol):
    """A declared type."""

    @property
    def name(self) -> str: ...

    @property
    def queue_name(self) -> str: ...


@dataclass(frozen=True)
class FollowUp:
    """A job that starts once when all runs of a batch have ended. Its handler finds the batch in `context.batch`."""

    job: str | Named
    """The name of a job, or a declared type."""
    payload: object = None
    inputs: Mapping[str, Any] | None = None
    type: str | None = None
    only_if: Literal["succeeded"] | None = None
    """Starts the job only if every run of the batch was accepted and has succeeded."""


@dataclass(frozen=True)
class BatchResult[R]:
    run_id: str
    state: str
    """`expired` if the run is no longer retained."""
    result: R | None
    error: str | None
    result_omitted: bool


def format_follow_up(then: str | Named | FollowUp) -> dict[str, Any]:
    follow_up = then if isinstance(then, FollowUp) else FollowUp(then)
    fields = {name: value for name, value in vars(follow_up).items() if value is not None}
    if isinstance(follow_up.job, str):
        return fields
    if follow_up.type is not None or not hasattr(follow_up.job, "queue_name"):
        raise TypeError(f"a follow-up takes either a job's name and a type, or a declared type, not {follow_up.job!r}")
    return {**fields, "job": follow_up.job.queue_name, "type": follow_up.job.name}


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
