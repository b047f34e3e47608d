"""A scripted HTTP server on loopback. The test takes each request and decides how to respond."""

import contextlib
import json
import logging
import queue
import socket
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

from websockets.utils import accept_key

import carillon
from carillon._enqueuer import Enqueuer
from carillon._remote import RemoteBackend

PATIENCE = 30

logging.getLogger("carillon").addHandler(logging.NullHandler())


def task(execution, payload=None, **fields):
    identity = {"execution": execution, "run": f"run-{execution}", "job": "mail", "attempt": 1, "fence": 7}
    limits = {"lease_ms": 30_000, "grace_ms": 1000, "max_result_bytes": 64 * 1024}
    return {**identity, **limits, "input": payload, "again": True, "enqueued_ms": 1, **fields}


def answer(**fields):
    return {"place": "s.1", "start": [], "stop": [], "done": [], "valid_ms": 15_000, **fields}


def read_frame(file):
    first, size = file.read(2)
    size -= 0x80
    if size >= 126:
        size = int.from_bytes(file.read(2 if size == 126 else 8), "big")
    mask = file.read(4)
    return first, bytes(byte ^ mask[index % 4] for index, byte in enumerate(file.read(size)))


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        self.finished = threading.Event()
        self.connection.settimeout(PATIENCE)
        data = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.body = json.loads(data) if data else None
        if self.path == "/v1/isleader":
            self.respond({}, 200 if self.server.is_leader else 404)
        else:
            (self.server.upgrades if self.path == "/v1/stream" else self.server.requests).put(self)
            self.finished.wait(PATIENCE)

    do_GET = do_POST = do_PUT = serve

    def log_message(self, *_):
        pass

    def respond(self, value, status=200, headers=()):
        data = json.dumps(value).encode()
        self.send_response(status)
        for name, text in {"Content-Type": "application/json", "Content-Length": len(data), **dict(headers)}.items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(data)
        self.finished.set()

    def refuse(self, status, code, detail="refused", **facts):
        self.close_connection = True
        self.respond({"code": code, "detail": detail, **facts}, status, {"Connection": "close"})

    def accept(self, headers=()):
        """Uses each payload as the ID of its run."""
        if "runs" not in self.body:
            return self.respond({"run": {"id": str(self.body["payload"])}}, 202, headers)
        return self.respond({"runs": [{"id": str(run["payload"])} for run in self.body["runs"]]}, 202, headers)

    def drop(self):
        self.close_connection = True
        with contextlib.suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)
        self.finished.set()

    def upgrade(self):
        self.send_response(101)
        self.send_header("Connection", "Upgrade")
        self.send_header("Upgrade", "websocket")
        self.send_header("Sec-WebSocket-Accept", accept_key(self.headers["Sec-WebSocket-Key"]))
        self.end_headers()

    def synchronize(self):
        """Returns once the client has read everything. It must not have sent anything meanwhile."""
        self.wfile.write(b"\x89\x00")
        assert read_frame(self.rfile) == (0x8A, b"")

    def write_message(self, data):
        self.wfile.write(b"\x81\x7f" + len(data).to_bytes(8, "big") + data)

    def read_call(self):
        return [json.loads(part) for part in read_frame(self.rfile)[1].split(b"\n")]

    def answer_call(self, call, status, body):
        header = {"id": call["id"], "status": status, "headers": {}}
        self.write_message(f"{json.dumps(header)}\n{json.dumps(body)}".encode())

    def read_line(self):
        self.line = json.loads(read_frame(self.rfile)[1])
        return self.line

    def read_until(self, condition):
        while not condition(self.read_line()):
            self.write_line()
        return self.line

    def read_end(self):
        return self.read_until(lambda line: any(run.get("ended") for run in line["runs"]))["runs"][0]

    def write_line(self, **fields):
        self.write_message(json.dumps(answer(**{"seq": self.line["seq"], **fields})).encode())

    def end_stream(self):
        self.wfile.write(b"\x88\x02\x03\xe8")


class Server(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Request)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.requests = queue.Queue()
        # Request streams open in the background, so they have no fixed position among the requests.
        self.upgrades = queue.Queue()
        self.is_leader = False
        self._taken = []
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()

    def handle_error(self, *_):
        pass

    def take(self):
        self._taken.append(self.requests.get(timeout=PATIENCE))
        return self._taken[-1]

    def take_stream(self):
        stream = self.take()
        assert stream.path == "/v1/work/stream", stream.path
        stream.upgrade()
        stream.read_line()
        return stream

    def take_request_stream(self):
        stream = self.upgrades.get(timeout=PATIENCE)
        self._taken.append(stream)
        stream.upgrade()
        return stream

    def stop(self):
        self.shutdown()
        self.server_close()
        while not self.requests.empty():
            self.take()
        for request in (*self._taken, *self.upgrades.queue):
            request.drop()


class ServerTest(unittest.TestCase):
    def setUp(self):
        self.pool = ThreadPoolExecutor(8)
        self.addCleanup(self.pool.shutdown, wait=False)
        self.server = self.start_server()
        self.client = self.connect(self.server.url)
        self.mail = self.client.get_queue("mail")

    def start_server(self, tls=None):
        server = Server(tls)
        self.addCleanup(server.stop)
        return server

    def connect(self, url, **options):
        client = carillon.Client(url, **{"token": "", **options})
        # It waits for enqueues that the test has left unanswered.
        self.addCleanup(lambda: self.pool.submit(client._backend.close))
        return client

    def call(self, function, *arguments, **options):
        """Calls `function` in the background. Returns a function that waits for its result."""
        future = self.pool.submit(function, *arguments, **options)
        return lambda: future.result(PATIENCE)

    def add_call(self, payload, **options):
        """Enqueues in the background. Returns the call's future once the call has its position in the line."""
        added, add = queue.Queue(), Enqueuer.add
        with mock.patch.object(Enqueuer, "add", lambda enqueuer, call: (add(enqueuer, call), added.put(call))):
            self.call(self.mail.enqueue, payload, **options)
            return added.get(timeout=PATIENCE).future


class OnLoop:
    """Repeats a class of tests with the backend of `AsyncClient`."""

    def connect(self, url, **options):
        with mock.patch("carillon._common.BlockingBackend", RemoteBackend):
            return super().connect(url, **options)
