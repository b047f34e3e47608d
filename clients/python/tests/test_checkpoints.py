"""Checkpoints: when a worker writes them, and what a handler is told."""

import asyncio
import threading
import unittest
import warnings
from unittest import mock

import carillon
from carillon.testing import FakeCluster, run_handler, run_handler_async

from .server import PATIENCE, ServerTest, task


@mock.patch("carillon._checkpoints.INTERVAL_SECONDS", 3600)
@mock.patch("carillon._session.LAST_SAVE_SECONDS", PATIENCE)
class WorkerTest(ServerTest):
    def start(self, handler):
        self.worker = self.mail.work(handler)
        self.addCleanup(self.worker.stop, 0)
        self.stream = self.server.take_stream()
        self.stream.write_line(start=[task("a", checkpoint={"page": 1})])

    def take_save(self, seq, checkpoint):
        request = self.server.take()
        expected = {"execution": "a", "fence": 7, "seq": seq, "checkpoint": checkpoint}
        self.assertEqual((request.path, request.body), ("/v1/work/checkpoint", expected))
        return request

    def start_with_a_pending_save(self, then):
        self.has_saved = threading.Event()

        def handler(_, context):
            context.save(1, wait=True)
            context.save(2)
            context.save(3)
            self.has_saved.set()
            return then(context)

        self.start(handler)
        self.take_save(1, 1).respond({})

    def assert_saved_before_the_end(self):
        save = self.take_save(3, 3)
        [session] = self.client._backend.workers()
        self.assertTrue(session._state.is_running)
        save.respond({})
        return self.stream.read_end()

    def test_the_page_of_a_proxy_does_not_confirm_a_save(self):
        self.start(lambda _, context: context.save(1, wait=True) and "saved")

        self.take_save(1, 1).respond("<h1>Back soon</h1>", headers={"Content-Type": "text/html"})
        self.take_save(1, 1).respond({})

        self.assertEqual(self.stream.read_end()["result"], "saved")

    def test_an_awaited_save_is_copied_sent_at_once_and_retried(self):
        def handler(_, context):
            state = context.checkpoint
            context.save(state, wait=True)
            state["page"] += 1
            context.save(state, wait=True)
            return "done"

        self.client = self.connect(self.server.url, retry_for=0)
        self.mail = self.client.get_queue("mail")
        self.start(handler)

        self.take_save(1, {"page": 1}).refuse(503, "no-leader")
        self.take_save(1, {"page": 1}).respond({})
        self.take_save(2, {"page": 2}).respond({})

        self.assertEqual(self.stream.read_end()["result"], "done")

    def test_an_awaited_save_raises_if_the_attempt_has_lost_the_run(self):
        self.start(lambda _, context: context.save(None, wait=True))

        self.take_save(1, None).refuse(409, "conflict", "the attempt has ended")

        self.assertEqual(self.stream.read_end()["error"], "CarillonError: the attempt has ended")

    def test_a_refused_save_that_nobody_awaits_is_a_warning_in_the_output(self):
        self.start(lambda _, context: (context.save(1), context.sleep("1h")))

        self.take_save(1, 1).refuse(409, "conflict", "the attempt has ended")

        [run] = self.stream.read_until(lambda line: line["runs"])["runs"]
        self.assertEqual(run["output"], "carillon: a checkpoint was not saved: the attempt has ended\n")

    def test_a_success_drops_the_pending_save(self):
        self.start_with_a_pending_save(lambda _: "done")

        self.assertEqual(self.stream.read_end()["result"], "done")
        self.assertTrue(self.server.requests.empty())

    def test_the_pending_save_precedes_a_failure(self):
        self.start_with_a_pending_save(lambda _: 1 / 0)

        self.assertIn("ZeroDivisionError", self.assert_saved_before_the_end()["error"])

    def test_the_pending_save_precedes_a_snooze(self):
        def snooze(_):
            raise carillon.Snooze(1)

        self.start_with_a_pending_save(snooze)

        self.assertEqual(self.assert_saved_before_the_end()["snooze"], "1000ms")

    def test_the_pending_save_precedes_the_hand_back_of_a_stuck_handler(self):
        stuck = threading.Event()
        self.addCleanup(stuck.set)
        self.start_with_a_pending_save(lambda _: stuck.wait())
        self.has_saved.wait(PATIENCE)

        self.worker.stop(0)

        self.assertEqual(self.assert_saved_before_the_end()["hand_back"], "shutdown")

    def test_the_end_waits_only_so_long_for_the_pending_save(self):
        with mock.patch("carillon._session.LAST_SAVE_SECONDS", 0.01):
            self.start_with_a_pending_save(lambda _: 1 / 0)

            output = ""
            while not any(run.get("ended") for run in self.stream.line["runs"]):
                output += "".join(run.get("output", "") for run in self.stream.read_line()["runs"])

        self.assertIn("a checkpoint was not saved: no server confirmed it in time", output)

    def test_a_pending_save_is_written_after_the_interval(self):
        with mock.patch("carillon._checkpoints.INTERVAL_SECONDS", 0.01):
            self.start_with_a_pending_save(lambda context: context.sleep("1h"))

            while (request := self.server.take()).body["seq"] < 3:
                request.respond({})

        self.assertEqual(request.body["checkpoint"], 3)

    def test_an_async_handler_may_await_a_save_or_not(self):
        async def handler(_, context):
            await context.save(1)
            context.save(2)
            await context.save(3)
            return "done"

        def serve():
            stream = self.server.take_stream()
            stream.write_line(start=[task("a")])
            self.take_save(1, 1).respond({})
            self.take_save(3, 3).respond({})
            return stream.read_end()

        async def main():
            worker = carillon.AsyncClient(self.server.url, token="").get_queue("mail").work(handler)
            self.addCleanup(worker.stop, 0)
            return await asyncio.to_thread(serve)

        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", RuntimeWarning)
            end = asyncio.run(main())

        self.assertEqual((end["result"], [one for one in caught if one.category is RuntimeWarning]), ("done", []))


def count(_, context):
    page = (context.checkpoint or 0) + 1
    context.save(page)
    if page == 1:
        raise carillon.Snooze(1)
    if page == 2:
        raise carillon.Fail("busy", retry=5, exact=True)
    return [page, context.attempt, context.retries_used]


class FakeTest(unittest.TestCase):
    def test_a_retried_run_gets_its_checkpoint_until_it_succeeds(self):
        cluster = FakeCluster()
        imports = cluster.client().queue("imports")
        imports.work(count)
        run = imports.enqueue(None)

        while cluster.drain() and cluster.retry():
            pass

        self.assertEqual((run.result(), cluster.enqueued()[0].checkpoint), ([3, 3, 1], None))

    def test_an_inline_handler_gets_and_returns_a_checkpoint(self):
        async def save(_, context):
            await context.save({"page": context.checkpoint})

        outcome = run_handler(count, None, checkpoint=1)

        self.assertEqual((outcome.checkpoint, outcome.exact), (2, True))
        self.assertEqual(asyncio.run(run_handler_async(save, None, checkpoint=4)).checkpoint, {"page": 4})

    def test_a_checkpoint_is_limited_in_bytes(self):
        def save(text, context):
            context.save(text)

        fitting, large = (run_handler(save, "é" * size, checkpoint="old") for size in (8191, 8192))

        self.assertEqual((fitting.state, large.exception.code, large.checkpoint), ("succeeded", "invalid", "old"))
