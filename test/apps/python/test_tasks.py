import contextlib
import json
import logging
import pickle
import sys
from datetime import date, timedelta

from django.conf import settings
from django.tasks import default_task_backend, signals, task
from django.tasks.exceptions import TaskResultDoesNotExist
from django.test import SimpleTestCase, override_settings
from django.utils import timezone

import carillon
from carillon.django import get_client
from carillon.django.tasks import task as carillon_task

PATIENCE = 90

logging.getLogger("carillon").addHandler(logging.NullHandler())
noted = []


@task
def parse(text, *, wrap=False):
    return [json.loads(text)] if wrap else json.loads(text)


@task(takes_context=True)
async def succeed_on_retry(context):
    if context.attempt == 1:
        raise KeyError("first")
    return context.task_result.id


@task(queue_name="ordered")
def note(value):
    noted.append(value)


@task
def produce(kind):
    mixed = {"parts": (b"abc", date(2026, 1, 2))}
    return {"bytes": b"abc", "mixed": mixed, "object": object(), "nan": float("nan"), "large": "x" * 2**21}[kind]


@task
def leave():
    sys.exit(3)


@carillon_task(retries=0, attempt_timeout="5s", concurrency_key="exports", headers={"team": "a"})
def export(text):
    raise OSError(text)


def with_options(**options):
    backend = settings.TASKS["default"]
    return override_settings(TASKS={"default": {**backend, "OPTIONS": {**backend["OPTIONS"], **options}}})


def run_of(result):
    return get_client().get_queue("tasks-default").get_run(result.id)


def finish(*results):
    with get_client().work(default_task_backend.handlers([results[0].task.queue_name])):
        for result in results:
            with contextlib.suppress(carillon.RunFailedError, carillon.ResultOmittedError):
                run_of(result).result(PATIENCE)
            result.refresh()
    return results[0]


