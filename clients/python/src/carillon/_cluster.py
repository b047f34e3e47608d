"""Sends requests to a cluster: prefers the leader, fails over to the next address, and retries."""

from __future__ import annotations

import asyncio
import logging
import math
import os
import random
import ssl
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

from ._codec import loads
from ._errors import CarillonError, UnavailableError
from ._http import NETWORK_ERRORS, Address, Connection, Head, error_from_response

logger = logging.getLogger("carillon")

RESPONSE_SECONDS = 10.0
_IDLE_SECONDS = 30.0
_IDLE_CONNECTIONS_MAX = 32
_SEARCH_INTERVAL_SECONDS = 5.0
_SEARCH_SECONDS = 2.0
_FIRST_SEARCH_WAIT_SECONDS = 0.25


@dataclass(frozen=True)
class Settings:
    addresses: Sequence[Address]
    headers: Mapping[str, str]
    tls: ssl.SSLContext | None
    retry_seconds: float


def backoff_seconds(failures: int, addresses: int, longest: float) -> float:
    """Tries each address once without a pause, and then backs off exponentially."""
    if failures < addresses:
        return 0
    return min(longest, 0.05 * 2.0 ** min(failures - addresses, 10)) * random.uniform(0.75, 1)


class Cluster:
    """Used only on the I/O loop."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._current = settings.addresses[0]
        self._idle: dict[Address, deque[Connection]] = {address: deque() for address in settings.addresses}
        self._searched_at = -math.inf
        self._probes: set[asyncio.Task[None]] = set()
        self._first_search: asyncio.Event | None = None

    def close(self) -> None:
        for probe in self._probes:
            probe.cancel()
        for idle in self._idle.values():
            while idle:
                idle.pop().close()

    async def pick(self) -> Address:
        if len(self.settings.addresses) > 1:
            if self._first_search is None:
                self._first_search = asyncio.Event()
                asyncio.get_running_loop().call_later(_FIRST_SEARCH_WAIT_SECONDS, self._first_search.set)
                self._search_leader()
            await self._first_search.wait()
        return self._current

    def observe(self, head: Head) -> None:
        if head.headers.get("carillon-leader") == "false" and len(self.settings.addresses) > 1:
            self._search_leader()

    def on_failure(self, address: Address, cause: BaseException) -> CarillonError:
        """Moves on from `address` if another server might do better, and returns the error to report."""
        addresses = self.settings.addresses
        is_local = not isinstance(cause, CarillonError) or cause.status >= 500 or cause._is_from_proxy
        if is_local and address == self._current:
            self._current = addresses[(addresses.index(address) + 1) % len(addresses)]
        if isinstance(cause, CarillonError):
            return cause
        if isinstance(cause, ssl.SSLCertVerificationError):
            advice = "for your own CA, pass ca_file or set SSL_CERT_FILE"
            error: CarillonError = UnavailableError(f"{address.url}: {cause.verify_message}; {advice}", "untrusted")
        else:
            text = "the connection was closed" if isinstance(cause, EOFError) else str(cause) or "timed out"
            error = UnavailableError(f"no response from {address.url}: {text}", "unreachable")
        error.__cause__ = cause
        return error

    async def request(
        self,
        method: str,
        path: str,
        body: bytes = b"",
        *,
        request_id: str | None = None,
        timeout: float = RESPONSE_SECONDS,
        keep_trying: Callable[[CarillonError], bool] | None = None,
    ) -> Any:
        """Retries with one idempotency key, for the client's retry period or while `keep_trying` returns true."""
        loop = asyncio.get_running_loop()
        headers = {} if method == "GET" else {"Idempotency-Key": request_id or os.urandom(16).hex()}
        count = len(self.settings.addresses)
        failures, deadline = 0, math.inf
        while True:
            try:
                return await self.request_once(method, path, body, headers, timeout)
            except UnavailableError as error:
                failures += 1
                deadline = min(deadline, loop.time() + self.settings.retry_seconds)
                is_wanted = loop.time() < deadline if keep_trying is None else keep_trying(error)
                if not is_wanted or (error.code == "untrusted" and failures >= count):
                    raise
                if failures == count + 3:
                    logger.warning("%s; retrying", error)
            await asyncio.sleep(backoff_seconds(failures, count, 0.5))

    async def request_once(
        self,
        method: str,
        path: str,
        body: bytes,
        headers: Mapping[str, str],
        timeout: float,
        check: Callable[[Any], None] | None = None,
    ) -> Any:
        """`check` raises ValueError for a successful response that cannot be a server's."""
        address = await self.pick()
        try:
            head, data = await self._exchange(address, method, path, body, headers, timeout)
            self.observe(head)
            if head.status >= 300:
                raise error_from_response(address, head, data)
            is_json = "json" in head.headers.get("content-type", "")
            value = loads(data) if is_json and data else data.decode(errors="replace")
            if check is not None:
                check(value)
        except (CarillonError, *NETWORK_ERRORS) as cause:
            error = self.on_failure(address, cause)
            raise error from error.__cause__
        # Refused runs are raised or retried instead.
        if method != "GET" and "carillon-warning" in head.headers and not _has_refused_runs(value):
            logger.warning("%s %s: %s", method, path, unquote(head.headers["carillon-warning"]))
        return value

    async def _exchange(
        self, address: Address, method: str, path: str, body: bytes, headers: Mapping[str, str], timeout: float
    ) -> tuple[Head, bytes]:
        idle = self._idle[address]
        while idle and not idle[-1].is_open:
            idle.pop().close()
        connection = idle.pop() if idle else await Connection.open(address, self.settings.tls)
        try:
            connection.close_after(timeout)
            content = {"Content-Type": "application/json"} if body else {}
            connection.send(method, path, {**self.settings.headers, **content, **headers}, body)
            head = await connection.read_head()
            data = await connection.read_body(head)
        except BaseException:
            connection.close()
            raise
        connection.close_after(_IDLE_SECONDS)
        idle.append(connection)
        if head.headers.get("connection", "").lower() == "close":
            idle.pop().close()
        elif len(idle) > _IDLE_CONNECTIONS_MAX:
            idle.popleft().close()
        return head, data

    def _search_leader(self) -> None:
        loop = asyncio.get_running_loop()
        if loop.time() < self._searched_at + _SEARCH_INTERVAL_SECONDS:
            return
        self._searched_at = loop.time()
        for address in self.settings.addresses:
            probe = loop.create_task(self._probe(address))
            self._probes.add(probe)
            probe.add_done_callback(self._probes.discard)

    async def _probe(self, address: Address) -> None:
        try:
            head, _ = await self._exchange(address, "GET", "/v1/isleader", b"", {}, _SEARCH_SECONDS)
        except NETWORK_ERRORS:
            return
        if head.status == 200 and self._first_search is not None:
            self._current = address
            self._first_search.set()


def _has_refused_runs(response: object) -> bool:
    return isinstance(response, dict) and bool(response.get("refused"))
