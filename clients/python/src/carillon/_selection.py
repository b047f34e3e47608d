"""Finds, counts and repairs any number of runs by selector, in short requests."""

from asyncio import wrap_future
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict, Unpack
from urllib.parse import quote, urlencode

from ._common import BaseClient
from ._options import Duration, format_options

_SAMPLE_MAX = 10

type Order = Literal["queue", "newest", "oldest"]


class Selector(TypedDict, total=False):
    """The keyword arguments of `runs`. A run must match all of them."""

    job: str
    type: str | Sequence[str]
    metadata: Mapping[str, str]
    phase: str
    since: datetime | timedelta | str
    until: datetime | timedelta | str
    due_since: datetime | timedelta | str
    due_until: datetime | timedelta | str
    key: str
    concurrency_key: str
    schedule_key: str
    header: str
    run: str
    batch: str
    node: str
    group: str
    text: str


class FailureQuery(TypedDict, total=False):
    """The keyword arguments of `failures`."""

    group: str
    type: str | Sequence[str]
    since: datetime | timedelta | str
    until: datetime | timedelta | str
    key: str
    run: str
    limit: int
    cursor: str | None


@dataclass(frozen=True)
class RunPage:
    """The result of `page`."""

    items: list[dict[str, Any]]
    """The runs, as `find` yields them."""
    total: int
    """The number of matching runs on all pages."""


@dataclass(frozen=True)
class RunGroup:
    value: str | None
    count: int = 0
    failed_attempts: int = 0
    description: str | None = None
    """The error of an error group, or the tags of a worker."""


@dataclass(frozen=True)
class RunCount:
    """The result of `count`."""

    count: int = 0
    """The number of matching runs."""
    scanned: int = 0
    groups: Sequence[RunGroup] = ()
    """Largest first. Empty in progress reports."""
    skipped_payloads: int = 0
    """Large or gathered payloads that a `text` selector did not search."""


@dataclass(frozen=True)
class BulkResult:
    matched: int = 0
    """The selected runs that the action applies to."""
    changed: int = 0
    scanned: int = 0
    skipped: Mapping[str, int] = field(default_factory=dict)
    """Unchanged runs by reason."""
    sample: Sequence[Mapping[str, Any]] = ()
    skipped_because: str | None = None
    """The message of the first refusal."""
    skipped_payloads: int = 0
    """Large or gathered payloads that a `text` selector did not search."""
    open_failures: int = 0
    """Deleted runs that were open failures. They can no longer be retried."""
    purged_runs: int = 0
    """Deleted runs that a purge had cancelled. That can no longer be undone."""
    active_runs: int = 0
    """Selected runs that `delete` has left, because they have not finished."""


class BulkOptions(TypedDict, total=False):
    """The keyword arguments of a bulk action."""

    preview: bool
    """Counts and samples the runs, and changes nothing."""
    all: bool
    """Required if the selector is empty."""
    as_scheduled: bool
    """Only for `retry`: keeps due times in the future, and the job's `concurrency`."""
    on_progress: Callable[[BulkResult], object] | None


class _Count:
    def __init__(self, by: str | None, on_progress: Callable[[RunCount], object] | None) -> None:
        self.query = {"consistent": "true"} | ({} if by is None else {"by": by})
        self._on_progress = on_progress
        self._total = RunCount()
        self._groups: dict[str | None, RunGroup] = {}

    def add(self, step: Mapping[str, Any]) -> None:
        self._total = RunCount(
            self._total.count + step["count"],
            self._total.scanned + step["scanned"],
            skipped_payloads=self._total.skipped_payloads + step.get("skipped_payloads", 0),
        )
        for group in step["groups"]:
            earlier = self._groups.get(group["value"]) or RunGroup(group["value"])
            self._groups[earlier.value] = RunGroup(
                earlier.value,
                earlier.count + group["count"],
                earlier.failed_attempts + group["failed_attempts"],
                group.get("description", earlier.description),
            )
        if self._on_progress:
            self._on_progress(self._total)

    def total(self) -> RunCount:
        return replace(self._total, groups=sorted(self._groups.values(), key=lambda group: -group.count))


class _Change:
    def __init__(self, options: BulkOptions) -> None:
        given = format_options(options, BulkOptions, "bulk")
        self.query = {name: "true" for name in ("preview", "all", "as_scheduled") if given.get(name)}
        self.total = BulkResult()
        self._on_progress = options.get("on_progress")

    def add(self, step: Mapping[str, Any]) -> None:
        self.total = BulkResult(
            self.total.matched + step["matched"],
            self.total.changed + step["changed"],
            self.total.scanned + step["scanned"],
            dict(Counter(self.total.skipped) + Counter(step["skipped"])),
            [*self.total.sample, *step["sample"]][:_SAMPLE_MAX],
            self.total.skipped_because or step.get("skipped_because"),
            self.total.skipped_payloads + step.get("skipped_payloads", 0),
            self.total.open_failures + step.get("open_failures", 0),
            self.total.purged_runs + step.get("purged_runs", 0),
            self.total.active_runs + step.get("active_runs", 0),
        )
        if self._on_progress:
            self._on_progress(self.total)


def _find_query(payloads: bool) -> dict[str, str]:
    return {"consistent": "true", **({"payloads": "true"} if payloads else {})}


