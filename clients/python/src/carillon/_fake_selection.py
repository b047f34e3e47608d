"""The operations of a fake cluster that take a selector. What only a server can evaluate is refused by name."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

from ._errors import CarillonError
from ._fake_run import (
    ACTIVE_STATES,
    EnqueuedRun,
    behind_keys,
    in_queue_order,
    is_owed,
    is_settled,
    listed_run,
    now_ms,
    phase_of,
    read_instant,
    time_of,
)
from ._options import to_seconds

_SAMPLE_MAX = 10
_OFFSET_MAX = 100_000
_LIMIT_MAX = 1000
_PHASES = (
    *("delayed", "waiting", "running", "retrying", "succeeded", "failed", "partially-failed", "missed", "cancelled"),
    *("active", "finished", "owed"),
)
_FIELDS = ("job", "type", "phase", "key", "concurrency_key", "schedule_key")
_SERVER_FIELDS = ("hour", "day", "batch", "node", "group")


class _Cluster(Protocol):
    jobs: dict[str, dict[str, Any]]
    runs: dict[str, EnqueuedRun]

    def store(self, queue: str, payload: Any, options: Mapping[str, Any]) -> EnqueuedRun: ...

    def cancel(self, run_id: str, deadline: float) -> object: ...

    def wake(self, run: EnqueuedRun) -> None: ...

    def needed_runs(self) -> set[str]: ...


class FakeSelection:
    """One request. Its methods remove their own options from the query, which leaves the selector."""

    def __init__(self, fake: _Cluster, query: dict[str, str]) -> None:
        self._fake, self._query = fake, query
        self._behind = behind_keys(fake.runs.values())
        self._step = {"scanned": len(fake.runs), "total": len(fake.runs), "next": None}
        self._phases = [name.strip().lower() for name in query["phase"].split(",")] if "phase" in query else []
        query.pop("consistent", None)

    def respond(self, verb: str) -> dict[str, Any]:
        read = {"find": self._find, "page": self._page, "count": self._count}.get(verb)
        return read() if read else self._act(verb)

    def _find(self) -> dict[str, Any]:
        is_whole, runs = self._flag("payloads"), self._select()
        if self._phases == ["waiting"]:
            runs = in_queue_order(runs, self._behind)
        else:
            runs = sorted(runs, key=lambda run: run.queue, reverse=True)[::-1]
        return {"items": self._list(runs, is_whole), **self._step}

    def _page(self) -> dict[str, Any]:
        offset, limit = self._number("offset", "0", 0, _OFFSET_MAX), self._number("limit", "100", 1, _LIMIT_MAX)
        is_whole, order, runs = self._flag("payloads"), self._query.pop("order", "queue"), self._select()
        if order == "queue":
            runs = in_queue_order(runs, self._behind)
        elif order == "newest":
            runs.reverse()
        elif order != "oldest":
            raise _invalid("order", order, "queue, newest or oldest")
        return {"items": self._list(runs[offset : offset + limit], is_whole), "total": len(runs)}

    def _count(self) -> dict[str, Any]:
        by, runs = self._query.pop("by", None), self._select()
        groups: dict[str | None, dict[str, Any]] = {}
        if by is not None:
            read = self._reader(by)
            for run in runs:
                value = read(run) or None
                group = groups.setdefault(value, {"value": value, "count": 0, "failed_attempts": 0})
                group["count"] += 1
                group["failed_attempts"] += sum(one.state == "failed" for one in run._history.outcomes)
        return {"count": len(runs), "groups": sorted(groups.values(), key=lambda one: -one["count"]), **self._step}

    def _act(self, action: str) -> dict[str, Any]:
        is_all, is_preview, is_as_scheduled = map(self._flag, ("all", "preview", "as_scheduled"))
        if not (is_all or self._query):
            advice = "select runs with a filter such as job, phase or header, or set all to true"
            raise CarillonError(advice, "invalid", 400)
        selected = self._select()
        matched = [run for run in selected if self._applies(action, run)]
        if action == "cancel":
            matched.reverse()
        elif action == "now":
            matched.sort(key=lambda run: run._history.due_ms)
        conflicts = self._conflicts(action, matched)
        accepted = [run for run in matched if run.id not in conflicts]
        response = {
            "matched": len(matched),
            "changed": 0 if is_preview else len(accepted),
            "skipped": {"conflict": len(conflicts)} if conflicts else {},
            "skipped_because": next(iter(conflicts.values()), None),
            "sample": self._list((accepted if is_preview else matched)[:_SAMPLE_MAX], is_whole=False),
            **self._step,
        }
        if action == "delete":
            response |= {"open_failures": sum(map(is_owed, accepted)), "active_runs": len(selected) - len(matched)}
            response |= {"purged_runs": 0, "sample": response["sample"] if is_preview else []}
        for run in () if is_preview else accepted:
            self._change(action, run, is_as_scheduled)
        return response

    def _applies(self, action: str, run: EnqueuedRun) -> bool:
        if action in ("cancel", "delete"):
            return (run.state in ACTIVE_STATES) == (action == "cancel")
        if action == "now":
            return phase_of(run) in ("delayed", "retrying")
        if action == "retry" and run.state == "cancelled" and "cancelled" in self._phases:
            return not is_settled(run)
        return is_owed(run) and (run.state == "failed" or "owed" in self._phases)

    def _conflicts(self, action: str, matched: Sequence[EnqueuedRun]) -> dict[str, str]:
        """The IDs of the runs that the action must skip, each with the reason."""
        if action == "delete":
            needed = self._fake.needed_runs()
            return {run.id: f"an unfinished batch needs run {run.id}" for run in matched if run.id in needed}
        active = [run for run in self._fake.runs.values() if run.state in ACTIVE_STATES]
        held = {(run.queue, run.type, run.options.get("key")) for run in active}
        conflicts = {}
        for run in matched if action == "retry" else ():
            if (key := run.options.get("key")) and (run.queue, run.type, key) in held:
                conflicts[run.id] = f"another run holds the key '{key}'"
            held.add((run.queue, run.type, key))
        return conflicts

    def _change(self, action: str, run: EnqueuedRun, is_as_scheduled: bool) -> None:
        if action == "cancel":
            self._fake.cancel(run.id, 0)
        elif action == "discard":
            run._history.is_discarded = True
        elif action == "delete":
            del self._fake.runs[run.id]
        elif action == "now":
            self._fake.wake(run)
        else:
            options = {name: one for name, one in run.options.items() if name not in ("delay", "at", "on_same_key")}
            due_ms = run._history.due_ms if is_as_scheduled and run.outcome is None else 0
            retry = self._fake.store(run.queue, run.payload, options)
            retry._history.due_ms, retry._history.is_repair = max(now_ms(), due_ms), is_owed(run)
            run._history.retried_as = retry.id

    def _list(self, runs: Sequence[EnqueuedRun], is_whole: bool) -> list[dict[str, Any]]:
        return [listed_run(run, is_whole, run.id in self._behind) for run in runs]

    def _flag(self, name: str) -> bool:
        return self._query.pop(name, None) == "true"

    def _number(self, name: str, default: str, low: int, high: int) -> int:
        text = self._query.pop(name, default)
        if not text.isdecimal() or not low <= int(text) <= high:
            raise _invalid(name, text, f"a whole number from {low} to {high}")
        return int(text)

    def _select(self) -> list[EnqueuedRun]:
        tests = [self._test(name, value) for name, value in self._query.items()]
        return [run for run in self._fake.runs.values() if all(test(run) for test in tests)]

    def _test(self, field: str, value: str) -> Callable[[EnqueuedRun], bool]:
        if not value:
            raise CarillonError(f"{field} is empty: give it a value, or omit it", "invalid", 400)
        if field == "run":
            return lambda run: run.id == value
        if field == "phase":
            if unknown := [name for name in self._phases if name not in _PHASES]:
                raise _invalid(field, unknown[0], ", ".join(_PHASES))
            return self._has_phase
        if field.removeprefix("due_") in ("since", "until"):
            return _time_test(field, value)
        wanted = [name.strip() for name in value.split(",")] if field == "type" else [value]
        if field == "header":
            name, _, wanted[0] = value.partition("=")
            if not (name and wanted[0]):
                raise _invalid(field, value, "name=value, such as tenant=acme")
            field = f"header:{name}"
        elif label := re.fullmatch(r"metadata\[(.+)\]", field):
            field = f"label:{label[1]}"
        elif field not in _FIELDS:
            raise _unsupported(f"the field {field}")
        read = self._reader(field)
        return lambda run: read(run) in wanted

    def _has_phase(self, run: EnqueuedRun) -> bool:
        names = (phase_of(run), "active" if run.state in ACTIVE_STATES else "finished", is_owed(run) and "owed")
        return any(name in self._phases for name in names)

    def _reader(self, field: str) -> Callable[[EnqueuedRun], str | None]:
        kind, _, name = field.partition(":")
        if kind == "header" and name:
            return lambda run: _header(run, name)
        if kind == "label" and name:
            return lambda run: (self._fake.jobs.get(run.queue, {}).get("metadata") or {}).get(name)
        if field in _SERVER_FIELDS:
            raise _unsupported(f"the field {field}")
        if field not in _FIELDS:
            raise _invalid("by", field, f"{', '.join(_FIELDS + _SERVER_FIELDS)}, label:NAME or header:NAME")
        if field == "phase":
            return phase_of
        return lambda run: run.queue if field == "job" else run.options.get(field)


def _header(run: EnqueuedRun, name: str) -> str | None:
    headers = run.options.get("headers") or {}
    return next((value for own, value in headers.items() if own.lower() == name.lower()), None)


def _time_test(field: str, value: str) -> Callable[[EnqueuedRun], bool]:
    is_due = field.startswith("due_")
    ms_per_second = 1000 if is_due else -1000
    try:
        limit = read_instant(value) or now_ms() + ms_per_second * to_seconds(0 if value == "now" else value)
    except ValueError:
        raise _unsupported(f"{field} {value!r}, which is neither a duration nor RFC 3339") from None

    def test(run: EnqueuedRun) -> bool:
        ms = run._history.due_ms if is_due else time_of(run)
        return ms >= limit if field.endswith("since") else ms <= limit

    return test


def _invalid(field: str, value: str, allowed: str) -> CarillonError:
    return CarillonError(f"{field}: {value!r} is not allowed; allowed: {allowed}", "invalid", 400)


def _unsupported(what: str) -> NotImplementedError:
    return NotImplementedError(f"FakeCluster does not support {what}: test it against carillon dev")
