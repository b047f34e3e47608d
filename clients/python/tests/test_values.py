import enum
import unittest
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Literal, NamedTuple, TypedDict
from uuid import UUID

from carillon._codec import convert, dumps, loads
from carillon._options import format_duration, format_run_options

NOON = datetime(2027, 1, 31, 12, tzinfo=UTC)


class Colour(enum.Enum):
    RED = "red"


class Point(NamedTuple):
    x: int
    day: date


class Attachment(TypedDict):
    data: bytes


@dataclass
class Order:
    id: UUID
    price: Decimal
    at: datetime | None
    period: timedelta
    colour: Colour
    kind: Literal["a", "b"]
    files: list[Attachment]
    points: dict[int, Point]
    sizes: tuple[float, ...] = field(default=())


@dataclass
class Model:
    name: str


class Validated:
    """Imitates a Pydantic model."""

    def model_dump(self, mode, by_alias):
        return {"mode": mode}

    @classmethod
    def model_validate(cls, value):
        return ("validated", value)


class CodecTest(unittest.TestCase):
    def test_declared_types_survive_json(self):
        points = {1: Point(2, NOON.date())}
        files = [{"data": b"\0\xff"}]
        order = Order(UUID(int=1), Decimal("1.10"), NOON, timedelta(hours=1), Colour.RED, "a", files, points, (1.5,))

        sent = loads(dumps(order))

        self.assertEqual((sent["at"], sent["files"]), ("2027-01-31T12:00:00+00:00", [{"data": "AP8="}]))
        self.assertEqual(convert(sent, Order, "payload"), order)

    def test_times_from_javascript_and_go_are_read(self):
        for text in ("2027-01-31T12:00:00.000Z", "2027-01-31T13:00:00.000000001+01:00", "2027-01-31T12:00:00Z"):
            self.assertEqual(convert(text, datetime, "payload"), NOON)

    def test_nil_slices_and_maps_from_go_are_empty_unless_none_is_allowed(self):
        self.assertEqual(convert({"data": None}, Attachment, "payload"), {"data": b""})
        self.assertEqual(convert({"a": None}, dict[str, list[int]], "payload"), {"a": []})
        self.assertEqual(convert([None, None], tuple[dict, list[int] | None], "payload"), ({}, None))
        self.assertRaises(TypeError, convert, {"name": None}, Model, "payload")
        self.assertRaises(TypeError, convert, None, list[int], "result")

    def test_unknown_fields_are_ignored(self):
        self.assertEqual(convert({"name": "a", "new": 1}, Model, "payload"), Model("a"))

    def test_a_mismatch_is_reported_with_its_path(self):
        for value, message in (([{"name": 1}], r"payload\[0\].name: expected str, got int"), ([{}], "'name'")):
            with self.assertRaisesRegex(TypeError, message):
                convert(value, list[Model], "payload")

    def test_a_class_with_model_dump_and_model_validate_converts_itself(self):
        self.assertEqual(convert(loads(dumps(Validated())), Validated, "payload"), ("validated", {"mode": "json"}))

    def test_text_is_utf8_and_lone_surrogates_are_escaped(self):
        self.assertEqual(dumps("é\\\ud800"), b'"\xc3\xa9\\\\\\ud800"')

    def test_a_very_long_integer_does_not_hide_its_neighbours(self):
        self.assertEqual(loads(b"[%b,9007199254740993]" % (b"9" * 5000))[1], 2**53 + 1)


class OptionsTest(unittest.TestCase):
    def test_a_duration_is_a_timedelta_seconds_or_a_string(self):
        self.assertEqual({format_duration(one) for one in (timedelta(seconds=90.1), 90.1, "1m30s100ms")}, {"90100ms"})

    def test_invalid_durations_are_refused(self):
        for duration in (-1, float("nan"), float("inf"), "", "5", "soon", True, None):
            with self.subTest(duration), self.assertRaises((TypeError, ValueError)):
                format_duration(duration)

    def test_a_start_time_needs_a_zone(self):
        self.assertEqual(format_run_options({"at": NOON, "key": None}), {"at": "2027-01-31T12:00:00.000+00:00"})
        with self.assertRaisesRegex(ValueError, "aware"):
            format_run_options({"at": NOON.replace(tzinfo=None)})

    def test_an_unknown_option_is_refused(self):
        with self.assertRaisesRegex(TypeError, "'colour'; allowed: delay"):
            format_run_options({"colour": 5})
