"""A minimal HTTP/1.1 client, whose parser the blocking client and the I/O loop share."""

import asyncio
import math
import re
import ssl
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

from ._codec import loads
from ._deadline import within
from ._errors import CarillonError, error_from_problem

CONNECT_SECONDS = 3.0
STAGGER_SECONDS = 0.25
"""How long one IP address of a host is tried alone, as in RFC 8305."""
_BODY_BYTES_MAX = 256 * 1024 * 1024
_HEAD_BYTES_MAX = _READ_BYTES = 256 * 1024
_INTERIM_RESPONSES_MAX = 100

NETWORK_ERRORS = (OSError, EOFError, ValueError)
"""ValueError stands for a response that is too large, or is not valid HTTP, JSON or WebSocket framing."""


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
        self._input = bytearray()
        self._method = ""
        self._will_close = False

    @abstractmethod
    def write(self, data: bytes) -> None: ...

    @abstractmethod
    async def read(self) -> bytes:
        """Returns no bytes at the end of the input."""

    @property
    def is_kept_alive(self) -> bool:
        """Whether another request may follow the response that was just read."""
        return not (self._will_close or self._input)

    def take_input(self) -> bytes:
        """Returns what has been read but not parsed, such as the frames after a 101 response."""
        return self._input.take_bytes()

    def send(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> None:
        framing = [f"Content-Length: {len(body)}"] if body or method != "GET" else []
        lines = [f"{method} {self.address.prefix}{path} HTTP/1.1", f"Host: {self.address.authority}", *framing]
        lines += [f"{name}: {value}" for name, value in headers.items() if name != "Host"]
        self._method = method
        self.write("\r\n".join([*lines, "", ""]).encode() + body)

    async def read_head(self) -> Head:
        for _ in range(_INTERIM_RESPONSES_MAX):
            first, *lines = (await self._read_until(b"\r\n\r\n")).decode("latin-1").split("\r\n")
            status = int(first.partition(" ")[2][:3])
            if status >= 200 or status == 101:
                fields = (line.partition(":") for line in lines)
                headers = {name.lower(): value.strip() for name, _, value in fields}
                self._will_close = first.startswith("HTTP/1.0") or "close" in headers.get("connection", "").lower()
                return Head(status, headers)
        raise ValueError("too many interim responses")

    async def read_body(self, head: Head) -> bytes:
        body = bytearray()
        async for part in self._read_parts(head):
            body += part
            _check_size(len(body))
        return body.take_bytes()

    async def _read_parts(self, head: Head) -> AsyncIterator[bytes]:
        if head.status == 101:
            raise ValueError("unexpected status 101")
        if head.status in (204, 304) or self._method == "HEAD":
            return
        if "chunked" in head.headers.get("transfer-encoding", "").lower():
            while size := int((await self._read_until(b"\r\n")).partition(b";")[0], 16):
                yield (await self._read_exactly(_check_size(size) + 2))[:-2]
            while await self._read_until(b"\r\n"):
                pass
        elif "content-length" in head.headers:
            yield await self._read_exactly(_check_size(int(head.headers["content-length"])))
        else:
            self._will_close = True
            yield self.take_input()
            while part := await self.read():
                yield part

    async def _read_until(self, separator: bytes) -> bytes:
        """Consumes the separator, but does not return it."""
        while (end := self._input.find(separator)) < 0:
            if len(self._input) > _HEAD_BYTES_MAX:
                raise ValueError(f"the response headers exceed {_HEAD_BYTES_MAX} bytes")
            await self._read_more()
        return self._input.take_bytes(end + len(separator))[:end]

    async def _read_exactly(self, size: int) -> bytes:
        while len(self._input) < size:
            await self._read_more()
        return self._input.take_bytes(size)

    async def _read_more(self) -> None:
        if not (data := await self.read()):
            raise EOFError
        self._input += data


def _check_size(size: int) -> int:
    if not 0 <= size <= _BODY_BYTES_MAX:
        raise ValueError(f"the response size is not between 0 and {_BODY_BYTES_MAX} bytes")
    return size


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
