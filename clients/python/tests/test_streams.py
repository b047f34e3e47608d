import time
from unittest import mock

import carillon
from carillon._sequences import Sequences

from .server import PATIENCE, OnLoop, ServerTest, read_frame, task


@mock.patch("carillon._session.idle_backoff_seconds", lambda _: 0)
@mock.patch("carillon._worker_stream.IDLE_HEARTBEAT_SECONDS", 3600)
@mock.patch("carillon._worker_stream.HEARTBEAT_SECONDS", 0.001)
class WorkerStreamTest(ServerTest):
    def admitted_stream(self):
        self.addCleanup(self.mail.work(lambda _, context: context.sleep("1h"), slots=30).stop, 0)
        stream = self.server.take_stream()
        stream.write_line()
        self.assertEqual(stream.read_line(), {"seq": 2, "place": "s.1", "runs": []})
        stream.write_line()
        stream.synchronize()
        return stream

    def test_a_new_place_is_echoed_once_and_heartbeats_start_with_an_attempt(self):
        stream = self.admitted_stream()

        stream.write_line(place="s.2")
        echo = stream.read_line()
        stream.write_line(place="s.2", start=[task("a")])

        self.assertEqual([echo, stream.read_line()], [{"seq": 3, "place": "s.2", "runs": []}, {"seq": 4, "runs": []}])

    def test_a_failed_request_makes_an_idle_worker_check_its_server(self):
        self.mail = self.connect(self.server.url, retry_for=0).get_queue("mail")
        stream = self.admitted_stream()

        with mock.patch("carillon._worker_stream.ANSWER_SECONDS", 0.01):
            self.call(self.mail.enqueue, 1)
            self.server.take().drop()

            self.assertEqual([stream.read_line()["seq"], self.server.take_stream().line["seq"]], [3, 4])

    def test_idle_workers_reconnect_two_at_a_time(self):
        for stream in [self.admitted_stream() for _ in range(3)]:
            stream.drop()

        first, second = self.server.take_stream(), self.server.take_stream()
        second.synchronize()

        self.assertTrue(self.server.requests.empty())
        first.write_line()
        self.server.take_stream()

    def test_a_worker_with_an_expired_task_does_not_wait_for_idle_workers(self):
        late, *idle = [self.admitted_stream() for _ in range(3)]
        for stream in idle:
            stream.drop()
            self.server.take_stream()

        late.write_line(place="s.2", start=[task("a")], valid_ms=0)

        self.assertEqual(self.server.take_stream().line["place"], "s.2")

    def test_an_idle_worker_honours_retry_after_and_does_not_poll(self):
        with mock.patch("asyncio.sleep") as sleep:
            self.addCleanup(self.mail.work(repr).stop, 0)

            self.server.take().respond({"code": "overloaded", "detail": "full"}, 429, {"Retry-After": "7"})

            self.server.take_stream()
        sleep.assert_any_call(7)

    @mock.patch("carillon._cluster._SEARCH_INTERVAL_SECONDS", 0)
    def test_a_busy_worker_moves_to_the_leader(self):
        leader = self.start_server()
        self.mail = self.connect([self.server.url, leader.url]).get_queue("mail")
        stream = self.admitted_stream()
        leader.is_leader = True
        tasks = [task(str(number)) for number in range(21)]

        stream.write_line(start=tasks)
        while read_frame(stream.rfile)[1]:
            stream.write_line(start=tasks)
        stream.end_stream()

        self.assertEqual(len(leader.take_stream().line["runs"]), 21)


