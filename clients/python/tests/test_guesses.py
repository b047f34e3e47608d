"""What a new user tries before reading the manual."""

import os
import subprocess
import sys
import unittest

import carillon
from carillon.testing import FakeCluster

from . import SOURCE
from .server import PATIENCE, ServerTest, task


def double(number):
    return 2 * number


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


class FirstWorkerTest(ServerTest):
    def test_a_worker_calls_a_handler_with_one_argument(self):
        self.addCleanup(self.mail.work(double).stop, 0)
        stream = self.server.take_stream()

        stream.write_line(start=[task("a", 21)])

        self.assertEqual(stream.read_end().get("result"), 42)

    def test_a_script_that_ends_without_waiting_for_its_worker_is_told_so(self):
        start = f"import carillon; worker = carillon.Client({self.server.url!r}).get_queue('mail').work(repr)"

        for program, is_warned in ((start, True), (f"{start}; worker.stop()", False)):
            environment = {**os.environ, "PYTHONPATH": SOURCE}
            command = [sys.executable, "-Bc", program]
            ended = subprocess.run(command, env=environment, capture_output=True, timeout=PATIENCE, check=True)

            self.assertEqual(b"run_workers()" in ended.stderr, is_warned, ended.stderr)
