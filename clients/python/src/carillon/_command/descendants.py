"""Kills the programs that a child has started, including those outside its process group, such as browsers."""

import contextlib
import logging
import os
import signal

logger = logging.getLogger("carillon")

# Its value is unique to a child, and identifies the descendants that have lost their parent.
MARKER_VARIABLE = "CARILLON_HANDLER_PROCESS"
# Only processes that fork faster than they are found outlast this.
_PASSES_MAX = 32
_LISTED_MAX = 20


def kill_descendants(marker: str, root: int, *, is_reaped: bool) -> None:
    """Kills `root`, the processes with the marker, and their children and sessions. Needs the `/proc` of Linux.

    Once `root` has been reaped, its ID may belong to another process.
    """
    # The IDs in the `/proc` of another PID namespace would refer to unrelated processes.
    if not _read("self", "stat").startswith(b"%d " % os.getpid()):
        return
    entry = f"{MARKER_VARIABLE}={marker}".encode()
    _, oldest_ticks = _stat(os.getpid())
    found: set[int] = set()
    owners: dict[int, set[int]] = {}
    with contextlib.suppress(OSError):
        for _pass in range(_PASSES_MAX):
            size = len(found)
            for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
                if pid in found or (pid in owners and not owners[pid] & found):
                    continue
                owners[pid], start_ticks = _stat(pid)
                if start_ticks < oldest_ticks:
                    continue
                is_owned = (pid == root and not is_reaped) or owners[pid] & found
                if is_owned or entry in _read(pid, "environ").split(b"\0"):
                    # A stopped process cannot fork, and keeps its ID and its children.
                    _signal(pid, signal.SIGSTOP)
                    found.add(pid)
            if len(found) == size:
                break
    detached = [label for pid in sorted(found) if (label := _label_if_detached(pid, root))]
    for pid in found:
        _signal(pid, signal.SIGKILL)
    # An earlier run may have left them on purpose.
    if detached:
        logger.warning(
            "killed the detached programs of process %d: %s%s. "
            "To let a program survive, start it with: env -u %s setsid --fork PROGRAM",
            root,
            ", ".join(detached[:_LISTED_MAX]),
            f" and {len(detached) - _LISTED_MAX} more" if len(detached) > _LISTED_MAX else "",
            MARKER_VARIABLE,
        )


def _label_if_detached(pid: int, group: int) -> str | None:
    """Returns the ID and name of a live process outside the group. Its arguments may contain secrets."""
    label, bracket, rest = _read(pid, "stat").decode(errors="replace").rpartition(")")
    fields = rest.split()
    return label + bracket if fields and fields[0] != "Z" and int(fields[2]) != group else None


def _stat(pid: int) -> tuple[set[int], int]:
    """Returns the IDs of its parent and session, and its start time."""
    fields = _read(pid, "stat").rpartition(b")")[2].split()
    return ({int(fields[1]), int(fields[3])}, int(fields[19])) if fields else (set(), -1)


def _read(pid: int | str, name: str) -> bytes:
    try:
        with open(f"/proc/{pid}/{name}", "rb") as file:
            return file.read()
    except OSError:
        return b""


def _signal(pid: int, number: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.kill(pid, number)
