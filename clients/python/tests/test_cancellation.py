"""What a handler and a caller are told about a cancellation."""

import queue
import unittest
from unittest import mock

from carillon import Cancelled, CancelResult, RunFailedError
from carillon._state import WorkerState
from carillon.testing import FakeCluster, run_handler

from .server import PATIENCE, ServerTest, task


class ReasonTest(ServerTest):
    def setUp(self):
        super().setUp()
        self.reasons = queue.Queue()
        self.worker = self.mail.work(self.wait)
        self.addCleanup(self.worker.stop, 0)
        self.stream = self.server.take_stream()

    def wait(self, _payload, context):
        self.reasons.put(context.cancel_reason)
        try:
            context.sleep("1h")
        except Cancelled:
            self.reasons.put(context.cancel_reason)
            raise

    def start(self, execution):
        self.stream.write_line(start=[task(execution)])
        self.assertIsNone(self.reasons.get(timeout=PATIENCE))

    def test_a_stop_has_the_reason_that_the_server_gives(self):
        for reason in ("cancelled", "timeout", "lease-expired"):
            self.start(reason)

            self.stream.write_line(stop=[reason], stop_reasons={reason: reason})

            self.assertEqual(self.reasons.get(timeout=PATIENCE), reason)

    def test_a_shutdown_is_the_reason_of_a_hand_back(self):
        self.start("a")

        self.worker.stop(0)

        self.assertEqual(self.reasons.get(timeout=PATIENCE), "shutdown")

    def test_a_lease_that_expires_in_the_worker_is_a_reason(self):
        self.start("a")
        expire = WorkerState.expire_leases

        with mock.patch.object(WorkerState, "expire_leases", lambda state, now: expire(state, now + 3600)):
            self.assertEqual(self.reasons.get(timeout=PATIENCE), "lease-expired")


class FakeTest(unittest.TestCase):
    def test_cancel_returns_what_it_did(self):
        mail = FakeCluster().client().queue("mail")
        mail.work(lambda _: "sent")
        sent, waiting = mail.enqueue(1), mail.enqueue(2)
        sent.result()

        self.assertEqual(sent.cancel(), CancelResult("already-finished", "succeeded"))
        self.assertEqual(waiting.cancel(), CancelResult("cancelled", "cancelled"))
        self.assertEqual(waiting.cancel(), CancelResult("already-finished", "cancelled"))

    def test_cancelling_a_running_run_tells_its_handler(self):
        mail, seen = FakeCluster().client().queue("mail"), []
        mail.work(lambda _, context: seen.extend([mail.get_run(context.run_id).cancel(), context.cancel_reason]))

        self.assertRaises(RunFailedError, mail.enqueue(1).result)

        self.assertEqual(seen, [CancelResult("stopping", "running"), "cancelled"])

    def test_run_handler_takes_a_reason(self):
        for cancelled, reason in ((False, None), (True, "cancelled"), ("shutdown", "shutdown")):
            outcome = run_handler(lambda _, context: context.cancel_reason, 1, cancelled=cancelled)

            self.assertEqual(outcome.result, reason)
