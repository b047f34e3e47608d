"""The backend of `Client`. Its calls block, and return completed futures. Only workers start the I/O loop."""

import contextlib
import functools
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError, Future
from typing import Any
from weakref import WeakValueDictionary

from .._backend import completed
from .._enqueuer import Call
from .._http import Address
from .._remote import RemoteBackend
from .._requests import Requests
from .._settings import Settings
from . import run_inline
from .callers import Callers
from .cluster import BlockingCluster


class BlockingBackend(RemoteBackend):
    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self._producers: dict[int, _Producer] = {}

    def _run[T](self, work: Callable[[Requests], Coroutine[Any, Any, T]]) -> Future[T]:
        return completed(run_inline(work(self._producer().requests)))

    def _submit(self, queue: str, call: Call) -> None:
        self._producer().enqueue(queue, call)

    def close(self) -> Future[None]:
        closed = super().close()
        if producer := self._producers.get(os.getpid()):
            producer.close()
        return closed

    def _producer(self) -> _Producer:
        self._check_open()
        pid = os.getpid()
        return self._producers.get(pid) or self._producers.setdefault(pid, _Producer(self._settings, self._suspect))

    def _suspect(self, address: Address) -> None:
        if process := self._processes.get(os.getpid()):
            process.loop.call_soon_threadsafe(process.cluster.suspect, address)


class _Producer:
    """A client's connections and locks in one process. They are created on first use, so after any monkey patching."""

    def __init__(self, settings: Settings, on_silence: Callable[[Address], None]) -> None:
        self._cluster = BlockingCluster(settings)
        self.requests = Requests(self._cluster)
        self._lock = threading.Lock()
        self._callers: WeakValueDictionary[str, Callers] = WeakValueDictionary()
        self._calls_by_thread: dict[int, Call] = {}
        for address, listeners in self._cluster.failure_listeners.items():
            listeners.add(functools.partial(on_silence, address))

    def enqueue(self, queue: str, call: Call) -> None:
        thread = threading.get_ident()
        if thread in self._calls_by_thread:
            # A signal handler or log handler cannot wait behind the call that it has interrupted.
            Callers(self._cluster, queue).complete(call)
            return
        try:
            self._calls_by_thread[thread] = call
            with self._lock:
                callers = self._callers.get(queue) or self._callers.setdefault(queue, Callers(self._cluster, queue))
            callers.complete(call)
        finally:
            self._calls_by_thread.pop(thread, None)

    def close(self) -> None:
        if threading.get_ident() in self._calls_by_thread:
            # A signal handler has interrupted an enqueue, which still needs its connection.
            return
        for call in self._calls_by_thread.copy().values():
            with contextlib.suppress(CancelledError):
                call.future.exception()
        self._cluster.close()
