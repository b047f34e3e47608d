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
    """Returns the start of the attempt's reason if the guard is the cause, or else nothing."""
    if not _is_broken_pool(error):
        return ""
    path = getattr(sys.modules["__main__"], "__file__", "")
    # `multiprocessing` does not import the `__main__.py` of a package again.
    script = [] if path.endswith("__main__.py") else linecache.getlines(path)
    is_unguarded = script and not any("__name__" in line and "__main__" in line for line in script)
    return f"a process pool needs a guard in the script: {_REMEDY}. " if is_unguarded else ""


def _is_broken_pool(error: BaseException) -> bool:
    """All that a handler learns when a process has died while importing the script. A plain fork imports nothing."""
    if type(error).__name__ == "BrokenProcessPool":
        return any(f"multiprocessing.popen_spawn_{system}" in sys.modules for system in ("posix", "win32"))
    modules = (frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(error.__traceback__))
    return isinstance(error, EOFError | ConnectionError) and "multiprocessing.popen_forkserver" in modules
