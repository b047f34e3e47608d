import logging
from unittest import mock

import carillon
from carillon._blocking.connection import BlockingConnection

from .server import PATIENCE, ServerTest


class BlockingTest(ServerTest):
    @mock.patch("carillon._remote.io_loop")
    def test_a_producer_needs_no_event_loop(self, io_loop):
        run = self.call(self.mail.enqueue, 1)
        self.server.take().accept()
        result = self.call(run().result)
        self.server.take().respond({"state": "succeeded", "executions": [{"success": True, "result": 2}]})

        self.assertEqual(result(), 2)
        self.client.close()
        io_loop.assert_not_called()

    def test_another_caller_repeats_the_request_of_an_interrupted_sender(self):
        read_body, interruptions = BlockingConnection.read_body, [False, True, False]

        async def interrupt(connection, head):
            if interruptions.pop(0):
                raise KeyboardInterrupt
            return await read_body(connection, head)

        self.call(self.mail.enqueue, 1)
        first = self.server.take()
        other, sender = self.add_call(2), self.add_call(3)

        sent = []
        with mock.patch.object(BlockingConnection, "read_body", interrupt):
            first.accept()
            for _ in range(2):
                request = self.server.take()
                sent.append((request.headers["Idempotency-Key"], request.body))
                request.accept()

            self.assertEqual((other.result(PATIENCE), sender.cancelled()), ([("2", False)], True))
        self.assertEqual(sent[0], sent[1])

    def test_a_log_handler_can_enqueue_and_close_during_an_enqueue(self):
        nested, handler = [], logging.Handler()
        handler.emit = lambda _: (nested.append(self.mail.enqueue(2).id), self.client.close())
        logging.getLogger("carillon").addHandler(handler)
        self.addCleanup(logging.getLogger("carillon").removeHandler, handler)

        run = self.call(self.mail.enqueue, 1)
        self.server.take().accept({"Carillon-Warning": "careful"})
        self.server.take().accept()

        self.assertEqual((run().id, nested), ("1", ["2"]))

    def test_a_connection_that_the_server_has_closed_is_replaced_without_a_failure(self):
        client = self.connect(self.server.url, retry_for=0)

        for response in (
            b"Content-Length: 2\r\n\r\nok",
            b"Connection: close\r\nContent-Length: 2\r\n\r\nok",
            b"Transfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n",
            b"\r\nok",
        ):
            self.assertEqual(self.exchange(client, b"HTTP/1.1 200 OK\r\n" + response), "ok")

    def test_a_broken_response_is_an_outage(self):
        client = self.connect(self.server.url, retry_for=0)

        for response in (b"", b"INFO {}\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut"):
            self.assertRaises(carillon.UnavailableError, self.exchange, client, response)

    def exchange(self, client, response):
        value = self.call(client.request, "GET", "/text")
        request = self.server.take()
        request.wfile.write(response)
        request.drop()
        return value()
