"""Calls that would shorten or lose something."""

import dataclasses
import unittest
from unittest import mock

import carillon
from carillon.testing import FakeCluster, run_handler

from .server import ServerTest, task

try:
    import pydantic
except ImportError:
    pydantic = None


def throw(error):
    raise error


class WarningTest(ServerTest):
    def setUp(self):
        super().setUp()
        forgetting = mock.patch("carillon._warnings._warned", set())
        forgetting.start()
        self.addCleanup(forgetting.stop)
        self.fake = FakeCluster().client().queue("mail")

    def test_each_attempt_has_the_warning_in_its_output_and_the_log_has_it_once(self):
        for text, handler in [
            ("snooze delay of 48h is shortened", lambda _: throw(carillon.Snooze("2d"))),
            ("retry delay of 25h is shortened", lambda _: throw(carillon.Fail("busy", retry="25h"))),
            ("progress of the type dict", lambda _, context: [context.progress({"done": 1}) for _ in "ab"] and None),
            ("progress text is shortened", lambda _, context: context.progress(1, "a" * 201)),
        ]:
            with self.subTest(text), self.assertLogs("carillon", "WARNING") as logs:
                outputs = [run_handler(handler, None).output for _ in range(2)]

            self.assertEqual([output.count(text) for output in (*outputs, *logs.output)], [1, 1, 1])

    def test_values_at_their_limits_cause_no_warning(self):
        def handler(_, context):
            context.progress(1, "a" * 200)
            raise carillon.Fail("a" * 200, retry="1d")

        self.assertEqual(run_handler(handler, None).output, "")

    def test_a_long_reason_is_kept_in_the_output(self):
        self.assertIn("a" * 201, run_handler(lambda _: throw(carillon.Fail("a" * 201)), None).output)

    def test_a_capital_m_is_refused_because_it_could_mean_months(self):
        self.assertRaisesRegex(ValueError, "not a duration", carillon.Snooze, "1M")
        self.assertRaisesRegex(ValueError, "not a duration", self.fake.enqueue, 1, retry={"delay": "1M"})

    def test_dropped_output_is_marked_and_logged(self):
        self.addCleanup(self.mail.work(lambda _, context: context.log("a" * 600_000)).stop, 0)
        stream = self.server.take_stream()

        with self.assertLogs("carillon", "WARNING") as logs:
            stream.write_line(start=[task("a")])
            [run] = stream.read_until(lambda line: line["runs"])["runs"]

        self.assertTrue(run["output"].startswith("carillon: earlier output was dropped"))
        self.assertIn("run run-a of mail: output was dropped", logs.output[0])

    def test_a_checkpoint_with_keys_that_are_not_strings(self):
        def output(value):
            return run_handler(lambda _, context: [context.save(value) for _ in "ab"] and None, None).output

        cursor = dataclasses.make_dataclass("Cursor", ["offsets"])
        with self.assertNoLogs("carillon"):
            self.assertEqual(output({"1": [2, {"null": 3}]}), "")
        with self.assertLogs("carillon", "WARNING") as logs:
            outputs = [output(value) for value in ({1: 2}, {"a": [{None: 2}]}, cursor({0: 7}))]

        self.assertEqual([text.count("gets them as strings") for text in (*outputs, *logs.output)], [1, 1, 1, 1])

    @unittest.skipUnless(pydantic, "needs Pydantic")
    def test_a_checkpoint_with_a_masked_secret_is_refused(self):
        model = pydantic.create_model("Cursor", token=(pydantic.SecretStr, ...), offsets=(dict[int, int], ...))

        outcome = run_handler(lambda _, context: context.save(model(token="a", offsets={1: 2})) and None, None)

        self.assertIn("checkpoint: Pydantic masks a secret", outcome.error)
        self.assertIsNone(outcome.checkpoint)

    def test_keys_that_are_equal_in_json_are_refused(self):
        self.fake.enqueue({1: "a", "2": {1: "b"}})

        self.assertRaisesRegex(TypeError, "equal in JSON", self.fake.enqueue, [{1: "a", "1": "b"}])

    @unittest.skipUnless(pydantic, "needs Pydantic")
    def test_a_masked_secret_is_refused_on_a_queue_without_a_payload_type(self):
        class Login(pydantic.BaseModel):
            password: pydantic.SecretStr

        class Revealed(Login):
            @pydantic.field_serializer("password")
            def reveal(self, password):
                return password.get_secret_value()

        self.fake.enqueue({"password": "*" * 10})
        self.fake.enqueue(Revealed(password="hunter2"))

        self.assertRaisesRegex(TypeError, "masks a secret", self.fake.enqueue, {"logins": [Login(password="hunter2")]})
