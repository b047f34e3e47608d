"""`carillon.otel` with the real SDK. It needs no server."""

import asyncio
import unittest

from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import carillon
from carillon.otel import OpenTelemetry
from carillon.testing import FakeCluster


class OpenTelemetryTest(unittest.TestCase):
    def setUp(self):
        provider, exporter = TracerProvider(), InMemorySpanExporter()
        provider.add_span_processor(SimpleSpanProcessor(exporter))
        self.spans = exporter.get_finished_spans
        self.cluster, self.middleware = FakeCluster(), [OpenTelemetry(tracer_provider=provider)]
        self.mail = self.cluster.client(middleware=self.middleware).get_queue("mail")

    def test_an_async_handler_has_the_trace_and_baggage_of_its_producer(self):
        async def handler(_payload, run):
            return [trace.get_current_span().name, baggage.get_baggage("tenant"), run.headers["locale"]]

        async def main():
            mail = self.cluster.async_client(middleware=self.middleware).get_queue("mail")
            mail.work(handler)
            token = context.attach(baggage.set_baggage("tenant", "acme"))
            await mail.enqueue(1, headers={"locale": "de"})
            context.detach(token)
            return await self.cluster.drain_async()

        [outcome] = asyncio.run(main())

        send, process = self.spans()
        self.assertEqual(outcome.result, ["process mail", "acme", "de"])
        self.assertEqual((send.name, process.parent.span_id), ("send mail", send.context.span_id))
        self.assertEqual([span.attributes["messaging.message.id"] for span in self.spans()], ["run-1", "run-1"])

    def test_each_of_many_runs_has_its_own_spans_and_a_snooze_is_no_error(self):
        def handler(snoozes, _run):
            raise carillon.Snooze("1m") if snoozes else ValueError("no address")

        self.mail.work(handler)

        self.mail.enqueue_many([True, False])
        self.cluster.drain()

        sent, processed = self.spans()[:2], self.spans()[2:]
        self.assertEqual([span.parent.span_id for span in processed], [span.context.span_id for span in sent])
        found = [(span.status.description, len(span.events)) for span in processed]
        self.assertEqual(found, [(None, 0), ("ValueError: no address", 1)])

    def test_both_spans_have_the_type(self):
        welcome = self.mail.type("welcome")(lambda _: None)
        self.mail.work()

        welcome.run(1)

        self.assertEqual([span.attributes["carillon.run.type"] for span in self.spans()], ["welcome", "welcome"])

    def test_a_traceparent_from_the_caller_is_kept(self):
        headers = {"traceparent": f"00-{'a' * 32}-{'b' * 16}-01"}

        self.mail.enqueue(1, headers=headers)

        self.assertEqual(self.cluster.enqueued()[0].options["headers"], headers)


unittest.main()
