"""A child of the worker command. Handlers run on its main thread, while another thread listens to the parent.

The parent sends `start`, `cancel`, `confirmed` and `exit`. The child sends `ready`, `update`, `save`, `confirm` and
`end`.
"""

import asyncio
import contextlib
import contextvars
import faulthandler
import fcntl
import io
import itertools
import json
import os
import resource
import signal
import socket
import sys
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from types import TracebackType
from typing import Any

from .._backend import settle
from .._context import Context, Progress, append_output, attempt_ended_error
from .._errors import CarillonError, UnavailableError
from .._handler import End
from .._launchers import Launcher, TaskLauncher, ThreadLauncher
from .log_level import set_log_level
from .target import call_start_hook, load_handlers


def main(startup: Mapping[str, Any]) -> None:
    _die_with_parent(startup["lifeline"])
    _ignore_shutdown_signals()
    faulthandler.enable()
    _write_tracebacks_whole()
    parent = _Parent(socket.socket(fileno=startup["channel"]), startup["reports_memory"])
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    handlers = load_handlers(startup["target"], startup["arguments"], loop)
    set_log_level(startup["log_level"])
    if missing := [queue for queue in startup["queues"] if queue not in handlers]:
        sys.stderr.write(f"carillon: {startup['target']} no longer has a handler for {', '.join(missing)}\n")
        sys.exit(1)
    if "on_start" in startup:
        call_start_hook(startup["on_start"], loop)
    variables = contextvars.copy_context()
    if any(handler.is_async for handler in handlers.values()):
        parent.listen(TaskLauncher(handlers, variables, loop), lambda: loop.call_soon_threadsafe(loop.stop))
        loop.run_forever()
    else:
        launcher = ThreadLauncher(handlers, variables)
        serve = launcher.lend_thread()
        parent.listen(launcher, launcher.close)
        serve()
    loop.close()


def _write_tracebacks_whole() -> None:
    """All children share an unbuffered standard error, and a broken deployment fails them together."""
    previous_hook = sys.excepthook

    def hook(kind: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
        with contextlib.redirect_stderr(io.StringIO()) as text:
            previous_hook(kind, error, traceback)
        sys.stderr.write(text.getvalue())

    sys.excepthook = hook


def _die_with_parent(lifeline: int) -> None:
    """Has Linux kill this process group when the parent's end of a pipe closes, even if a handler holds the GIL."""
    os.set_inheritable(lifeline, False)
    if sys.platform == "linux":
        fcntl.fcntl(lifeline, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)


def _ignore_shutdown_signals() -> None:
    """systemd signals every process, but the parent decides. A handler's subprocesses would inherit `SIG_IGN`."""
    pid = os.getpid()

    def on_signal(number: int, _frame: object) -> None:
        if os.getpid() != pid:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    signal.signal(signal.SIGINT, on_signal)
    signal.signal(signal.SIGTERM, on_signal)


class _Parent:
    def __init__(self, channel: socket.socket, reports_memory: bool) -> None:
        channel.set_inheritable(False)
        self._channel = channel
        self._reports_memory = reports_memory
        self._lock = threading.RLock()
        self._pid = os.getpid()
        self._confirmations: dict[int, Future[None]] = {}
        self._numbers = itertools.count()

    def listen(self, launcher: Launcher, stop: Callable[[], object]) -> None:
        threading.Thread(target=self._listen, args=(launcher, stop), name="carillon-parent", daemon=True).start()

    def _listen(self, launcher: Launcher, stop: Callable[[], object]) -> None:
        try:
            self.send("ready")
            for line in self._channel.makefile("rb"):
                match json.loads(line):
                    case ["start", task]:
                        context = _ForwardingContext(task, self)
                        launcher.start(context, self._on_end)
                    case ["cancel", reason, is_handed_back]:
                        context._is_handed_back = is_handed_back
                        launcher.cancel(context, reason)
                    case ["confirmed", number]:
                        settle(self._confirmations.pop(number))
                    case ["confirmed", number, is_unavailable, *details]:
                        kind = UnavailableError if is_unavailable else CarillonError
                        settle(self._confirmations.pop(number), error=kind(*details))
                    case ["exit"]:
                        stop()
        finally:
            # The parent is gone.
            os.killpg(self._pid, signal.SIGKILL)

    def _on_end(self, _context: Context, end: End) -> None:
        if os.getpid() != self._pid:
            # The handler has forked, and this is the copy.
            os._exit(end.error is not None)
        result = None if end.result is None else end.result.decode()
        resident_bytes = _resident_bytes() if self._reports_memory else 0
        self.send("end", result, {**vars(end), "result": None, "exception": None}, resident_bytes)

    def confirm(self, execution: str) -> Future[None]:
        if os.getpid() != self._pid:
            raise attempt_ended_error()
        number = next(self._numbers)
        future = self._confirmations[number] = Future()
        self.send("confirm", execution, number)
        return future

    def send(self, *message: object) -> None:
        if os.getpid() == self._pid:
            with self._lock:
                self._channel.sendall(json.dumps(message).encode() + b"\n")


class _ForwardingContext(Context):
    """Buffers nothing, so that the last lines before a crash or a kill arrive."""

    def __init__(self, task: Mapping[str, Any], parent: _Parent) -> None:
        super().__init__(task, open_saver=lambda _: _ForwardingSaver(task["execution"], parent))
        self._parent = parent

    def _update(self, output: str, progress: Progress | None) -> None:
        self._parent.send("update", self.execution_id, append_output("", output), progress)


class _ForwardingSaver:
    """The parent coalesces the checkpoints, so that the last one survives a crash of this process."""

    def __init__(self, execution: str, parent: _Parent) -> None:
        self._execution = execution
        self._parent = parent

    def save(self, data: bytes) -> None:
        self._parent.send("save", self._execution, data.decode())

    def confirm(self) -> Future[None]:
        return self._parent.confirm(self._execution)


def _resident_bytes() -> int:
    try:
        with open("/proc/self/statm", "rb") as file:
            return int(file.read().split()[1]) * resource.getpagesize()
    except OSError:
        # Other systems report only the peak.
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
