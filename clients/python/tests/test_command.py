"""The worker command, with real processes and a scripted server."""

import argparse
import os
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from carillon._command import add_worker_arguments

from . import SOURCE
from .server import PATIENCE, ServerTest, task


class CommandTest(ServerTest):
    def setUp(self):
        super().setUp()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.runs = {}

    def spawn(self, *flags, target="command_app:handlers", stderr=subprocess.PIPE):
        environment = {"CARILLON_URL": self.server.url, "PYTHONPATH": SOURCE, "TEST_FOLDER": str(self.folder)}
        self.parent = subprocess.Popen(
            [sys.executable, "-m", "carillon", "worker", target, *flags],
            cwd=Path(__file__).parent,
            env={**os.environ, **environment},
            stderr=stderr,
            text=True,
        )
        self.addCleanup(self.wait_for_all_processes)
        self.addCleanup(self.parent.kill)

    def work(self, *flags, **options):
        self.spawn(*flags, **options)
        self.stream = self.server.take_stream()

    def wait_for_all_processes(self):
        """Every descendant has inherited standard error, so an orphan would keep it open."""
        return self.parent.communicate(timeout=PATIENCE)[1]

    def until(self, execution, field):
        """Returns all reports of an attempt, merged, once they have the field."""
        while field not in self.runs.get(execution, {}):
            for run in self.stream.read_line()["runs"]:
                known = self.runs.get(run["execution"], {"output": ""})
                self.runs[run["execution"]] = {**known, **run, "output": known["output"] + run.get("output", "")}
            self.stream.write_line(done=[run["execution"] for run in self.stream.line["runs"] if "ended" in run])
        return self.runs[execution]

    def attempt(self, action, until="ended", **fields):
        execution = str(len(self.runs))
        self.stream.write_line(start=[task(execution, action, **fields)])
        return self.until(execution, until)

    def assert_dead(self, run):
        self.assertRaises(ProcessLookupError, os.kill, int(run["output"].split()[0]), 0)

    def test_one_child_serves_several_queues_through_middleware(self):
        self.work("--tag", "zone=a=b", "--name", "shop")
        first = self.stream.line

        before, failed, large = self.attempt(None), self.attempt("fail"), self.attempt("large", max_result_bytes=2**20)
        omitted, sms = self.attempt("large"), self.attempt("b", job="sms", headers={"prefix": "a"})

        expected = {"jobs": ["mail", "sms"], "ordered": True, "kills": True, "tags": {"zone": "a=b"}, "name": "shop"}
        self.assertEqual({name: first[name] for name in expected}, expected)
        self.assertEqual((failed["error"], failed["retry"], sms["result"]), ("invalid", False, "ab"))
        self.assertTrue(large["result"] == "é" * 500_000 + "\ud800")
        self.assertTrue(omitted["result_omitted"])
        self.assertEqual(self.attempt(None)["result"], before["result"])
        self.assertNotEqual(before["result"], self.parent.pid)

    def test_each_process_calls_the_start_hook_once_before_its_first_attempt(self):
        for hook in ("command_app:on_start", "command_app:on_start_async"):
            self.work("--on-start", hook, "--max-runs", "1", target="command_app:started_handlers")

            first, second = (self.attempt(None)["result"] for _ in range(2))

            self.assertEqual((first, second), ([first[0]] * 2, [second[0]] * 2))
            self.assertNotEqual(first, second)
            self.parent.kill()

    def test_an_unusable_start_hook_ends_the_command(self):
        for hook, status, message in (("on_start_broken", 1, "no model"), ("on_crash", 2, "without parameters")):
            self.spawn("--on-start", f"command_app:{hook}")

            self.assertIn(message, self.wait_for_all_processes())
            self.assertEqual(self.parent.returncode, status)

    def test_the_log_level_shows_the_info_lines_of_a_child_once(self):
        logs = []
        for flags in ((), ("--log-level", "INFO")):
            self.work(*flags, target="command_app:logging_handlers")
            self.attempt(None)
            self.parent.kill()
            logs.append(self.wait_for_all_processes())

        self.assertNotRegex(logs[0], "SENT|OWN")
        self.assertRegex(logs[1], r" INFO shop\[\d+\]: SENT\nOWN\n$")

    def test_a_child_serves_declared_types_and_its_last_checkpoint_survives_a_crash(self):
        self.spawn(target="command_app:imports")
        self.stream = self.server.take_stream()
        first, fields = self.stream.line, {"job": "imports", "type": "load", "checkpoint": 10}

        self.stream.write_line(start=[task("a", {"crash": True}, **fields)])
        saved = []
        for _ in range(2):
            request = self.server.take()
            saved.append(request.body["checkpoint"])
            request.respond({})
        crashed = self.until("a", "ended")
        self.stream.write_line(start=[task("b", **fields)])
        self.server.take().refuse(409, "conflict", "the attempt has ended")

        self.assertEqual((first["types"], saved), ({"imports": ["load"]}, [11, 12]))
        self.assertEqual(crashed["error"], "its process was killed by SIGKILL")
        self.assertEqual(self.until("b", "ended")["error"], "CarillonError: the attempt has ended")
        self.assertIn("no handler for the type 'x'", self.attempt(None, job="imports", type="x")["error"])

    def test_signals_change_the_number_of_processes(self):
        def change(number, slots):
            self.parent.send_signal(number)
            self.stream.read_until(lambda line: line.get("slots") == slots)

        self.work()
        self.attempt("wait", "progress")

        for slots in (2, 3):
            change(signal.SIGTTIN, slots)
            self.attempt("wait", "progress")
        for slots in (2, 1):
            change(signal.SIGTTOU, slots)
        (self.folder / "continue").touch()

        self.assertEqual(len({self.until(execution, "ended")["result"] for execution in "012"}), 3)
        while len(list(self.folder.glob("exited-*"))) < 2:
            self.attempt(None)

    def test_a_crash_fails_only_its_own_attempt_and_keeps_the_output(self):
        self.work("--processes", "2")
        self.attempt("wait", "progress")

        crashed, exited, later = self.attempt("crash"), self.attempt("exit"), self.attempt(None)
        (self.folder / "continue").touch()

        self.assertRegex(crashed["output"], r"^\d+\ncarillon: the process was killed by SIGKILL\n$")
        self.assertEqual(exited["error"], "its process exited with status 3")
        self.assertNotEqual(self.until("0", "ended")["result"], later["result"])

    def test_a_cancelled_handler_can_stop_and_its_process_exits_normally(self):
        self.work()
        running = self.attempt("wait", "progress", grace_ms=3_600_000)

        self.stream.write_line(stop=["0"])

        self.assertEqual(running["progress"], {"percent": 40, "text": "waiting"})
        self.assertEqual(self.until("0", "ended")["error"], "cancelled")
        self.assert_dead(running)
        self.assertTrue((self.folder / f"exited-{int(running['output'])}").exists())

    def test_a_stuck_handler_is_killed_after_its_timeout_without_a_stop_from_the_server(self):
        self.work()

        stuck = self.attempt("spin", timeout_ms=1000, grace_ms=10)

        self.assert_dead(stuck)
        self.assertEqual(stuck["error"], "its process was killed, because the handler did not stop in time")
        self.assertIn("result", self.attempt(None))

    def test_an_expired_lease_kills_without_a_grace_period(self):
        self.work()

        self.stream.write_line(start=[task("a", "spin", lease_ms=None, grace_ms=3_600_000)], valid_ms=1500)
        while not any("ended" in run for run in self.stream.read_line()["runs"]):
            self.stream.write_line(valid_ms=0)

        self.assertEqual(self.stream.line["runs"][0]["hand_back"], "lease-expired")

    def test_async_handlers_keep_their_loop_and_leave_no_thread_behind(self):
        self.work(target="command_app:async_handlers")
        first, running = self.attempt(None), self.attempt("wait", "progress", grace_ms=100)

        self.stream.write_line(stop=["1"])

        self.assertIn("error", self.until("1", "ended"))
        self.assert_dead(running)
        self.assertEqual((first["result"], first["output"]), (True, running["output"]))

    def test_processes_are_recycled_by_count_and_by_memory(self):
        self.work("--max-runs", "2", "--max-memory", "90MB")

        pids = [self.attempt(action)["result"] for action in (None, None, "grow", None)]

        self.assertEqual([pids.index(pid) for pid in pids], [0, 0, 2, 3])

    def test_a_killed_parent_leaves_no_orphans_even_if_a_handler_holds_the_gil(self):
        self.work()
        self.attempt("spin" if sys.platform == "linux" else "wait", "progress")

        self.parent.kill()

        self.assertNotIn("Traceback", self.wait_for_all_processes())

    def test_a_repeated_sigterm_to_parent_and_child_lets_the_attempt_finish(self):
        self.work()
        child = int(self.attempt("wait", "progress")["output"])

        os.kill(child, signal.SIGTERM)
        self.parent.terminate()
        self.stream.read_until(lambda line: line.get("leaving"))
        self.parent.terminate()
        (self.folder / "continue").touch()

        self.assertEqual(self.until("0", "ended")["result"], child)
        self.assertEqual(self.wait_for_all_processes(), "carillon: worker started (queues: mail, sms; processes: 1)\n")
        self.assertEqual((self.parent.returncode, len(list(self.folder.glob("exited-*")))), (0, 3))

    def test_a_later_signal_hands_the_attempt_back(self):
        (self.folder / "late-repeat").touch()
        self.work("--shutdown-timeout", "1h")
        self.attempt("wait", "progress")

        self.parent.terminate()
        self.stream.read_until(lambda line: line.get("leaving"))
        self.parent.terminate()

        self.assertEqual(self.until("0", "ended")["hand_back"], "shutdown")

    def test_crashed_and_killed_handlers_reach_the_hook_and_leave_no_detached_program(self):
        self.work("--processes", "2", "--on-crash", "command_app:on_crash")
        detach = "detach " if sys.platform == "linux" else ""
        self.attempt("wait", "progress")

        self.attempt(f"{detach}crash")
        self.attempt(f"{detach}spin", "progress", grace_ms=10)
        self.stream.write_line(stop=["2"])
        self.until("2", "ended")
        self.parent.terminate()
        self.stream.read_until(lambda line: line.get("leaving"))
        (self.folder / "continue").touch()

        self.assertIn("result", self.until("0", "ended"))
        calls = [line for line in self.wait_for_all_processes().splitlines() if line.startswith("hook: ")]
        self.assertEqual(calls, [f"hook: process-crashed {detach}crash", f"hook: process-killed {detach}spin"])

    @unittest.skipUnless(sys.platform == "linux", "needs /proc")
    def test_the_log_lists_killed_detached_programs_and_a_way_to_start_one_that_survives(self):
        self.work()
        detached, independent = self.attempt("daemons")["result"]
        self.addCleanup(os.kill, independent, signal.SIGKILL)
        self.attempt("spin", "progress", grace_ms=10)

        self.stream.write_line(stop=["1"])
        self.until("1", "ended")
        self.attempt("crash")
        self.parent.kill()

        [line] = [line for line in self.wait_for_all_processes().splitlines() if "detached programs" in line]
        self.assertRegex(line, rf": {detached} \(sleep\)\. To .* env -u CARILLON_HANDLER_PROCESS setsid --fork")
        self.assertRegex(Path(f"/proc/{independent}/stat").read_text(), r"\) [RSD] ")

    def test_the_shutdown_timeout_kills_a_stuck_handler_before_it_is_handed_back(self):
        self.work("--shutdown-timeout", "0")
        running = self.attempt("spin", "progress", grace_ms=3_600_000)

        self.parent.terminate()

        self.assertEqual(self.until("0", "ended")["hand_back"], "shutdown")
        self.assert_dead(running)
        self.assertEqual(self.parent.wait(PATIENCE), 0)

    def test_it_hands_runs_back_and_exits_if_replacements_cannot_start(self):
        self.work()
        (self.folder / "broken").touch()

        self.stream.write_line(start=[task("a", "exit"), task("b", "exit"), task("c")])

        self.assertEqual(self.until("c", "ended")["hand_back"], "unstarted")
        self.assertIn("a child process cannot start", self.wait_for_all_processes())
        self.assertEqual(self.parent.returncode, 1)

    def test_it_does_not_connect_if_the_target_is_wrong_or_children_cannot_start(self):
        (self.folder / "broken").touch()
        for target, status, message in (
            ("command_app.py", 2, "is not MODULE:NAME"),
            ("shpo.tasks:handlers", 1, "carillon: cannot find the module shpo;"),
            ("command_app:act", 2, "must be or return queue.handler(function)"),
            ("command_app:handlers", 1, "RuntimeError: a broken deployment"),
        ):
            with self.subTest(target):
                self.spawn(target=target)

                self.assertIn(message, self.wait_for_all_processes())
                self.assertEqual((self.parent.returncode, self.server.requests.qsize()), (status, 0))

    def test_a_child_prints_its_traceback_in_one_write_so_that_children_do_not_interleave(self):
        (self.folder / "broken").touch()
        # Each write is one datagram.
        reader, writer = socket.socketpair(type=socket.SOCK_DGRAM)
        with reader, writer:
            reader.settimeout(PATIENCE)

            self.spawn("--processes", "2", stderr=writer)

            self.assertRegex(reader.recv(65536).decode(), r"(?s)^Traceback.*\nRuntimeError: a broken deployment\n$")


class FlagTest(unittest.TestCase):
    def setUp(self):
        self.parser = argparse.ArgumentParser(exit_on_error=False)
        add_worker_arguments(self.parser)

    def test_sizes_have_any_common_spelling(self):
        for text in ("512MB", "512m", "512Mi", "0.5 GiB"):
            self.assertEqual(self.parser.parse_args(["--max-memory", text]).max_memory, 2**29)

    def test_invalid_values_are_refused(self):
        for flag in ("--max-memory=512", "--processes=0", "--max-runs=1.5", "--shutdown-timeout=3M", "--tag=eu"):
            with self.subTest(flag):
                self.assertRaises(argparse.ArgumentError, self.parser.parse_args, [flag])
