"""Sends requests to a cluster: prefers the leader, fails over to the next address, and retries."""

import asyncio
import contextlib
import logging
import math
import os
import random
import ssl
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Protocol
from urllib.parse import unquote

from ._codec import loads
from ._deadline import deadline_error, has_passed, timeout_until, within
from ._errors import CarillonError, UnavailableError
from ._http import NETWORK_ERRORS, Address, Connection, Head, error_from_response
from ._request_stream import RequestStream
from ._sequences import Sequences
from ._settings import Settings

logger = logging.getLogger("carillon")
# Leaves the sequence of the shared generator to the application, which may have seeded it.
jitter = random.SystemRandom()

RESPONSE_SECONDS = 10.0
IDLE_SECONDS = 30.0
IDLE_CONNECTIONS_MAX = 32
# After a longer pause the process may have been frozen, and have missed the end of its connections.
_REUSE_SECONDS = 10.0
_SEARCH_INTERVAL_SECONDS = 5.0
_SEARCH_SECONDS = 2.0
_FIRST_SEARCH_WAIT_SECONDS = 0.25
_RECONNECTIONS_MAX = 2


def backoff_seconds(failures: int, addresses: int, longest: float) -> float:
    """Tries each address once without a pause, and then backs off exponentially."""
    if failures < addresses:
        return 0
    return min(longest, 0.05 * 2.0 ** min(failures - addresses, 10)) * jitter.uniform(0.75, 1)


class Slots(Protocol):
    async def acquire(self, deadline: float) -> None: ...

    def release(self) -> None: ...


class Stream(Protocol):
    def count_request(self, deadline: float) -> None: ...

    def retire(self) -> None:
        """The current socket takes no more calls."""

    async def send(self, queue: str, key: str, body: bytes, timeout: float) -> tuple[Head, bytes] | None: ...


class BaseCluster(ABC):
    """Chooses servers and retries. A subclass does all I/O and waiting, on an event loop or by blocking."""

    _streams: Mapping[Address, Stream]

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._current = settings.addresses[0]
        # By the wall clock, which also advances while the machine is suspended.
        self._used_at = dict.fromkeys(settings.addresses, math.inf)
        self.sequences = Sequences()
        self.leader: Address | None = None
        """The current address, if the last search found the leader there."""
        self.failure_listeners: dict[Address, set[Callable[[], None]]] = {one: set() for one in settings.addresses}
        """Called when a request gets no response from the server."""

    @abstractmethod
    def slots(self, count: int) -> Slots: ...

    @abstractmethod
    async def sleep(self, seconds: float) -> None: ...

    @abstractmethod
    def search_leader(self) -> None: ...

    @abstractmethod
    async def pick(self, deadline: float = math.inf) -> Address: ...

    @abstractmethod
    async def _exchange(
        self,
        address: Address,
        method: str,
        path: str,
        body: bytes,
        headers: Mapping[str, str],
        timeout: float,
        deadline: float,
    ) -> tuple[Head, bytes]: ...

    @abstractmethod
    def _close_idle(self, address: Address) -> None: ...

    def suspect(self, address: Address) -> None:
        for listener in self.failure_listeners[address]:
            listener()

    def observe(self, head: Head) -> None:
        if head.headers.get("carillon-leader") == "false":
            self.search_leader()

    def on_failure(self, address: Address, cause: BaseException) -> CarillonError:
        """Moves on from `address` if another server might do better, and returns the error to report."""
        addresses = self.settings.addresses
        is_local = not isinstance(cause, CarillonError) or cause.status >= 500 or cause._is_from_proxy
        if not is_from_server(cause):
            self.suspect(address)
        if is_local and address == self._current:
            self._current, self.leader = addresses[(addresses.index(address) + 1) % len(addresses)], None
        if isinstance(cause, CarillonError):
            return cause
        # Connections go half-open together, and trying them one by one would fail a call for each.
        self._streams[address].retire()
        self._close_idle(address)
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
        check: Callable[[Any], None] | None = None,
        queue: str | None = None,
        deadline: float = math.inf,
    ) -> Any:
        """Retries with one idempotency key, for the client's retry period or while `keep_trying` returns true.

        `timeout` limits each try, and `deadline` all. `queue` marks an enqueue request, which a stream can carry.
        """
        headers = {} if method == "GET" else {"Idempotency-Key": request_id or os.urandom(16).hex()}
        count = len(self.settings.addresses)
        failures, retry_until, last_error = 0, math.inf, None
        while not has_passed(deadline):
            try:
                return await self.request_once(method, path, body, headers, timeout, check, queue, deadline)
            except UnavailableError as error:
                failures, last_error = failures + 1, error
                if has_passed(deadline):
                    break
                retry_until = min(retry_until, time.monotonic() + self.settings.retry_seconds)
                is_wanted = not has_passed(retry_until) if keep_trying is None else keep_trying(error)
                if not is_wanted or (error.code == "untrusted" and failures >= count):
                    raise
                if failures == count + 3:
                    logger.warning("%s; retrying", error)
            await self.sleep(within(deadline, backoff_seconds(failures, count, 0.5)))
        raise deadline_error(last_error)

    async def request_once(
        self,
        method: str,
        path: str,
        body: bytes,
        headers: Mapping[str, str],
        timeout: float,
        check: Callable[[Any], None] | None = None,
        queue: str | None = None,
        deadline: float = math.inf,
    ) -> Any:
        """`check` raises ValueError for a successful response that cannot be a server's."""
        address = await self.pick(deadline)
        if time.time() - self._used_at[address] > _REUSE_SECONDS:
            self._close_idle(address)
        timeout = within(deadline, timeout)
        headers = {**self.settings.headers, **({"Content-Type": "application/json"} if body else {}), **headers}
        try:
            stream = self._streams[address]
            reply = None if queue is None else await stream.send(queue, headers["Idempotency-Key"], body, timeout)
            head, data = reply or await self._exchange(address, method, path, body, headers, timeout, deadline)
            self._used_at[address] = time.time()
            if queue is not None and reply is None and head.status == 202:
                stream.count_request(deadline)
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

    async def _leader_status(self, address: Address, deadline: float = math.inf) -> int | None:
        headers = self.settings.headers
        try:
            head, _ = await self._exchange(address, "GET", "/v1/isleader", b"", headers, _SEARCH_SECONDS, deadline)
        except NETWORK_ERRORS:
            return None
        return head.status


