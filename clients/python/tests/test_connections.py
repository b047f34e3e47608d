import socket
import time
from unittest import mock

import carillon

from .server import OnLoop, ServerTest


class ConnectionTest(ServerTest):
    def enqueue(self, queue):
        """Returns the server's end of the connection that was used."""
        run = self.call(queue.enqueue, 1)
        request = self.server.take()
        request.accept()
        self.assertEqual(run().id, "1")
        return request.connection

    def test_a_silent_ip_address_is_skipped(self):
        # A listener with a full backlog drops connection attempts, as a dead machine does.
        with socket.create_server(("127.0.0.1", 0), backlog=0) as dead, socket.create_connection(dead.getsockname()):
            targets = dead.getsockname(), self.server.server_address
            found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", target) for target in targets]

            with mock.patch("socket.getaddrinfo", return_value=found):
                self.enqueue(self.connect(f"http://localhost:{self.server.server_port}").get_queue("mail"))

    def test_a_thawed_process_opens_a_new_connection(self):
        before = self.enqueue(self.mail)

        with mock.patch("time.time", return_value=time.time() + 60):
            self.assertIsNot(self.enqueue(self.mail), before)

    def test_a_request_without_a_response_closes_the_pooled_connections(self):
        runs = [self.call(self.client.get_queue(name).enqueue, 1) for name in ("mail", "sms")]
        pooled = [self.server.take() for _ in runs]
        for request in pooled:
            request.accept()
        for run in runs:
            run()

        run = self.call(self.mail.enqueue, 2)
        self.server.take().drop()
        retry = self.server.take()
        retry.accept()

        self.assertEqual(run().id, "2")
        self.assertNotIn(retry.connection, [request.connection for request in pooled])

    def test_responses_of_each_framing_are_read_across_small_reads(self):
        for response in (
            b"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1;a=b\r\no\r\n1\r\nk\r\n0\r\nA: b\r\n\r\n",
            b"HTTP/1.0 200 OK\r\n\r\nok",
        ):
            with mock.patch("carillon._http._READ_BYTES", 3), mock.patch("carillon._blocking.wire._READ_BYTES", 3):
                self.assertEqual(self.exchange(response), "ok")

    def test_an_invalid_response_is_an_outage(self):
        for response in (
            b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\nok",
            b"HTTP/1.1 101 Switching Protocols\r\n\r\nok",
            b"HTTP/1.1 103 Early Hints\r\n\r\n" * 100 + b"HTTP/1.1 200 OK\r\n\r\nok",
        ):
            self.assertRaises(carillon.UnavailableError, self.exchange, response)

    def exchange(self, response):
        value = self.call(self.connect(self.server.url, retry_for=0).request, "GET", "/text")
        request = self.server.take()
        request.wfile.write(response)
        request.drop()
        return value()


class ConnectionOnLoopTest(OnLoop, ConnectionTest):
    pass
