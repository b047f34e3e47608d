"""Tasks and declared types on an eager fake cluster, within the transaction of a `TestCase`."""

from django.db import connection
from django.tasks import TaskResultStatus, signals, task
from django.test import TestCase, override_settings

import carillon
from carillon.django import DatabaseCleanup, enqueue_on_commit, get_client
from carillon.testing import FakeCluster


def count_notes(_payload=None):
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*) FROM notes")
        return cursor.fetchone()[0]


@task
def add_notes(count):
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO notes VALUES (1)")
    if count > 1:
        add_notes.enqueue(count - 1)
    return count_notes()


@task
async def fail():
    raise KeyError("no")


class EagerTest(TestCase):
    def setUp(self):
        self.cluster = FakeCluster(eager=True)
        self.enterContext(override_settings(CARILLON={"FAKE": self.cluster}))
        with connection.cursor() as cursor:
            cursor.execute("CREATE TABLE notes (value int)")

    def test_a_task_and_those_that_it_enqueues_run_in_the_transaction(self):
        result = add_notes.enqueue(3)

        self.assertEqual((result.status, result.return_value, count_notes()), (TaskResultStatus.SUCCESSFUL, 1, 3))

    def test_a_failed_task_uses_the_retries_of_its_queue_and_sends_its_signals_in_order(self):
        sent = []

        def note(signal, **_):
            sent.append(signal)

        enqueued, started, finished = signals.task_enqueued, signals.task_started, signals.task_finished
        for signal in (enqueued, started, finished):
            signal.connect(note)
            self.addCleanup(signal.disconnect, note)

        with self.assertLogs(level="ERROR"):
            result = fail.enqueue()

        self.assertEqual(sent, [enqueued, started, started, finished])
        self.assertEqual(result.status, TaskResultStatus.FAILED)
        self.assertEqual([error.exception_class for error in result.errors], [KeyError, KeyError])

    def test_a_run_that_is_enqueued_on_commit_runs_with_the_commit_hooks(self):
        count = get_client().get_queue("notes").type(count_notes)

        with self.captureOnCommitCallbacks(execute=True):
            enqueue_on_commit(count, None)
            self.assertEqual(self.cluster.enqueued(), [])

        self.assertEqual([run.state for run in self.cluster.enqueued()], ["succeeded"])

    def test_the_cleanup_of_an_intercepted_client_leaves_the_transaction_open(self):
        client = carillon.Client("http://carillon.invalid", middleware=[DatabaseCleanup()])
        count = client.get_queue("notes").type(count_notes)

        with self.cluster.intercept(client):
            self.assertEqual(count.run(None), 0)
