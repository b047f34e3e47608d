"""Which handlers get the context, and which are refused."""

import asyncio
import functools
import inspect
import unittest
from unittest import mock

import carillon
from carillon.testing import FakeCluster, run_handler, run_handler_async


def double(number):
    return 2 * number


def add_attempt(number, context):
    return 2 * number + context.attempt


def forwarding(function):
    @functools.wraps(function)
    def wrapper(*arguments, **options):
        return function(*arguments, **options)

    return wrapper


def hiding(function):
    return lambda *arguments, **options: function(*arguments, **options)


def consuming(function):
    return functools.wraps(function)(lambda number, context: function(number) + context.attempt)


class Proxy:
    def __init__(self, function):
        self.function = function

    def __getattr__(self, name):
        return getattr(self.function, name)

    def __call__(self, *arguments):
        return self.function(*arguments)


class Service:
    @forwarding
    def double(self, number):
        return double(number)

    @forwarding
    def __call__(self, number, context):
        return add_attempt(number, context)

    @classmethod
    def shared(cls, number):
        return double(number)


class SignatureTest(unittest.TestCase):
    def assert_results(self, result, *handlers):
        for index, handler in enumerate(handlers):
            with self.subTest(index):
                self.assertEqual(run_handler(handler, 21).result, result)

    def assert_refused(self, message, *handlers):
        mail = FakeCluster().client().queue("mail")
        for index, handler in enumerate(handlers):
            for declare in (mail.handler, mail.work, mail.type("a"), lambda one: mail.handler(untyped=one)):
                with self.subTest(index):
                    self.assertRaisesRegex(TypeError, message, declare, handler)

    def test_a_handler_with_one_positional_parameter_gets_only_the_payload(self):
        def annotated(number: "the number to double"):  # noqa: F722
            return double(number)

        self.assert_results(
            42,
            double,
            annotated,
            lambda number=0, **options: double(number),
            functools.partial(lambda factor, number: factor * number, 2),
            functools.partial(lambda number, factor: factor * number, factor=2),
            Service.shared,
        )

    def test_the_second_positional_parameter_gets_the_context(self):
        self.assert_results(
            43,
            add_attempt,
            lambda n, c: add_attempt(n, c),
            lambda number, context, *others: add_attempt(number, context),
            functools.partial(lambda _, number, context: add_attempt(number, context), 0),
        )

    def test_a_decorator_with_args_and_wraps_has_the_signature_of_its_function(self):
        async def double_async(number):
            return double(number)

        multiply = forwarding(lambda factor, number: factor * number)
        self.assert_results(
            42,
            forwarding(forwarding(double)),
            functools.cache(double),
            functools.partial(multiply, 2),
            functools.update_wrapper(Proxy(double), double),
            Service().double,
        )
        self.assert_results(43, forwarding(add_attempt), Service(), forwarding(Service()))
        self.assertEqual(asyncio.run(run_handler_async(forwarding(double_async), 21)).result, 42)

    def test_a_decorator_with_its_own_parameters_is_called_by_them(self):
        class Consuming(Proxy):
            def __call__(self, number, context):
                return self.function(number) + context.attempt

        injecting = functools.wraps(add_attempt)(lambda number: add_attempt(number, mock.Mock(attempt=1)))
        declared = Proxy(add_attempt)
        declared.__signature__ = inspect.signature(add_attempt)

        self.assert_results(
            43, consuming(double), forwarding(consuming(double)), Consuming(double), injecting, declared
        )

    def test_args_without_wraps_are_refused_and_each_remedy_works(self):
        self.assert_refused(
            r"may or may not expect the context in \*\w+: use functools.wraps .* lambda payload: handler\(payload\)",
            hiding(double),
            forwarding(hiding(add_attempt)),
            lambda number, *others: 1,
            Proxy(double),
            functools.partial(Proxy(double)),
            mock.Mock(),
        )

        self.assert_results(42, functools.wraps(double)(hiding(double)), lambda payload: hiding(double)(payload))
        self.assert_results(43, lambda payload, context: hiding(add_attempt)(payload, context))

    def test_an_optional_second_parameter_is_refused_unless_it_is_the_context(self):
        def multiply(number, factor=2):
            return factor * number

        def annotated(number, current: carillon.Context | None = None):
            return add_attempt(number, current)

        self.assert_refused("in factor: name it context .* make it keyword-only", multiply, forwarding(multiply))

        self.assert_results(42, lambda number, *, factor=2: factor * number, lambda payload: multiply(payload))
        self.assert_results(43, lambda number, context=None: add_attempt(number, context), annotated)

    def test_a_handler_that_fits_neither_call_is_refused(self):
        def swapped(context: carillon.Context, number): ...

        self.assert_refused(
            r"must take \(payload\) or \(payload, context\) by position",
            lambda: 1,
            lambda to, subject, body: 1,
            lambda payload, *, context: 1,
            swapped,
        )

    def test_a_built_in_function_without_a_signature_is_refused_and_works_in_a_lambda(self):
        self.assertRaisesRegex(TypeError, "dict has no signature: .* lambda payload:", run_handler, dict, [])

        self.assertEqual(run_handler(lambda payload: dict(payload), [["a", 1]]).result, {"a": 1})
