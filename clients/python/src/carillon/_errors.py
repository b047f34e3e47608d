"""The exceptions that the library raises, and those that a handler raises to end its attempt."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NamedTuple

from ._options import Duration, format_duration


class ErrorSubject(NamedTuple):
    """What an error is about, such as `("job", "report")`."""

    kind: str
    name: str


class CarillonError(Exception):
    """A request failed. `code` is the API error code, and `status` the HTTP status (0 without a response).

    For some errors, `reason` narrows the code down, and `subject` says what the error is about. The message is for
    people, and its wording may change.
    """

    reason = ""
    subject: ErrorSubject | None = None
    _is_from_proxy = False
    _retry_after_seconds = 0

    def __init__(self, message: str, code: str = "internal", status: int = 0) -> None:
        super().__init__(message)
        self.code = code
        self.status = status


class UnavailableError(CarillonError):
    """The cluster is unreachable, overloaded or without a leader. A write may or may not have been applied."""


class RunFailedError(CarillonError):
    """A run finished without success. `state` is `failed`, `partially-failed`, `cancelled` or `missed`."""

    def __init__(self, message: str, run_id: str = "", state: str = "", reason: str = "") -> None:
        super().__init__(message, "run-failed")
        self.run_id = run_id
        self.state = state
        self.reason = reason


class ResultOmittedError(CarillonError):
    """A run has succeeded, but its result was not stored, because it is too large or has no JSON form."""

    def __init__(self, message: str, run_id: str = "", reason: str = "") -> None:
        super().__init__(message, "result-omitted")
        self.run_id = run_id
        self.reason = reason


class ResultTimeoutError(CarillonError, TimeoutError):
    """A run did not finish within the timeout. It has not been cancelled."""


class RefusedRunsError(CarillonError):
    """`enqueue_many` stopped because runs were refused. The accepted runs will still execute.

    `ids` has one entry per input, which is None if the run was refused or not sent. `refused` has the errors by index.
    """

    def __init__(
        self, message: str, ids: Sequence[str | None] = (), refused: Mapping[int, CarillonError] | None = None
    ) -> None:
        self.ids = list(ids)
        self.refused = dict(refused or {})
        super().__init__(message, next((error.code for error in self.refused.values()), "invalid"))


class Fail(Exception):
    """Raise in a handler to fail the attempt without a traceback.

    `retry=False` fails the run permanently, and a duration sets the minimum delay before the retry. With `exact`,
    that duration replaces the backoff.
    """

    def __init__(self, reason: str, *, retry: bool | Duration = True, exact: bool = False) -> None:
        if exact and isinstance(retry, bool):
            raise ValueError('exact needs a delay, as in Fail(reason, retry="60s", exact=True)')
        super().__init__(reason)
        self.retry = retry
        self.exact = exact
        self._hint: Literal[False] | str | None = None
        if retry is not True:
            self._hint = False if retry is False else format_duration(retry)


class Snooze(Exception):
    """Raise in a handler to run again after `delay`, without using up a retry."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.delay = delay
        self._hint = format_duration(delay)


class Cancelled(BaseException):
    """The attempt must stop. Like `asyncio.CancelledError`, it passes through `except Exception`."""


def closed_error() -> CarillonError:
    return CarillonError("the client is closed", "closed")


# A proxy's responses have only a status.
_CODES = {
    401: "unauthorized",
    403: "forbidden",
    404: "not-found",
    413: "too-large",
    429: "overloaded",
    500: "internal",
    502: "outcome-unknown",
    503: "no-leader",
    504: "outcome-unknown",
    507: "storage-low",
}
_PERMANENT_CODES = frozenset(
    {"invalid", "unauthorized", "forbidden", "not-found", "conflict", "changed", "too-large", "request-id-reused"}
)


def error_from_problem(problem: Mapping[str, Any], status: int = 0) -> CarillonError:
    """Converts a problem document. An `UnavailableError` is worth retrying; other errors are not."""
    status = status or problem.get("status", 0)
    code = str(problem.get("code") or _CODES.get(status, "internal" if status >= 500 else "invalid"))
    kind = CarillonError if code in _PERMANENT_CODES and status != 408 else UnavailableError
    error = kind(str(problem.get("detail", code)), code, status)
    error.reason = str(problem.get("reason", ""))
    match problem.get("subject"):
        case {"kind": str(subject_kind), "name": str(name)}:
            error.subject = ErrorSubject(subject_kind, name)
    return error
