"""An application that uses the Python library, and prints which parts of its global state have changed."""

import asyncio
import builtins
import gc
import http.client
import json
import logging
import multiprocessing
import os
import random
import signal
import socket
import ssl
import sys
import threading
import time
import warnings


def snapshot() -> dict[str, object]:
    modules = (asyncio, builtins, http.client, json, logging, os, signal, socket, ssl, sys, threading, time)
    state: dict[str, object] = {
        f"{module.__name__}.{name}": value
        for module in modules
        for name, value in vars(module).items()
        if callable(value)
    }
    root = logging.getLogger()
    return state | {
        "streams": (sys.stdin, sys.stdout, sys.stderr),
        "signals": [signal.getsignal(number) for number in signal.valid_signals()],
        "logging": (root.level, root.handlers[:], root.filters[:], root.manager.disable, logging.getLoggerClass()),
        "environment": (dict(os.environ), os.getcwd(), sys.path[:], sys.meta_path[:]),
        "event loop policy": getattr(asyncio.events, "_event_loop_policy", None),
        "random": random.getstate(),
        "socket timeout": socket.getdefaulttimeout(),
        "warnings": warnings.filters[:],
        "start method": multiprocessing.get_start_method(allow_none=True),
        "interpreter": (gc.isenabled(), gc.get_threshold(), sys.getswitchinterval(), sys.getrecursionlimit()),
    }


def double(number: int) -> int:
    return 2 * number


def main() -> None:
    # The application's own loop exists first.
    loop = asyncio.new_event_loop()
    before = snapshot()

    import carillon
    import carillon.testing
    from carillon._cluster import backoff_seconds
    from carillon._session import idle_backoff_seconds

    async def use_async() -> None:
        async with carillon.AsyncClient() as client:
            run = await client.get_queue("host").enqueue(1)
            await run.result()

    with carillon.Client() as client:
        queue = client.queue("host")
        worker = queue.work(double)
        queue.enqueue(21).result()
        loop.run_until_complete(use_async())
        # Only an outage would call these.
        backoff_seconds(5, 1, 1)
        idle_backoff_seconds(5)
        while_open = snapshot()
        # This has its own signal handlers until it returns.
        worker.stop()
        client.run_workers()
    loop.close()

    changed = {name for after in (while_open, snapshot()) for name in before if before[name] != after.get(name)}
    print("changed:", ", ".join(sorted(changed)))


main()
