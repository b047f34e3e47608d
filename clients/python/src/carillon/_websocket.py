"""The client's side of a WebSocket (RFC 6455), with text messages only and no extensions."""

import base64
import hashlib
import os
import struct
from collections.abc import Mapping
from typing import Protocol

from ._errors import UnavailableError
from ._http import Connection, Head, error_from_response

FALLBACK_SECONDS = 300.0
"""How long to use plain requests after an upgrade was refused."""

_CONTINUATION, _TEXT, _CLOSE, _PING, _PONG = 0x0, 0x1, 0x8, 0x9, 0xA
_FINAL = _MASKED = 0x80
_NORMAL_CLOSURE = struct.pack("!H", 1000)
_CONTROL_BYTES_MAX = 125
_MESSAGE_BYTES_MAX = 16 * 1024 * 1024
_RETRY_AFTER_SECONDS_MAX = 60


class UpgradeRefused(Exception):
    """Plain requests may work, but a proxy carries no WebSocket."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


class ByteStream(Protocol):
    async def read_exactly(self, size: int) -> bytes: ...

    def write(self, data: bytes) -> None: ...


class Framing:
    """The messages of an upgraded connection."""

    def __init__(self, stream: ByteStream) -> None:
        self._stream = stream
        self.frames_received = 0

    def send(self, message: bytes) -> None:
        self._write(_TEXT, message)

    def ping(self) -> None:
        self._write(_PING, b"")

    async def receive(self) -> bytes | None:
        """Returns None after a close with status 1000, and raises a network error after any other end."""
        message, expected = bytearray(), _TEXT
        while True:
            first, payload = await self._read_frame(_MESSAGE_BYTES_MAX - len(message))
            self.frames_received += 1
            if first == _FINAL | expected:
                return bytes(message) + payload
            if first == expected:
                message += payload
                expected = _CONTINUATION
            elif first == _FINAL | _PING:
                self._write(_PONG, payload)
            elif first == _FINAL | _CLOSE:
                self._write(_CLOSE, payload[:2])
                if payload[:2] == _NORMAL_CLOSURE:
                    return None
                raise EOFError
            elif first != _FINAL | _PONG:
                raise ValueError("invalid WebSocket frame")

    async def _read_frame(self, bytes_max: int) -> tuple[int, bytes]:
        """Returns a frame's first byte, which has its flags and opcode, and its payload."""
        read = self._stream.read_exactly
        first, size = await read(2)
        if size & _MASKED or (first & _CLOSE and size > _CONTROL_BYTES_MAX):
            raise ValueError("invalid WebSocket frame")
        if size >= 126:
            size = int.from_bytes(await read(2 if size == 126 else 8), "big")
        if size > bytes_max:
            raise ValueError(f"a message exceeds {_MESSAGE_BYTES_MAX} bytes")
        return first, await read(size)

    def _write(self, opcode: int, payload: bytes) -> None:
        size, mask = len(payload), os.urandom(4)
        if size < 126:
            head = struct.pack("!BB", _FINAL | opcode, _MASKED | size)
        elif size < 1 << 16:
            head = struct.pack("!BBH", _FINAL | opcode, _MASKED | 126, size)
        else:
            head = struct.pack("!BBQ", _FINAL | opcode, _MASKED | 127, size)
        # One operation on large integers is far faster than a loop over bytes.
        masked = int.from_bytes(payload, "little") ^ int.from_bytes((mask * (size // 4 + 1))[:size], "little")
        self._stream.write(head + mask + masked.to_bytes(size, "little"))


class WebSocket(Framing):
    """The caller owns the connection: it sets its timeouts and closes it."""

    def __init__(self, connection: Connection, head: Head) -> None:
        super().__init__(connection)
        self.connection = connection
        self.head = head

    @staticmethod
    async def upgrade(connection: Connection, path: str, headers: Mapping[str, str]) -> WebSocket:
        """Raises `UpgradeRefused`, or for a temporary failure `UnavailableError` or a network error."""
        handshake = upgrade_headers()
        connection.send("GET", path, {**headers, **handshake}, None)
        head = await connection.read_head()
        if is_accepted(handshake, head):
            return WebSocket(connection, head)
        if is_temporary(head):
            error = error_from_response(connection.address, head, await connection.read_body(head))
            if (seconds := head.headers.get("retry-after", "")).isdecimal():
                error._retry_after_seconds = min(int(seconds), _RETRY_AFTER_SECONDS_MAX)
            if isinstance(error, UnavailableError):
                raise error
        raise UpgradeRefused(f"{connection.address.url} responded with {head.status}", head.status)


def upgrade_headers() -> dict[str, str]:
    key = base64.b64encode(os.urandom(16)).decode()
    return {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key}


def is_accepted(handshake: Mapping[str, str], head: Head) -> bool:
    return head.status == 101 and head.headers.get("sec-websocket-accept") == accept_key(handshake["Sec-WebSocket-Key"])


def is_temporary(refusal: Head) -> bool:
    return refusal.status in (408, 429) or (refusal.status >= 500 and refusal.status != 501)


def accept_key(key: str) -> str:
    digest = hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode(), usedforsecurity=False).digest()
    return base64.b64encode(digest).decode()
