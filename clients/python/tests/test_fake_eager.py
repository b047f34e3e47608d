"""The eager mode of the fake cluster. The conformance suite compares its selectors with a server's."""

import asyncio
import logging
import threading
import unittest

import carillon
from carillon.testing import FakeCluster


def setUpModule():
    logging.disable(logging.ERROR)
    unittest.addModuleCleanup(logging.disable, logging.NOTSET)


def states(cluster):
    return [run.state for run in cluster.enqueued()]


class EagerTest(unittest.TestCase):
    def setUp(self):
        self.cluster = FakeCluster(eager=True)
        self.client = self.cluster.client()
        self.queue = self.client.get_queue("work")

    def test_a_list_with_payloads_has_the_results_that_a_server_would_list_and_the_tracebacks_of_failures(self):
        repeat = self.queue.type("repeat")(lambda length: "x" * length)
        repeat.enqueue_many([1, 70_000, "many"])

        small, large, failed = self.client.runs().page(order="oldest", payloads=True).items

        self.assertEqual((small["result"], large.get("result"), large["result_omitted"]), ("x", None, True))
        self.assertRegex(failed["output"], r"(?s)Traceback.*TypeError")
        self.assertFalse(any({"result", "output"} & run.keys() for run in self.client.runs().find()))

    def test_an_enqueue_runs_the_declared_handler_on_the_calling_thread_despite_a_delay(self):
        threads = []
        note = self.queue.type("note")(lambda payload: threads.append(threading.current_thread()) or payload)

        run = note.enqueue(1, delay="1h")
        note.enqueue_many([2, 3])

        self.assertEqual(threads, [threading.current_thread()] * 3)
        self.assertEqual(run.result(), 1)

    def test_a_worker_takes_precedence_and_a_run_without_a_handler_stays_pending(self):
        declared = self.queue.type("a")(lambda _: "declared")
        self.queue.work(lambda _: "worker", types=["a"])

        self.queue.enqueue(1)

        self.assertEqual(declared.run(1), "worker")
        self.assertEqual(states(self.cluster), ["pending", "succeeded"])

    def test_a_failure_is_recorded_and_retried_only_as_often_as_is_set(self):
        attempts = []

        @self.queue.type
        def fail(_payload, context):
            attempts.append(context.is_last_attempt)
            raise ValueError("no")

        run = fail.enqueue(1)
        fail.enqueue(1, retries=2)
        self.client.queue("work", retries=1)
        fail.enqueue(1)
        fail.enqueue(1, retry={"on": ["lost"]})

        self.assertEqual(attempts, [True, False, False, True, False, True, True])
        self.assertEqual(states(self.cluster), ["failed"] * 4)
        self.assertRaisesRegex(carillon.RunFailedError, "ValueError: no", run.result)

    def test_propagate_raises_the_exception_of_the_last_attempt(self):
        queue = FakeCluster(eager=True, propagate=True).client().get_queue("work")
        divide = queue.type("divide")(lambda _, context: 1 / (context.attempt - 1))

        self.assertEqual(divide.run(1, retries=1), 1)
        self.assertRaises(ZeroDivisionError, divide.enqueue, 1)

    def test_nested_runs_and_follow_ups_finish_before_the_outermost_enqueue_returns(self):
        seen = []
        child = self.queue.type("child")(lambda payload: seen.append(payload))
        total = self.queue.type("total")(lambda _, context: seen.append(context.batch.succeeded))

        @self.queue.type
        def parent(_payload):
            child.enqueue_many(["a", "b"], then=total)
            child.run("awaited")
            seen.append("parent")

        parent.enqueue(None)

        self.assertEqual(seen, ["awaited", "parent", "a", "b", 2])

    def test_a_snoozed_run_waits_until_a_selector_ends_its_snooze(self):
        @self.queue.type
        def poll(_payload, context):
            if context.attempt == 1:
                raise carillon.Snooze("1h")

        poll.enqueue(1)
        self.assertEqual(states(self.cluster), ["snoozed"])
        self.queue.runs(phase="retrying").run_now()

        self.assertEqual(states(self.cluster), ["succeeded"])

    def test_a_handler_that_always_enqueues_itself_raises(self):
        again = self.queue.type("again")(lambda payload: again.enqueue(payload) and None)

        self.assertRaisesRegex(RuntimeError, "run_handler", again.enqueue, 1)

    def test_the_accepted_runs_of_a_partly_refused_batch_run(self):
        echo = self.queue.type("echo")(lambda payload: payload)

        self.assertRaises(carillon.RefusedRunsError, echo.enqueue_many, [1, carillon.Item(2, priority=10)])

        self.assertEqual(states(self.cluster), ["succeeded"])

    def test_the_types_of_an_intercepted_client_run_until_the_mode_is_switched_off(self):
        client = carillon.Client("http://carillon.invalid")
        echo = client.get_queue("work").type("echo")(lambda payload: payload)

        with self.cluster.intercept(client):
            echo.enqueue(1)
            self.cluster.eager = False
            echo.enqueue(2)

        self.assertEqual(states(self.cluster), ["succeeded", "pending"])

    def test_async_handlers_run_on_the_loop_of_concurrent_callers(self):
        queue, seen = self.cluster.async_client().get_queue("work"), []

        @queue.type
        async def step(left: int):
            await asyncio.sleep(0)
            seen.append(left)
            if left % 10:
                await step.enqueue(left - 1)

        async def call(first):
            await step.enqueue(first)
            self.assertIn(first - 2, seen)

        async def main():
            await asyncio.gather(call(2), call(12))

        asyncio.run(main())
        self.queue.enqueue(20, type="step")

        self.assertEqual(sorted(seen), [0, 1, 2, 10, 11, 12, 20])