def format_filter(given: Mapping[str, Any], known: type, kind: str) -> dict[str, Any]:
    """Like `format_options`, and joins a list of types as the API expects it."""
    fields = format_options(given, known, kind)
    if not isinstance(fields.get("type", ""), str):
        fields["type"] = ",".join(fields["type"])
        if not fields["type"]:
            raise ValueError("type is empty: give it a value, or omit it")
    return fields


class _BaseSelection:
    def __init__(self, client: BaseClient, selector: Selector, request_timeout: Duration | None) -> None:
        for name, value in selector.items():
            # Ignoring a missing customer ID would select every customer.
            if value in (None, "", {}):
                raise ValueError(f"{name} is empty: give it a value, or omit it")
        self._client, self._request_timeout = client, request_timeout
        fields = format_filter(selector, Selector, "selector")
        labels = {f"metadata[{name}]": value for name, value in fields.pop("metadata", {}).items()}
        self._selector = fields | labels

    def _step(self, method: str, verb: str, query: Mapping[str, str], cursor: str) -> Future[Any]:
        fields = urlencode({**self._selector, **query, **({"cursor": cursor} if cursor else {})}, quote_via=quote)
        return self._client._request(method, f"/v1/runs/{verb}?{fields}", None, self._request_timeout)

    def _page(self, offset: int, limit: int, order: Order, payloads: bool) -> Future[Any]:
        query = {"offset": str(offset), "limit": str(limit), "order": order, **_find_query(payloads)}
        return self._step("GET", "page", query, "")


class Selection(_BaseSelection):
    """The runs that match a selector."""

    def find(self, *, payloads: bool = False) -> Iterator[dict[str, Any]]:
        """Iterates over the runs, as the API's JSON documents. `payloads` adds whole payloads and headers."""
        for step in self._scan("GET", "find", _find_query(payloads)):
            yield from step["items"]

    def page(self, *, offset: int = 0, limit: int = 100, order: Order = "queue", payloads: bool = False) -> RunPage:
        """Returns one numbered page and the total. `queue` lists running, waiting, delayed and then finished runs."""
        page = self._page(offset, limit, order, payloads).result()
        return RunPage(page["items"], page["total"])

    def count(self, by: str | None = None, *, on_progress: Callable[[RunCount], object] | None = None) -> RunCount:
        """Counts the runs, optionally by a field such as `type`, `node` or `header:tenant`."""
        count = _Count(by, on_progress)
        for step in self._scan("GET", "count", count.query):
            count.add(step)
        return count.total()

    def cancel(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Cancels the active runs, without waiting for running attempts to stop."""
        return self._change("cancel", options)

    def retry(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Retries the failed runs, each at most once."""
        return self._change("retry", options)

    def run_now(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Ends the delay or backoff of the runs."""
        return self._change("now", options)

    def discard(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Discards the kept failures, so that they are not retried."""
        return self._change("discard", options)

    def delete(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Deletes the finished runs, with their payloads, results, checkpoints and output. This cannot be undone."""
        return self._change("delete", options)

    def _change(self, action: str, options: BulkOptions) -> BulkResult:
        change = _Change(options)
        for step in self._scan("POST", action, change.query):
            change.add(step)
        return change.total

    def _scan(self, method: str, verb: str, query: Mapping[str, str]) -> Iterator[Any]:
        cursor: str | None = ""
        while cursor is not None:
            step = self._step(method, verb, query, cursor).result()
            yield step
            cursor = step["next"]


class AsyncSelection(_BaseSelection):
    """The runs that match a selector."""

    async def find(self, *, payloads: bool = False) -> AsyncIterator[dict[str, Any]]:
        """Iterates over the runs, as the API's JSON documents. `payloads` adds whole payloads and headers."""
        async for step in self._scan("GET", "find", _find_query(payloads)):
            for run in step["items"]:
                yield run

    async def page(
        self, *, offset: int = 0, limit: int = 100, order: Order = "queue", payloads: bool = False
    ) -> RunPage:
        """Returns one numbered page and the total. `queue` lists running, waiting, delayed and then finished runs."""
        page = await wrap_future(self._page(offset, limit, order, payloads))
        return RunPage(page["items"], page["total"])

    async def count(
        self, by: str | None = None, *, on_progress: Callable[[RunCount], object] | None = None
    ) -> RunCount:
        """Counts the runs, optionally by a field such as `type`, `node` or `header:tenant`."""
        count = _Count(by, on_progress)
        async for step in self._scan("GET", "count", count.query):
            count.add(step)
        return count.total()

    async def cancel(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Cancels the active runs, without waiting for running attempts to stop."""
        return await self._change("cancel", options)

    async def retry(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Retries the failed runs, each at most once."""
        return await self._change("retry", options)

    async def run_now(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Ends the delay or backoff of the runs."""
        return await self._change("now", options)

    async def discard(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Discards the kept failures, so that they are not retried."""
        return await self._change("discard", options)

    async def delete(self, **options: Unpack[BulkOptions]) -> BulkResult:
        """Deletes the finished runs, with their payloads, results, checkpoints and output. This cannot be undone."""
        return await self._change("delete", options)

    async def _change(self, action: str, options: BulkOptions) -> BulkResult:
        change = _Change(options)
        async for step in self._scan("POST", action, change.query):
            change.add(step)
        return change.total

    async def _scan(self, method: str, verb: str, query: Mapping[str, str]) -> AsyncIterator[Any]:
        cursor: str | None = ""
        while cursor is not None:
            step = await wrap_future(self._step(method, verb, query, cursor))
            yield step
            cursor = step["next"]
