"""The worker command. The parent holds the lease and runs no handler; each child runs one attempt at a time.

Session ──► pool ──► process ══ JSON lines on a socket pair ══ child ──► handler
"""

import argparse
import asyncio
import contextlib
import os
import re
import sys
from collections.abc import Mapping, Sequence
from concurrent import futures
from typing import Any

from .._loop import io_loop
from .._options import to_seconds
from .._queue_handler import QueueHandler
from .._session import Session
from .._spec import SLOTS_MAX, WorkerSpec, types_of
from .._sync import Worker
from .crashes import CrashReporter
from .log_level import parse_log_level, set_log_level
from .pool import ProcessPool
from .signals import ShutdownSignals, SlotSignals
from .target import UsageError, load_handlers, load_start_hook

__all__ = ["UsageError", "add_worker_arguments", "run_worker"]


def run_worker(target: str, options: Mapping[str, Any], arguments: Sequence[Any] = ()) -> None:
    """Blocks the main thread until a shutdown. `arguments` are JSON values for a target that is a function."""
    if os.name != "posix":
        raise UsageError("the worker command does not support Windows: use client.work")
    slots = options["processes"]
    if slots > SLOTS_MAX:
        raise UsageError(f"--processes can be at most {SLOTS_MAX}")
    # Until the worker runs, there is nothing to wait for. Process 1 of a container would ignore the signal.
    signals = ShutdownSignals(options["shutdown_timeout"])
    with contextlib.suppress(KeyboardInterrupt), contextlib.closing(asyncio.new_event_loop()) as loop:
        handlers = load_handlers(target, arguments, loop)
        set_log_level(log_level := options["log_level"])
        startup = {"target": target, "arguments": list(arguments), "queues": list(handlers), "log_level": log_level}
        if options["on_start"] is not None:
            load_start_hook(options["on_start"])
            startup["on_start"] = options["on_start"]
        crashes = None if options["on_crash"] is None else CrashReporter(options["on_crash"])
        pool = ProcessPool(startup, slots, options["max_runs"], options["max_memory"], crashes)
        spec = WorkerSpec(handlers, slots, dict(options["tag"]), options["name"], launcher=pool)
        served = asyncio.run_coroutine_threadsafe(pool.serve(), io_loop())
        try:
            pool.ready.result()
            worker = Worker(next(iter(handlers.values())).queue._client, spec)
            slot_signals = SlotSignals(worker)
            signals.direct_to(worker)
            pool.failed.add_done_callback(lambda _: worker.stop(options["shutdown_timeout"]))
            print(f"carillon: worker started (queues: {', '.join(handlers)}; processes: {slots})", file=sys.stderr)
            # Wakes regularly, because a signal that another thread receives does not interrupt the wait.
            while futures.wait([worker._handle.ended], timeout=0.25).not_done:
                slot_signals.apply()
                _search_types(handlers, worker)
            worker.wait()
        finally:
            io_loop().call_soon_threadsafe(pool.close)
            served.result()
            if crashes is not None:
                crashes.close()
            signals.direct_to(None)
        if pool.failed.done():
            pool.failed.result()


def _search_types(handlers: Mapping[str, QueueHandler], worker: Worker) -> None:
    before = types_of(handlers)
    for handler in handlers.values():
        handler._search_types()
    if (types := types_of(handlers)) != before:
        assert isinstance(worker._handle, Session)
        worker._handle.set_types(types)


def add_worker_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--processes", type=_count, default=1, metavar="N", help="concurrent attempts, one per process (default: 1)")
    add("--max-runs", type=_count, metavar="N", help="replace a process after this many attempts")
    add(
        "--max-memory",
        type=_size,
        metavar="SIZE",
        help="replace a process whose resident memory exceeds this after an attempt, such as 512MB",
    )
    add(
        "--shutdown-timeout",
        type=_seconds,
        default="25s",
        metavar="DURATION",
        help="how long attempts may continue after SIGTERM or SIGINT (default: 25s)",
    )
    add("--on-start", metavar="MODULE:NAME", help="a function to call in each process before its first attempt")
    add("--on-crash", metavar="MODULE:NAME", help="a function to call when a handler's process crashes or is killed")
    add(
        "--log-level",
        type=parse_log_level,
        metavar="LEVEL",
        help="the root logger's level in every process: debug, info, warning, error or critical (default: unchanged)",
    )
    add("--name", default="python", help="the worker's display name (default: python)")
    add(
        "--tag", type=_tag, action="append", default=[], metavar="KEY=VALUE", help="a tag for jobs to match; repeatable"
    )


def _count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive integer")
    return int(text)


def _size(text: str) -> int:
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?) ?([kmg])i?b?", text.lower())
    if match is None or float(match[1]) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a size such as 512MB or 2GB")
    return int(float(match[1]) * {"k": 2**10, "m": 2**20, "g": 2**30}[match[2]])


def _seconds(text: str) -> float:
    if re.fullmatch(r"[0-9.]+M", text):
        raise argparse.ArgumentTypeError(f"{text!r} could mean minutes or months: write {text.lower()} for minutes")
    try:
        return to_seconds(int(text) if text.isdecimal() else text.lower())
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _tag(text: str) -> tuple[str, str]:
    key, separator, value = text.partition("=")
    if not key or not separator:
        raise argparse.ArgumentTypeError(f"{text!r} is not a tag such as region=eu")
    return key, value
