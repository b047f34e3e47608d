"""The worker protocol as a state machine, without I/O or a clock. Streaming and polling both use it.

It starts each execution at most once, and resends output and ends until a server acknowledges them.
"""

import math
from collections import OrderedDict, deque
from collections.abc import Container, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ._codec import dumps
from ._context import DROPPED_OUTPUT_MARK, Progress, append_output
from ._handler import End

LINE_BYTES_MAX = 700_000
# Heartbeats queue behind earlier lines, so updates wait while this much is unacknowledged.
WINDOW_BYTES = 2_000_000
# Servers also limit the number of JSON values in a request.
_LINE_VALUES_MAX = 90_000
# Room for the fixed fields and, per attempt, for its ID and progress.
_ENVELOPE_BYTES = 60_000
_PROGRESS_BYTES = 1_300
_ESCAPED_CHARACTER_BYTES = 6
_REMEMBERED_MAX = 10_000
# A smaller result is not what exceeds a proxy's body limit.
_OMITTED_BYTES_MIN = 1_000


@dataclass(eq=False)
class _Attempt:
    execution: str
    is_leased: bool
    """It is retried elsewhere if this worker is lost, so it must stop when its lease expires."""
    lease_seconds: float
    output: str = ""
    progress: Progress | None = None
    end: bytes | None = None
    result_bytes: int = 0
    is_end_sent: bool = False
    interruption: str | None = None
    """Why this worker has cancelled it. If it then fails, it is handed back."""


class _Line(NamedTuple):
    seq: int
    sent_at: float
    total_bytes: int
    updates: list[tuple[_Attempt, str, Progress | None]]


@dataclass
class Effects:
    start: list[Mapping[str, Any]] = field(default_factory=list)
    stop: list[str] = field(default_factory=list)
    is_stale: bool = False
    """Tasks arrived after their lease had expired. A new stream delivers them again."""


