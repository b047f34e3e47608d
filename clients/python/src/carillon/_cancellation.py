"""What a caller and a handler are told about a cancellation."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

type CancelReason = Literal["cancelled", "shutdown", "timeout", "lease-expired"]


@dataclass(frozen=True)
class CancelResult:
    outcome: Literal["cancelled", "stopping", "already-finished"]
    """`cancelled`: no attempt was running, and none will start. `stopping`: the running attempt is told to stop."""
    state: str
    """The run's state after the call."""


def read_cancel_result(response: Mapping[str, Any]) -> CancelResult:
    return CancelResult(response["cancel_outcome"], response["run"]["state"])
