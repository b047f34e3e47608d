"""Process pools in the handlers of a script. Their processes import the script again."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from . import SOURCE
from .server import PATIENCE, ServerTest, task

SCRIPT = """
import multiprocessing, os
from concurrent.futures import ProcessPoolExecutor
import carillon

def total(payload):
    context = multiprocessing.get_context(payload["method"])
    with context.Pool(1) if payload.get("pool") else ProcessPoolExecutor(1, context) as pool:
        return sum(pool.map(os._exit if payload.get("crash") else abs, [-1, 2]))

if {condition}:
    with carillon.Client() as client:
        client.get_queue("mail").work(total).run()
"""
GUARD = '__name__ == "__main__"'


class MainGuardTest(ServerTest):
    def attempts(self, condition, *payloads):
        script = Path(self.enterContext(tempfile.TemporaryDirectory()), "app.py")
        script.write_text(SCRIPT.replace("{condition}", condition))
        environment = {**os.environ, "CARILLON_URL": self.server.url, "PYTHONPATH": SOURCE}
        worker = subprocess.Popen([sys.executable, script], env=environment, stderr=subprocess.PIPE)
        self.addCleanup(worker.communicate, timeout=PATIENCE)
        self.addCleanup(worker.kill)
        stream = self.server.take_stream()
        for index, payload in enumerate(payloads):
            stream.write_line(start=[task(str(index), payload)], done=[str(index - 1)])
            yield stream.read_end()

    def test_without_a_guard_the_run_fails_and_names_it(self):
        payloads = [{"method": "forkserver"}, {"method": "spawn"}, {"method": "forkserver", "pool": True}]

        *ends, forked = self.attempts("True", *payloads, {"method": "fork"})

        self.assertEqual([(GUARD in end["error"], end["retry"]) for end in ends], [(True, False)] * len(payloads))
        self.assertEqual(forked["result"], 3)

    def test_with_a_guard_the_pool_works_and_a_crash_is_not_blamed_on_it(self):
        summed, crashed = self.attempts(GUARD, {"method": "forkserver"}, {"method": "forkserver", "crash": True})

        self.assertEqual(summed["result"], 3)
        self.assertRegex(crashed["error"], "^BrokenProcessPool: A process")
        self.assertNotIn("retry", crashed)
