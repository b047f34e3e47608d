"""Named types of work: the decorators, their handles, and the workers that serve them."""

from __future__ import annotations

import asyncio
import functools
import unittest
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import TYPE_CHECKING

import carillon
from carillon import Context, FollowUp, Item
from carillon.testing import FakeCluster, run_handler, run_handler_async

from .server import ServerTest, task

if TYPE_CHECKING:
    from pathlib import Path


@dataclass
class Image:
    id: int


def thumbnail(image: Image, context: Context) -> Image:
    """Doubles the ID."""
    context.log(context.type)
    return Image(2 * image.id)


def charge(order: int, amount: Decimal, *, note: str = "none") -> str:
    return f"{order} {amount + 1} {note}"


class FakeTest(unittest.TestCase):
    def setUp(self):
        self.cluster = FakeCluster()
        self.client = self.cluster.client()
        self.media = self.client.get_queue("media")


class DecoratorTest(FakeTest):
    def test_annotations_give_the_types_of_the_payload_and_the_result(self):
        handle = self.media.type(thumbnail)
        self.media.work()

        result = handle.run(Image(2))

        [run] = self.cluster.enqueued("media", type="thumbnail")
        self.assertEqual((result, run.payload, run.outcome.output), (Image(4), {"id": 2}, "thumbnail\n"))
        self.assertEqual((handle.get_run(run.id).result(), handle.__doc__), (Image(4), "Doubles the ID."))

    def test_a_handle_can_be_called_as_the_plain_function(self):
        self.assertEqual(self.media.function(charge)(1, Decimal(2), note="x"), "1 3 x")
        self.assertEqual(self.cluster.enqueued(), [])

    def test_the_options_of_a_call_are_merged_into_those_of_the_type(self):
        defaults = {"retries": 2, "retry": {"delay": "10s", "jitter": 0.5}, "priority": 1}
        handle = self.media.type("small", **defaults)(thumbnail)

        handle.using(delay=5).enqueue(Image(1), retry={"delay": 3}, retries=0, priority=None)
        handle.enqueue_many([Image(2), Item(Image(3), priority=7)])
        self.client.get_queue("media").enqueue({"id": 4}, type="small")
        handle.schedule("daily", "@daily", payload=Image(5), start_within=60)

        typed = {**defaults, "type": "small"}
        first = {**typed, "delay": 5, "retries": 0, "retry": {"delay": 3, "jitter": 0.5}}
        options = [run.options for run in self.cluster.enqueued()]
        self.assertEqual(options, [first, typed, {**typed, "priority": 7}, typed])
        [schedule] = self.media.schedules()
        stored = {**typed, "retry": {"delay": "10000ms", "jitter": 0.5}, "start_within": "60000ms"}
        self.assertEqual(schedule.options, stored)

    def test_a_name_is_declared_once_for_all_handles_of_a_queue(self):
        self.media.type(thumbnail)

        self.client.get_queue("other").type(thumbnail)

        again = self.client.get_queue("media").function("thumbnail")
        self.assertRaisesRegex(ValueError, "already has the type thumbnail", again, charge)

    def test_mistakes_are_refused_when_the_type_is_declared(self):
        async def later(image): ...

        for declare, function, message in [
            (self.media.type("a b"), thumbnail, "not the name of a type"),
            (self.media.type, lambda image: 1, "not the name of a type"),
            (self.media.type("add"), lambda x, y: x + y, "use @queue.function"),
            (self.media.type("clean"), lambda: 1, "use @queue.function"),
            (self.media.type, charge, "use @queue.function"),
            (self.media.type, later, "use AsyncClient"),
            (self.media.function, thumbnail, "must be the first parameter"),
            (self.media.function("bound"), lambda self, x: x, "take context"),
            (self.media.function(bind=True), charge, "carillon.Context"),
            (self.media.function(autoretry_for=(OSError,)), charge, "use retry_on"),
            (self.media.function(retry_backoff=True), charge, "use retry, with"),
            (self.media.function(retry_jitter=True), charge, "jitter"),
            (self.media.function(expires=30), charge, "use expires_in"),
            (self.media.function(retry_on="OSError"), charge, "exception class"),
            (self.media.function(retry=True), charge, "must be a dict"),
            (self.media.function(retry={"backoff": 1}), charge, "unknown retry option"),
        ]:
            with self.subTest(message):
                self.assertRaisesRegex((TypeError, ValueError), message, declare, function)

    def test_only_the_annotation_of_the_payload_must_exist_at_run_time(self):
        @self.media.type
        def read(path: Path): ...

        @self.media.type
        def write(text: str) -> Path: ...

        write.enqueue("a")

        self.assertRaisesRegex(TypeError, "'Path' is not defined; import it at run time", read.enqueue, "a")

    def test_a_decorated_function_keeps_its_annotations(self):
        @functools.wraps(thumbnail)
        def traced(*args, **kwargs):
            return thumbnail(*args, **kwargs)

        self.assertEqual(run_handler(self.media.type(traced), {"id": 1}).result, Image(2))

    def test_only_the_exceptions_in_retry_on_are_retried(self):
        errors = {"reset": ConnectionResetError(), "bug": KeyError(), "asked": carillon.Fail("busy")}

        @self.media.type(retry_on=(ConnectionError,))
        def call(name):
            raise errors[name]

        self.assertEqual([run_handler(call, name).retry for name in errors], [True, False, True])
        self.assertTrue(run_handler(call, "bug", cancelled=True).retry)

    def test_middleware_sees_the_type(self):
        seen = []

        class Observe(carillon.Middleware):
            def enqueue(self, request, call_next):
                seen.append(request.type)
                return call_next()

            def handle(self, context, call_next):
                seen.append(context.type)
                return call_next()

        media = self.cluster.client(middleware=[Observe()]).get_queue("media")
        handle = media.type(thumbnail)
        media.work()

        handle.run(Image(1))

        self.assertEqual(seen, ["thumbnail", "thumbnail"])

    def test_a_fake_intercepts_the_types_of_an_existing_client(self):
        client = carillon.Client("http://127.0.0.1:1")
        handle = client.get_queue("media").type(thumbnail)
        client.close()

        with self.cluster.intercept(client):
            handle.enqueue(Image(1))

        self.assertEqual(self.cluster.payloads("media", Image, type="thumbnail"), [Image(1)])
        self.assertRaisesRegex(carillon.CarillonError, "closed", handle.enqueue, Image(2))

    def test_async_handles_have_the_same_methods(self):
        media = self.cluster.async_client().get_queue("media")

        @media.type
        async def double(image: Image) -> Image:
            return Image(2 * image.id)

        @media.function(retries=1)
        async def add(x: int, y: int) -> int:
            return x + y

        async def main():
            worker = media.work()
            await worker.set_slots(3)
            [run] = await add.enqueue_many([add.arguments(1, y=2)])
            saved = await double.schedule("a", "@daily", payload=Image(1))
            inline = await run_handler_async(add, add.arguments(2, 2))
            return await double.run(Image(1)), await run.result(), inline.result, await add(2, 3), saved, worker.slots

        self.assertEqual(asyncio.run(main()), (Image(2), 3, 4, 5, "created", 3))


