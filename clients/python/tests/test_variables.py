"""Each attempt starts with the application's context variables, and never sees those of another attempt."""

import os
import subprocess
import sys
from pathlib import Path

from . import SOURCE
from .server import ServerTest, task


class VariablesTest(ServerTest):
    def check(self, *arguments):
        environment = {**os.environ, "CARILLON_URL": self.server.url, "PYTHONPATH": SOURCE}
        worker = subprocess.Popen([sys.executable, *arguments], cwd=Path(__file__).parent, env=environment)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        stream, results = self.server.take_stream(), {}

        for execution in "ab":
            stream.write_line(start=[task(execution)], done=list(results))
            while execution not in results:
                runs = stream.read_line()["runs"]
                results.update({run["execution"]: run.get("result") for run in runs if run.get("ended")})
                stream.write_line(done=list(results))

        self.assertEqual(list(results.values()), [["2.67", "shop", "start"]] * 2)

    def test_on_threads(self):
        self.check("-c", "import variables_app; variables_app.work()")

    def test_on_an_event_loop(self):
        self.check("-c", "import asyncio, variables_app; asyncio.run(variables_app.work_async())")

    def test_in_child_processes(self):
        self.check("-m", "carillon", "worker", "variables_app:handlers")

    def test_in_async_child_processes(self):
        self.check("-m", "carillon", "worker", "variables_app:async_handlers")
