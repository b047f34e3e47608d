import asyncio
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import carillon
from carillon.testing import FakeCluster

from .server import ServerTest

PATH = "/v1/queues/mail/schedules"


class ScheduleTest(ServerTest):
    def respond(self, value):
        request = self.server.take()
        sent = request.command, request.path, request.body
        request.respond(value)
        return sent

    def test_options_are_formatted_as_job_fields_and_the_payload_as_a_payload(self):
        minute, zone = timedelta(minutes=1), ZoneInfo("Asia/Tokyo")
        outcome = self.call(self.mail.schedule, "a/b", "0 8 * * *", payload=minute, timezone=zone, jitter=minute)

        sent = self.respond({"schedules": [{"outcome": "created"}]})

        entry = {"key": "a/b", "schedule": "0 8 * * *", "payload": 60, "timezone": "Asia/Tokyo", "jitter": "60000ms"}
        self.assertEqual((sent, outcome()), (("PUT", PATH, {"schedules": [entry]}), "created"))
        self.assertRaisesRegex(TypeError, "unknown schedule option", self.mail.schedule, "a", "@daily", delay=1)

    def test_many_schedules_are_split(self):
        outcomes = self.call(self.mail.schedule_many, (carillon.Schedule(str(key), "@daily") for key in range(501)))

        for count, outcome in ((500, "created"), (1, "updated")):
            self.assertEqual(len(self.respond({"schedules": [{"outcome": outcome}] * count})[2]["schedules"]), count)

        self.assertEqual(outcomes(), ["created"] * 500 + ["updated"])

    def test_a_listing_follows_the_cursor_past_an_empty_page(self):
        listed = self.call(list, self.client.get_queue("mail", bytes).schedules(prefix="ü &"))
        item = {"key": "k", "schedule": "@daily", "payload": "AP8=", "priority": 3, "next": "2027-01-01T00:00:00Z"}

        self.respond({"items": [], "next": "a+b"})
        _, path, _ = self.respond({"items": [item], "next": None})

        [one] = listed()
        self.assertEqual(path, f"{PATH}?prefix=%C3%BC%20%26&cursor=a%2Bb&limit=1000&consistent=true&missing=empty")
        self.assertEqual((one.payload, one.options), (b"\0\xff", {"priority": 3}))
        self.assertEqual(one.next, datetime(2027, 1, 1, tzinfo=UTC))

    def test_the_fake_cluster_saves_lists_and_removes(self):
        async def use(mail):
            outcomes = [await mail.schedule("k", "@daily", payload=payload) for payload in (1, 1, 2)]
            payloads = [one.payload async for one in mail.schedules()]
            return outcomes, payloads, [await mail.unschedule("k") for _ in range(2)]

        seen = asyncio.run(use(FakeCluster().async_client().get_queue("mail")))

        self.assertEqual(seen, (["created", "unchanged", "updated"], [2], [True, False]))
