import asyncio
import unittest
from datetime import timedelta

import carillon
from carillon.testing import FakeCluster, run_handler

from .server import task


class Wrap(carillon.Middleware):
    def __init__(self, mark):
        self.mark = mark

    def handle(self, context, call_next):
        context.payload += self.mark
        return call_next() + self.mark

    async def handle_async(self, context, call_next):
        context.payload += self.mark
        return await call_next() + self.mark


class Permanent(carillon.Middleware):
    def handle(self, context, call_next):
        try:
            return call_next()
        except Exception as error:
            raise carillon.Fail("permanent", retry=False) from error


def attempt(middleware, handler, payload):
    cluster = FakeCluster()
    client = cluster.client(middleware=middleware)
    client.get_queue("mail", str).work(handler)
    client.get_queue("mail").enqueue(payload)
    return cluster.drain()[0]


async def attempt_async(middleware):
    async def handler(text, _context):
        return text + "|"

    cluster = FakeCluster()
    client = cluster.async_client(middleware=middleware)
    client.work([client.get_queue("mail").handler(handler)])
    await client.get_queue("mail").enqueue("")
    return (await cluster.drain_async())[0]


class HandlerMiddlewareTest(unittest.TestCase):
    def test_the_first_middleware_is_the_outermost(self):
        middleware = [Wrap("a"), carillon.Middleware(), Wrap("b")]

        self.assertEqual(attempt(middleware, lambda text, _: text + "|", "").result, "ab|ba")
        self.assertEqual(asyncio.run(attempt_async(middleware)).result, "ab|ba")

    def test_it_sees_the_original_exception_and_the_output_has_all_causes(self):
        error = RuntimeError("cannot send")

        def handler(_payload, _context):
            raise error from OSError(111, "refused")

        outcome = attempt([Permanent()], handler, "")

        self.assertEqual((outcome.error, outcome.retry, outcome.exception.__cause__), ("permanent", False, error))
        self.assertRegex(outcome.output, r"(?s)\[Errno 111\] refused.*RuntimeError: cannot send")

    def test_it_sees_a_payload_that_cannot_be_converted(self):
        outcome = attempt([Permanent()], repr, 7)

        self.assertIn("expected str", str(outcome.exception.__cause__))

    def test_middleware_that_would_have_no_effect_is_refused(self):
        self.assertRaisesRegex(TypeError, "async def handle_async", asyncio.run, attempt_async([Permanent()]))
        self.assertRaisesRegex(TypeError, "an instance", attempt, [Permanent], repr, "")

    def test_a_missing_await_fails_the_attempt(self):
        class Forgetful(carillon.Middleware):
            async def handle_async(self, context, call_next):
                return call_next()

        self.assertIn("await call_next()", asyncio.run(attempt_async([Forgetful()])).error)

    def test_a_context_has_the_limits_of_its_attempt_if_the_server_sends_them(self):
        old = task("a", headers={"traceparent": "caller"})
        new = {**old, "timeout_ms": 1500, "retries": 3, "last_attempt": True, "traceparent": "server"}

        contexts = map(carillon.Context, (old, new))

        found = [(one.timeout, one.retries, one.is_last_attempt, one.traceparent) for one in contexts]
        self.assertEqual(found, [(None, None, False, "caller"), (timedelta(seconds=1.5), 3, True, "server")])
        self.assertTrue(run_handler(lambda _, context: context.is_last_attempt, None, is_last_attempt=True).result)

    def test_an_error_is_final_if_it_rules_out_a_retry_or_the_attempt_is_the_last(self):
        errors = (OSError(), carillon.Fail("no", retry=5), carillon.Fail("no", retry=False), carillon.Snooze(5))

        for is_last, expected in ((False, [False, False, True, False]), (True, [True, True, True, False])):
            context = carillon.Context(task("a", last_attempt=is_last))

            self.assertEqual([context.is_final(error) for error in errors], expected)

    def test_an_exception_that_retry_on_excludes_is_final(self):
        cluster = FakeCluster()
        queue = cluster.client().get_queue("mail")

        @queue.type("send", retry_on=OSError)
        def send(_payload: dict, context: carillon.Context) -> list[bool]:
            return [context.is_final(OSError()), context.is_final(KeyError())]

        self.assertEqual(run_handler(send, {}).result, [False, True])
