import asyncio
import contextlib
import itertools
import subprocess
import sys

from asgiref.sync import sync_to_async
from django.core.cache import cache
from django.core.cache.backends.locmem import LocMemCache
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.test import TransactionTestCase, override_settings
from django.urls import get_script_prefix, set_script_prefix

import carillon
from carillon.django import DatabaseCleanup, enqueue_on_commit, get_client
from carillon.testing import FakeCluster

PATIENCE = 90
DROP_OTHER_SESSIONS = """SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()"""


def query(sql, *values):
    with connection.cursor() as cursor:
        cursor.execute(sql, values)
        return cursor.fetchone()[0]


def session_id(payload, context):
    return query("SELECT pg_backend_pid()")


class NumberedCache(LocMemCache):
    numbers = itertools.count()

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.number = next(self.numbers)


def surroundings(payload, context):
    prefix = get_script_prefix()
    set_script_prefix("/leaked/")
    return prefix, cache.number, session_id(payload, context)


def handlers():
    return [get_client().get_queue("sessions").handler(surroundings)]


class Tenant(carillon.Middleware):
    def enqueue(self, request, call_next):
        request.options["headers"]["tenant"] = "acme"
        return call_next()


class Shorten(carillon.Middleware):
    def enqueue(self, request, call_next):
        request.payload = request.payload[:3]
        request.options["key"] = request.options["key"][:3]
        return call_next()


