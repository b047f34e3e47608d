"""What a new user tries before reading the manual."""

import asyncio
import functools
import os
import subprocess
import sys
import unittest

import carillon
from carillon.testing import FakeCluster, run_handler, run_handler_async

from . import SOURCE
from .server import PATIENCE, ServerTest, task


def double(number):
    return 2 * number


def add_attempt(function, number, context):
    return function(number) + context.attempt


class Decorator:
    def __init__(self, function):
        self.function, self.calls = function, []

    def __getattr__(self, name):
        return getattr(self.function, name)


class GuessTest(unittest.TestCase):
    def test_names_from_other_queues_get_their_equivalent(self):
        client = FakeCluster().client()
        mail = client.queue("mail")

        self.assertRaisesRegex(TypeError, "'countdown'; use delay$", mail.enqueue, 1, countdown=5)
        self.assertRaisesRegex(TypeError, "use request_id,", mail.enqueue, 1, idempotency_key="a")
        self.assertRaisesRegex(TypeError, "'tz'; use timezone$", mail.schedule, "a", "@daily", tz="UTC")
        self.assertRaisesRegex(carillon.CarillonError, "use retries$", client.queue, "mail", max_retries=3)

    def test_connect_points_to_the_client(self):
        self.assertRaisesRegex(AttributeError, r"carillon\.Client\(url\)", getattr, carillon, "connect")

    def test_a_handler_may_omit_the_context(self):
        async def double_async(number):
            return 2 * number

        for handler in (double, functools.partial(lambda factor, number: factor * number, 2)):
            self.assertEqual(run_handler(handler, 21).result, 42)
        self.assertEqual(asyncio.run(run_handler_async(double_async, 21)).result, 42)

    def test_a_handler_that_can_take_the_context_gets_it(self):
        decorated = functools.wraps(double)(lambda number, context: context.attempt)

        for handler in (decorated, lambda *both: both[1].attempt, lambda number, context=None: context.attempt):
            with self.assertNoLogs("carillon"):
                self.assertEqual(run_handler(handler, 21, attempt=3).result, 3)

    def test_a_decorator_that_hides_its_arguments_gets_the_context_without_a_warning(self):
        with self.assertNoLogs("carillon"):
            outcome = run_handler(functools.wraps(double)(lambda *both: len(both)), 21)

        self.assertEqual(outcome.result, 2)

    def test_a_class_that_forwards_attributes_is_called_by_its_own_signature(self):
        class WithContext:
            def __getattr__(self, name):
                return getattr(double, name)

            def __call__(self, number, context):
                return double(number) + context.attempt

        for handler in (WithContext(), functools.partial(WithContext()), functools.wraps(double)(WithContext())):
            with self.assertNoLogs("carillon"):
                self.assertEqual(run_handler(handler, 21).result, 43)

    def test_a_class_that_forwards_attributes_and_arguments_passes_only_the_payload(self):
        class Logged(Decorator):
            def __call__(self, *arguments, **options):
                self.calls.append((arguments[0], arguments[1:]))
                return self.function(*arguments, **options)

        class Indirect(Decorator):
            def __call__(self, number, *others):
                return functools.partial(self.function, number, *others)()

        class Inheriting(Logged):
            def __call__(self, *arguments):
                return super().__call__(*arguments)

        class Awaiting(Decorator):
            async def __call__(self, *arguments):
                return await self.function(*arguments)

        async def double_async(number):
            return 2 * number

        without_source = type("Hidden", (Decorator,), {"__call__": eval("lambda self, *all: self.function(*all)")})
        logged, multiply = Logged(double), Logged(lambda factor, number: factor * number)

        for handler in (logged, Indirect(double), without_source(double), functools.partial(multiply, 2)):
            self.assertEqual(run_handler(handler, 21).result, 42)
        for handler in (Awaiting(double_async), Logged(double_async), Awaiting(Logged(double_async))):
            self.assertEqual(asyncio.run(run_handler_async(handler, 21)).result, 42)
        self.assertEqual(run_handler(Inheriting(double), 21).result, 42)
        self.assertEqual(logged.calls, [(21, ())])
        self.assertEqual(run_handler(Logged(lambda _, context: context.attempt), 21, attempt=3).result, 3)

    def test_a_class_that_forwards_attributes_gets_the_context_if_its_source_uses_it(self):
        class Indexing(Decorator):
            def __call__(self, *arguments):
                return self.function(arguments[0]) + arguments[1].attempt

        class Unpacking(Decorator):
            def __call__(self, *arguments):
                *arguments, context = arguments
                return self.function(*arguments) + context.attempt

        class Popping(Decorator):
            def __call__(self, *arguments):
                remaining = list(arguments)
                return remaining.pop().attempt + self.function(*remaining)

        class AfterPayload(Decorator):
            def __call__(self, number, *others):
                return self.function(number) + others[0].attempt

        class Delegating(Decorator):
            def __call__(self, *arguments):
                return self.run(*arguments)

            def run(self, number, context):
                return self.function(number) + context.attempt

        class Forwarding(Decorator):
            def __call__(self, *arguments):
                return self.function(*arguments)

        class Opaque(Decorator):
            def __call__(self, *arguments):
                return Indexing(double)(*arguments)

        class Branching(Decorator):
            def __call__(self, *arguments):
                if len(arguments) == 2:
                    return self.function(arguments[0]) + arguments[1].attempt
                return self.function(*arguments)

        class Inheriting(Indexing):
            def __call__(self, *arguments):
                return super().__call__(*arguments)

        class InheritingTwice(Inheriting):
            def __call__(self, *arguments):
                return super().__call__(*arguments)

        class WithHelper(Decorator):
            def __call__(self, *arguments):
                return add_attempt(self.function, *arguments)

        direct = (Indexing, Unpacking, Popping, AfterPayload, Branching)
        handlers = [decorator(double) for decorator in (*direct, Delegating, Inheriting, InheritingTwice, WithHelper)]
        for handler in (*handlers, Forwarding(Indexing(double)), functools.wraps(double)(Opaque(double))):
            with self.subTest(type(handler).__name__):
                self.assertEqual(run_handler(handler, 21).result, 43)

    def test_a_class_that_does_more_than_forward_its_arguments_gets_the_context(self):
        def context_in(arguments):
            return arguments[1]

        class WithHelper(Decorator):
            def __call__(self, *arguments):
                return self.function(arguments[0]) + context_in(arguments).attempt

        class Searching(Decorator):
            def __call__(self, *arguments):
                return self.function(arguments[0]) + next(one.attempt for one in arguments if hasattr(one, "attempt"))

        class Slicing(Decorator):
            def __call__(self, *arguments):
                return self.function(*arguments[:-1]) + 1

        class Rebinding(Decorator):
            def __call__(self, *arguments):
                arguments = arguments[:-1]
                return self.function(*arguments) + 1

        for decorator in (WithHelper, Searching, Slicing, Rebinding):
            with self.subTest(decorator.__name__):
                self.assertEqual(run_handler(decorator(double), 21).result, 43)

    def test_a_forwarding_decorator_runs_once_for_each_attempt(self):
        counts = []

        @functools.wraps(double)
        def forward(*arguments):
            counts.append(len(arguments))
            return double(*arguments)

        queue = FakeCluster().client().queue("double")
        queue.work(forward)

        with self.assertNoLogs("carillon"):
            self.assertEqual([queue.enqueue(number).result() for number in (1, 2)], [2, 4])
        self.assertEqual(counts, [1, 1])

    def test_stacked_decorators_get_the_context_unless_all_of_them_forward_it(self):
        def forwarding(function):
            @functools.wraps(function)
            def wrapper(*arguments, **options):
                return function(*arguments, **options)

            return wrapper

        @functools.wraps(double)
        def consuming(*arguments):
            *arguments, context = arguments
            return double(*arguments) + context.attempt

        class Service:
            @forwarding
            def handle(self, number):
                return double(number)

        handlers = (forwarding(forwarding(double)), Service().handle, forwarding(consuming))
        self.assertEqual([run_handler(handler, 21).result for handler in handlers], [42, 42, 43])

    def test_a_decorator_that_forwards_indirectly_fails_instead_of_running_twice(self):
        calls = []

        @functools.wraps(double)
        def forward(*arguments):
            calls.append(arguments[0])
            return functools.partial(double, *arguments)()

        with self.assertLogs("carillon", "ERROR"):
            outcome = run_handler(forward, 21)

        self.assertEqual((outcome.state, calls), ("failed", [21]))

    def test_an_async_handler_may_omit_the_context_behind_a_forwarding_decorator(self):
        @functools.wraps(double)
        async def forward(*arguments):
            return double(*arguments)

        self.assertEqual(asyncio.run(run_handler_async(forward, 21)).result, 42)

    def test_a_type_error_inside_a_decorated_handler_does_not_repeat_it(self):
        calls = []

        def recurse(number):
            calls.append(number)
            recurse(number, number)

        with self.assertLogs("carillon", "ERROR"):
            outcome = run_handler(functools.wraps(recurse)(lambda *both: recurse(both[0])), 21)

        self.assertEqual((outcome.state, calls), ("failed", [21]))

    def test_a_handler_that_cannot_be_called_is_reported_at_once(self):
        mail = FakeCluster().client().queue("mail")

        for handler in (lambda: 1, lambda to, subject, body: 1, lambda payload, *, context: 1):
            with self.assertLogs("carillon", "ERROR") as logs:
                mail.handler(handler)
            self.assertIn("must take (payload) or (payload, context)", logs.output[0])


class FirstWorkerTest(ServerTest):
    def test_a_worker_calls_a_handler_with_one_argument(self):
        self.addCleanup(self.mail.work(double).stop, 0)
        stream = self.server.take_stream()

        stream.write_line(start=[task("a", 21)])

        self.assertEqual(stream.read_end().get("result"), 42)

    def test_a_script_that_ends_without_waiting_for_its_worker_is_told_so(self):
        start = f"import carillon; worker = carillon.Client({self.server.url!r}).get_queue('mail').work(print)"

        for program, is_warned in ((start, True), (f"{start}; worker.stop()", False)):
            environment = {**os.environ, "PYTHONPATH": SOURCE}
            command = [sys.executable, "-Bc", program]
            ended = subprocess.run(command, env=environment, capture_output=True, timeout=PATIENCE, check=True)

            self.assertEqual(b"run_workers()" in ended.stderr, is_warned, ended.stderr)
