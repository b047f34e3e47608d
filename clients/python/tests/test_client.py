import asyncio
import os
import shutil
import ssl
import subprocess
import tempfile
import unittest
from concurrent.futures import Future
from datetime import timedelta
from unittest import mock

import carillon
from carillon._blocking import run_inline
from carillon._enqueuer import Call, Enqueuer

from .server import PATIENCE, OnLoop, ServerTest


def payloads(request):
    return [run["payload"] for run in request.body.get("runs", [request.body])]


def finished(state, **attempt):
    return {"state": state, "reason": "", "executions": [{"success": state == "succeeded", **attempt}]}


class EnqueueTest(ServerTest):
    def queue_up(self, *calls):
        """Makes the calls while a request is in flight, and returns their futures."""
        self.call(self.mail.enqueue, "first")
        return self.server.take(), [self.add_call(payload, request_id=request_id) for payload, request_id in calls]

    def test_a_repeated_call_returns_a_run_that_retention_has_removed(self):
        outcome = self.call(self.mail.enqueue, 1, request_id="own")

        self.server.take().refuse(404, "not-found", reason="expired", subject={"kind": "run", "name": "r1"})

        run = outcome()
        self.assertEqual((run.id, run.repeated), ("r1", True))

    def test_concurrent_calls_share_a_request_in_order_except_with_a_request_id(self):
        first, futures = self.queue_up((1, None), ("cancelled", None), (2, None), (3, "own"), (4, None))
        futures.pop(1).cancel()

        first.accept()
        sent = []
        for _ in range(3):
            request = self.server.take()
            sent.append((payloads(request), request.headers["Idempotency-Key"] == "own"))
            self.assertEqual(request.path == "/v1/jobs/mail/run?wait=false", sent[-1][1])
            request.accept()

        self.assertEqual(sent, [([1, 2], False), ([3], True), ([4], False)])
        self.assertEqual([future.result(PATIENCE)[0].id for future in futures], ["1", "2", "3", "4"])

    def test_each_call_has_its_own_outcome_and_backpressure_is_retried(self):
        first, (good, bad, full) = self.queue_up((1, None), (2, None), (3, None))

        first.accept()
        problems = [{"problem": {"code": code, "detail": "no"}} for code in ("invalid", "overloaded")]
        self.server.take().respond({"runs": [{"id": "1", "repeated": True}, *problems]}, 202)
        self.server.take().accept()

        self.assertEqual(good.result(PATIENCE), [("1", True)])
        self.assertEqual(bad.exception(PATIENCE).code, "invalid")
        self.assertEqual(full.result(PATIENCE), [("3", False)])

    def test_a_warning_is_logged_unless_it_repeats_a_refusal(self):
        with self.assertLogs("carillon", "WARNING") as logs:
            refused = self.call(self.mail.enqueue, 1)
            body = {"runs": [{"problem": {"code": "invalid", "detail": "bad"}}], "refused": 1}
            self.server.take().respond(body, 202, {"Carillon-Warning": "1 run was refused"})
            self.assertRaisesRegex(carillon.CarillonError, "bad", refused)
            saved = self.call(self.client.queue, "mail")
            self.server.take().respond({}, 200, {"Carillon-Warning": "no%20effect"})
            saved()

        self.assertEqual([record.getMessage() for record in logs.records], ["PUT /v1/queues/mail: no effect"])

    def test_enqueue_many_splits_by_count_and_size(self):
        items = [*range(501), *["x" * 60_000] * 5]
        runs = self.call(self.mail.enqueue_many, iter(items))

        sizes = []
        for _ in range(3):
            request = self.server.take()
            sizes.append(len(payloads(request)))
            request.accept()

        self.assertEqual(sizes, [500, 5, 1])
        self.assertEqual([run.id for run in runs()], list(map(str, items)))
        self.assertEqual(self.mail.enqueue_many([]), [])

    def test_enqueue_many_reports_what_was_accepted_before_a_refusal(self):
        runs = self.call(self.mail.enqueue_many, range(1001))

        self.server.take().accept()
        self.server.take().refuse(404, "not-found")

        with self.assertRaises(carillon.RefusedRunsError) as raised:
            runs()
        self.assertEqual(raised.exception.ids, [*map(str, range(500)), *[None] * 501])
        self.assertEqual((raised.exception.code, len(raised.exception.refused)), ("not-found", 500))

    def test_bad_input_is_refused_without_a_request(self):
        self.assertRaises(ValueError, self.mail.enqueue, float("nan"))
        self.assertRaises(ValueError, self.mail.enqueue, 1, request_id="a\r\nb")
        self.assertRaises(TypeError, self.mail.enqueue_many, [1, object()])
        self.assertRaises(TypeError, self.mail.enqueue_many, {"to": "ada"})
        self.assertRaisesRegex(carillon.CarillonError, "1 MiB", self.mail.enqueue, "x" * 3_000_000)
        self.assertRaises(ValueError, self.client.get_queue, "..")
        self.assertRaises(ValueError, self.client.request, "GET", "/a b")
        self.assertRaises(ValueError, self.mail.work, repr, slots=0)
        self.assertRaises(TypeError, self.mail.work, asyncio.sleep)
        self.assertRaises(ValueError, carillon.Client, "127.0.0.1")
        self.assertTrue(self.server.requests.empty())


