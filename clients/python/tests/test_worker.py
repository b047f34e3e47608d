import asyncio
import os
import queue
import signal
import subprocess
import sys
import threading
import unittest
from unittest import mock

import carillon
from carillon._state import WorkerState

from . import SOURCE
from .server import PATIENCE, ServerTest, answer, task


def echo(payload, _context):
    return payload


def let_leave(stream, done=()):
    stream.read_until(lambda line: line.get("leaving"))
    stream.write_line(done=list(done))


@mock.patch("carillon._session.idle_backoff_seconds", lambda _: 0)
class WorkerTest(ServerTest):
    def work(self, handler, **options):
        worker = self.mail.work(handler, **options)
        self.addCleanup(worker.stop, 0)
        return worker

    def test_it_survives_sys_exit_and_reuses_the_thread(self):
        threads = set()

        def handler(payload, _context):
            threads.add(threading.current_thread())
            return payload or sys.exit("bye")

        worker = self.work(handler, slots=2, tags={"zone": "a"})
        stream = self.server.take_stream()
        first = stream.line

        stream.write_line(start=[task("a")])
        failed = stream.read_end()
        stream.write_line(start=[task("b", "\ud800")], done=["a"])
        succeeded = stream.read_end()
        closed = self.call(worker.close)
        let_leave(stream, ["b"])

        self.assertEqual((first["jobs"], first["slots"], first["tags"]), (["mail"], 2, {"zone": "a"}))
        self.assertEqual((failed["error"], succeeded["result"], len(threads)), ("SystemExit: bye", "\ud800", 1))
        self.assertIsNone(closed())

    def test_a_blocked_handler_reports_and_can_be_stopped(self):
        def handler(_payload, context):
            context.log("waiting")
            context.sleep("1h")

        self.work(handler)
        stream = self.server.take_stream()

        stream.write_line(start=[task("a")])
        report = stream.read_until(lambda line: line["runs"])["runs"]
        stream.write_line(stop=["a"])

        self.assertEqual(report, [{"execution": "a", "output": "waiting\n"}])
        self.assertEqual(stream.read_end()["error"], "cancelled")

    def test_each_line_of_output_is_sent_once_while_the_handler_keeps_logging(self):
        def handler(_payload, context):
            for number in range(40_000):
                context.log(number % 10)

        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(1e-6)
        with mock.patch("carillon._session.TICK_SECONDS", 0.001):
            self.work(handler)
            stream = self.server.take_stream()
            stream.write_line(start=[task("a")])
            runs = []
            stream.read_until(lambda line: runs.extend(line["runs"]) or (runs and runs[-1].get("ended")))

        self.assertTrue("".join(run.get("output", "") for run in runs) == "0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n" * 4000)

    def test_a_handler_is_cancelled_and_handed_back_when_its_lease_expires(self):
        self.work(lambda _, context: context.log("started") or context.sleep("1h"))
        stream = self.server.take_stream()
        stream.write_line(start=[task("a")])
        stream.read_until(lambda line: line["runs"])
        expire = WorkerState.expire_leases

        with mock.patch.object(WorkerState, "expire_leases", lambda state, now: expire(state, now + 3600)):
            end = stream.read_end()

        self.assertEqual(end["hand_back"], "lease-expired")

    def test_an_error_after_a_stop_can_be_final_but_not_after_a_hand_back(self):
        started, release = queue.Queue(), threading.Event()
        self.addCleanup(release.set)
        worker = self.work(lambda _, context: started.put(context) or release.wait())
        stream = self.server.take_stream()
        stream.write_line(start=[task("a", last_attempt=True)])
        context = started.get(timeout=PATIENCE)

        stream.write_line(stop=["a"])
        self.assertRaises(carillon.Cancelled, context.sleep, PATIENCE)
        self.assertTrue(context.is_final(OSError()))
        with mock.patch("carillon._session.HAND_BACK_SECONDS", 0):
            self.call(worker.close, 0)()

        self.assertFalse(context.is_final(OSError()))

    def test_a_result_is_resent_after_any_kind_of_disconnect(self):
        self.work(echo)
        stream = self.server.take_stream()
        stream.write_line(start=[task("a", 7)])
        stream.read_end()

        for disconnect in (
            lambda stream: stream.drop(),
            lambda stream: stream.end_stream(),
            lambda stream: stream.write_line(problem={"status": 503, "code": "no-leader"}),
            lambda stream: stream.write_line(start=[task("late")], valid_ms=0),
        ):
            stream.write_line()
            disconnect(stream)
            stream = self.server.take_stream()

            self.assertEqual(stream.line["runs"], [{"execution": "a", "ended": True, "result": 7}])

    def test_a_missing_job_is_logged_and_retried_but_a_bad_token_ends_the_worker(self):
        with self.assertLogs("carillon", "WARNING") as logs:
            worker = self.work(echo)
            self.server.take_stream().write_line(problem={"code": "not-found", "detail": "there is no job 'mail'"})
            self.server.take_stream().write_line(problem={"code": "conflict"})
            for _upgrade_and_poll in range(2):
                self.server.take().refuse(401, "unauthorized", "unknown token")

            self.assertRaisesRegex(carillon.CarillonError, "unknown token", self.call(worker.run))
        self.assertTrue(any("there is no job 'mail'" in line for line in logs.output))

    @mock.patch("carillon._session.backoff_seconds", lambda *_: 0)
    def test_no_response_from_a_proxy_ends_the_worker_or_loses_a_result_during_shutdown(self):
        worker = self.work(echo)
        stream = self.server.take_stream()
        stream.write_line(start=[task("a", 7)])
        stream.read_end()
        worker.stop()
        stream.read_until(lambda line: line.get("leaving"))
        stream.drop()

        for status in (404, 521, 200, 302, 400, 401, 403, 413):
            for body in ("a page", {"detail": "no route"}, {"code": "forbidden"}) * 2:
                request = self.server.take()
                if request.command == "POST":
                    self.assertEqual(request.body["runs"][0]["result"], 7)
                request.respond(body, status, {"Connection": "close"})
        if (request := self.server.take()).command == "GET":
            request.refuse(401, "unauthorized", "unknown token")
            request = self.server.take()
        self.assertEqual(request.body["runs"][0]["result"], 7)
        request.refuse(401, "unauthorized", "unknown token")

        self.assertRaisesRegex(carillon.CarillonError, "unknown token", self.call(worker.wait))

    def test_only_the_result_that_exceeds_the_body_limit_of_a_proxy_is_omitted(self):
        sizes = {"a": 3000, "b": 9000, "c": 3000}
        self.work(lambda size, context: context.log("working") or "x" * size, slots=3)
        stream = self.server.take_stream()
        stream.write_line(start=[task(execution, size) for execution, size in sizes.items()])
        ended = 0
        while ended < 3:
            ended += sum("ended" in run for run in stream.read_line()["runs"])
        stream.drop()
        self.server.take().refuse(501, "internal")

        ends = {}
        for _ in range(10):
            poll = self.server.take()
            if int(poll.headers["Content-Length"]) > 5000:
                poll.respond("a page", 413)
                continue
            ends.update({run["execution"]: run for run in poll.body["runs"] if "ended" in run})
            poll.respond(answer(done=list(ends)))
            if len(ends) == 3:
                break

        self.assertEqual([len(ends[execution]["result"]) for execution in "ac"], [3000, 3000])
        self.assertRegex(ends["b"].pop("output"), r"^working\ncarillon: the result is left out: .*413.*\n$")
        self.assertIn("413", ends["b"].pop("omission"))
        self.assertEqual(ends["b"], {"execution": "b", "ended": True, "result_omitted": True})

    def test_it_tries_the_next_server_after_a_404_from_a_proxy(self):
        other = self.start_server()
        self.mail = self.connect([self.server.url, other.url]).get_queue("mail")
        self.work(echo)

        self.server.take().respond("no route", 404, {"Connection": "close"})
        self.server.take().respond("no route", 404)

        self.assertEqual(other.take_stream().line["jobs"], ["mail"])

    def test_it_polls_if_the_stream_is_refused_or_dropped_while_plain_requests_work(self):
        for act, times in ((lambda stream: stream.refuse(501, "internal"), 1), (lambda stream: stream.drop(), 3)):
            worker = self.work(echo)
            for _ in range(times):
                act(self.server.take())

            self.server.take().respond(answer(start=[task("a", 7)]))
            while not (poll := self.server.take()).body["runs"][0].get("ended"):
                poll.respond(answer())
            sent = poll.path, poll.body["runs"][0]["result"]
            poll.respond(answer(done=["a"]))
            self.server.take()
            closed = self.call(worker.close)
            self.server.take().respond(answer())

            self.assertEqual((sent, closed()), (("/v1/work", 7), None))

    @mock.patch("carillon._session.FULL_PAUSE_SECONDS", 3600)
    def test_a_polling_worker_without_a_free_slot_reports_a_result_in_its_next_request(self):
        self.work(echo)
        self.server.take().refuse(501, "internal")

        self.server.take().respond(answer(start=[task("a", 7)]))

        self.assertEqual(self.server.take().body["runs"], [{"execution": "a", "ended": True, "result": 7}])

    def test_a_busy_worker_tries_a_refused_stream_again(self):
        self.work(lambda _, context: context.sleep("1h"))
        stream = self.server.take_stream()
        stream.write_line(start=[task("a")])
        stream.end_stream()

        with mock.patch("carillon._session.FALLBACK_SECONDS", 0):
            self.server.take().refuse(501, "internal")

            self.assertEqual(self.server.take_stream().line["runs"], [{"execution": "a"}])

    @mock.patch("carillon._session.HAND_BACK_SECONDS", 0)
    def test_close_with_a_timeout_returns_despite_a_stuck_handler_and_a_silent_server(self):
        started, release = queue.Queue(), threading.Event()
        self.addCleanup(release.set)
        worker = self.work(lambda _, context: started.put(context) or release.wait())
        self.server.take_stream().write_line(start=[task("a")])
        context = started.get(timeout=PATIENCE)

        self.call(worker.close, 0)()

        self.assertTrue(context.cancelled)

    def test_an_async_worker_sends_heartbeats_while_its_loop_is_blocked_and_cancels_tasks(self):
        unblock = threading.Event()

        async def handler(_payload, context):
            context.log("blocking")
            unblock.wait(PATIENCE)
            await asyncio.sleep(3600)

        async def main():
            async with carillon.AsyncClient(self.server.url, token="") as client:
                worker = client.get_queue("mail").work(handler)
                workers.append(worker)
                await worker.run()

        workers = []
        ended = self.call(asyncio.run, main())
        stream = self.server.take_stream()

        stream.write_line(start=[task("a")])
        stream.read_until(lambda line: line["runs"])
        heartbeat = stream.read_line()
        unblock.set()
        stream.write_line(stop=["a"])
        end = stream.read_end()
        workers[0].stop()
        let_leave(stream, ["a"])

        self.assertEqual((heartbeat["runs"], end["error"], ended()), ([], "cancelled", None))


