"""A handler gets the value that was enqueued, or the call is refused. Needs the packages in requirements-test.txt."""

import enum
import os
import subprocess
import sys
import tempfile
import unittest
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, tzinfo
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypeAliasType, TypeVar
from uuid import UUID, uuid4

import pydantic
import websockets
from pydantic import BaseModel, Field, RootModel, SecretStr, computed_field

import carillon
from carillon.testing import FakeCluster

from . import SOURCE

T = TypeVar("T")
NOON = datetime(2027, 1, 31, 12, tzinfo=UTC)


@dataclass
class Charge:
    order: int


@dataclass
class Refund:
    order: int
    amount: Decimal = Decimal(0)


@dataclass
class Void(Charge):
    pass


@dataclass
class Tip(Charge):
    cents: int


@dataclass
class Envelope(Generic[T]):  # noqa: UP046 (applications use both syntaxes)
    body: T


@dataclass
class Charges(Envelope[list[Charge]]):
    pass


@dataclass
class Parcel[Content]:
    content: Content


type Payment = Charge | Refund


class Kind(enum.Enum):
    TICKET = "ticket"


@dataclass(frozen=True)
class Ticket:
    kind: Literal[Kind.TICKET] = Kind.TICKET
    id: UUID = field(init=False, default_factory=uuid4)


class ChargeModel(BaseModel):
    order: int


class RefundModel(ChargeModel):
    amount: Decimal


class VoidModel(ChargeModel):
    pass


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"
    name: str = ""


class Strict(BaseModel, strict=True):
    id: UUID
    at: datetime
    tags: set[int]


class Plan(BaseModel):
    steps: "dict[str, list[Aliased | None]]"  # noqa: UP037 (applications also quote annotations)


class Aliased(BaseModel):
    dry_run: bool = Field(False, serialization_alias="dryRun")
    user_id: int = Field(0, alias="userId")
    limit: int = Field(0, validation_alias="max")


class Square(BaseModel, extra="forbid"):
    side: int

    @computed_field
    def area(self) -> int:
        return self.side**2


class Page[T](BaseModel):
    item: T


class Login(BaseModel):
    password: SecretStr | None = None
    force: bool = Field(False, exclude=True)


@pydantic.dataclasses.dataclass
class Upload:
    data: bytes
    keep: timedelta


class RepeatedHour(tzinfo):
    def utcoffset(self, time):
        return timedelta(hours=2 - time.fold)


def deliver(payload, producer_type, worker_type):
    """Returns what the handler receives, or raises what the attempt raised."""
    cluster, received = FakeCluster(), []
    cluster.client().queue("q", producer_type).enqueue(payload)
    cluster.client().queue("q", worker_type).work(lambda value, _: received.append(value))
    [outcome] = cluster.drain()
    if outcome.exception is not None:
        raise outcome.exception
    return received[0]


