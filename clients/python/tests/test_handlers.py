"""What handlers return and raise, and the test helpers through which these tests run them."""

import asyncio
import functools
import logging
import sys
import threading
import unittest
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta

import carillon
from carillon.testing import FakeCluster, run_handler, run_handler_async

logging.getLogger("carillon").addHandler(logging.NullHandler())


@dataclass
class Mail:
    to: str


def raising(error):
    def handler(_payload, _context):
        raise error

    return handler


def nested(depth):
    return functools.reduce(lambda inner, _: [inner], range(depth), "[{")


class HandlerTest(unittest.TestCase):
    def test_result_output_and_progress_are_recorded(self):
        def handler(mail, context):
            context.log("to", mail.to, context.attempt)
            for percent in (40.4, 250, float("nan")):
                context.progress(percent, "sending")
            return Mail(mail.to.upper())

        outcome = run_handler(handler, Mail("ada"), attempt=3)

        self.assertEqual((outcome.state, outcome.result, outcome.output), ("succeeded", Mail("ADA"), "to ada 3\n"))
        self.assertEqual([percent for percent, _ in outcome.progress], [40, 100, None])

    def test_a_context_has_the_workflow_run_and_the_batch(self):
        task = {
            "run": "r",
            "execution": "e",
            "job": "a",
            "attempt": 1,
            "fence": 1,
            "enqueued_ms": 1,
            "max_result_bytes": 1,
        }
        times = {"logical_time": "2026-11-30T23:30:00Z", "logical_date": "2026-12-01"}
        counts = {"runs": 10, "succeeded": 4, "failed": 3, "cancelled": 2, "missed": 1, "refused": 5, "newer": 0}
        sent = {"workflow": {"id": "w", **times, "inputs": {"a": "1.10"}}, "batch": {"id": "m1", "job": "b", **counts}}
        at = datetime(2026, 11, 30, 23, 30, tzinfo=UTC)
        workflow = carillon.Workflow("w", at, date(2026, 12, 1), {"a": "1.10"})
        batch = carillon.EndedBatch("m1", "b", runs=10, succeeded=4, failed=3, cancelled=2, missed=1, refused=5)

        contexts = [carillon.Context(task), carillon.Context({**task, **sent})]
        run_handler(lambda _payload, context: contexts.append(context), None, workflow=workflow, batch=batch)

        found = [(context.workflow, context.batch) for context in contexts]
        self.assertEqual(found, [(None, None), (workflow, batch), (workflow, batch)])

    def test_any_exception_fails_the_attempt_with_a_traceback(self):
        for error in (ValueError("a\nb"), SystemExit("a b"), KeyboardInterrupt("a b"), asyncio.CancelledError("a b")):
            with self.subTest(error), self.assertLogs("carillon", "ERROR"):
                outcome = run_handler(raising(error), None)

                self.assertEqual((outcome.error, outcome.retry), (f"{type(error).__name__}: a b", True))
                self.assertIn("Traceback", outcome.output)

    def test_an_exception_that_cannot_be_printed_fails_the_attempt(self):
        class Unprintable(Exception):
            def __str__(self):
                sys.exit()

        self.assertEqual(run_handler(raising(Unprintable()), None).error, "Unprintable")

    def test_fail_and_snooze_control_the_retry(self):
        errors = (carillon.Fail("no", retry=False), carillon.Fail("busy", retry=60), carillon.Snooze("1m"))

        outcomes = [run_handler(raising(error), None) for error in errors]

        minute = timedelta(minutes=1)
        self.assertEqual(
            [(one.state, one.error, one.retry, one.delay) for one in outcomes],
            [("failed", "no", False, None), ("failed", "busy", True, minute), ("snoozed", "snoozed", True, minute)],
        )

    def test_a_result_that_cannot_be_stored_is_left_out(self):
        cycle = []
        cycle.append(cycle)
        for result in ("é" * 530_000, float("nan"), object(), cycle, nested(30), nested(2000), {"__proto__": 1}):
            outcome = run_handler(lambda _payload, _context, result=result: result, None)

            self.assertEqual((outcome.state, outcome.result), ("succeeded", None))
            self.assertIn("the result is left out", outcome.output)

    def test_results_at_the_limits_are_kept(self):
        for result in ("é" * 32_767, nested(29), [[]] * 99, {'"__proto__': "__proto__"}, "\ud800", 0, False):
            self.assertEqual(run_handler(lambda _payload, _context, result=result: result, None).result, result)

    def test_a_coroutine_from_a_sync_handler_is_no_success(self):
        self.assertIn("use AsyncClient", run_handler(lambda _payload, _context: asyncio.sleep(0), None).error)

    def test_cancellation_interrupts_sync_and_async_handlers(self):
        outcomes = [
            run_handler(lambda _, context: context.sleep("1h"), None, cancelled=True),
            asyncio.run(run_handler_async(lambda _payload, _context: asyncio.sleep(3600), None, cancelled=True)),
        ]

        self.assertEqual([(one.error, one.output) for one in outcomes], [("cancelled", "")] * 2)

    def test_log_records_go_to_the_output_of_the_current_run_only(self):
        logger = logging.getLogger("application")
        logger.setLevel(logging.INFO)
        logger.addHandler(carillon.RunLogHandler())

        logger.info("outside")
        outcome = run_handler(lambda name, _: logger.info("hello %s", name), "ada")

        self.assertEqual(outcome.output, "hello ada\n")


