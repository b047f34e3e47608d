"""A cluster before 0.17 would ignore new options, so the client reads its feature level before it sends one."""

from unittest import mock

import carillon
from carillon import FollowUp, Item, Schedule

from .server import PATIENCE, OnLoop, ServerTest, task


class ProducerTest(ServerTest):
    def test_each_new_option_is_refused_by_name_and_nothing_is_sent(self):
        mail, client = self.mail, self.client
        schedules = [*(Schedule(str(key), "@daily") for key in range(600)), Schedule("z", "@daily", type="a")]
        for option, call in [
            ("type", lambda: mail.enqueue(1, type="a")),
            ("retry", lambda: mail.enqueue(1, retry={"delay": 1}, request_id="r")),
            ("start_within", lambda: mail.enqueue_many([1, Item(2, start_within=5)])),
            ("type", lambda: mail.enqueue_many([1], type="a", then="sum")),
            ("then.type", lambda: mail.enqueue_many([1], then=FollowUp("sum", type="a"))),
            ("then.only_if", lambda: mail.enqueue_many([1], then=FollowUp("sum", only_if="succeeded"))),
            ("start_within", lambda: mail.schedule("a", "@daily", start_within=5)),
            ("type", lambda: mail.schedule_many(schedules)),
            ("retry.jitter", lambda: client.queue("mail", retry={"jitter": 0.5})),
            ("retry.jitter", lambda: client.put_job("mail", retry={"jitter": 0.5})),
            ("type", lambda: mail.runs(type="a").cancel()),
            ("type", lambda: mail.runs().count("type")),
            ("type", lambda: mail.failures(type="a")),
        ]:
            refused = self.call(call)
            self.server.tell_level(16)

            with self.assertRaisesRegex(carillon.CarillonError, f"^{option} needs .* to 0.17") as caught:
                refused()
            self.assertEqual(caught.exception.code, "conflict")
        self.assertTrue(self.server.requests.empty())

    def test_the_level_is_read_once_and_later_calls_keep_their_order(self):
        calls = [self.add_call(1, type="a")]
        reading = self.server.take()
        calls += [self.add_call(2), self.add_call(3, type="b")]

        reading.respond({"feature_level": 17})

        payloads = []
        while len(payloads) < 3:
            request = self.server.take()
            payloads += [run["payload"] for run in request.body["runs"]]
            request.accept()
        self.assertEqual([call.result(PATIENCE)[0].id for call in calls], ["1", "2", "3"])
        self.assertEqual(payloads, [1, 2, 3])

    def test_a_plain_call_in_the_same_request_is_not_refused(self):
        self.add_call(0)
        first = self.server.take()
        typed, plain = self.add_call(1, type="a"), self.add_call(2)
        first.accept()

        self.server.tell_level(16)
        self.server.take().accept()

        self.assertEqual((typed.exception(PATIENCE).code, plain.result(PATIENCE)[0].id), ("conflict", "2"))


class LoopProducerTest(OnLoop, ProducerTest):
    pass


@mock.patch("carillon._session.idle_backoff_seconds", lambda _: 0)
class WorkerTest(ServerTest):
    def work(self, handler, **options):
        worker = self.mail.work(handler, **options)
        self.addCleanup(worker.stop, 0)
        return worker

    def test_a_typed_worker_waits_for_the_level(self):
        with self.assertLogs("carillon", "WARNING") as logs:
            self.work(print, types=["a"])
            for level in (16, 16, 17):
                self.server.tell_level(level)
            stream = self.server.take_stream()

        self.assertEqual(stream.line["types"], {"mail": ["a"]})
        self.assertEqual([record.getMessage().endswith("cluster to 0.17") for record in logs.records], [True])

    def test_a_typed_worker_can_be_closed_while_it_waits(self):
        worker = self.work(print, types=["a"])
        self.server.take()

        self.assertIsNone(self.call(worker.close)())

    def test_slots_change_only_with_the_level_and_survive_a_reconnection(self):
        worker = self.work(print, slots=2)
        stream = self.server.take_stream()
        stream.write_line()

        worker.set_slots(2)
        refused = self.call(worker.set_slots, 3)
        self.server.tell_level(16)
        self.assertRaisesRegex(carillon.CarillonError, "^set_slots needs", refused)
        changed = self.call(worker.set_slots, 5)
        self.server.tell_level(17)
        changed()

        self.assertEqual(stream.read_until(lambda line: "slots" in line)["slots"], 5)
        stream.drop()
        self.assertEqual(self.server.take_stream().line["slots"], 5)
        self.assertRaisesRegex(ValueError, "slots must be", worker.set_slots, 0)

    def test_save_and_an_exact_delay_fail_with_an_older_task(self):
        def handler(payload, context):
            context.log(context.retries_used, context.enqueued_at)
            if payload == "save":
                context.save(1)
            raise carillon.Fail("busy", retry=60, exact=True)

        self.work(handler)
        stream = self.server.take_stream()

        stream.write_line(start=[task("a", "save")])
        saved = stream.read_end()
        stream.write_line(start=[task("b")], done=["a"])
        exact = stream.read_end()

        self.assertIn("save needs feature level 17", saved["error"])
        self.assertRegex(exact["error"], "^exact needs .*: busy$")
        self.assertNotIn("exact", exact)