class RequestStreamTest(ServerTest):
    def enqueue_plainly(self, count):
        for _ in range(count):
            run = self.call(self.mail.enqueue, 1)
            self.server.take().accept()
            run()

    def open_stream(self):
        self.enqueue_plainly(3)
        return self.server.take_request_stream()

    def test_frequent_enqueues_use_a_stream_until_the_client_is_closed(self):
        stream = self.open_stream()

        accepted = self.call(self.mail.enqueue, 7)
        header, body = stream.read_call()
        stream.answer_call({"id": 99}, 500, {})
        stream.answer_call(header, 202, {"runs": [{"id": "r"}]})
        refused = self.call(self.mail.enqueue, 8)
        stream.answer_call(stream.read_call()[0], 404, {"code": "not-found", "detail": "no job"})
        self.client.close()

        self.assertEqual((header["name"], body, accepted().id), ("mail", {"runs": [{"payload": 7}]}, "r"))
        self.assertRaisesRegex(carillon.CarillonError, "no job", refused)
        self.assertEqual(stream.rfile.read(), b"")

    def test_a_large_fragmented_reply_is_joined_and_no_payload_is_logged(self):
        with self.assertNoLogs(level="DEBUG"):
            stream = self.open_stream()
            run = self.call(self.mail.enqueue, 7)
            head = b'{"id":%d,"status":202,"headers":{}}\n' % stream.read_call()[0]["id"]
            body = b'{"runs":[{"id":"r"}]}'.ljust(2 << 20)

            stream.wfile.write(bytes([0x01, len(head)]) + head)
            stream.synchronize()
            stream.wfile.write(b"\x80\x7f" + len(body).to_bytes(8) + body)

            self.assertEqual(run().id, "r")

    def test_an_unanswered_call_is_repeated_with_its_key(self):
        other = self.start_server()
        self.server.is_leader = True
        for end, server, tick in (
            (lambda stream: stream.end_stream(), self.server, PATIENCE),
            (lambda stream: stream.drop(), other, PATIENCE),
            (lambda stream: stream.write_message(b"[]"), other, PATIENCE),
            # A close with status 1001, an invalid frame, and the head of a message of 32 MiB.
            (lambda stream: stream.wfile.write(b"\x88\x02\x03\xe9"), other, PATIENCE),
            (lambda stream: stream.wfile.write(b"\xc1\x00"), other, PATIENCE),
            (lambda stream: stream.wfile.write(b"\x81\x7f" + (1 << 25).to_bytes(8)), other, PATIENCE),
            (lambda stream: self.assertEqual(read_frame(stream.rfile)[0], 0x89), other, 0.01),
        ):
            with (
                mock.patch("carillon._request_stream._TICK_SECONDS", tick),
                mock.patch.multiple("carillon._blocking.stream", _PING_AFTER_SECONDS=tick, _PONG_SECONDS=tick),
            ):
                self.mail = self.connect([self.server.url, other.url]).get_queue("mail")
                stream = self.open_stream()
                run = self.call(self.mail.enqueue, 7)
                header, _ = stream.read_call()

                end(stream)

                again = server.take()
                self.assertEqual(again.headers["Idempotency-Key"], header["key"])
                again.accept()
                self.assertEqual(run().id, "7")

    def test_a_stream_is_not_used_after_a_pause_and_then_closed(self):
        stream = self.open_stream()

        with mock.patch("time.time", return_value=time.time() + 11):
            self.enqueue_plainly(1)

            self.assertEqual(stream.rfile.read(), b"")

    def test_a_refused_stream_is_not_requested_again_at_once(self):
        self.enqueue_plainly(3)

        self.server.upgrades.get(timeout=PATIENCE).refuse(426, "invalid")
        self.enqueue_plainly(10)

        self.assertTrue(self.server.upgrades.empty())

    def test_a_key_sequence_ends_with_a_failure_or_a_pause(self):
        sequences, keys = Sequences(), []

        def send(request=lambda: None):
            with sequences.next_key("mail") as key:
                keys.append(key.split(":"))
                request()

        send()
        self.assertRaises(OSError, send, mock.Mock(side_effect=OSError))
        send()
        with mock.patch("time.time", return_value=time.time() + 11):
            send()

        self.assertEqual(([key[2] for key in keys], len({key[1] for key in keys})), (["1", "2", "1", "1"], 3))


class LoopRequestStreamTest(OnLoop, RequestStreamTest):
    def open_stream(self):
        stream = super().open_stream()
        stream.synchronize()
        return stream