SYNC_WORKER = """
import carillon, time
def handler(payload, context):
    context.log("started")
    time.sleep(3600)
with carillon.Client() as client:
    client.get_queue("mail").work(handler)
    client.run_workers()
"""

ASYNC_WORKER = """
import asyncio, carillon
async def handler(payload, context):
    context.log("started")
    await asyncio.sleep(3600)
async def main():
    await carillon.AsyncClient().get_queue("mail").work(handler).run()
asyncio.run(main())
"""

FORKING = """
import carillon, os, sys
client = carillon.Client()
mail = client.get_queue("mail")
for _ in range(3):
    mail.enqueue("before")
client.request("GET", "/v1/ready")
if os.fork() == 0:
    mail.enqueue("child")
    client.close()
    sys.exit()
assert os.wait()[1] == 0
mail.enqueue("parent")
client.request("GET", "/v1/done")
"""


@unittest.skipUnless(os.name == "posix", "needs signals and fork")
class ProcessTest(ServerTest):
    def spawn(self, program):
        environment = {**os.environ, "PYTHONPATH": SOURCE, "CARILLON_URL": self.server.url, "CARILLON_TOKEN": ""}
        process = subprocess.Popen([sys.executable, "-Wignore", "-Bc", program], env=environment)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_the_first_signal_starts_the_shutdown_and_the_second_hands_back(self):
        for program in (SYNC_WORKER, ASYNC_WORKER):
            process = self.spawn(program)
            stream = self.server.take_stream()
            stream.write_line(start=[task("a")])
            stream.read_until(lambda line: line["runs"])

            process.send_signal(signal.SIGTERM)
            leaving = stream.read_until(lambda line: line.get("leaving"))
            process.send_signal(signal.SIGINT)
            end = stream.read_end()
            stream.write_line(done=["a"])

            self.assertEqual((leaving["runs"], end["hand_back"], process.wait(PATIENCE)), ([], "shutdown", 0))

    def test_a_forked_child_has_its_own_connection_and_leaves_the_parents_alone(self):
        process = self.spawn(FORKING)
        for _ in range(3):
            self.server.take().accept()
        stream = self.server.take_request_stream()
        before = self.server.take()
        before.respond({})

        child = self.server.take()
        child_key = child.headers["Idempotency-Key"]
        child.accept()
        call, body = stream.read_call()
        stream.answer_call(call, 202, {"runs": [{"id": "r"}]})
        parent = self.server.take()
        parent.respond({})

        self.assertEqual((body["runs"], process.wait(PATIENCE)), ([{"payload": "parent"}], 0))
        self.assertEqual(before.client_address, parent.client_address)
        self.assertNotEqual(before.client_address, child.client_address)
        self.assertEqual((child_key[-2:], call["key"][-2:]), (":1", ":4"))
