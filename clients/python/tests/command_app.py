"""The application that `test_command` runs. A payload is the name of an action, and the result is the process ID."""

import asyncio
import atexit
import logging
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import carillon
from carillon._command import pool, signals

FOLDER = Path(os.environ["TEST_FOLDER"])
IS_CHILD = "carillon._command.child" in sys.modules
pool.RESTART_PAUSE_SECONDS = pool.TIMEOUT_MARGIN_SECONDS = 0.01
signals.REPEAT_SECONDS = 0 if (FOLDER / "late-repeat").exists() else 3600
kept = []

if IS_CHILD and (FOLDER / "broken").exists():
    raise RuntimeError("a broken deployment")
atexit.register((FOLDER / f"exited-{os.getpid()}").touch)


def act(action, context):
    assert threading.current_thread() is threading.main_thread()
    context.log(os.getpid())
    if action and action.startswith("detach "):
        action = action.removeprefix("detach ")
        # A subshell, because a program has no readable environment while it is being loaded.
        subprocess.run(["sh", "-c", "(sleep 100; :) &"], start_new_session=True, check=True)
        if action == "spin":
            subprocess.Popen(["sleep", "100"], start_new_session=True, env={})
    match action:
        case "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        case "daemons":
            script = "env -u CARILLON_HANDLER_PROCESS setsid --fork sh -c 'echo $$; exec sleep 100 >&- 2>&-'"
            independent = int(subprocess.check_output(["sh", "-c", script]))
            return [subprocess.Popen(["sleep", "100"], start_new_session=True).pid, independent]
        case "exit":
            os._exit(3)
        case "fail":
            raise carillon.Fail("invalid", retry=False)
        case "grow":
            kept.append(b"x" * 100_000_000)
        case "large":
            return "é" * 500_000 + "\ud800"
        case "wait":
            context.progress(40, "waiting")
            while not (FOLDER / "continue").exists():
                context.sleep(0.01)
        case "spin":
            subprocess.Popen(["sleep", "60"])
            context.progress(None, "holding the GIL")
            re.match(r"(a+)+b", "a" * 34)
    return os.getpid()


async def act_async(action, context):
    context.log(os.getpid())
    if action == "wait":
        context.progress(40, "waiting")
        await asyncio.to_thread(time.sleep, 60)
    return asyncio.get_running_loop() is kept[0]


def on_start():
    kept.append(os.getpid())


async def on_start_async():
    on_start()


def on_start_broken():
    raise RuntimeError("no model")


def started_handlers():
    return client.get_queue("mail").handler(lambda _: [os.getpid(), *kept])


def on_crash(error, context):
    sys.stderr.write(f"hook: {error.code} {context.payload}\n")
    raise RuntimeError("the tracker is down")


class Prefix(carillon.Middleware):
    def handle(self, context, call_next):
        return context.headers["prefix"] + call_next() if context.headers else call_next()


client = carillon.Client(middleware=[Prefix()])
handlers = [client.get_queue("mail").handler(act), client.get_queue("sms").handler(lambda text, _: text)]


imports = client.get_queue("imports")


@imports.function
def load(context: carillon.Context, crash: bool = False):
    context.save(context.checkpoint + 1, wait=True)
    context.save(context.checkpoint + 2)
    if crash:
        os.kill(os.getpid(), signal.SIGKILL)


def logging_handlers():
    own = logging.getLogger("own")
    own.addHandler(logging.StreamHandler())
    return client.get_queue("mail").handler(lambda _: (logging.getLogger("shop").info("SENT"), own.info("OWN")))


async def async_handlers():
    kept.append(asyncio.get_running_loop())
    return carillon.AsyncClient().get_queue("mail").handler(act_async)
