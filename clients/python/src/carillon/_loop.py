"""The background event loop of workers and `AsyncClient`. No handler or application loop can delay it."""

import asyncio
import contextvars
import os
import selectors
import socket
import threading
from typing import Any


class _Loop(asyncio.SelectorEventLoop):
    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        try:
            return await super().getaddrinfo(host, port, **options)
        except RuntimeError:
            # Executors refuse work once the main thread has ended, but other threads and atexit hooks still enqueue.
            return socket.getaddrinfo(host, port, **options)


# By process ID, because servers such as uWSGI fork without running Python's fork hooks.
_locks: dict[int, threading.Lock] = {}
_loops: dict[int, _Loop] = {}


def io_loop() -> asyncio.AbstractEventLoop:
    """Returns this process's loop, which starts on first use."""
    pid = os.getpid()
    with _locks.setdefault(pid, threading.Lock()):
        if pid not in _loops:
            # A forked child would share an epoll instance with its parent, and could unregister the parent's sockets.
            loop = _Loop(getattr(selectors, "PollSelector", selectors.SelectSelector)())
            run = contextvars.Context().run
            threading.Thread(target=run, args=(loop.run_forever,), name="carillon-io", daemon=True).start()
            _loops[pid] = loop
        return _loops[pid]
