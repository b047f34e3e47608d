"""Writes the checkpoints of one attempt: coalesced, in order, and with one request in flight."""

import asyncio
import contextlib
import math
import threading
from concurrent.futures import Future

from ._backend import settle
from ._cluster import Cluster
from ._codec import dumps
from ._context import Context, attempt_ended_error
from ._errors import CarillonError, UnavailableError

INTERVAL_SECONDS = 5.0
# Not the client's `retry_for`, which a web application may have set too short for a failover.
_RETRY_SECONDS = 300.0


def _check(response: object) -> None:
    """A proxy's maintenance page can have the status 200."""
    if not isinstance(response, dict):
        raise ValueError("something other than a Carillon server responded")


class CheckpointWriter:
    """A `Saver`. Its other methods run on the I/O loop."""

    def __init__(self, cluster: Cluster, context: Context, loop: asyncio.AbstractEventLoop) -> None:
        self._cluster = cluster
        self._context = context
        self._loop = loop
        self._lock = threading.RLock()
        self._seq, self._data = 0, b""
        self._is_notified = False
        # The newest checkpoint that is durable, or has been refused with `_refusal`.
        self._settled_seq = 0
        self._refusal: CarillonError | None = None
        self._waiters: list[tuple[int, Future[None]]] = []
        self._has_waiters = asyncio.Event()
        self._sent_at = -math.inf
        self._task: asyncio.Task[None] | None = None
        self._is_closed = False

    def save(self, data: bytes) -> None:
        with self._lock:
            self._seq, self._data = self._seq + 1, data
            was_notified, self._is_notified = self._is_notified, True
        if not was_notified:
            self._loop.call_soon_threadsafe(self._start)

    def confirm(self) -> Future[None]:
        future: Future[None] = Future()
        self._loop.call_soon_threadsafe(self._add_waiter, self._seq, future)
        return future

    @property
    def has_unsaved(self) -> bool:
        return self._seq > self._settled_seq and not self._is_closed

    async def flush(self, seconds: float) -> None:
        """Reports a failure in the attempt's output instead of raising it."""
        deadline = self._loop.time() + seconds
        try:
            # A handler that is being cancelled often saves once more.
            for _ in range(2):
                await asyncio.wait_for(asyncio.wrap_future(self.confirm()), deadline - self._loop.time())
                if not self.has_unsaved:
                    break
        except (CarillonError, TimeoutError) as error:
            if not self._is_closed:
                self._warn(error)

    def close(self) -> None:
        """Drops what has not been written."""
        self._is_closed = True
        if self._task is not None:
            self._task.cancel()
        self._release(math.inf, attempt_ended_error())

    def _add_waiter(self, seq: int, future: Future[None]) -> None:
        if seq <= self._settled_seq:
            settle(future, error=self._refusal)
        elif self._is_closed:
            settle(future, error=attempt_ended_error())
        else:
            self._waiters.append((seq, future))
            self._has_waiters.set()
            self._start()

    def _start(self) -> None:
        if self.has_unsaved and (self._task is None or self._task.done()):
            self._task = self._loop.create_task(self._write_all())

    async def _write_all(self) -> None:
        while self.has_unsaved:
            pause = self._sent_at + INTERVAL_SECONDS - self._loop.time()
            if pause > 0 and not self._waiters:
                self._has_waiters.clear()
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._has_waiters.wait(), pause)
            await self._write()

    async def _write(self) -> None:
        with self._lock:
            seq, data, self._is_notified = self._seq, self._data, False
        fields = dumps({"execution": self._context.execution_id, "fence": self._context.fence, "seq": seq})
        body = b'%b,"checkpoint":%b}' % (fields[:-1], data)
        self._sent_at = self._loop.time()

        def keep_trying(_error: CarillonError) -> bool:
            return self._loop.time() < self._sent_at + _RETRY_SECONDS

        try:
            await self._cluster.request("POST", "/v1/work/checkpoint", body, keep_trying=keep_trying, check=_check)
        except CarillonError as error:
            if not self._release(seq, error):
                self._warn(error)
            # After an outage, it is tried again.
            if not isinstance(error, UnavailableError):
                self._settled_seq, self._refusal = seq, error
        else:
            self._settled_seq, self._refusal = seq, None
            self._release(seq, None)

    def _release(self, seq: float, error: CarillonError | None) -> bool:
        """Completes the waits for the checkpoints up to `seq`. Returns whether there were any."""
        released = [future for wanted, future in self._waiters if wanted <= seq and not future.done()]
        self._waiters = [waiter for waiter in self._waiters if waiter[0] > seq]
        for future in released:
            settle(future, error=error)
        return bool(released)

    def _warn(self, error: Exception) -> None:
        self._context._warn(
            "checkpoint", f"a checkpoint was not saved: {str(error) or 'no server confirmed it in time'}"
        )
