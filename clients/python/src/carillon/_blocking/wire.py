"""A socket, with or without TLS, whose reads and writes end at a deadline."""

import contextlib
import os
import selectors
import socket
import ssl
import time
from collections.abc import Callable
from typing import Any

from .._deadline import has_passed, within
from .._http import CONNECT_SECONDS, STAGGER_SECONDS, Address

_READ_BYTES = 64 * 1024


def open_wire(address: Address, tls: ssl.SSLContext | None, deadline: float) -> Wire:
    candidates = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    deadline = min(deadline, time.monotonic() + CONNECT_SECONDS)
    with contextlib.ExitStack() as on_failure:
        raw = on_failure.enter_context(_connect_first(list(candidates), deadline))
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        wire = _TlsWire(raw, deadline, tls, address.host) if address.is_tls and tls else Wire(raw, deadline)
        on_failure.pop_all()
        return wire


def _connect_first(candidates: list[Any], deadline: float) -> socket.socket:
    """Races a host's IP addresses. With `socket.create_connection`, a silent address would use up the time."""
    error = OSError("the host has no IP address")
    opened: list[socket.socket] = []
    selector = selectors.DefaultSelector()
    try:
        while candidates or selector.get_map():
            if candidates:
                family, kind, protocol, _, target = candidates.pop(0)
                try:
                    opened.append(raw := socket.socket(family, kind, protocol))
                    raw.setblocking(False)
                    with contextlib.suppress(BlockingIOError):
                        raw.connect(target)
                except OSError as cause:
                    error = cause
                    continue
                selector.register(raw, selectors.EVENT_WRITE, raw)
            wait = min(STAGGER_SECONDS, within(deadline) / 2) if candidates else within(deadline)
            for key, _ in selector.select(wait):
                selector.unregister(raw := key.data)
                if not (code := raw.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)):
                    return opened.pop(opened.index(raw))
                error = OSError(code, os.strerror(code))
            if has_passed(deadline):
                raise TimeoutError
        raise error
    finally:
        selector.close()
        for raw in opened:
            raw.close()


class Wire:
    def __init__(self, raw: socket.socket, deadline: float) -> None:
        self.socket = raw
        self.deadline = deadline

    def recv(self) -> bytes:
        return self._in_time(self.socket.recv, _READ_BYTES)

    def sendall(self, data: bytes) -> None:
        self._in_time(self.socket.sendall, data)

    def _in_time[T](self, operation: Callable[[Any], T], argument: object) -> T:
        """After the deadline an operation still succeeds if it need not wait, as when this process has stalled."""
        self.socket.settimeout(within(self.deadline))
        try:
            return operation(argument)
        except BlockingIOError:
            raise TimeoutError from None


class _TlsWire(Wire):
    """Avoids `wrap_socket`, which fails if gevent has patched `ssl` since the context was created (`--preload`)."""

    def __init__(self, raw: socket.socket, deadline: float, context: ssl.SSLContext, host: str) -> None:
        super().__init__(raw, deadline)
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._session = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        self._complete(self._session.do_handshake)

    def recv(self) -> bytes:
        try:
            return self._complete(self._session.read, _READ_BYTES)
        except EOFError:
            return b""

    def sendall(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self._complete(self._session.write, rest) :]

    def _complete[T](self, operation: Callable[..., T], *arguments: object) -> T:
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                result = operation(*arguments)
                self._send_records()
                return result
            self._send_records()
            if not self._incoming.write(super().recv()):
                raise EOFError

    def _send_records(self) -> None:
        if self._outgoing.pending:
            super().sendall(self._outgoing.read())