class FakeClusterTest(unittest.TestCase):
    def setUp(self):
        self.cluster = FakeCluster()
        self.mail = self.cluster.client().queue("mail", Mail, str, retries=3)

    def test_it_records_jobs_payloads_and_options(self):
        self.mail.enqueue(Mail("ada"), delay=timedelta(hours=1))
        self.mail.enqueue_many([Mail("bob"), carillon.Item(Mail("cy"), priority=9)], priority=1)

        self.assertEqual(self.cluster.jobs, {"mail": {"retries": 3}})
        self.assertEqual(self.cluster.payloads("mail", Mail), [Mail("ada"), Mail("bob"), Mail("cy")])
        self.assertEqual(
            [run.options for run in self.cluster.enqueued()],
            [{"delay": timedelta(hours=1)}, {"priority": 1}, {"priority": 9}],
        )
        self.cluster.clear()
        self.assertEqual(self.cluster.enqueued("mail"), [])

    def test_keys_and_request_ids_deduplicate(self):
        keyed = [self.mail.enqueue(Mail("ada"), key="k") for _ in range(2)]
        retried = [self.mail.enqueue(Mail("bob"), request_id="r") for _ in range(2)]

        self.assertEqual([run.id for run in keyed + retried], ["run-1", "run-1", "run-2", "run-2"])
        self.assertEqual([run.repeated for run in keyed], [False, True])

    def test_it_refuses_what_a_server_would(self):
        self.assertRaises(TypeError, self.mail.enqueue, object())
        self.assertRaises(carillon.CarillonError, self.mail.enqueue, Mail("x" * 1_100_000))

    def test_drain_runs_handlers_inline_with_the_runs_that_they_enqueue(self):
        def handler(mail, _context):
            if mail.to == "ada":
                self.mail.enqueue(Mail("bob"))
            return f"{mail.to} on {threading.current_thread().name}"

        self.mail.work(handler)
        self.mail.enqueue(Mail("cy")).cancel()
        self.mail.enqueue(Mail("ada"))

        self.assertEqual([one.result for one in self.cluster.drain()], ["ada on MainThread", "bob on MainThread"])

    def test_waiting_for_a_result_runs_the_handler_or_says_that_there_is_none(self):
        run = self.mail.enqueue(Mail("ada"))
        self.assertRaisesRegex(RuntimeError, "needs a worker", run.result)

        self.mail.work(raising(carillon.Fail("no address")))

        self.assertRaisesRegex(carillon.RunFailedError, "no address", run.result)

    def test_async_handlers_run_too(self):
        async def handler(mail, _context):
            return mail.to

        async def main():
            async with self.cluster.async_client() as client:
                mail = await client.queue("mail", Mail, str)
                mail.work(handler)
                first, _ = await mail.enqueue_many([Mail("ada"), Mail("bob")])
                return [await first.result(), *(one.result for one in await self.cluster.drain_async())]

        self.assertEqual(asyncio.run(main()), ["ada", "bob"])