class FunctionTest(FakeTest):
    def test_arguments_travel_by_name_and_are_converted(self):
        handle = self.media.function(charge)
        self.media.work()

        run = handle.using(priority=9).enqueue(7, Decimal("1.5"))

        [stored] = self.cluster.enqueued()
        self.assertEqual((stored.payload, stored.options["priority"]), ({"order": 7, "amount": "1.5"}, 9))
        self.assertEqual(run.result(), "7 2.5 none")

    def test_every_kind_of_parameter_works_even_with_the_name_of_an_option(self):
        @self.media.function
        def show(context, key, /, delay=1, *rest: Decimal, **others):
            return repr([context.type, key, delay, rest, others])

        self.media.work()

        self.assertEqual(show.run("k", 2, Decimal(3), self=4), "['show', 'k', 2, (Decimal('3'),), {'self': 4}]")
        self.assertEqual(show.run("k"), "['show', 'k', 1, (), {}]")

    def test_a_parameter_named_context_can_be_data(self):
        @self.media.function
        def render(context: dict, name: str):
            return context[name]

        self.assertEqual(run_handler(render, render.arguments({"a": 1}, "a")).result, 1)

    def test_a_wrong_call_is_refused_before_it_is_enqueued(self):
        handle = self.media.function(charge)

        self.assertRaisesRegex(TypeError, "charge: missing .* 'amount'", handle.enqueue, 7)
        self.assertRaisesRegex(TypeError, "unexpected .* 'delay'", handle.enqueue, 7, 1, delay=5)
        self.assertRaisesRegex(TypeError, r"charge\.arguments", handle.enqueue_many, [(7, 1)])
        self.assertEqual(self.cluster.enqueued(), [])

    def test_an_argument_from_a_newer_producer_fails_the_attempt_instead_of_being_ignored(self):
        outcome = run_handler(self.media.function(charge), {"order": 1, "amount": "1", "currency": "EUR"})

        self.assertEqual((outcome.state, outcome.retry), ("failed", True))
        self.assertIn("currency", outcome.error)


