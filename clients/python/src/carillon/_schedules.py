"""The schedules of a queue, and their form in requests and responses."""

from collections.abc import Mapping, Sequence
from datetime import datetime, tzinfo
from typing import Any, Generic, Literal, TypeVar, Unpack

from ._codec import convert, dumps, loads
from ._options import Duration, TypeOptions, format_options
from ._round_trip import check_payload

type ScheduleOutcome = Literal["created", "updated", "unchanged"]


class TypeScheduleOptions(TypeOptions, total=False):
    """The keyword arguments of a type's `schedule`."""

    timezone: str | tzinfo | None
    calendars: Sequence[str] | None
    on_closed: str | None
    clock_change: Mapping[str, str] | None
    jitter: Duration | None
    starts_at: datetime | str | None
    expires_at: datetime | str | None
    catch_up: Literal["newest", "none", "all"] | None
    catch_up_within: Duration | None
    inherit: bool | None


class ScheduleOptions(TypeScheduleOptions, total=False):
    """The keyword arguments of `schedule` and `Schedule`. None selects the default."""

    type: str | None


P_co = TypeVar("P_co", covariant=True)


class Schedule(Generic[P_co]):  # noqa: UP046 (the attribute `payload` would make it invariant)
    """The arguments of `schedule`, for `schedule_many`."""

    def __init__(
        self, key: str, schedule: str, *, payload: P_co | None = None, **options: Unpack[ScheduleOptions]
    ) -> None:
        self.key = key
        self.schedule = schedule
        self.payload = payload
        self.options = options


class StoredSchedule[P]:
    key: str
    schedule: str
    timezone: str | None
    next: datetime | None
    """The next scheduled time, if there is one."""
    options: Mapping[str, Any]
    """The options that are set, as JSON values."""

    def __init__(self, item: Mapping[str, Any], payload_type: Any) -> None:
        self.key, self.schedule, self.timezone = item["key"], item["schedule"], item.get("timezone")
        self.next = datetime.fromisoformat(item["next"]) if item.get("next") else None
        self.options = {name: item[name] for name in ScheduleOptions.__annotations__ if name in item}
        self._payload, self._payload_type = item.get("payload"), payload_type

    def __repr__(self) -> str:
        return f"<StoredSchedule {self.key!r} {self.schedule!r}>"

    @property
    def payload(self) -> P:
        """Converted on access, so that one outdated payload does not end a listing."""
        payload: P = convert(self._payload, self._payload_type, "payload")
        return payload


def format_schedule(schedule: Schedule[Any], options: Mapping[str, Any], payload_type: Any) -> bytes:
    data, fields = dumps(schedule.payload), format_options(options, ScheduleOptions, "schedule")
    check_payload(schedule.payload, data, payload_type, must_fit=schedule.payload is not None)
    if "timezone" in fields:
        fields["timezone"] = str(fields["timezone"])
    return dumps({"key": schedule.key, "schedule": schedule.schedule, "payload": loads(data), **fields})
