"""A script without a `__main__` guard: each process of a pool imports the script again, and would become a worker."""

import linecache
import sys
import traceback

_REMEDY = 'start the worker under `if __name__ == "__main__":`'


def refuse_worker_in_pool_process() -> None:
    """Such a worker would take runs, and keep the process from ever serving its pool."""
    process = sys.modules.get("multiprocessing.process")
    # `multiprocessing` sets this attribute for its own check of the same mistake, and has no public equivalent.
    if process is not None and getattr(process.current_process(), "_inheriting", False):
        # The fork server would ignore an `Exception`, and `multiprocessing.Pool` then replace its processes for ever.
        raise SystemExit(f"carillon: multiprocessing is importing the script for a new process: {_REMEDY}")


def missing_guard_advice(error: BaseException) -> str:
    """The handler learns only that its pool has broken. Returns the start of the attempt's reason, or nothing."""
    modules = {frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(error.__traceback__)}
    if type(error).__name__ != "BrokenProcessPool" and "multiprocessing.popen_forkserver" not in modules:
        return ""
    script = linecache.getlines(getattr(sys.modules["__main__"], "__file__", ""))
    is_unguarded = script and not any("__name__" in line and "__main__" in line for line in script)
    return f"a process pool needs a guard in the script: {_REMEDY}. " if is_unguarded else ""
