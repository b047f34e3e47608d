"""Carries the enqueue requests for one server over a WebSocket while they are frequent."""

import asyncio
import math
import time
from typing import NamedTuple

from ._codec import dumps, loads
from ._errors import CarillonError
from ._http import NETWORK_ERRORS, Address, Connection, Head
from ._settings import Settings
from ._websocket import FALLBACK_SECONDS, UpgradeRefused, WebSocket

# A stream opens after this many requests, each within the gap of the one before.
_STREAK_LENGTH = 3
_STREAK_GAP_SECONDS = 5.0
OPEN_SECONDS = 5.0
RETRY_SECONDS = 5.0
_IDLE_SECONDS = 10.0
# Further calls and larger ones use plain requests.
_CALLS_MAX = 256
BODY_BYTES_MAX = 300_000
# Silence is counted in ticks, so that a stall of this process does not look like a silent server.
_TICK_SECONDS = 0.25
_PING_TICKS, _SILENT_TICKS = 2, 6


class _Call(NamedTuple):
    deadline: float
    reply: asyncio.Future[tuple[Head, bytes] | None]


class RequestStream:
    """Used only on the I/O loop, so a forked child has its own. No call waits for the socket to open."""

    def __init__(self, address: Address, settings: Settings) -> None:
        self._address = address
        self._settings = settings
        self._usage = StreamUsage()
        self._task: asyncio.Task[None] | None = None
        self._socket: WebSocket[Connection] | None = None
        self._last_id = 0
        self._calls: dict[int, _Call] = {}

    def count_request(self, deadline: float) -> None:
        """Records a successful plain enqueue request."""
        if self._task is None and self._usage.count_request():
            self._task = asyncio.create_task(self._run())

    async def send(self, queue: str, key: str, body: bytes, timeout: float) -> tuple[Head, bytes] | None:
        """Returns None if the call was not executed, and needs a plain request."""
        if self._socket is None or self._usage.is_idle or len(self._calls) >= _CALLS_MAX or len(body) > BODY_BYTES_MAX:
            return None
        self._last_id += 1
        self._usage.count_call()
        self._socket.send(format_call(self._last_id, queue, key, body))
        call = _Call(time.monotonic() + timeout, asyncio.get_running_loop().create_future())
        self._calls[self._last_id] = call
        return await call.reply

    def retire(self) -> None:
        self._usage.expire()

    async def close(self) -> None:
        """No call may be in flight."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _run(self) -> None:
        pause, connection = RETRY_SECONDS, None
        error: Exception | None = None
        try:
            connection = await Connection.open(self._address, self._settings.tls)
            connection.close_after(OPEN_SECONDS)
            socket = WebSocket(connection, "/v1/stream", self._settings.headers)
            await socket.open()
            connection.clear_timeout()
            self._socket, pause = socket, 0
            self._tick(socket, 0, 0)
            while (message := await socket.receive()) is not None:
                self._deliver(message)
        except UpgradeRefused as refusal:
            if refusal.status != 401:
                pause = FALLBACK_SECONDS
        except (CarillonError, *NETWORK_ERRORS) as cause:
            error = cause
        finally:
            if connection is not None:
                connection.close()
            self._reset(pause, error)

    def _reset(self, pause: float, error: Exception | None) -> None:
        self._task, self._socket = None, None
        self._usage.reset(pause)
        for reply in (call.reply for call in self._calls.values() if not call.reply.done()):
            if error is None:
                # The server has answered every call that it started.
                reply.set_result(None)
            else:
                reply.set_exception(error)
        self._calls.clear()

    def _deliver(self, message: bytes) -> None:
        call_id, head, body = parse_reply(message)
        call = self._calls.pop(call_id, None)
        if call is not None and not call.reply.done():
            call.reply.set_result((head, body))

    def _tick(self, socket: WebSocket[Connection], received: int, silent_ticks: int) -> None:
        """Closes the socket once it is idle, a call has timed out, or its server is silent and there are others."""
        if socket is not self._socket:
            return
        is_silent = self._calls and socket.bytes_received == received and len(self._settings.addresses) > 1
        silent_ticks = silent_ticks + 1 if is_silent else 0
        is_overdue = any(time.monotonic() > call.deadline for call in self._calls.values())
        if is_overdue or silent_ticks >= _SILENT_TICKS or (self._usage.is_idle and not self._calls):
            socket.connection.close(TimeoutError())
        elif silent_ticks == _PING_TICKS:
            socket.ping()
        asyncio.get_running_loop().call_later(_TICK_SECONDS, self._tick, socket, socket.bytes_received, silent_ticks)


class StreamUsage:
    """Decides when a stream is worth opening and keeping."""

    def __init__(self) -> None:
        self._streak = 0
        # By the wall clock, which also advances while the machine is suspended.
        self._used_at = -math.inf
        self._reopen_at = -math.inf

    def count_request(self) -> bool:
        """Records a plain request, and returns whether to open a stream."""
        self._streak = self._streak + 1 if time.time() - self._used_at <= _STREAK_GAP_SECONDS else 1
        self._used_at = time.time()
        return self._streak >= _STREAK_LENGTH and time.monotonic() >= self._reopen_at

    def count_call(self) -> None:
        self._used_at = time.time()

    def expire(self) -> None:
        self._used_at = -math.inf

    @property
    def is_idle(self) -> bool:
        return time.time() - self._used_at > _IDLE_SECONDS

    def reset(self, pause: float) -> None:
        self._streak, self._reopen_at = 0, time.monotonic() + pause


def format_call(call_id: int, queue: str, key: str, body: bytes) -> bytes:
    return b"%b\n%b" % (dumps({"id": call_id, "operation": "enqueue", "name": queue, "key": key}), body)


def parse_reply(message: bytes) -> tuple[int, Head, bytes]:
    line, _, body = message.partition(b"\n")
    header = loads(line)
    try:
        headers = {name.lower(): value for name, value in header["headers"].items()}
        return int(header["id"]), Head(int(header["status"]), {"content-type": "application/json", **headers}), body
    except (AttributeError, KeyError, TypeError) as cause:
        raise ValueError("something other than a Carillon server responded") from cause
