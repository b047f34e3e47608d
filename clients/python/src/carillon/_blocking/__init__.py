"""The requests of `Client`, which run on the calling thread: no event loop, background thread or fork hook.

Retries, failover and gathering are coroutines that are shared with the asyncio client. Here everything that they await
blocks instead of suspending, so `run_inline` completes them in one step.
"""

from collections.abc import Coroutine
from typing import Any, cast


def run_inline[T](coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return cast(T, stop.value)
    raise AssertionError("a blocking call has suspended")