class QueueTest(TransactionTestCase):
    def test_the_worker_command_keeps_its_connection_until_the_database_drops_it(self):
        queue = get_client().queue("sessions", retries=1, retry={"delay": "10ms"})
        worker = subprocess.Popen([sys.executable, "-m", "django", "carillon_worker", f"{__name__}:handlers"])
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        [(prefix, _, before)] = {tuple(run.result(PATIENCE)) for run in queue.enqueue_many(range(2))}

        self.assertTrue(query("SELECT pg_terminate_backend(%s, 60000)", before))

        [(_, _, after)] = {tuple(run.result(PATIENCE)) for run in queue.enqueue_many(range(5))}
        self.assertNotEqual(before, after)
        self.assertEqual(prefix, "/shop/")

    def test_attempts_on_a_thread_have_the_script_prefix_and_reuse_connections(self):
        queue = get_client().queue("thread-sessions", retries=0)
        self.addCleanup(query, DROP_OTHER_SESSIONS)

        with queue.work(surroundings):
            [(prefix, cache_number, _)] = {tuple(run.result(PATIENCE)) for run in queue.enqueue_many(range(3))}

        self.assertEqual(prefix, "/shop/")
        self.assertNotEqual(cache_number, cache.number)

    def test_async_attempts_reuse_connections_but_never_share_them(self):
        both_running = asyncio.Barrier(2)
        self.addCleanup(query, DROP_OTHER_SESSIONS)

        async def handler(payload, context):
            await both_running.wait()
            return await sync_to_async(surroundings)(payload, context)

        async def results():
            async with carillon.AsyncClient(middleware=[DatabaseCleanup()]) as client:
                queue = await client.queue("async-sessions", retries=0)
                queue.work(handler, slots=2)
                return [await run.result(PATIENCE) for run in await queue.enqueue_many(range(6))]

        prefixes, caches, sessions = map(set, zip(*asyncio.run(results()), strict=True))

        self.assertEqual((prefixes, len(caches), len(sessions)), ({"/shop/"}, 2, 2))

    def test_a_commit_enqueues_the_payload_as_it_was_and_a_rollback_nothing(self):
        cluster, payload = FakeCluster(), ["committed"]
        with override_settings(CARILLON={"FAKE": cluster, "MIDDLEWARE": [f"{__name__}.Tenant"]}):
            mail = get_client().get_queue("mail")

        with transaction.atomic():
            enqueue_on_commit(mail, payload, priority=3)
            payload.clear()
            with contextlib.suppress(KeyError), transaction.atomic():
                enqueue_on_commit(mail, "rolled back")
                raise KeyError
            self.assertRaises(TypeError, enqueue_on_commit, mail, object())
            self.assertEqual(cluster.enqueued(), [])

        [run] = cluster.enqueued()
        self.assertEqual((run.payload, run.options), (["committed"], {"priority": 3, "headers": {"tenant": "acme"}}))

    def test_a_commit_enqueues_a_declared_type_with_its_options(self):
        cluster = FakeCluster()
        confirm = cluster.client().get_queue("shop").function("confirm", retries=2)(lambda order: None)

        with transaction.atomic():
            enqueue_on_commit(confirm.using(priority=3), confirm.arguments(7), key="k")
            self.assertRaisesRegex(TypeError, "confirm.arguments", enqueue_on_commit, confirm, 7)
            self.assertEqual(cluster.enqueued(), [])

        [run] = cluster.enqueued()
        options = {"type": "confirm", "retries": 2, "priority": 3, "key": "k"}
        self.assertEqual((run.payload, run.options), ({"order": 7}, options))

    def test_a_foreseeable_refusal_comes_before_the_commit(self):
        mail = get_client().queue("foreseen")

        with transaction.atomic():
            self.assertRaisesRegex(carillon.CarillonError, "payload", enqueue_on_commit, mail, "x" * (2**20 + 1))
            self.assertRaisesRegex(carillon.CarillonError, "priority", enqueue_on_commit, mail, 1, priority=10)
            self.assertRaisesRegex(carillon.CarillonError, "name", enqueue_on_commit, get_client().get_queue("aB"), 1)
            self.assertRaises(ValueError, enqueue_on_commit, mail, 1, request_id="a b")
            self.assertRaises(ValueError, enqueue_on_commit, mail, 1, request_timeout="soon")
            enqueue_on_commit(mail, "x" * 2**20, priority=9, key="largest")

        self.assertTrue(mail.enqueue(1, key="largest").repeated)

    def test_middleware_can_shrink_a_payload_and_a_key_after_the_commit(self):
        cluster = FakeCluster()

        with transaction.atomic():
            enqueue_on_commit(cluster.client(middleware=[Shorten()]).get_queue("mail"), "x" * 2**21, key="k" * 256)

        self.assertEqual([run.payload for run in cluster.enqueued()], ["xxx"])

    def test_a_fake_refuses_before_the_commit(self):
        mail = FakeCluster().client().get_queue("mail")

        with transaction.atomic():
            self.assertRaisesRegex(carillon.CarillonError, "priority", enqueue_on_commit, mail, 1, priority=10)

    def test_a_failure_after_the_commit_drops_no_other_run(self):
        cluster, called = FakeCluster(), []
        mail, missing = cluster.client().get_queue("mail"), get_client().get_queue("missing")

        with self.assertLogs("carillon") as logs, self.assertRaises(carillon.CarillonError), transaction.atomic():
            enqueue_on_commit(missing, 0)
            enqueue_on_commit(mail, 1)
            transaction.on_commit(lambda: called.append("after a failed run"))
            transaction.on_commit(lambda: 1 / 0)
            transaction.on_commit(lambda: called.append("after a failed hook"))
            enqueue_on_commit(mail, 2)
            with contextlib.suppress(KeyError), transaction.atomic():
                enqueue_on_commit(mail, "rolled back")
                raise KeyError
        with self.assertLogs("django.db", "ERROR"), transaction.atomic():
            enqueue_on_commit(missing, 0, robust=True)
            enqueue_on_commit(missing, 0, robust=True, priority=10)
            enqueue_on_commit(mail, 3)

        self.assertEqual(([run.payload for run in cluster.enqueued()], called), ([1, 2, 3], ["after a failed run"]))
        self.assertIn("ZeroDivisionError", logs.output[0])

    def test_mistakes_in_settings_and_arguments_are_explained(self):
        with override_settings(CARILLON={"HOST": "x"}):
            self.assertRaisesRegex(ImproperlyConfigured, "allowed: URL", get_client)
        for arguments, message in (
            (["--queue", "typo"], "allowed: default, ordered"),
            (["--backend", "typo"], "CarillonBackend"),
            ([f"{__name__}:session_id"], "^test_queues:session_id must be"),
        ):
            self.assertRaisesRegex(CommandError, message, call_command, "carillon_worker", *arguments)
