"""`manage.py carillon_worker`: the worker command, with Django set up in each process."""

from __future__ import annotations

from argparse import ArgumentParser
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import django
from django.core.management.base import BaseCommand, CommandError

from carillon import CarillonError
from carillon._command import UsageError, add_worker_arguments, run_worker
from carillon._command.target import resolve

if TYPE_CHECKING:
    from carillon.django.tasks import CarillonBackend


class Command(BaseCommand):
    help = "Runs Django tasks, or the handlers at MODULE:NAME, in child processes."

    def add_arguments(self, parser: ArgumentParser) -> None:
        choice = parser.add_mutually_exclusive_group()
        choice.add_argument("target", nargs="?", metavar="MODULE:NAME", help="queue handlers to run instead of tasks")
        choice.add_argument(
            "--queue", action="append", default=[], help="a task queue; repeatable, most urgent first (default: all)"
        )
        parser.add_argument("--backend", default="default", help="an alias in the setting TASKS (default: default)")
        add_worker_arguments(parser)

    def handle(self, *, target: str | None, backend: str, queue: list[str], **options: Any) -> None:
        if target is None:
            self._save_queues(_task_backend(backend), queue)
        try:
            run_worker(f"{__name__}:handlers", options, [target, backend, queue])
        except (UsageError, CarillonError) as error:
            raise CommandError(str(error).replace(f"{__name__}:handlers", target or "--queue")) from error

    def _save_queues(self, backend: CarillonBackend, names: Sequence[str]) -> None:
        for name in names:
            if backend.queues and name not in backend.queues:
                raise CommandError(f"unknown queue {name!r}; allowed: {', '.join(backend.queue_names)}")
        for name in names or backend.queue_names:
            try:
                backend.save_queue(name)
            except CarillonError as error:
                if error.code == "invalid":
                    raise CommandError(f"queue {name}: {error}") from error
                # The worker outlasts an outage, and its token need not allow changes.
                self.stderr.write(f"carillon: the queue {name} was not saved: {error}")


def handlers(target: str | None, backend: str, queues: Sequence[str]) -> Any:
    """Called in the parent and in each child."""
    django.setup()
    return _task_backend(backend).handlers(queues) if target is None else resolve(target, ())


def _task_backend(alias: str) -> CarillonBackend:
    if django.VERSION < (6,):
        raise CommandError("tasks need Django 6: pass your queue handlers as MODULE:NAME")
    from django.tasks import task_backends

    from carillon.django.tasks import CarillonBackend

    backend = task_backends[alias] if alias in task_backends else None
    if not isinstance(backend, CarillonBackend):
        raise CommandError(
            f"set TASKS[{alias!r}]['BACKEND'] to 'carillon.django.tasks.CarillonBackend', or pass MODULE:NAME"
        )
    return backend