class TaskTest(SimpleTestCase):
    def setUp(self):
        self.signalled = []
        for signal in (signals.task_enqueued, signals.task_started, signals.task_finished):
            signal.connect(self.on_signal)
            self.addCleanup(signal.disconnect, self.on_signal)

    def on_signal(self, task_result, **_):
        self.signalled.append(task_result.status)

    def test_a_result_has_the_arguments_times_and_return_value(self):
        result = parse.get_result(finish(parse.enqueue("7", wrap=True)).id)

        self.assertEqual((result.args, result.kwargs, result.return_value), (["7"], {"wrap": True}, [7]))
        self.assertTrue(result.enqueued_at <= result.started_at <= result.finished_at)
        self.assertEqual(self.signalled, ["READY", "RUNNING", "SUCCESSFUL"])

    def test_a_task_fails_after_its_retries_with_the_class_of_each_exception(self):
        result = finish(parse.enqueue("{"))

        self.assertEqual((result.status, result.attempts), ("FAILED", 2))
        self.assertEqual([error.exception_class for error in result.errors], [json.JSONDecodeError] * 2)
        self.assertEqual(self.signalled, ["READY", "RUNNING", "RUNNING", "FAILED"])

    def test_a_run_has_the_type_and_the_options_of_its_task(self):
        later = export.using(key="user-7", run_after=timezone.now() + timedelta(1))
        first, second = later.enqueue("x" * 200_000), later.enqueue("again")
        failed = finish(export.enqueue("disk"))

        run = get_client().request("GET", f"/v1/runs/{first.id}")
        self.assertEqual((run["type"], run["key"], run["concurrency_key"]), ("test_tasks.export", "user-7", "exports"))
        self.assertEqual((run["attempt_timeout"], run["headers"]["team"]), ("5s", "a"))
        self.assertEqual((second.id, export.get_result(first.id).status), (first.id, "READY"))
        self.assertEqual((failed.status, failed.attempts), ("FAILED", 1))

    def test_djangos_decorator_takes_options_too_and_refuses_unknown_ones(self):
        declared = task(retries=5)(parse.func).using(priority=3, key="k")

        self.assertEqual(declared.options, {"retries": 5, "key": "k"})
        self.assertEqual(pickle.loads(pickle.dumps(declared)).options, declared.options)
        self.assertRaisesRegex(TypeError, "'delay'; allowed .* attempt_timeout", parse.using, delay=5)
        self.assertRaisesRegex(ValueError, "not a duration", parse.using, attempt_timeout="soon")

    @override_settings(TASKS={"default": {"BACKEND": "django.tasks.backends.immediate.ImmediateBackend"}})
    def test_another_backend_ignores_the_options(self):
        result = carillon_task(retries=5)(parse.func).using(key="k").enqueue("7")

        self.assertEqual(result.return_value, 7)

    def test_a_traceback_begins_with_the_task(self):
        results = [parse.enqueue("{"), succeed_on_retry.enqueue()]

        finish(*results)

        for result in results:
            self.assertRegex(result.errors[0].traceback, rf"^Traceback .*\n.*test_tasks.py.* in {result.task.name}\n")

    def test_a_waiting_result_reads_back_unchanged(self):
        for use_tz in (True, False):
            with self.subTest(use_tz), override_settings(USE_TZ=use_tz):
                later = parse.using(run_after=timezone.now() + timedelta(1))
                small, large = later.enqueue("1"), later.enqueue("1" * 200_000)

                self.assertEqual(parse.get_result(small.id), small)
                self.assertEqual(parse.get_result(large.id).enqueued_at, large.enqueued_at)

    def test_return_values_are_converted_as_by_django_where_it_can(self):
        results = [produce.enqueue(kind) for kind in ("bytes", "mixed", "object")]

        finish(*results)

        *kept, omitted = results
        self.assertEqual([one.return_value for one in kept], ["abc", {"parts": ["abc", "2026-01-02"]}])
        self.assertEqual(omitted.status, "SUCCESSFUL")
        self.assertRaisesRegex(carillon.ResultOmittedError, "no JSON form", getattr, omitted, "return_value")

    @with_options(STRICT_RESULTS=True)
    def test_a_strict_backend_fails_an_unusable_return_value_without_retries(self):
        valid, *results = [produce.enqueue(kind) for kind in ("bytes", "mixed", "object", "nan", "large")]

        finish(valid, *results)

        errors = [[error.exception_class for error in one.errors] for one in results]
        self.assertEqual(errors, [[TypeError], [TypeError], [ValueError], [ValueError]])
        self.assertEqual((valid.return_value, self.signalled.count("FAILED")), ("abc", 4))

    @with_options(STRICT_RESULT=True)
    def test_a_misspelled_option_is_reported(self):
        [warning] = default_task_backend.check()

        self.assertIn("'STRICT_RESULT'", warning.msg)

    def test_an_exit_is_a_failure_like_any_other(self):
        self.assertEqual(finish(leave.enqueue()).errors[-1].exception_class, SystemExit)
        self.assertEqual(self.signalled, ["READY", "RUNNING", "RUNNING", "FAILED"])

    def test_an_async_task_gets_its_context(self):
        result = finish(succeed_on_retry.enqueue())

        self.assertEqual((result.return_value, result.errors[0].exception_class), (result.id, KeyError))

    def test_large_arguments_and_return_values_arrive(self):
        self.assertEqual(finish(parse.enqueue(json.dumps("x" * 200_000))).return_value, "x" * 200_000)

    def test_higher_priorities_go_first(self):
        finish(*(note.using(priority=priority).enqueue(priority) for priority in (-100, -1, 0, 1, 100)))

        self.assertEqual(noted, [100, 1, 0, -1, -100])

    def test_a_deferred_task_is_ready_until_it_is_cancelled(self):
        later, overdue = (parse.using(run_after=timezone.now() + timedelta(days)).enqueue("1") for days in (1, -1))

        self.assertEqual((finish(overdue).return_value, parse.get_result(later.id).status), (1, "READY"))
        run_of(later).cancel()

        self.assertEqual((finish(later).status, later.errors[0].exception_class), ("FAILED", carillon.RunFailedError))

    def test_a_payload_can_call_only_tasks(self):
        default_task_backend.save_queue("default")
        payloads = [{"task": "os.getpid"}, "text", {"task": parse.module_path, "args": ["7"]}]
        function, text, valid = get_client().get_queue("tasks-default").enqueue_many(payloads)

        with get_client().work(default_task_backend.handlers(["default"])):
            self.assertRaisesRegex(carillon.RunFailedError, "not a Django task", function.result, PATIENCE)
            self.assertRaisesRegex(carillon.RunFailedError, "not a task", text.result, PATIENCE)
            self.assertEqual(valid.result(PATIENCE), 7)

    def test_other_ids_have_no_result(self):
        foreign = get_client().queue("foreign").enqueue({"task": parse.module_path})

        for result_id in ("", "a b/c", "0-0-h0", foreign.id):
            self.assertRaises(TaskResultDoesNotExist, parse.get_result, result_id)
