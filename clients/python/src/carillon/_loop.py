"""The background event loop that does all I/O, so that no handler or application loop can delay a heartbeat."""

from __future__ import annotations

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


_lock = threading.Lock()
_loop: _Loop | None = None


def io_loop() -> asyncio.AbstractEventLoop:
    """Returns this process's loop, which starts on first use."""
    global _loop
    with _lock:
        if _loop is None:
            # A forked child would share an epoll instance with its parent, and could unregister the parent's sockets.
            loop = _Loop(getattr(selectors, "PollSelector", selectors.SelectSelector)())
            run = contextvars.Context().run
            threading.Thread(target=run, args=(loop.run_forever,), name="carillon-io", daemon=True).start()
            _loop = loop
        return _loop


def _reset_after_fork() -> None:
    global _lock, _loop
    _lock, _loop = threading.Lock(), None


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_after_fork)
