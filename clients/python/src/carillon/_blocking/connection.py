"""The standard library's HTTP client, with one deadline for a whole exchange instead of a timeout for each read."""

import contextlib
import http.client
import io
import socket
import ssl
import time
import weakref
from collections.abc import Mapping

from .._http import READ_BYTES, Address, Head, check_size
from .wire import open_wire

_INTERIM_RESPONSES_MAX = 100


class BlockingConnection:
    """Used by one thread at a time, except for `interrupt`."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None, deadline: float) -> None:
        self._address = address
        self._wire = open_wire(address, tls, deadline)
        self._buffers = _Buffers(self._wire)
        self._http = http.client.HTTPConnection(address.host, address.port)
        self._http.response_class = _FinalResponse
        self._http.sock, self._http.auto_open = self._buffers, 0
        self.used_at = time.monotonic()
        # A client need not be closed, and exit hooks may still use it.
        self.close = weakref.finalize(self, self._wire.socket.close)
        self.close.atexit = False

    @property
    def is_reusable(self) -> bool:
        """Any input between requests means that the server has closed the connection."""
        return self._http.sock is not None and not self.has_input(0)

    def set_timeout(self, seconds: float) -> None:
        self.used_at = time.monotonic()
        self._wire.deadline = self.used_at + seconds

    def interrupt(self) -> None:
        """Makes a read on another thread fail."""
        with contextlib.suppress(OSError):
            self._wire.socket.shutdown(socket.SHUT_RDWR)

    def send(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> None:
        encoded = {name: value.encode() for name, value in {"Host": self._address.authority, **headers}.items()}
        self._http.request(method, self._address.prefix + path, body or None, encoded)
        self.write(self._buffers.take_output())

    def read_head(self) -> Head:
        self._response = self._http.getresponse()
        return Head(self._response.status, {name.lower(): value for name, value in self._response.getheaders()})

    def read_body(self) -> bytes:
        if self._response.status < 200:
            raise ValueError(f"unexpected status {self._response.status}")
        body = bytearray()
        while part := self._response.read(READ_BYTES):
            body += part
            check_size(len(body))
        if self._response.length:
            raise EOFError
        self._response.close()
        return bytes(body)

    def write(self, data: bytes) -> None:
        # The next read gets the response that explains an early close, or else fails too.
        with contextlib.suppress(ConnectionError):
            self._wire.sendall(data)

    def read_exactly(self, size: int) -> bytes:
        data = self._buffers.read(size)
        if len(data) < size:
            raise EOFError
        return data

    def has_input(self, wait_seconds: float) -> bool:
        """Whether a read would return or fail at once."""
        deadline = self._wire.deadline
        self._wire.deadline = min(deadline, time.monotonic() + wait_seconds)
        try:
            self._buffers.peek(1)
        except OSError as error:
            return not isinstance(error, TimeoutError)
        finally:
            self._wire.deadline = deadline
        return True


class _FinalResponse(http.client.HTTPResponse):
    """Skips interim responses such as 103 Early Hints. The base class skips only 100."""

    def begin(self) -> None:
        for _ in range(_INTERIM_RESPONSES_MAX):
            super().begin()
            if not 101 < self.status < 200:
                return
            self.headers = None  # type: ignore[assignment]
        raise ValueError("too many interim responses")


class _Buffers(io.BufferedReader):
    """The socket as `http.client` sees it. Input outlasts a response, and a request is collected for one write."""

    _output = b""

    def sendall(self, data: bytes) -> None:
        self._output += data

    def take_output(self) -> bytes:
        output, self._output = self._output, b""
        return output

    def makefile(self, _mode: str) -> _Buffers:
        return self

    def flush(self) -> None:
        """An abandoned response flushes when it is collected, and Python would log that the wire is closed by then."""

    def close(self) -> None:
        pass
