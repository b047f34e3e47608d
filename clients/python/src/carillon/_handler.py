"""Calls a handler, and turns whatever it returns or raises into an end that a server accepts."""

import asyncio
import inspect
import logging
import re
import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Literal

from ._codec import convert, dumps
from ._context import Context, current_context
from ._errors import Cancelled, Fail, Snooze
from ._main_guard import missing_guard_advice
from ._middleware import Hook, call_through
from ._options import to_seconds
from ._round_trip import check_result_type

logger = logging.getLogger("carillon")

# A request can be nested 32 levels deep, and a result is on its third level.
_RESULT_DEPTH_MAX = 29
_REASON_CHARACTERS_MAX = 200
_DELAY_SECONDS_MAX = 86_400
# The modules through which a handler or a Django task is called.
_CALLERS = ("carillon.", "django.tasks.", "asgiref.", "concurrent.futures.")
_STRING = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"(:?)')


@dataclass(frozen=True)
class End:
    """How an attempt ended. It succeeded unless `error` is set."""

    result: bytes | None = None
    error: str | None = None
    retry: Literal[False] | str | None = None
    is_exact: bool = False
    snooze: str | None = None
    hand_back: str | None = None
    exception: BaseException | None = None
    omission: str | None = None
    """Why the result was omitted."""
    is_unstarted: bool = False


@dataclass(eq=False)
class Handler:
    function: Callable[..., Any]
    payload_type: Any
    result_type: Any = Any
    hooks: Sequence[Hook] = ()
    retry_on: tuple[type[BaseException], ...] = (BaseException,)
    by_type: Mapping[str, Handler] | None = None
    """If it is set, these handlers take the runs instead. The empty name stands for runs without a type."""

    def select(self, context: Context) -> Handler:
        return self if self.by_type is None else self.by_type.get(context.type or "", UNKNOWN_TYPE)


def _fail_unknown_type(_payload: object, context: Context) -> None:
    # A child of the worker command can have newer code than the parent, which has declared the types.
    raise Fail(f"this process has no handler for the type {context.type!r}")


UNKNOWN_TYPE = Handler(_fail_unknown_type, Any)


def call_handler(handler: Handler, context: Context) -> End:
    hooks, handler = handler.hooks, handler.select(context)
    context._retry_on = handler.retry_on

    def call() -> Any:
        result = handler.function(convert(context.payload, handler.payload_type, "payload"), context)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine: use AsyncClient for async handlers")
        return result

    token = current_context.set(context)
    try:
        context.raise_if_cancelled()
        return _success(call_through(hooks, context, call), handler.result_type, context)
    except BaseException as error:
        return failure(error, context)
    finally:
        current_context.reset(token)


async def await_handler(handler: Handler, context: Context) -> End:
    hooks, handler = handler.hooks, handler.select(context)
    context._retry_on = handler.retry_on

    async def call() -> Any:
        result = handler.function(convert(context.payload, handler.payload_type, "payload"), context)
        return await result if inspect.isawaitable(result) else result

    token = current_context.set(context)
    try:
        context.raise_if_cancelled()
        result = await call_through(hooks, context, call)
        if hooks and inspect.iscoroutine(result):
            # Otherwise the run would succeed although its handler never ran.
            result.close()
            raise TypeError("a middleware returned a coroutine: await call_next()")
        return _success(result, handler.result_type, context)
    except BaseException as error:
        return failure(error, context)
    finally:
        current_context.reset(token)


def _success(result: object, result_type: Any, context: Context) -> End:
    """Omits a result that cannot be stored. The run still succeeds, because a retry would repeat the work."""
    if result is None:
        return End()
    try:
        data = dumps(result)
        check_result(data, context._result_bytes_max)
    except Exception as error:
        context.log(f"carillon: the result is left out: {error}")
        _log(logging.WARNING, "the result of run %s of %s is left out: %s", context.run_id, context.queue, error)
        return End(omission=str(error)[:200])
    try:
        check_result_type(result, data, result_type)
    except Exception as error:
        # The work is done, and the JSON is still of use to a reader with another type.
        context.log(f"carillon: {error}")
        _log(logging.WARNING, "run %s of %s: %s", context.run_id, context.queue, error)
    return End(data)


