"""The Celery application. As a program, it enqueues the given number of tasks."""

import os
import sys

from celery import Celery
from task import record

URL = os.environ["SERVER_URL"]

# Results have database 0 to themselves, so that DBSIZE counts them.
app = Celery(broker=f"{URL}/1", backend=f"{URL}/0")
app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True, worker_prefetch_multiplier=64)
app.task(record, name="record")

if __name__ == "__main__":
    # Without a backend, the producer does not subscribe to each result.
    producer = Celery(broker=f"{URL}/1")
    for number in range(int(sys.argv[1])):
        producer.send_task("record", [number])
