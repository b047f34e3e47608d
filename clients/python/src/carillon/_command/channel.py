"""The parent's end of the socket to a child, which sends one JSON message per line."""

import asyncio
import json
from collections.abc import Callable
from typing import Any

# More than the largest result or output takes when escaped.
_LINE_BYTES_MAX = 16 * 1024 * 1024
_READ_BYTES = 64 * 1024


class Channel(asyncio.BufferedProtocol):
    """Reuses one buffer, because an asyncio stream maps and unmaps 256 KiB for each read."""

    def __init__(self, receive: Callable[[list[Any]], None], on_end: Callable[[], None]) -> None:
        self._receive = receive
        self._on_end = on_end
        self._buffer = memoryview(bytearray(_READ_BYTES))
        self._pending = bytearray()
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def connection_made(self, transport: Any) -> None:
        self._transport: asyncio.Transport = transport

    def send(self, *message: object) -> None:
        self._transport.write(json.dumps(message).encode() + b"\n")

    def close(self) -> None:
        self.ended.cancel()
        self._transport.abort()

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._pending += self._buffer[:nbytes]
        try:
            if self._pending.find(b"\n", -nbytes) >= 0:
                *lines, self._pending = self._pending.split(b"\n")
                for line in lines:
                    self._receive(json.loads(line))
            if len(self._pending) > _LINE_BYTES_MAX:
                raise ValueError("the line is too long")
        except ValueError:
            # A handler has written to the socket.
            self._transport.pause_reading()
            self._end()

    def eof_received(self) -> bool:
        self._end()
        return True

    def connection_lost(self, exc: Exception | None) -> None:
        self._end()

    def _end(self) -> None:
        if not self.ended.done():
            self.ended.set_result(None)
            self._on_end()
