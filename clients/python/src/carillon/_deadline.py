"""A deadline is a value of `time.monotonic()`, or infinity."""

import math
import time

from ._errors import CarillonError, UnavailableError


def within(deadline: float, seconds: float = math.inf) -> float:
    """Shortens a wait so that it ends by the deadline."""
    return max(0.0, min(seconds, deadline - time.monotonic()))


def timeout_until(deadline: float) -> float | None:
    return None if deadline == math.inf else within(deadline)


def has_passed(deadline: float) -> bool:
    return time.monotonic() >= deadline


def deadline_error(cause: CarillonError | None = None) -> UnavailableError:
    error = UnavailableError(f"request_timeout has expired{'' if cause is None else f': {cause}'}", "deadline")
    error.__cause__ = cause
    return error
