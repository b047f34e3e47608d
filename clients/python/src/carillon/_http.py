"""HTTP/1.1 connections. `h11` does no I/O, so the blocking client and the I/O loop share the exchange."""

import asyncio
import math
import re
import ssl
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

import h11

from ._codec import loads
from ._deadline import within
from ._errors import CarillonError, error_from_problem

CONNECT_SECONDS = 3.0
STAGGER_SECONDS = 0.25
"""How long one IP address of a host is tried alone, as in RFC 8305."""
_BODY_BYTES_MAX = 256 * 1024 * 1024
_HEAD_BYTES_MAX = _READ_BYTES = 256 * 1024
_INTERIM_RESPONSES_MAX = 100

NETWORK_ERRORS = (OSError, EOFError, ValueError, h11.ProtocolError)
"""ValueError stands for a response that is too large, or is not valid JSON or a valid WebSocket frame."""


@dataclass(frozen=True)
class Address:
    url: str
    host: str
    port: int
    authority: str
    prefix: str
    is_tls: bool

    @staticmethod
    def parse(url: str) -> Address:
        parts = urlsplit(url)
        if parts.username is not None:
            raise ValueError("a server address cannot contain credentials: pass a token instead")
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"{url!r} is not a server address such as http://host:8080")
        is_tls = parts.scheme == "https"
        prefix = re.sub(r"(/v1)?/*$", "", parts.path, count=1)
        return Address(url, parts.hostname, parts.port or (443 if is_tls else 80), parts.netloc, prefix, is_tls)


@dataclass(frozen=True)
class Head:
    status: int
    headers: Mapping[str, str]


def error_from_response(address: Address, head: Head, body: bytes) -> CarillonError:
    try:
        problem = loads(body)
    except ValueError:
        problem = None
    if isinstance(problem, dict) and isinstance(problem.get("code"), str) and "detail" in problem:
        return error_from_problem(problem, head.status)
    detail = f"{address.url} responded with {head.status}, and not as a Carillon server does"
    error = error_from_problem({"detail": detail}, head.status)
    error._is_from_proxy = True
    return error


class BaseConnection(ABC):
    """One request at a time. A subclass reads and writes the bytes, and enforces timeouts."""

    def __init__(self, address: Address) -> None:
        self.address = address
        self._http = h11.Connection(h11.CLIENT, _HEAD_BYTES_MAX)

    @abstractmethod
    def write(self, data: bytes) -> None: ...

    @abstractmethod
    async def read(self) -> bytes:
        """Returns no bytes at the end of the input."""

    @property
    def is_kept_alive(self) -> bool:
        return self._http.our_state is h11.IDLE and not self._http.trailing_data[0]

    @property
    def upgraded_input(self) -> bytes:
        """What has been read beyond the head of a 101 response."""
        return self._http.trailing_data[0]

    def send(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> None:
        headers = {**headers, "Host": self.address.authority}
        fields = [(name.encode(), value.encode()) for name, value in headers.items()]
        if body or method != "GET":
            fields.append((b"Content-Length", b"%d" % len(body)))
        request = h11.Request(method=method, target=(self.address.prefix + path).encode(), headers=fields)
        send = self._http.send
        self.write(send(request) + (send(h11.Data(body)) if body else b"") + send(h11.EndOfMessage()))

    async def read_head(self) -> Head:
        for _ in range(_INTERIM_RESPONSES_MAX):
            event = await self._next_event()
            assert isinstance(event, h11.Response | h11.InformationalResponse)
            if event.status_code >= 200 or event.status_code == 101:
                return Head(
                    event.status_code, {name.decode(): value.decode("latin-1") for name, value in event.headers}
                )
        raise ValueError("too many interim responses")

    async def read_body(self) -> bytes:
        body = bytearray()
        while isinstance(event := await self._next_event(), h11.Data):
            body += event.data
            if len(body) > _BODY_BYTES_MAX:
                raise ValueError(f"the response exceeds {_BODY_BYTES_MAX} bytes")
        if self._http.our_state is self._http.their_state is h11.DONE:
            self._http.start_next_cycle()
        return bytes(body)

    async def _next_event(self) -> object:
        data = None
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                self._http.receive_data(data := await self.read())
        except h11.RemoteProtocolError as cause:
            if data == b"":
                raise EOFError from cause
            raise
        return event


class Connection(BaseConnection):
    """One socket. It is only ever aborted: a TLS shutdown in a forked child would end the parent's session."""

    def __init__(self, address: Address, transport: asyncio.Transport, reader: asyncio.StreamReader) -> None:
        super().__init__(address)
        self._transport = transport
        self._reader = reader
        self._timer: asyncio.TimerHandle | None = None

    @staticmethod
    async def open(address: Address, tls: ssl.SSLContext | None, deadline: float = math.inf) -> Connection:
        reader = asyncio.StreamReader(limit=_READ_BYTES)
        connecting = asyncio.get_running_loop().create_connection(
            lambda: asyncio.StreamReaderProtocol(reader),
            address.host,
            address.port,
            ssl=tls if address.is_tls else None,
            happy_eyeballs_delay=STAGGER_SECONDS,
        )
        transport, _ = await asyncio.wait_for(connecting, within(deadline, CONNECT_SECONDS))
        return Connection(address, transport, reader)

    @property
    def is_open(self) -> bool:
        return not (self._transport.is_closing() or self._reader.at_eof())

    @property
    def unsent_bytes(self) -> int:
        return self._transport.get_write_buffer_size() if self.is_open else 0

    def close(self, error: Exception | None = None) -> None:
        """Pending and later reads raise `error`."""
        self.clear_timeout()
        if error is not None:
            self._reader.set_exception(error)
        if not self._transport.is_closing():
            self._transport.abort()

    def close_after(self, seconds: float) -> None:
        """Sets or replaces the timeout."""
        self.clear_timeout()
        error = TimeoutError(f"no response within {seconds:.3g} s")
        self._timer = asyncio.get_running_loop().call_later(seconds, self.close, error)

    def close_within(self, seconds: float) -> None:
        """Like `close_after`, but never postpones the timeout."""
        if self._timer is None or self._timer.when() > asyncio.get_running_loop().time() + seconds:
            self.close_after(seconds)

    def clear_timeout(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def write(self, data: bytes) -> None:
        if not self._transport.is_closing():
            self._transport.write(data)

    async def read(self) -> bytes:
        return await self._reader.read(_READ_BYTES)
