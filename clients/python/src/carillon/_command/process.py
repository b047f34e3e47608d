"""The parent's handle for one child process. Everything here runs on the I/O loop."""

import asyncio
import contextlib
import json
import math
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from typing import Any

from .channel import Channel
from .descendants import MARKER_VARIABLE, kill_descendants

# A fresh interpreter, because a fork would share the application's connections and inherit the locks of its threads.
_BOOTSTRAP = (
    "import json, sys; startup = json.loads(sys.argv[1]); sys.path[:], sys.argv[:] = startup['path'], startup['argv']; "
    "from carillon._command.child import main; main(startup)"
)
_LAST_LINES_SECONDS = 1.0


class Process:
    """Leads a process group, so that the subprocesses of a handler die with it."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._exited: asyncio.Future[int] = self._loop.create_future()
        self._kill_timer: asyncio.TimerHandle | None = None
        self._marker = os.urandom(16).hex()
        self._is_exit_requested = False
        self.pid = 0
        self.was_killed = False

    async def run(self, startup: Mapping[str, Any], receive: Callable[[list[Any]], None]) -> str:
        """Returns how the process ended, once it is dead and its messages are delivered."""
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self.cancel_kill)
            try:
                channel = self._spawn(startup, cleanup)
            except (OSError, RuntimeError) as error:
                return f"could not be created: {error}"
            # The channel ends when the process is exiting, or a handler has broken it.
            self._channel = Channel(receive, lambda: self.kill_within(_LAST_LINES_SECONDS))
            await self._loop.create_connection(lambda: self._channel, sock=channel)
            cleanup.callback(self._channel.close)
            status = await self._exited
            # After an orderly exit, a program that is still detached is meant to continue.
            if not self.was_killed and not (self._is_exit_requested and status == 0):
                kill_descendants(self._marker, self.pid, is_reaped=True)
            self._kill_group()
            # A descendant that has left the group can hold the channel open.
            await asyncio.wait([self._channel.ended], timeout=_LAST_LINES_SECONDS)
        if status >= 0:
            return f"exited with status {status}"
        return f"was killed by {next((one.name for one in signal.Signals if one == -status), f'signal {-status}')}"

    def _spawn(self, startup: Mapping[str, Any], cleanup: contextlib.ExitStack) -> socket.socket:
        channel, child_channel = socket.socketpair()
        cleanup.enter_context(channel)
        with child_channel:
            lifeline, held = os.pipe()
            cleanup.callback(os.close, held)
            files = {"channel": child_channel.fileno(), "lifeline": lifeline}
            argument = json.dumps({**startup, **files, "path": list(map(str, sys.path)), "argv": sys.argv})
            try:
                process = subprocess.Popen(
                    [sys.executable, "-u", "-c", _BOOTSTRAP, argument],
                    env={**os.environ, MARKER_VARIABLE: self._marker},
                    stdin=subprocess.DEVNULL,
                    pass_fds=list(files.values()),
                    start_new_session=True,
                )
            finally:
                os.close(lifeline)
        self.pid = process.pid
        threading.Thread(target=self._wait, args=(process,), name=f"carillon-wait-{self.pid}", daemon=True).start()
        return channel

    def _wait(self, process: subprocess.Popen[bytes]) -> None:
        self._loop.call_soon_threadsafe(self._exited.set_result, process.wait())

    def send(self, *message: object) -> None:
        self._channel.send(*message)

    def request_exit(self) -> None:
        self._is_exit_requested = True
        self.send("exit")

    @property
    def has_exited(self) -> bool:
        return self._exited.done()

    def kill_within(self, seconds: float) -> None:
        """Keeps an earlier deadline."""
        if self._loop.time() + seconds < (math.inf if self._kill_timer is None else self._kill_timer.when()):
            self.cancel_kill()
            self._kill_timer = self._loop.call_later(seconds, self._kill)

    def cancel_kill(self) -> None:
        if self._kill_timer is not None:
            self._kill_timer.cancel()
            self._kill_timer = None

    def _kill(self) -> None:
        if not self.has_exited:
            self.was_killed = True
            kill_descendants(self._marker, self.pid, is_reaped=False)
            self._kill_group()

    def _kill_group(self) -> None:
        assert self.pid > 0, "0 would be the parent's own group"
        # macOS denies the permission if only zombies are left.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, signal.SIGKILL)
