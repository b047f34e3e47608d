"""Exchanges a worker's lines with one server, over one WebSocket. Everything here runs on the I/O loop."""

import asyncio
import math
from collections.abc import Callable, Mapping
from typing import Any

from ._cluster import Cluster
from ._codec import loads
from ._errors import error_from_problem
from ._http import Address, Connection
from ._state import LINE_BYTES_MAX, WorkerState
from ._websocket import WebSocket

HEARTBEAT_SECONDS = 0.7
IDLE_HEARTBEAT_SECONDS = 5.0
ANSWER_SECONDS = 3.5
"""How long a server may stay silent after it was sent a line."""
_ADMISSION_SECONDS = 30.0
"""The same for the first line of a worker without attempts, because servers admit those at a bounded rate."""
_BUSY_TASKS = 20
"""A worker that gets more tasks in a second moves to the leader."""


class WorkerStream:
    def __init__(self, cluster: Cluster, address: Address, state: WorkerState) -> None:
        self._cluster = cluster
        self._address = address
        self._state = state
        self._loop = asyncio.get_running_loop()
        # None while no line may be sent.
        self._socket: WebSocket[Connection] | None = None
        self._heartbeat: asyncio.TimerHandle | None = None
        self._sent_at = -math.inf
        self._is_suspect = False
        self._tasks, self._counted_at = 0, -math.inf
        self.has_answer = False

    async def run(self, open_seconds: float, apply: Callable[[Mapping[str, Any]], bool]) -> None:
        """Returns if the next stream can be opened at once, which includes that `apply` has returned false."""
        cluster, state = self._cluster, self._state
        connection = await Connection.open(self._address, cluster.settings.tls)
        try:
            connection.close_after(open_seconds)
            socket = WebSocket(connection, "/v1/work/stream", cluster.settings.headers)
            cluster.observe(await socket.open())
            cluster.failure_listeners[self._address].add(self._suspect)
            if state.is_idle and not state.is_leaving:
                connection.close_after(_ADMISSION_SECONDS)
            self._socket, self._sent_at = socket, self._loop.time()
            socket.send(state.first_line(self._sent_at))
            self.flush()
            await self._read_answers(socket, apply)
        finally:
            cluster.failure_listeners[self._address].discard(self._suspect)
            if self._heartbeat is not None:
                self._heartbeat.cancel()
            self._socket = None
            connection.close()

    def flush(self) -> None:
        """Sends the worker's updates, or a heartbeat if one is due."""
        now, socket = self._loop.time(), self._socket
        if socket is None:
            return
        while self._state.has_updates or self._state.has_new_place or now >= self._heartbeat_at:
            socket.connection.close_within(ANSWER_SECONDS)
            if not socket.connection.is_open or socket.connection.unsent_bytes >= LINE_BYTES_MAX:
                self._flush_at(now + HEARTBEAT_SECONDS)
                return
            self._sent_at, self._is_suspect = now, False
            socket.send(self._state.next_line(now))
        self._flush_at(self._heartbeat_at)

    def end(self) -> None:
        """Asks the server to end the stream after its last answers. The worker then opens another."""
        if self._socket is not None:
            socket, self._socket = self._socket, None
            socket.send(b"")
            socket.connection.close_within(ANSWER_SECONDS)

    @property
    def _heartbeat_at(self) -> float:
        if self._state.is_idle and not self.has_answer:
            return math.inf
        is_relaxed = self._state.is_idle and not self._is_suspect
        return self._sent_at + (IDLE_HEARTBEAT_SECONDS if is_relaxed else HEARTBEAT_SECONDS)

    def _flush_at(self, when: float) -> None:
        """Keeps an earlier timer, which then sets the next one."""
        if when < (math.inf if self._heartbeat is None else self._heartbeat.when()):
            if self._heartbeat is not None:
                self._heartbeat.cancel()
            self._heartbeat = self._loop.call_at(when, self._on_timer)

    def _on_timer(self) -> None:
        self._heartbeat = None
        self.flush()

    def _suspect(self) -> None:
        if not self._is_suspect:
            self._is_suspect = True
            self.flush()

    async def _read_answers(self, socket: WebSocket[Connection], apply: Callable[[Mapping[str, Any]], bool]) -> None:
        while (line := await socket.receive()) is not None:
            answer = loads(line)
            if isinstance(answer, dict) and "problem" in answer:
                raise error_from_problem(answer["problem"])
            check_answer(answer)
            self.has_answer = True
            if not apply(answer) or self._state.has_left:
                return
            if self._socket is None:
                continue
            socket.connection.clear_timeout()
            self.flush()
            if self._should_move(len(answer.get("start", ()))):
                self.end()
        if not self.has_answer:
            raise EOFError

    def _should_move(self, tasks: int) -> bool:
        now = self._loop.time()
        if now >= self._counted_at + 1:
            self._tasks, self._counted_at = 0, now
        self._tasks += tasks
        if self._tasks <= _BUSY_TASKS:
            return False
        self._cluster.search_leader()
        return self._cluster.leader not in (None, self._address)


def check_answer(answer: object) -> None:
    if not isinstance(answer, dict) or "place" not in answer:
        raise ValueError("something other than a Carillon server responded")
