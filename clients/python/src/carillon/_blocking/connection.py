"""An HTTP connection that blocks, with one deadline for a whole exchange instead of a timeout for each read."""

import contextlib
import socket
import ssl
import time
import weakref

from .._http import Address, BaseConnection
from .wire import open_wire


class BlockingConnection(BaseConnection):
    """Used by one thread at a time, except for `interrupt`."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None, deadline: float) -> None:
        super().__init__(address)
        self._wire = open_wire(address, tls, deadline)
        self._peeked = b""
        self.used_at = time.monotonic()
        # A client need not be closed, and exit hooks may still use it.
        self.close = weakref.finalize(self, self._wire.socket.close)
        self.close.atexit = False

    @property
    def is_reusable(self) -> bool:
        """Any input between requests means that the server has closed the connection."""
        return self.is_kept_alive and not self.has_input(0)

    def set_timeout(self, seconds: float) -> None:
        self.used_at = time.monotonic()
        self._wire.deadline = self.used_at + seconds

    def interrupt(self) -> None:
        """Makes a read on another thread fail."""
        with contextlib.suppress(OSError):
            self._wire.socket.shutdown(socket.SHUT_RDWR)

    def write(self, data: bytes) -> None:
        # The next read gets the response that explains an early close, or else fails too.
        with contextlib.suppress(ConnectionError):
            self._wire.sendall(data)

    async def read(self) -> bytes:
        data, self._peeked = self._peeked, b""
        return data or self._wire.recv()

    def has_input(self, wait_seconds: float) -> bool:
        """Whether a read would return or fail at once."""
        deadline = self._wire.deadline
        self._wire.deadline = min(deadline, time.monotonic() + wait_seconds)
        try:
            self._peeked = self._peeked or self._wire.recv()
        except OSError as error:
            return not isinstance(error, TimeoutError)
        finally:
            self._wire.deadline = deadline
        return True
