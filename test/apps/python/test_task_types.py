"""The worker command takes exactly the tasks that its release has."""

import subprocess
import sys
import tempfile
import time

import unimported
from django.tasks import default_task_backend
from django.test import SimpleTestCase

from carillon.django import get_client
from carillon.django._task import run_type

PATIENCE = 90


class TaskTypesTest(SimpleTestCase):
    def start_worker(self, processes):
        command = [sys.executable, "-m", "django", "carillon_worker", "--settings", "settings", "--queue", "found"]
        flags = ["--processes", str(processes), "--on-start", "django:setup", "--shutdown-timeout", "0"]
        worker = subprocess.Popen([*command, *flags], stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait, PATIENCE)
        self.addCleanup(worker.terminate)

    def wait_for_workers(self, count, task):
        for _ in range(10 * PATIENCE):
            workers = get_client().request("GET", "/v1/queues/tasks-found")["worker_list"]
            if sum(task in worker["types"] for worker in workers) == count:
                return
            time.sleep(0.1)
        self.fail(f"{count} workers did not declare {task}")

    def test_workers_find_tasks_that_they_have_not_imported_and_leave_unknown_ones_alone(self):
        default_task_backend.save_queue("found")
        queue = get_client().get_queue("tasks-found")
        new = queue.enqueue({"task": "unimported.refund"}, type="unimported.refund")
        with tempfile.NamedTemporaryFile() as lock:
            held = queue.enqueue({"task": "unimported.hold", "args": [lock.name]})
            untyped = queue.enqueue({"task": "unimported.plain"})

            self.start_worker(processes=2)
            self.assertEqual(untyped.result(PATIENCE), "plain")
            results = [one.using(queue_name="found").enqueue() for one in (unimported.plain, unimported.größe)]
            renamed = queue.enqueue({"task": "unimported.plain"}, type="report")
            values = [queue.get_run(run.id).result(PATIENCE) for run in (*results, renamed)]
        held.result(PATIENCE)
        self.start_worker(processes=1)
        self.wait_for_workers(2, "unimported.plain")

        self.assertEqual(values, ["plain", "large", "plain"])
        attempts = [len(get_client().request("GET", f"/v1/runs/{run.id}")["executions"]) for run in (new, held)]
        self.assertEqual(attempts, [0, 1])

    def test_any_path_has_a_valid_type_of_its_own(self):
        long = "shop." * 30
        paths = ["shop.tasks.größe", "shop.tasks.grüße", f"a.{long}send", f"b.{long}send", "x" * 128, "x" * 129]

        types = list(map(run_type, paths))

        self.assertEqual((len(set(types)), types[4]), (len(paths), paths[4]))
        self.assertRegex(types[2], r"shop\.send:[0-9a-f]{12}$")
        for name in types:
            self.assertRegex(name, r"^[A-Za-z0-9_.:/-]{1,128}$")