def check_result(data: bytes, bytes_max: int) -> None:
    if len(data) > bytes_max:
        raise ValueError(f"it has {len(data)} bytes of JSON, at most {bytes_max} are kept")
    if b'"__proto__":' in data and any(match[0] == b'"__proto__":' for match in _STRING.finditer(data)):
        raise ValueError("the key __proto__ is not allowed")
    if data.count(b"[") + data.count(b"{") > _RESULT_DEPTH_MAX:
        depth = 0
        for bracket in re.sub(rb"[^][{}]+", b"", _STRING.sub(b"", data)):
            depth += 1 if bracket in b"[{" else -1
            if depth > _RESULT_DEPTH_MAX:
                raise ValueError(f"it is nested more than {_RESULT_DEPTH_MAX} levels deep")


def failure(error: BaseException, context: Context) -> End:
    try:
        if isinstance(error, Snooze):
            _check_delay("snooze", error._hint, context)
            return End(error="snoozed", snooze=error._hint, exception=error)
        if isinstance(error, Fail):
            if error.__cause__ is not None:
                context.log(format_error(error.__cause__))
            return _requested_failure(error, context)
        if context.cancelled and isinstance(error, Cancelled | asyncio.CancelledError):
            return End(error="cancelled", exception=error)
        context.log(format_error(error))
        _log(
            logging.ERROR,
            "attempt %d of run %s of %s failed",
            context.attempt,
            context.run_id,
            context.queue,
            error=error,
        )
        reason = _reason(f"{type(error).__name__}: {missing_guard_advice(error)}{error}").removesuffix(":")
        return End(error=reason, retry=None if context._allows_retry(error) else False, exception=error)
    except BaseException:
        # The exception's own `__str__` can raise.
        return End(error=type(error).__name__, exception=error)


def _requested_failure(error: Fail, context: Context) -> End:
    reason, is_exact = str(error), getattr(error, "exact", False)
    if len(reason) > _REASON_CHARACTERS_MAX:
        context.log(f"carillon: the reason is shortened to {_REASON_CHARACTERS_MAX} characters; in full: {reason}")
    if error._hint:
        _check_delay("retry", error._hint, context)
    return End(error=_reason(reason) or "failed", retry=error._hint, is_exact=is_exact, exception=error)


def _check_delay(kind: str, delay: str, context: Context) -> None:
    if (seconds := to_seconds(delay)) > _DELAY_SECONDS_MAX:
        advice = "to wait longer, enqueue a run with a delay"
        context._warn(kind, f"the {kind} delay of {seconds / 3600:g}h is shortened to its limit of one day; {advice}")


def format_error(error: BaseException) -> str:
    """Includes the chain of causes."""
    return "".join(traceback.format_exception(type(error), error, _own_frames(error))).rstrip("\n")


def _own_frames(error: BaseException) -> TracebackType | None:
    """Starts at the application's first frame, if there is one."""
    first = error.__traceback__
    while first is not None and str(first.tb_frame.f_globals.get("__name__")).startswith(_CALLERS):
        first = first.tb_next
    return first or error.__traceback__


def _reason(text: str) -> str:
    return " ".join(text.split())[:_REASON_CHARACTERS_MAX]


def _log(level: int, message: str, *arguments: object, error: BaseException | None = None) -> None:
    """Logs outside the attempt, so that `RunLogHandler` does not repeat what the output already has."""
    token = current_context.set(None)
    try:
        details = None if error is None else (type(error), error, _own_frames(error))
        logger.log(level, message, *arguments, exc_info=details)
    finally:
        current_context.reset(token)