class Cluster(BaseCluster):
    """Used only on the I/O loop."""

    _streams: Mapping[Address, RequestStream]

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self._idle: dict[Address, deque[Connection]] = {address: deque() for address in settings.addresses}
        self._searched_at = -math.inf
        self._probes: set[asyncio.Task[None]] = set()
        self._first_search: asyncio.Event | None = None
        self._streams = {address: RequestStream(address, settings) for address in settings.addresses}
        self.reconnections = asyncio.Semaphore(_RECONNECTIONS_MAX)
        """Limits how many idle workers reconnect at a time."""

    async def close(self) -> None:
        for stream in self._streams.values():
            await stream.close()
        for probe in self._probes:
            probe.cancel()
        for address in self._idle:
            self._close_idle(address)

    def _close_idle(self, address: Address) -> None:
        while self._idle[address]:
            self._idle[address].pop().close()

    def slots(self, count: int) -> Slots:
        return _LoopSlots(count)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def pick(self, deadline: float = math.inf) -> Address:
        if len(self.settings.addresses) > 1:
            if self._first_search is None:
                self._first_search = asyncio.Event()
                wait = min(_FIRST_SEARCH_WAIT_SECONDS, within(deadline) / 2)
                asyncio.get_running_loop().call_later(wait, self._first_search.set)
                self.search_leader()
            if not self._first_search.is_set():
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._first_search.wait(), timeout_until(deadline))
        return self._current

    async def _exchange(
        self,
        address: Address,
        method: str,
        path: str,
        body: bytes,
        headers: Mapping[str, str],
        timeout: float,
        deadline: float,
    ) -> tuple[Head, bytes]:
        idle = self._idle[address]
        while idle and not idle[-1].is_open:
            idle.pop().close()
        connection = idle.pop() if idle else await Connection.open(address, self.settings.tls, deadline)
        try:
            connection.close_after(within(deadline, timeout))
            connection.send(method, path, headers, body)
            head = await connection.read_head()
            data = await connection.read_body(head)
        except BaseException:
            connection.close()
            raise
        connection.close_after(IDLE_SECONDS)
        idle.append(connection)
        if not connection.is_kept_alive:
            idle.pop().close()
        elif len(idle) > IDLE_CONNECTIONS_MAX:
            idle.popleft().close()
        return head, data

    def search_leader(self) -> None:
        loop = asyncio.get_running_loop()
        if len(self.settings.addresses) == 1 or loop.time() < self._searched_at + _SEARCH_INTERVAL_SECONDS:
            return
        self._searched_at = loop.time()
        for address in self.settings.addresses:
            probe = loop.create_task(self._probe(address))
            self._probes.add(probe)
            probe.add_done_callback(self._probes.discard)

    async def responds(self, address: Address) -> bool:
        """Whether a plain request reaches the server."""
        return await self._leader_status(address) in (200, 404)

    async def _probe(self, address: Address) -> None:
        if await self._leader_status(address) == 200 and self._first_search is not None:
            self._current = self.leader = address
            self._first_search.set()


class _LoopSlots:
    def __init__(self, count: int) -> None:
        self._semaphore = asyncio.Semaphore(count)

    async def acquire(self, deadline: float) -> None:
        timeout = timeout_until(deadline) if self._semaphore.locked() else None
        try:
            await asyncio.wait_for(self._semaphore.acquire(), timeout)
        except TimeoutError:
            raise deadline_error() from None

    def release(self) -> None:
        self._semaphore.release()


def is_from_server(error: BaseException) -> bool:
    """Whether a failed exchange had a response from a Carillon server."""
    return isinstance(error, CarillonError) and not error._is_from_proxy


def _has_refused_runs(response: object) -> bool:
    return isinstance(response, dict) and bool(response.get("refused"))
