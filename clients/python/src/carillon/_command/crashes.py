"""Calls the hook of `--on-crash`, for the failures that no code in a child can report."""

import asyncio
import inspect
import logging
import queue
import threading

from .._context import Context
from .._errors import CarillonError
from .target import UsageError, accepts, import_name

logger = logging.getLogger("carillon")

# Further crashes are only logged.
_PENDING_MAX = 1000
_EXIT_SECONDS = 5


class CrashReporter:
    """Has its own thread, because a hook that blocked the I/O loop would cost the worker its lease."""

    def __init__(self, target: str) -> None:
        self._hook = import_name(target)
        if not accepts(self._hook, (None, None)):
            raise UsageError(f"--on-crash: {target} must be a function that takes an error and a context")
        self._pending: queue.SimpleQueue[tuple[CarillonError, Context] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._serve, name="carillon-on-crash", daemon=True)
        self._thread.start()

    def report(self, error: CarillonError, context: Context) -> None:
        if self._pending.qsize() < _PENDING_MAX:
            self._pending.put((error, context))
        else:
            logger.warning("--on-crash skipped: %d calls are pending", _PENDING_MAX)

    def close(self) -> None:
        self._pending.put(None)
        self._thread.join(_EXIT_SECONDS)
        if self._thread.is_alive():
            logger.warning("--on-crash did not finish within %d s", _EXIT_SECONDS)

    def _serve(self) -> None:
        while crash := self._pending.get():
            try:
                if inspect.iscoroutine(result := self._hook(*crash)):
                    asyncio.run(result)
            except BaseException:
                logger.exception("--on-crash failed")