class RetryPeriodTest(unittest.TestCase):
    def test_it_starts_at_the_last_response_for_calls_behind_successful_requests(self):
        now, retried = [0], []

        async def request(*_, request_id, keep_trying, deadline):
            now[0] += 20
            if request_id != "last":
                return {"runs": [{"id": request_id}]}
            error = carillon.UnavailableError("no leader", "no-leader")
            while keep_trying(error):
                retried.append(now[0])
                now[0] += 5
            raise error

        enqueuer = Enqueuer(mock.Mock(request=request, settings=mock.Mock(retry_seconds=30)), "mail")
        calls = [Call([b"{}"], Future(), request_id=name) for name in ("a", "b", "last", "unsent")]
        clock = mock.Mock(monotonic=lambda: now[0])
        with mock.patch("carillon._enqueuer.time", clock), mock.patch("carillon._deadline.time", clock):
            for call in calls:
                enqueuer.add(call)
            while enqueuer.next_batch():
                run_inline(enqueuer.send_batch())

        self.assertEqual(retried, [60, 65])
        self.assertEqual([call.future.exception().code for call in calls[2:]], ["no-leader"] * 2)


class ClusterTest(ServerTest):
    def test_defaults_come_from_the_environment(self):
        with mock.patch.dict(os.environ, CARILLON_URL=f" {self.server.url}/proxy/v1/,", CARILLON_TOKEN="secret\n"):
            client = self.connect(None, token=None)

        queue = self.call(client.queue, "grüße", retry={"delay": timedelta(seconds=2)})
        request = self.server.take()
        sent = request.path, request.headers["Authorization"], request.body["retry"]
        request.respond({})

        self.assertEqual(sent, ("/proxy/v1/queues/gr%C3%BC%C3%9Fe", "Bearer secret", {"delay": "2000ms"}))
        self.assertEqual(queue().name, "grüße")

    def test_a_request_fails_over_with_the_same_key(self):
        other = self.start_server()
        run = self.call(self.connect([self.server.url, other.url]).get_queue("mail").enqueue, 1)

        keys = set()
        for server, act in (
            (self.server, lambda request: request.drop()),
            (other, lambda request: request.refuse(503, "no-leader")),
            (self.server, lambda request: request.accept()),
        ):
            request = server.take()
            keys.add(request.headers["Idempotency-Key"])
            act(request)

        self.assertEqual((run().id, len(keys)), ("1", 1))

    @mock.patch("carillon._cluster._FIRST_SEARCH_WAIT_SECONDS", PATIENCE)
    @mock.patch("carillon._blocking.cluster._PROBE_SECONDS", PATIENCE)
    def test_the_leader_is_preferred(self):
        leader = self.start_server()
        leader.is_leader = True

        run = self.call(self.connect([self.server.url, leader.url]).get_queue("mail").enqueue, 1)
        leader.take().accept()

        self.assertEqual(run().id, "1")

    def test_retries_end_after_the_retry_period(self):
        self.server.stop()
        client = self.connect(self.server.url, retry_for=0)
        mail = client.get_queue("mail")

        for call in (lambda: mail.enqueue(1), lambda: mail.enqueue_many([1]), lambda: client.queue("mail")):
            self.assertRaisesRegex(carillon.UnavailableError, f"no response from {self.server.url}", call)

    def test_close_ends_waits_and_refuses_new_calls(self):
        result = self.call(self.mail.get_run("r").result)
        self.server.take()

        self.client.close()

        self.assertRaisesRegex(carillon.CarillonError, "closed", result)
        self.assertRaisesRegex(carillon.CarillonError, "closed", self.mail.enqueue, 1)

    @unittest.skipUnless(shutil.which("openssl"), "needs openssl")
    def test_https_needs_a_trusted_ca(self):
        with tempfile.TemporaryDirectory() as folder:
            command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out ca"
            names = "-subj /CN=test -addext subjectAltName=IP:127.0.0.1"
            subprocess.run(f"{command} {names}".split(), cwd=folder, check=True, capture_output=True)
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(f"{folder}/ca", f"{folder}/key")
            server = self.start_server(tls)
            trusting = self.connect(server.url, ca_file=f"{folder}/ca")

        # Gunicorn's gevent worker breaks this class if `--preload` has created the context.
        with mock.patch.object(trusting._backend._settings.tls, "sslsocket_class", None):
            for payload in ("1", "x" * 500_000):
                run = self.call(trusting.get_queue("mail").enqueue, payload)
                server.take().accept()

                self.assertEqual(run().id, payload)
        self.assertRaisesRegex(carillon.CarillonError, "ca_file", self.connect(server.url).queue, "mail")


class ResultTest(ServerTest):
    def test_a_result_is_awaited_through_a_stale_follower_and_converted(self):
        result = self.call(self.client.get_queue("mail", str, bytes).get_run("r").result)

        self.server.take().refuse(404, "not-found")
        second = self.server.take()
        path = second.path
        second.respond({"state": "running"})
        self.server.take().respond(finished("succeeded", result="AP8="))

        self.assertIn("consistent=true", path)
        self.assertEqual(result(), b"\0\xff")

    def test_a_failed_run_raises_with_the_reason_of_its_last_attempt(self):
        result = self.call(self.mail.get_run("r").result)

        self.server.take().respond(finished("failed", reason="no address"))

        with self.assertRaises(carillon.RunFailedError) as raised:
            result()
        self.assertEqual((raised.exception.state, raised.exception.reason), ("failed", "no address"))

    @mock.patch("carillon._requests._LAST_POLL_SECONDS", PATIENCE)
    def test_a_timeout_of_zero_checks_once(self):
        result = self.call(self.mail.get_run("r").result, timeout=0)

        self.server.take().respond({"state": "pending"})

        self.assertRaises(carillon.ResultTimeoutError, result)


class LoopTest(OnLoop, EnqueueTest, ClusterTest, ResultTest):
    pass