class SelectionTest(FakeTest):
    def setUp(self):
        super().setUp()
        self.first, self.second = (self.media.type(name)(lambda _: "declared") for name in ("a", "b"))
        for name in ("a", "b", "c", None):
            self.media.enqueue(1, type=name)

    def results(self):
        self.cluster.drain()
        return [run.outcome and run.outcome.result for run in self.cluster.enqueued()]

    def test_a_worker_takes_all_declared_types_including_those_declared_after_its_handler(self):
        handler = self.media.handler()
        self.media.type("c")(lambda _: "late")

        self.client.work([handler])

        self.assertEqual(self.results(), ["declared", "declared", "late", None])

    def test_a_worker_takes_a_subset_and_the_untyped_runs(self):
        self.media.work(types=[self.second], untyped=lambda _: "old")

        self.assertEqual(self.results(), [None, "declared", None, "old"])

    def test_a_handle_as_the_handler_takes_only_its_type(self):
        self.media.work(self.first)

        self.assertEqual(self.results(), ["declared", None, None, None])

    def test_a_plain_handler_takes_the_listed_types(self):
        self.media.work(lambda _, context: [context.type], types=["c", ""])

        self.assertEqual(self.results(), [None, None, ["c"], [None]])

    def test_a_plain_handler_without_types_takes_everything(self):
        self.media.work(lambda _, context: [context.type])

        self.assertEqual(self.results(), [["a"], ["b"], ["c"], [None]])

    def test_a_worker_that_would_miss_its_runs_is_refused(self):
        other = self.client.get_queue("other")

        self.assertRaisesRegex(ValueError, "no type 'c'; declared: a, b", self.media.work, types=["c"])
        self.assertRaisesRegex(ValueError, "would take no runs", other.work)
        self.assertRaisesRegex(ValueError, "another queue", other.work, types=[self.first])
        self.assertRaisesRegex(ValueError, "number of types", other.work, repr, types=map(str, range(1001)))


class FollowUpTest(FakeTest):
    def setUp(self):
        super().setUp()
        self.invert = self.media.type("invert")(lambda number: 1 / number)

        @self.client.get_queue("reports").function
        def report(context: Context):
            return [context.batch.failed, [one.result for one in self.media.batch_results(context.batch.id)]]

        self.report = report
        self.client.work([self.media, self.client.get_queue("reports")])

    def test_a_declared_type_follows_a_batch(self):
        self.invert.enqueue_many([2, 0], then=self.report)

        self.assertEqual(self.cluster.drain()[-1].result, [1, [0.5, None]])

    def test_a_follow_up_has_the_options_of_its_type(self):
        digest = self.media.function("digest", retries=0, retry={"delay": 2}, expires_in=60)(lambda: None)
        expected = {"type": "digest", "retries": 0, "retry": {"delay": "2000ms"}, "expires_in": "60000ms"}

        with self.assertNoLogs("carillon"):
            for then in (digest, FollowUp("media", type="digest")):
                self.media.enqueue_many([], then=then)
            self.cluster.client().get_queue("media").enqueue_many([], then=digest)

        self.assertEqual([run.options for run in self.cluster.enqueued("media")], [expected] * 3)

    def test_only_if_needs_every_run_to_succeed(self):
        for numbers in ([2, 0], [4]):
            self.invert.enqueue_many(numbers, then=FollowUp(self.report, only_if="succeeded"))

        self.cluster.drain()

        self.assertEqual([run.outcome.result for run in self.cluster.enqueued("reports")], [[0, [0.25]]])


