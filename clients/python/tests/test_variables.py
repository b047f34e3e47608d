"""Each attempt starts with the application's context variables, and never sees those of another attempt."""

import os
import re
import subprocess
import sys
from pathlib import Path

from . import SOURCE
from .server import PATIENCE, ServerTest, task


class VariablesTest(ServerTest):
    def check(self, *arguments, result=("2.67", "shop", "start"), shared=()):
        environment = {**os.environ, "CARILLON_URL": self.server.url, "PYTHONPATH": SOURCE}
        worker = subprocess.Popen(
            [sys.executable, *arguments], cwd=Path(__file__).parent, env=environment, stderr=subprocess.PIPE, text=True
        )
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        stream, results = self.server.take_stream(), {}

        for execution in "ab":
            stream.write_line(start=[task(execution)], done=list(results))
            while execution not in results:
                runs = stream.read_line()["runs"]
                results.update({run["execution"]: run.get("result") for run in runs if run.get("ended")})
                stream.write_line(done=list(results))

        self.assertEqual(list(results.values()), [list(result)] * 2)
        worker.kill()
        log = worker.communicate(timeout=PATIENCE)[1]
        self.assertEqual(re.findall(r"context variables: (.*?)\. .*contextvars.Context\(\).run", log), list(shared))

    def test_on_threads(self):
        self.check("-c", "import variables_app; variables_app.work()")

    def test_on_an_event_loop(self):
        self.check("-c", "import asyncio, variables_app; asyncio.run(variables_app.work_async())")

    def test_in_child_processes(self):
        self.check("-m", "carillon", "worker", "variables_app:handlers")

    def test_in_async_child_processes(self):
        self.check("-m", "carillon", "worker", "variables_app:async_handlers")

    def test_a_worker_warns_once_about_the_objects_that_its_threads_share(self):
        program = "from variables_app import *; share_connections(); work()"
        self.check("-c", program, shared=["database (Connection), pools (Connection)"])

    def test_a_worker_warns_once_about_the_objects_that_its_tasks_share(self):
        program = "import asyncio; from variables_app import *; query(); asyncio.run(work_async())"
        self.check("-c", program, shared=["database (Connection)"])

    def test_attempts_open_their_own_connections_if_the_worker_starts_in_an_empty_context(self):
        self.check("-c", "import variables_app; variables_app.work_without_variables()", result=[1])

    def test_the_warning_has_its_own_logger(self):
        silence = "import logging; logging.getLogger('carillon.variables').setLevel('ERROR')"
        self.check("-c", f"{silence}; from variables_app import *; query(); work()")
