import json
import unittest

from carillon._context import Progress
from carillon._handler import End
from carillon._state import LINE_BYTES_MAX, WINDOW_BYTES, WorkerState

from .server import answer, task


def running(*executions, **fields):
    state = WorkerState({"worker": "w"})
    state.first_line(0)
    state.receive(answer(seq=1, start=[task(execution, **fields) for execution in executions]), 0)
    return state


def runs(line):
    return json.loads(line)["runs"]


def remaining_lines(state):
    lines = []
    while state.has_updates:
        lines.append(state.next_line(1))
        state.receive(answer(seq=state.seq), 1)
    return lines


class StateTest(unittest.TestCase):
    def test_an_execution_starts_once_even_after_it_is_done(self):
        state = running("a")
        state.finish("a", End())
        state.receive(answer(seq=1, done=["a"]), 0)

        state.first_line(1)
        effects = state.receive(answer(seq=2, start=[task("a"), task("b"), task("b")]), 1)

        self.assertEqual([one["execution"] for one in effects.start], ["b"])

    def test_validity_counts_from_the_acknowledged_line(self):
        state = running()
        state.next_line(10)

        late = state.receive(answer(seq=1, start=[task("a")]), 15)
        timely = state.receive(answer(seq=2, start=[task("a")]), 15)

        self.assertEqual((late.start, late.is_stale), ([], True))
        self.assertEqual((len(timely.start), timely.is_stale), (1, False))

    def test_later_lines_carry_only_changes_and_each_end_once(self):
        state = running("a", "b")
        state.report("a", "hello\n", Progress(40, "pixels"))
        state.finish("a", End(b"7"))

        first, second = state.next_line(1), state.next_line(2)

        progress = {"percent": 40, "text": "pixels"}
        self.assertEqual(
            runs(first), [{"execution": "a", "output": "hello\n", "progress": progress, "ended": True, "result": 7}]
        )
        self.assertEqual(json.loads(second), {"seq": 3, "runs": []})

    def test_a_new_stream_repeats_unacknowledged_output_and_all_open_ends(self):
        state = running("a", "b", "c")
        state.report("a", "1", None)
        state.finish("b", End(error="broken", retry=False))
        state.next_line(1)
        for text in "23":
            state.report("a", text, None)
            state.next_line(2)
        state.report("a", "4", None)
        state.receive(answer(seq=2), 2)

        line = json.loads(state.first_line(3))

        end = {"execution": "b", "ended": True, "error": "broken", "retry": False}
        self.assertEqual(line["runs"], [{"execution": "a", "output": "234"}, end, {"execution": "c"}])
        self.assertEqual((line["seq"], line["place"]), (5, "s.1"))

    def test_many_large_results_are_spread_over_lines(self):
        for result in (b'"%b"' % (b"x" * 50_000), b"[%b0]" % (b"0," * 30_000)):
            state = running(*map(str, range(32)))
            for execution in range(32):
                state.finish(str(execution), End(result))

            lines = [state.first_line(1), *remaining_lines(state)]

            self.assertEqual(len(runs(lines[0])), 32)
            self.assertLessEqual(max(map(len, lines)), LINE_BYTES_MAX)
            self.assertLess(max(line.count(b",") for line in lines), 100_000)
            self.assertEqual(sum("result" in run for line in lines for run in runs(line)), 32)

    def test_only_heartbeats_are_sent_while_too_much_is_unacknowledged(self):
        state = running(*map(str, range(100)))
        for execution in range(100):
            state.finish(str(execution), End(b'"%b"' % (b"x" * 50_000)))

        sent = []
        while state.has_updates:
            sent.append(state.next_line(1))
        heartbeat = state.next_line(1)
        state.receive(answer(seq=state.seq), 1)

        self.assertLess(sum(map(len, sent)), WINDOW_BYTES + LINE_BYTES_MAX)
        self.assertEqual(runs(heartbeat), [])
        self.assertEqual(sum(len(runs(line)) for line in sent + remaining_lines(state)), 100)

    def test_an_end_follows_all_output_however_it_is_escaped(self):
        state = running("a")
        state.report("a", "\0\ud800" * 200_000, None)
        state.finish("a", End())

        lines = remaining_lines(state)

        reports = [run for line in lines for run in runs(line)]
        self.assertLessEqual(max(map(len, lines)), LINE_BYTES_MAX)
        self.assertEqual("".join(run["output"] for run in reports), "\0\ud800" * 200_000)
        self.assertEqual([run.get("ended", False) for run in reports], [False] * (len(lines) - 1) + [True])

    def test_unsent_output_is_bounded(self):
        state = running("a")
        for _ in range(10):
            state.report("a", "x" * 300_000, None)

        output = "".join(run["output"] for line in remaining_lines(state) for run in runs(line))

        self.assertLess(len(output), 600_000)
        self.assertTrue(output.startswith("carillon: earlier output was dropped\n"))

    def test_only_attempts_that_are_retried_elsewhere_stop_when_the_lease_expires(self):
        state = running("long")
        state.receive(answer(seq=1, start=[task("short", lease_ms=None), task("once", again=False)]), 0)

        stopped = [state.expire_leases(now) for now in (14, 15, 29, 30, 99)]
        state.finish("short", End(error="cancelled"))
        state.finish("long", End(b"1"))

        self.assertEqual(stopped, [[], ["short"], [], ["long"], []])
        self.assertEqual([run.get("hand_back") for run in runs(state.next_line(99))], ["lease-expired", None])

    def test_a_leaving_worker_hands_back_new_tasks_and_leaves_once_all_are_done(self):
        state = running("a")
        state.is_leaving = True

        effects = state.receive(answer(seq=1, start=[task("b")]), 1)
        stopped = state.hand_back_running()
        state.finish("a", End(b"1"))
        line = state.next_line(1)
        had_left = state.has_left
        state.receive(answer(seq=2, done=["a", "b"]), 1)

        self.assertEqual((effects.start, stopped), ([], ["a"]))
        self.assertEqual([run["hand_back"] for run in runs(line)], ["unstarted", "shutdown"])
        self.assertEqual((json.loads(line)["leaving"], had_left, state.has_left), (True, False, True))