class TypedPayloadTest(unittest.TestCase):
    def test_the_handler_gets_the_value_that_was_enqueued(self):
        refund, aliased = Refund(7, Decimal(5)), Aliased(dry_run=True, userId=1, max=2)
        for kind, value in (
            (Charge | Refund, refund),
            (Charge | Refund, Refund(7, 5)),
            (Refund | Charge, Charge(7)),
            (list[Charge] | list[Refund], [refund]),
            (dict[str, Charge | Refund | None], {"a": refund, "b": Charge(1), "c": None}),
            (Envelope[Charge] | Envelope[Refund], Envelope(refund)),
            (Parcel[Payment], Parcel(refund)),
            (Charges, Charges([Charge(1)])),
            (TypeAliasType("Payment", Charge | Refund), refund),
            (Annotated[Charge, "a note"], Charge(1)),
            (Ticket, Ticket()),
            (frozendict[int, Charge], frozendict({1: Charge(7)})),
            (Envelope[frozendict[str, date] | None], Envelope(frozendict(a=NOON.date()))),
            (float | int, 2**63 - 1),
            (ChargeModel | RefundModel, RefundModel(order=7, amount=5)),
            (Charge | RefundModel, RefundModel(order=7, amount=5)),
            (Annotated[Cat | Dog, Field(discriminator="kind")], Dog()),
            (Annotated[Cat, {"not": "hashable"}], Cat()),
            (Strict, Strict(id=UUID(int=7), at=NOON, tags={1, 9})),
            (Aliased, aliased),
            (Plan, Plan(steps={"a": [aliased, None]})),
            (RootModel[list[Aliased]], RootModel[list[Aliased]]([aliased])),
            (Envelope[Aliased], Envelope(aliased)),
            (Square, Square(side=2)),
            (Page[int], Page(item=1)),
            (Login, Login()),
        ):
            with self.subTest(kind):
                self.assertEqual(deliver(value, kind, kind), value)

    def test_a_payload_that_would_change_is_refused_and_nothing_is_stored(self):
        for kind, value, message in (
            (Charge | Void, Void(7), "payload: this Void would arrive as Charge; .* Literal"),
            (list[Charge], [Void(7), Tip(7, 1)], r"payload\[1\]: this Tip would arrive as Charge"),
            (Charge, Refund(7), "Refund would arrive as Charge"),
            (bytes | str, "abcd", "str would arrive as bytes"),
            (str | bytes, b"abc", "bytes would arrive as str"),
            (UUID | str, "A" * 32, "str would arrive as UUID"),
            (dict[str | int, int], {1: 1, "1": 2}, "dict would arrive with a different value"),
            (Page[str | SecretStr], Page[str | SecretStr](item=SecretStr("hunter2")), "SecretStr would arrive as str"),
            (Page[ChargeModel], Page[ChargeModel](item=RefundModel(order=7, amount=5)), "arrive as ChargeModel"),
            (Login, Login(password="hunter2"), "payload.password: this SecretStr would arrive with a different"),
            (Login, Login(force=True), "payload.force: this bool would arrive with a different"),
        ):
            with self.subTest(kind):
                cluster = FakeCluster()
                queue = cluster.client().queue("q", kind)

                self.assertRaisesRegex(TypeError, message, queue.enqueue, value)
                self.assertRaisesRegex(TypeError, message, queue.enqueue_many, [value])
                self.assertEqual(cluster.enqueued(), [])

    def test_a_payload_that_changes_only_its_class_is_delivered_with_one_warning(self):
        uuid, page = UUID(int=7), Page[str | datetime]
        for kind, value, expected, message in (
            (list[Charge], [Void(7)] * 2, [Charge(7)] * 2, "payload[0]: this Void would arrive as Charge"),
            (ChargeModel, VoidModel(order=7), ChargeModel(order=7), "VoidModel would arrive as ChargeModel"),
            (Envelope[str | UUID], Envelope(uuid), Envelope(str(uuid)), "payload.body: this UUID would arrive as str"),
            (UUID | str, str(uuid), uuid, "str would arrive as UUID"),
            (str | date, NOON.date(), "2027-01-31", "date would arrive as str"),
            (str | Kind, Kind.TICKET, "ticket", "Kind would arrive as str"),
            (page, page(item=NOON), page(item="2027-01-31T12:00:00Z"), "datetime would arrive as str"),
            (dict[str | int, int], {1: 1}, {"1": 1}, "a key of payload: this int would arrive as str"),
            (list[int] | tuple[int, ...], (1,), [1], "tuple would arrive as list"),
        ):
            with self.subTest(kind):
                with self.assertLogs("carillon", "WARNING") as logs:
                    received = [deliver(value, kind, kind) for _ in range(2)]

                self.assertEqual(received, [expected] * 2)
                [warning] = logs.output
                self.assertIn(message, warning)

    def test_a_frozendict_arrives_frozen_also_from_a_nil_map_of_go(self):
        values = deliver([{"a": 1}, None], Any, list[frozendict])

        self.assertEqual([(type(one), one) for one in values], [(frozendict, {"a": 1}), (frozendict, {})])

    def test_a_payload_that_does_not_fit_its_annotation_is_refused(self):
        cluster = FakeCluster()
        typed, untyped = cluster.client().queue("q", Charge), cluster.client().queue("q")

        @untyped.function
        def notify(order: int): ...

        for call in (
            lambda: typed.enqueue(Charge("7")),
            lambda: typed.enqueue_many([Charge(1), Charge("7")]),
            lambda: typed.schedule("k", "@daily", payload=Charge("7")),
            lambda: notify.enqueue("7"),
            lambda: untyped.enqueue({"order": "7"}, type="notify"),
            lambda: untyped.enqueue_many([1], then=carillon.FollowUp(notify, notify.arguments("7"))),
        ):
            self.assertRaisesRegex(TypeError, "payload.order: expected int, got str", call)
        self.assertEqual(cluster.enqueued(), [])
        self.assertEqual(typed.schedule("k", "@daily"), "created")

    def test_middleware_may_encode_a_payload_that_fits(self):
        class Encode(carillon.Middleware):
            def enqueue(self, request, call_next):
                request.payload = repr(request.payload)
                return call_next()

        cluster = FakeCluster()
        queue = cluster.client(middleware=[Encode()]).queue("q", Charge)

        queue.enqueue(Charge(7))

        self.assertRaisesRegex(TypeError, "expected int", queue.enqueue, Charge("7"))
        self.assertEqual(cluster.payloads("q"), ["Charge(order=7)"])

    def test_conversions_that_the_declared_type_asks_for_are_allowed(self):
        for kind, value, expected in (
            (Charge, {"order": 7}, Charge(7)),
            (tuple[UUID, float], [str(UUID(int=7)), 1], (UUID(int=7), 1.0)),
            (dict[str, Any], {"a": NOON.date(), "b": (Charge(7),)}, {"a": "2027-01-31", "b": [{"order": 7}]}),
            (datetime, NOON.replace(hour=13, tzinfo=RepeatedHour(), fold=1), NOON),
        ):
            with self.subTest(kind):
                self.assertEqual(deliver(value, kind, kind), expected)

    def test_the_json_of_version_0_10_is_still_written_and_read(self):
        for kind, value, json in (
            (Charge | Refund, Refund(7, Decimal(5)), {"order": 7, "amount": "5"}),
            (Aliased, Aliased(dry_run=True, userId=1, max=2), {"dryRun": True, "userId": 1, "limit": 2}),
            (Upload, Upload(b"abc", timedelta(minutes=1)), {"data": "YWJj", "keep": 60}),
            (tuple[Page[bytes], bytes], (Page[bytes](item=b"abc"), b"abc"), [{"item": "abc"}, "YWJj"]),
            (Square, Square(side=2), {"side": 2, "area": 4}),
        ):
            with self.subTest(kind):
                self.assertEqual(deliver(value, kind, Any), json)
                self.assertEqual(deliver(json, Any, kind), value)

    def test_json_from_other_producers_may_have_more_or_fewer_fields(self):
        for kind, json, expected in (
            (Charge | Refund, {"order": 7, "amount": "5", "new": 1}, Refund(7, Decimal(5))),
            (Dog | Cat, {"kind": "cat", "name": "new"}, Cat()),
            (Refund | dict, {"order": 7}, Refund(7)),
            (Aliased, {"dry_run": True, "max": 2}, Aliased(dry_run=True, max=2)),
        ):
            with self.subTest(kind):
                self.assertEqual(deliver(json, Any, kind), expected)

    def test_an_invalid_refund_does_not_pass_for_a_charge(self):
        for kind in (Charge | Refund, ChargeModel | RefundModel):
            self.assertRaisesRegex(TypeError, "amount", deliver, {"order": 7, "amount": "five"}, Any, kind)

    def test_a_result_keeps_its_class_or_is_stored_with_a_warning(self):
        cluster = FakeCluster()
        queue = cluster.client().queue("q", bool, Charge | Refund | Void)
        queue.work(lambda is_void, _: Void(7) if is_void else Refund(7))

        self.assertEqual(queue.enqueue(False).result(), Refund(7))
        queue.enqueue(True)
        with self.assertLogs("carillon", "WARNING"):
            [outcome] = cluster.drain()

        self.assertEqual((outcome.state, outcome.result), ("succeeded", {"order": 7}))
        self.assertIn("result: this Void would arrive as Charge", outcome.output)

    def test_the_library_works_with_only_its_declared_dependencies(self):
        program = "from carillon.testing import *; print(FakeCluster().client().queue('q', int | str).enqueue(1).id)"

        with tempfile.TemporaryDirectory() as folder:
            os.symlink(websockets.__path__[0], os.path.join(folder, "websockets"))
            environment = {**os.environ, "PYTHONPATH": folder}
            output = subprocess.check_output([sys.executable, "-SBc", program], cwd=SOURCE, env=environment)

        self.assertEqual(output.strip(), b"run-1")
