"""The signals of the command's parent process."""

import atexit
import logging
import os
import signal
import sys
import time
from collections import deque

from .._spec import SLOTS_MAX
from .._sync import Worker

logger = logging.getLogger("carillon")

# Wrappers forward a signal that the terminal or the service manager has sent to the command too.
REPEAT_SECONDS = 1.0
_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class ShutdownSignals:
    """The first signal starts a graceful shutdown, and a later one hands running attempts back at once."""

    def __init__(self, shutdown_seconds: float) -> None:
        self._shutdown_seconds = shutdown_seconds
        self._first_at: float | None = None
        self._pid = os.getpid()
        self.direct_to(None)
        for number in _SIGNALS:
            # An exiting interpreter restores the default action, so a repeat would change the exit status.
            atexit.register(signal.signal, number, signal.SIG_IGN)

    def direct_to(self, worker: Worker | None) -> None:
        """Replaces the application's signal handlers. Without a worker, a signal raises `KeyboardInterrupt`."""
        self._worker = worker
        for number in _SIGNALS:
            signal.signal(number, self._on_signal)

    def _on_signal(self, number: int, _frame: object) -> None:
        if os.getpid() != self._pid:
            # A process that the application has forked must still be able to terminate.
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        now, timeout = time.monotonic(), 0.0
        if self._first_at is None:
            self._first_at, timeout = now, self._shutdown_seconds
        elif now - self._first_at < REPEAT_SECONDS:
            return
        if self._worker is None:
            raise KeyboardInterrupt
        self._worker.stop(timeout)


class SlotSignals:
    """As in Gunicorn, SIGTTIN adds a process and SIGTTOU removes one."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._changes: deque[int] = deque(maxlen=SLOTS_MAX)
        signal.signal(signal.SIGTTIN, lambda *_: self._changes.append(1))
        signal.signal(signal.SIGTTOU, lambda *_: self._changes.append(-1))

    def apply(self) -> None:
        """Call it regularly. It prints and takes locks, which a signal handler should not."""
        while self._changes:
            slots = min(SLOTS_MAX, max(1, self._worker.slots + self._changes.popleft()))
            self._worker.set_slots(slots)
            print(f"carillon: processes: {slots}", file=sys.stderr)
