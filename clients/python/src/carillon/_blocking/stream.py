"""Carries frequent enqueue requests for one server over a WebSocket, one at a time."""

import threading
from collections.abc import Callable

from .._errors import UnavailableError
from .._http import NETWORK_ERRORS, Head
from .._request_stream import BODY_BYTES_MAX, OPEN_SECONDS, RETRY_SECONDS, StreamUsage, format_call, parse_reply
from .._settings import Settings
from .._websocket import FALLBACK_SECONDS, UpgradeRefused, WebSocket
from .connection import BlockingConnection

_PING_AFTER_SECONDS = 0.5
_PONG_SECONDS = 1.0


class BlockingStream:
    """No call waits for the handshake, or for another thread's call. A server closes a stream that is left idle."""

    def __init__(self, settings: Settings, connect: Callable[[float], BlockingConnection]) -> None:
        self._settings = settings
        self._connect = connect
        self._usage = StreamUsage()
        self._lock = threading.Lock()
        self._socket: _Socket | None = None
        self._last_id = 0

    def count_request(self, deadline: float) -> None:
        """Records a successful plain enqueue request, and may upgrade its connection."""
        if not self._lock.acquire(blocking=False):
            return
        try:
            if self._socket is None and self._usage.count_request():
                self._socket = _Socket(self._connect(deadline), self._settings)
        except NETWORK_ERRORS:
            self.close(RETRY_SECONDS)
        finally:
            self._lock.release()

    async def send(self, queue: str, key: str, body: bytes, timeout: float) -> tuple[Head, bytes] | None:
        """Returns None if the call was not executed, and needs a plain request."""
        if len(body) > BODY_BYTES_MAX or not self._lock.acquire(blocking=False):
            return None
        try:
            socket = self._socket
            if socket is None or not await self._is_ready(socket):
                return None
            self._last_id += 1
            self._usage.count_call()
            socket.connection.set_timeout(timeout)
            socket.send(format_call(self._last_id, queue, key, body))
            while (message := await socket.receive()) is not None:
                call_id, head, data = parse_reply(message)
                if call_id == self._last_id:
                    return head, data
            # The server has answered every call that it started.
            self.close()
            return None
        except BaseException:
            self.close()
            raise
        finally:
            self._lock.release()

    def retire(self) -> None:
        self._usage.expire()

    def close(self, pause: float = 0) -> None:
        socket, self._socket = self._socket, None
        if socket is not None:
            socket.connection.close()
        self._usage.reset(pause)

    async def _is_ready(self, socket: _Socket) -> bool:
        has_input = socket.has_unread or socket.connection.has_input(0)
        if has_input and not socket.is_open:
            await self._finish_handshake(socket)
        elif has_input:
            self.close()
        if self._socket is not None and self._usage.is_idle:
            self.close()
        return self._socket is not None and socket.is_open

    async def _finish_handshake(self, socket: _Socket) -> None:
        try:
            socket.connection.set_timeout(0)
            await socket.open()
            socket.is_open = True
        except UpgradeRefused as refusal:
            self.close(RETRY_SECONDS if refusal.status == 401 else FALLBACK_SECONDS)
        except (UnavailableError, *NETWORK_ERRORS):
            self.close(RETRY_SECONDS)


class _Socket(WebSocket[BlockingConnection]):
    """Gives up early on a silent server, if there are others."""

    def __init__(self, connection: BlockingConnection, settings: Settings) -> None:
        connection.set_timeout(OPEN_SECONDS)
        super().__init__(connection, "/v1/stream", settings.headers)
        self.is_open = False
        self._can_fail_over = len(settings.addresses) > 1

    async def _read(self) -> bytes:
        if self._can_fail_over and not self.connection.has_input(_PING_AFTER_SECONDS):
            self.ping()
            if not self.connection.has_input(_PONG_SECONDS):
                raise TimeoutError
        return await self.connection.read()