class WorkerState:
    def __init__(self, identity: Mapping[str, Any]) -> None:
        self._identity = dict(identity)
        self._has_new_slots = False
        self._attempts: dict[str, _Attempt] = {}
        self._pending: dict[str, _Attempt] = {}
        self._started: OrderedDict[str, None] = OrderedDict()
        self._place: str | None = None
        self._sent_place: str | None = None
        self._lines: deque[_Line] = deque()
        self._leaving_seq = math.inf
        self._acknowledged_seq = 0
        self._sent_bytes = 0
        self._acknowledged_bytes = 0
        self._renewed_at = -math.inf
        self._valid_until = -math.inf
        # A poll with several ends was too large, so they are sent one by one to find the cause.
        self._is_isolating = False
        self.seq = 0
        self.is_leaving = False

    @property
    def is_idle(self) -> bool:
        return not self._attempts

    @property
    def is_running(self) -> bool:
        return any(attempt.end is None for attempt in self._attempts.values())

    @property
    def has_updates(self) -> bool:
        is_leaving_unsent = self.is_leaving and self._leaving_seq == math.inf
        return (bool(self._pending) and not self._is_window_full) or is_leaving_unsent or self._has_new_slots

    @property
    def has_new_place(self) -> bool:
        """The server waits for the worker to repeat it, before it requeues attempts that never arrived."""
        return self._place != self._sent_place

    @property
    def _is_window_full(self) -> bool:
        return self._sent_bytes - self._acknowledged_bytes >= WINDOW_BYTES

    @property
    def has_left(self) -> bool:
        """A server knows that the worker is leaving, and has acknowledged all of its attempts."""
        return self.is_idle and self._acknowledged_seq >= self._leaving_seq

    def set_slots(self, slots: int) -> None:
        self._has_new_slots |= slots != self._identity["slots"]
        self._identity["slots"] = slots

    def set_types(self, types: Mapping[str, list[str]]) -> None:
        """Only a first line can carry them."""
        self._identity["types"] = types

    def report(self, execution: str, output: str, progress: Progress | None) -> bool:
        """Returns whether output has been dropped."""
        attempt = self._attempts.get(execution)
        if attempt is not None and attempt.end is None and (output or progress):
            attempt.output = append_output(attempt.output, output)
            attempt.progress = progress or attempt.progress
            self._pending[execution] = attempt
            return attempt.output.startswith(DROPPED_OUTPUT_MARK) or DROPPED_OUTPUT_MARK in output
        return False

    def finish(self, execution: str, end: End) -> None:
        attempt = self._attempts.get(execution)
        if attempt is None or attempt.end is not None:
            return
        if end.is_unstarted and self.is_leaving:
            end = _hand_back("unstarted")
        elif attempt.interruption and end.error is not None and end.snooze is None and end.retry is None:
            end = _hand_back(attempt.interruption)
        fields = {
            "ended": True,
            "error": end.error,
            "retry": end.retry,
            "exact": end.is_exact or None,
            "snooze": end.snooze,
            "hand_back": end.hand_back,
            "result_omitted": end.omission is not None or None,
            "omission": end.omission,
        }
        attempt.end = dumps({name: value for name, value in fields.items() if value is not None})[1:-1]
        if end.result is not None:
            attempt.end += b',"result":' + end.result
            attempt.result_bytes = len(end.result)
        self._pending[execution] = attempt

    def isolate_result(self, why: str) -> bool:
        """Handles a poll that was refused as too large. Returns true if the next one will be smaller."""
        ended = [attempt for attempt in self._attempts.values() if attempt.is_end_sent]
        if len(ended) > 1:
            self._is_isolating = True
            return True
        if not ended or ended[0].result_bytes < _OMITTED_BYTES_MIN:
            return False
        attempt = ended[0]
        attempt.output = append_output(attempt.output, f"carillon: the result is left out: {why}\n")
        attempt.end = dumps({"ended": True, "result_omitted": True, "omission": why})[1:-1]
        attempt.result_bytes = 0
        self._pending[attempt.execution] = attempt
        return True

    def hand_back_running(self, *, when_ended: bool = False, unsaved: Container[str] = ()) -> list[str]:
        """Returns the executions to stop. The caller must `finish` those in `unsaved` with any failure."""
        running = [attempt for attempt in self._attempts.values() if attempt.end is None]
        for attempt in running:
            attempt.interruption = attempt.interruption or "shutdown"
            if not when_ended and attempt.execution not in unsaved:
                self.finish(attempt.execution, _hand_back("shutdown"))
        return [attempt.execution for attempt in running]

    def first_line(self, now: float, wait: str | None = None) -> bytes:
        """Opens a stream or, with `wait`, is a whole poll. It repeats everything that is unacknowledged."""
        while self._lines:
            for attempt, output, progress in self._lines.pop().updates:
                attempt.output = append_output(output, attempt.output)
                attempt.progress = attempt.progress or progress
        self._leaving_seq, self._acknowledged_bytes = math.inf, self._sent_bytes
        for attempt in self._attempts.values():
            attempt.is_end_sent = False
        self._pending = {
            execution: attempt
            for execution, attempt in self._attempts.items()
            if attempt.output or attempt.progress or attempt.end
        }
        listed = {execution: dumps({"execution": execution}) for execution in self._attempts}
        listed.update(self._take_updates(now, sum(len(run) + 1 for run in listed.values())))
        mode = {"seq": self.seq} if wait is None else {"wait": "0s" if self._pending else wait}
        return self._encode({**self._identity, "place": self._place, **mode}, listed)

    def next_line(self, now: float) -> bytes:
        runs = self._take_updates(now, 0)
        place = {"place": self._place} if self.has_new_place else {}
        slots = {"slots": self._identity["slots"]} if self._has_new_slots else {}
        return self._encode({"seq": self.seq, **place, **slots}, runs)

    def _encode(self, fields: dict[str, Any], runs: Mapping[str, bytes]) -> bytes:
        self._sent_place, self._has_new_slots = self._place, False
        if self.is_leaving:
            fields["leaving"] = True
            self._leaving_seq = min(self._leaving_seq, self.seq)
        return b'%b,"runs":[%b]}\n' % (dumps(fields)[:-1], b",".join(runs.values()))

    def _take_updates(self, now: float, used_bytes: int) -> dict[str, bytes]:
        """Starts a line, and takes what fits into it. An end follows all output of its attempt."""
        self.seq += 1
        updates = []
        room, values = LINE_BYTES_MAX - _ENVELOPE_BYTES - used_bytes, _LINE_VALUES_MAX
        runs: dict[str, bytes] = {}
        for execution, attempt in [] if self._is_window_full else list(self._pending.items()):
            if room < 2 * _PROGRESS_BYTES:
                break
            output = attempt.output[: (room - _PROGRESS_BYTES) // _ESCAPED_CHARACTER_BYTES]
            fields: dict[str, Any] = {"execution": execution}
            if output:
                fields["output"] = output
            if attempt.progress is not None:
                fields["progress"] = attempt.progress._asdict()
            updates.append((attempt, output, attempt.progress))
            attempt.output, attempt.progress = attempt.output[len(output) :], None
            run = dumps(fields)
            if attempt.end is not None and not attempt.output:
                end_values = sum(map(attempt.end.count, (b",", b"[", b"{"))) + 6
                # A result beyond these limits goes alone. Only a server that accepts it allows one so large.
                is_alone = not runs and not output
                if is_alone or (len(run) + len(attempt.end) < room and end_values <= values):
                    run = b"%b,%b}" % (run[:-1], attempt.end)
                    values -= end_values
                    attempt.is_end_sent = True
            # Output that is left over goes last, so that a noisy attempt cannot starve the others.
            del self._pending[execution]
            if attempt.output or (attempt.end is not None and not attempt.is_end_sent):
                self._pending[execution] = attempt
            if len(fields) > 1 or attempt.is_end_sent:
                runs[execution] = run
                room -= len(run) + 1
            if self._is_isolating and attempt.is_end_sent:
                break
        self._is_isolating = self._is_isolating and bool(self._pending)
        self._sent_bytes += sum(map(len, runs.values()))
        self._lines.append(_Line(self.seq, now, self._sent_bytes, updates))
        return runs

    def receive(self, response: Mapping[str, Any], now: float) -> Effects:
        """Applies a response line. A poll's response has no `seq`, and refers to the latest line."""
        self._acknowledged_seq = response.get("seq", self.seq)
        while len(self._lines) > 1 and self._lines[1].seq <= self._acknowledged_seq:
            self._lines.popleft()
        valid_until = -math.inf
        if self._lines and self._lines[0].seq == self._acknowledged_seq:
            # The line stays for its time, because later responses can refer to it too.
            _, sent_at, self._acknowledged_bytes, updates = self._lines[0]
            updates.clear()
            if response["valid_ms"] > 0:
                valid_until = sent_at + response["valid_ms"] / 1000
                self._renewed_at = max(self._renewed_at, sent_at)
                self._valid_until = max(self._valid_until, valid_until)
        self._place = response["place"]
        for execution in response.get("done", ()):
            self._attempts.pop(execution, None)
            self._pending.pop(execution, None)
        effects = Effects(stop=list(response.get("stop", ())))
        for task in response.get("start", ()):
            execution = task["execution"]
            if execution in self._started or execution in self._attempts:
                continue
            if self.is_leaving:
                self._add(task)
                self.finish(execution, _hand_back("unstarted"))
            elif now < valid_until:
                self._add(task)
                effects.start.append(task)
            else:
                effects.is_stale = True
        return effects

    def _add(self, task: Mapping[str, Any]) -> None:
        execution = task["execution"]
        self._attempts[execution] = _Attempt(execution, task["again"], (task["lease_ms"] or 0) / 1000)
        self._started[execution] = None
        if len(self._started) > _REMEMBERED_MAX:
            self._started.popitem(last=False)

    def expire_leases(self, now: float) -> list[str]:
        """Returns the executions to stop, because the cluster may now retry them elsewhere."""
        if now < self._valid_until:
            return []
        expired = [
            attempt
            for attempt in self._attempts.values()
            if attempt.is_leased and attempt.end is None and attempt.interruption is None
            if now >= self._renewed_at + attempt.lease_seconds
        ]
        for attempt in expired:
            attempt.interruption = "lease-expired"
        return [attempt.execution for attempt in expired]


def _hand_back(why: str) -> End:
    return End(error=f"its worker handed it back: {why}", hand_back=why)
