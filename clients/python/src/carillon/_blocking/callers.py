"""Lets the threads that enqueue to one queue take turns at sending their shared requests."""

import threading

from .._cluster import BaseCluster
from .._deadline import timeout_until
from .._enqueuer import Call, Enqueuer
from . import run_inline


class Callers:
    """Of the callers in a batch, the one with the latest deadline sends it, so that the others can leave on time.

    If the sender is interrupted, as by `gevent.Timeout`, another one repeats the request with its idempotency key.
    """

    def __init__(self, cluster: BaseCluster, queue: str) -> None:
        self._enqueuer = Enqueuer(cluster, queue)
        self._lock = threading.Lock()
        self._wakers: dict[Call, threading.Event] = {}
        self._sender: Call | None = None

    def complete(self, call: Call) -> None:
        """Blocks until the call's future is done."""
        waker = threading.Event()
        call.future.add_done_callback(lambda _: waker.set())
        try:
            self._wakers[call] = waker
            self._enqueuer.add(call)
            self._pass_turn(None)
            while not call.future.done():
                if self._sender is call:
                    run_inline(self._enqueuer.send_batch())
                    self._pass_turn(call)
                elif waker.wait(timeout_until(call.deadline)):
                    waker.clear()
                else:
                    self._enqueuer.time_out(call)
        finally:
            call.future.cancel()
            self._pass_turn(call)
            self._wakers.pop(call, None)

    def _pass_turn(self, holder: Call | None) -> None:
        with self._lock:
            if self._sender is holder:
                self._sender = max(reversed(self._enqueuer.next_batch()), key=lambda call: call.deadline, default=None)
                if self._sender is not None:
                    self._wakers[self._sender].set()
