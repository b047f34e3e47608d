"""A minimal HTTP/1.1 client. The standard library has none for asyncio."""

import asyncio
import math
import re
import ssl
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from http.client import HTTPException
from urllib.parse import urlsplit

from ._codec import loads
from ._deadline import within
from ._errors import CarillonError, error_from_problem

CONNECT_SECONDS = 3.0
STAGGER_SECONDS = 0.25
"""How long one IP address of a host is tried alone, as in RFC 8305."""
_BODY_BYTES_MAX = 256 * 1024 * 1024
READ_BYTES = 256 * 1024

NETWORK_ERRORS = (OSError, EOFError, ValueError, HTTPException, asyncio.LimitOverrunError)
"""ValueError stands for a response that is not valid HTTP or JSON."""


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


class Connection:
    """One socket. It is only ever aborted: a TLS shutdown in a forked child would end the parent's session."""

    def __init__(self, address: Address, transport: asyncio.Transport, reader: asyncio.StreamReader) -> None:
        self.address = address
        self._transport = transport
        self._reader = reader
        self._timer: asyncio.TimerHandle | None = None

    @staticmethod
    async def open(address: Address, tls: ssl.SSLContext | None, deadline: float = math.inf) -> Connection:
        reader = asyncio.StreamReader(limit=READ_BYTES)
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

    def send(self, method: str, path: str, headers: Mapping[str, str], body: bytes | None) -> None:
        framing = [] if body is None else [f"Content-Length: {len(body)}"]
        lines = [f"{method} {self.address.prefix}{path} HTTP/1.1", f"Host: {self.address.authority}", *framing]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        self._transport.write("\r\n".join([*lines, "", ""]).encode() + (body or b""))

    def write(self, data: bytes) -> None:
        if self.is_open:
            self._transport.write(data)

    async def read_exactly(self, size: int) -> bytes:
        return await self._reader.readexactly(size)

    async def read_head(self) -> Head:
        while True:
            first, *lines = (await self._reader.readuntil(b"\r\n\r\n"))[:-4].decode("latin-1").split("\r\n")
            status = int(first.partition(" ")[2][:3])
            if status >= 200 or status == 101:
                fields = (line.partition(":") for line in lines)
                return Head(status, {name.lower(): value.strip() for name, _, value in fields})

    async def read_body(self, head: Head) -> bytes:
        body = bytearray()
        async for part in self._read_parts(head):
            body += part
            check_size(len(body))
        return bytes(body)

    async def _read_parts(self, head: Head) -> AsyncIterator[bytes]:
        reader = self._reader
        if head.status in (204, 304):
            return
        if "chunked" in head.headers.get("transfer-encoding", "").lower():
            while size := int((await reader.readuntil(b"\r\n")).partition(b";")[0], 16):
                yield (await reader.readexactly(check_size(size) + 2))[:-2]
            while await reader.readuntil(b"\r\n") != b"\r\n":
                pass
        elif "content-length" in head.headers:
            yield await reader.readexactly(check_size(int(head.headers["content-length"])))
        else:
            while part := await reader.read(READ_BYTES):
                yield part


def check_size(size: int) -> int:
    if size > _BODY_BYTES_MAX:
        raise ValueError(f"the response exceeds {_BODY_BYTES_MAX} bytes")
    return size
