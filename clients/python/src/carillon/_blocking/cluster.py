"""A cluster's connections for blocking calls."""

import contextlib
import functools
import math
import threading
import time
from collections import deque
from collections.abc import Mapping

from .._cluster import IDLE_CONNECTIONS_MAX, IDLE_SECONDS, BaseCluster
from .._deadline import deadline_error, has_passed, timeout_until, within
from .._errors import closed_error
from .._http import NETWORK_ERRORS, Address, Head
from .._settings import Settings
from .connection import BlockingConnection
from .stream import BlockingStream

# A caller waits for the search, so it is short, and rare where the leader is out of reach.
_PROBE_SECONDS = 0.25
_SEARCH_INTERVAL_SECONDS = 5.0
_SEARCH_INTERVAL_SECONDS_MAX = 300.0


class BlockingCluster(BaseCluster):
    """Shared between threads."""

    _streams: Mapping[Address, BlockingStream]

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self._idle: dict[Address, deque[BlockingConnection]] = {one: deque() for one in settings.addresses}
        self._busy: set[BlockingConnection] = set()
        self._streams = {one: BlockingStream(settings, functools.partial(self._connect, one)) for one in self._idle}
        self._closed = threading.Event()
        self._needs_search = True
        self._next_search_at = -math.inf
        self._search_interval = _SEARCH_INTERVAL_SECONDS

    def close(self) -> None:
        """Requests on other threads fail. No enqueue may be in flight."""
        self._closed.set()
        for busy in self._busy.copy():
            busy.interrupt()
        for address, stream in self._streams.items():
            stream.close()
            self._close_idle(address)

    def _close_idle(self, address: Address) -> None:
        while connection := self._take_idle(address):
            connection.close()

    def slots(self, count: int) -> _Slots:
        return _Slots(count)

    async def sleep(self, seconds: float) -> None:
        self._closed.wait(seconds)

    def search_leader(self) -> None:
        self._needs_search = True

    async def pick(self, deadline: float = math.inf) -> Address:
        if self._needs_search and len(self.settings.addresses) > 1 and has_passed(self._next_search_at):
            self._needs_search, self._next_search_at = False, time.monotonic() + self._search_interval
            await self._search(within(deadline) / 2)
        return self._current

    async def _search(self, seconds: float) -> None:
        addresses = self.settings.addresses
        for address in addresses:
            deadline = time.monotonic() + min(_PROBE_SECONDS, seconds / len(addresses))
            status = await self._leader_status(address, deadline)
            if status == 200:
                self._current, self._search_interval = address, _SEARCH_INTERVAL_SECONDS
                return
        self._search_interval = min(2 * self._search_interval, _SEARCH_INTERVAL_SECONDS_MAX)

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
        self._check_open()
        connection = self._connect(address, deadline)
        try:
            self._busy.add(connection)
            self._check_open()
            connection.set_timeout(within(deadline, timeout))
            connection.send(method, path, headers, body)
            head = await connection.read_head()
            response = head, await connection.read_body(head)
        except BaseException as error:
            connection.close()
            if isinstance(error, NETWORK_ERRORS):
                self._check_open()
            raise
        finally:
            self._busy.discard(connection)
        if len(self._idle[address]) < IDLE_CONNECTIONS_MAX:
            self._idle[address].append(connection)
        else:
            connection.close()
        return response

    def _connect(self, address: Address, deadline: float) -> BlockingConnection:
        return self._take_idle(address) or BlockingConnection(address, self.settings.tls, deadline)

    def _take_idle(self, address: Address) -> BlockingConnection | None:
        with contextlib.suppress(IndexError):
            while True:
                connection = self._idle[address].pop()
                if not has_passed(connection.used_at + IDLE_SECONDS) and connection.is_reusable:
                    return connection
                connection.close()
        return None

    def _check_open(self) -> None:
        if self._closed.is_set():
            raise closed_error()


class _Slots:
    """First come, first served. With a semaphore, a thread that polls in a loop would keep its slot for ever."""

    def __init__(self, count: int) -> None:
        self._free = count
        self._waiting: deque[threading.Event] = deque()
        self._lock = threading.RLock()

    async def acquire(self, deadline: float) -> None:
        with self._lock:
            if self._free:
                self._free -= 1
                return
            self._waiting.append(granted := threading.Event())
        try:
            if not granted.wait(timeout_until(deadline)):
                raise deadline_error()
        except BaseException:
            with self._lock:
                if granted.is_set():
                    self.release()
                else:
                    self._waiting.remove(granted)
            raise

    def release(self) -> None:
        with self._lock:
            if self._waiting:
                self._waiting.popleft().set()
            else:
                self._free += 1
