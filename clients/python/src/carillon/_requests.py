"""Plain requests and waits for results, with a bounded number of each in flight."""

import math
import time
from collections.abc import Mapping
from typing import Any

from ._backend import quote_name
from ._cluster import BaseCluster
from ._deadline import has_passed, within
from ._errors import CarillonError, ResultOmittedError, ResultTimeoutError, RunFailedError, UnavailableError

_ACTIVE_STATES = ("delayed", "pending", "running")
# Each open request takes a socket. Further calls wait for their turn.
_REQUESTS_MAX = 64
_LONG_POLLS_MAX = 128
_LONG_POLL_SECONDS = 10.0
_CROWDED_POLL_SECONDS = 0.5
# How long a wait may exceed its timeout, so that the last poll can return.
_LAST_POLL_SECONDS = 1.0


class Requests:
    def __init__(self, cluster: BaseCluster) -> None:
        self._cluster = cluster
        self._requests = cluster.slots(_REQUESTS_MAX)
        self._long_polls = cluster.slots(_LONG_POLLS_MAX)
        # Unlike a counter, a set needs no lock.
        self._waiters: set[object] = set()

    async def send(self, method: str, path: str, body: bytes, timeout: float, deadline: float) -> Any:
        await self._requests.acquire(deadline)
        try:
            return await self._cluster.request(method, path, body, timeout=timeout, deadline=deadline)
        finally:
            self._requests.release()

    async def result(self, run_id: str, timeout: float | None) -> Any:
        deadline = time.monotonic() + (math.inf if timeout is None else timeout)
        self._waiters.add(waiter := object())
        try:
            run = await self._finished_run(run_id, deadline)
        except UnavailableError as error:
            if error.code != "deadline" or timeout is None:
                raise
            run = None
        finally:
            self._waiters.discard(waiter)
        if run is None:
            raise ResultTimeoutError(f"run {run_id} has not finished after {timeout:g} s", "deadline")
        last = run["executions"][-1] if run["executions"] else {}
        if run["state"] != "succeeded":
            raise run_failed(run_id, run["state"], last.get("reason") or run["reason"])
        return result_of(run)

    async def _finished_run(self, run_id: str, deadline: float) -> Any:
        consistent, poll_deadline = "", deadline + _LAST_POLL_SECONDS
        while True:
            await self._long_polls.acquire(poll_deadline)
            try:
                longest = _CROWDED_POLL_SECONDS if len(self._waiters) > _LONG_POLLS_MAX else _LONG_POLL_SECONDS
                wait = max(0.001, within(deadline, longest))
                path = f"/v1/runs/{quote_name(run_id)}?wait={math.ceil(wait * 1000)}ms{consistent}"
                run = await self._cluster.request("GET", path, timeout=wait + 5, deadline=poll_deadline)
            except CarillonError as error:
                # A follower may not have the run yet.
                if error.code != "not-found" or consistent:
                    raise
                consistent = "&consistent=true"
                continue
            finally:
                self._long_polls.release()
            if run["state"] not in _ACTIVE_STATES:
                return run
            if has_passed(deadline):
                return None


def run_failed(run_id: str, state: str, reason: str) -> RunFailedError:
    return RunFailedError(f"run {run_id} {state}{': ' if reason else ''}{reason}", run_id, state, reason)


def result_of(run: Mapping[str, Any]) -> Any:
    """Returns the result of a run's successful attempt, if there is one. Raises `ResultOmittedError`."""
    attempt: Mapping[str, Any] = next((one for one in reversed(run["executions"]) if one["success"]), {})
    if attempt.get("result_omitted"):
        raise result_omitted(run["id"], attempt["reason"])
    return attempt.get("result")


def result_omitted(run_id: str, reason: str) -> ResultOmittedError:
    return ResultOmittedError(f"run {run_id} succeeded, but its result was not stored: {reason}", run_id, reason)
