import carillon
from carillon.django import enqueue_on_commit, get_client

from .tasks import TASKS

queue = get_client().queue("shop", retries=3, retry={"delay": "100ms"})

Failure = carillon.RunFailedError


def run_task(payload, context):
    return TASKS[payload["name"]](*payload["args"])


handlers = [queue.handler(run_task)]


def call(name, *args):
    return queue.enqueue({"name": name, "args": args}).result(timeout=60)


def call_on_commit(name, *args):
    enqueue_on_commit(queue, {"name": name, "args": args})
