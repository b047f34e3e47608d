"""A WebSocket on an HTTP connection. Of `websockets` it uses only the protocol, which needs no thread or event loop."""

import logging
from collections import deque
from collections.abc import Mapping

from websockets.client import ClientProtocol
from websockets.datastructures import Headers
from websockets.exceptions import InvalidHandshake
from websockets.frames import DATA_OPCODES, CloseCode, Frame
from websockets.http11 import Response
from websockets.protocol import OPEN
from websockets.uri import WebSocketURI

from ._errors import UnavailableError
from ._http import BaseConnection, Head, error_from_response

FALLBACK_SECONDS = 300.0
"""How long to use plain requests after an upgrade was refused."""

_MESSAGE_BYTES_MAX = 16 * 1024 * 1024
_RETRY_AFTER_SECONDS_MAX = 60

# An application that logs at the debug level would otherwise log every payload.
_logger = logging.getLogger("carillon.websockets")
_logger.setLevel(logging.WARNING)


class UpgradeRefused(Exception):
    """Plain requests may work, but a proxy carries no WebSocket."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


class WebSocket[C: BaseConnection]:
    """The caller owns the connection: it sets its timeouts and closes it."""

    def __init__(self, connection: C, path: str, headers: Mapping[str, str]) -> None:
        """Requests the upgrade. `open` reads the response."""
        address = connection.address
        uri = WebSocketURI(address.is_tls, address.host, address.port, path, "")
        self.connection = connection
        self.bytes_received = 0
        self._protocol = ClientProtocol(uri, state=OPEN, max_size=_MESSAGE_BYTES_MAX, logger=_logger)
        self._messages: deque[bytes] = deque()
        self._fragments = bytearray()
        connection.send("GET", path, {**headers, **dict(self._protocol.connect().headers.raw_items())}, b"")

    async def open(self) -> Head:
        """Raises `UpgradeRefused`, or for a temporary failure `UnavailableError` or a network error."""
        address, head = self.connection.address, await self.connection.read_head()
        if head.status in (408, 429) or (head.status >= 500 and head.status != 501):
            error = error_from_response(address, head, await self.connection.read_body(head))
            if (seconds := head.headers.get("retry-after", "")).isdecimal():
                error._retry_after_seconds = min(int(seconds), _RETRY_AFTER_SECONDS_MAX)
            if isinstance(error, UnavailableError):
                raise error
        try:
            self._protocol.process_response(Response(head.status, "", Headers(head.headers)))
        except InvalidHandshake as cause:
            raise UpgradeRefused(f"{address.url} responded with {head.status}", head.status) from cause
        self._parse(self.connection.take_input())
        return head

    @property
    def has_unread(self) -> bool:
        """Whether `receive` would return or fail without reading."""
        return bool(self._messages) or self._protocol.state is not OPEN

    def send(self, message: bytes) -> None:
        """Does nothing once the server has closed the socket, which `receive` reports."""
        if self._protocol.state is OPEN:
            self._protocol.send_text(message)
            self._flush()

    def ping(self) -> None:
        self._protocol.send_ping(b"")
        self._flush()

    async def receive(self) -> bytes | None:
        """Returns None after a close with status 1000, and raises a network error after any other end."""
        while not self.has_unread:
            if not (data := await self._read()):
                raise EOFError
            self._parse(data)
        if self._messages:
            return self._messages.popleft()
        if (error := self._protocol.parser_exc) is not None:
            raise ValueError(f"invalid WebSocket frame: {error}") from error
        if (close := self._protocol.close_rcvd) is None or close.code != CloseCode.NORMAL_CLOSURE:
            raise EOFError
        return None

    async def _read(self) -> bytes:
        return await self.connection.read()

    def _parse(self, data: bytes) -> None:
        self.bytes_received += len(data)
        self._protocol.receive_data(data)
        for frame in self._protocol.events_received():
            if isinstance(frame, Frame) and frame.opcode in DATA_OPCODES:
                self._fragments += frame.data
                if frame.fin:
                    self._messages.append(self._fragments.take_bytes())
        self._flush()

    def _flush(self) -> None:
        for data in self._protocol.data_to_send():
            self.connection.write(data)