class FakeValidationTest(FakeTest):
    def test_each_type_has_its_own_keys(self):
        names = ("a", "b", None)
        first, again = ([self.media.enqueue(1, type=name, key="k").id for name in names] for _ in range(2))
        outcomes = [self.media.schedule("k", "@daily", type=name) for name in (*names, "a")]

        self.assertEqual((len(set(first)), again), (3, first))
        self.assertEqual(outcomes, ["created", "created", "created", "unchanged"])
        self.assertTrue(self.media.type("a")(thumbnail).unschedule("k"))
        self.assertEqual([len(list(self.media.schedules(type=name))) for name in names], [0, 1, 2])
        self.assertTrue(self.media.unschedule("k"))
        self.assertEqual(list(self.media.schedules()), [])

    def test_one_type_can_be_paused_counted_and_purged(self):
        held, other = (self.media.type(name)(lambda number: number) for name in ("held", "other"))
        self.media.work()
        held.pause()
        for handle in (held, held, other):
            handle.enqueue(1)
        held.enqueue(1, delay=60)

        self.cluster.drain()

        self.assertEqual(held.counts(), {"waiting": 2, "delayed": 1, "retrying": 0, "running": 0})
        self.assertEqual((other.purge(), held.purge(only="delayed")), (0, 1))
        held.resume()
        self.assertEqual(len(self.cluster.drain()), 2)

    def test_a_failure_is_final_if_the_run_retries_only_other_outcomes(self):
        self.media.work(lambda number: 1 / number)
        runs = [self.media.enqueue(0, retry=retry) for retry in ({"on": ["lost"]}, {"on": ["failed"]}, {"delay": 1})]

        self.cluster.drain()

        self.assertEqual([run.id for run in self.cluster.retry()], [run.id for run in runs[1:]])

    def test_a_strict_fake_refuses_what_a_server_refuses(self):
        for options in (
            {"type": "a b"},
            {"start_within": 0},
            {"retry": {"jitter": 2}},
            {"retry": {"delay": timedelta(days=2)}},
            {"retry": {"on": ["crashed"]}},
        ):
            with self.subTest(options):
                self.assertRaises(carillon.CarillonError, self.media.enqueue, 1, **options)
                self.assertRaises(carillon.CarillonError, self.media.schedule, "a", "@daily", **options)
        self.assertRaisesRegex(carillon.CarillonError, "jitter", self.client.queue, "media", retry={"jitter": 1.5})
        for then in (FollowUp("a", type="a b"), FollowUp("a", only_if="failed")):
            self.assertRaises(carillon.CarillonError, self.media.enqueue_many, [1], then=then)
        self.assertEqual(self.cluster.enqueued(), [])


class ProtocolTest(ServerTest):
    def test_a_worker_declares_its_types_and_reports_an_exact_delay(self):
        @self.mail.function
        def send(context: Context):
            raise carillon.Fail(f"{context.retries_used} {context.enqueued_at}", retry=60, exact=True)

        handlers = [self.mail.handler(untyped=repr), self.client.get_queue("sms").handler(repr)]
        self.addCleanup(self.client.work(handlers).stop, 0)
        stream = self.server.take_stream()
        first = stream.line

        stream.write_line(start=[task("a", type="send", enqueued_ms=1500, retries_used=2)])

        end = stream.read_end()
        self.assertEqual(first["types"], {"mail": ["", "send"]})
        expected = ("2 1970-01-01 00:00:01.500000+00:00", "60000ms", True)
        self.assertEqual((end["error"], end["retry"], end["exact"]), expected)
