"""The client for Carillon, a highly available job queue and scheduler.

`Client` blocks, `AsyncClient` is for asyncio, and `carillon.testing` replaces both in unit tests.
"""

import typing as _typing

from ._async import AsyncClient, AsyncFunctionType, AsyncQueue, AsyncRun, AsyncRunType, AsyncWorker
from ._batches import BatchResult, FollowUp
from ._cancellation import CancelReason, CancelResult
from ._common import Item
from ._context import Context, EndedBatch, RunLogHandler, Workflow
from ._declaration import Arguments
from ._errors import (
    Cancelled,
    CarillonError,
    ErrorSubject,
    Fail,
    RefusedRunsError,
    ResultOmittedError,
    ResultTimeoutError,
    RunFailedError,
    Snooze,
    UnavailableError,
)
from ._middleware import EnqueueRequest, Middleware
from ._options import Duration, RetryPolicy, RunOptions
from ._queue_handler import QueueHandler
from ._schedules import Schedule, ScheduleOptions, StoredSchedule
from ._selection import AsyncSelection, BulkOptions, BulkResult, RunCount, RunGroup, RunPage, Selection, Selector
from ._sync import Client, FunctionType, Queue, Run, RunType, Worker

__all__ = [
    "Arguments",
    "AsyncClient",
    "AsyncFunctionType",
    "AsyncQueue",
    "AsyncRun",
    "AsyncRunType",
    "AsyncSelection",
    "AsyncWorker",
    "BatchResult",
    "BulkOptions",
    "BulkResult",
    "CancelReason",
    "CancelResult",
    "Cancelled",
    "CarillonError",
    "Client",
    "Context",
    "Duration",
    "EndedBatch",
    "EnqueueRequest",
    "ErrorSubject",
    "Fail",
    "FollowUp",
    "FunctionType",
    "Item",
    "Middleware",
    "Queue",
    "QueueHandler",
    "RefusedRunsError",
    "ResultOmittedError",
    "ResultTimeoutError",
    "RetryPolicy",
    "Run",
    "RunCount",
    "RunFailedError",
    "RunGroup",
    "RunLogHandler",
    "RunOptions",
    "RunPage",
    "RunType",
    "Schedule",
    "ScheduleOptions",
    "Selection",
    "Selector",
    "Snooze",
    "StoredSchedule",
    "UnavailableError",
    "Worker",
    "Workflow",
]

# Hidden from type checkers, which would otherwise accept any name.
if not _typing.TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        hint = ": use carillon.Client(url)" if name == "connect" else ""
        raise AttributeError(f"module 'carillon' has no attribute {name!r}{hint}")
