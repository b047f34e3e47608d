import os

from celery import Celery
from django.conf import settings

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
app = Celery("shop", broker=settings.REDIS_URL, backend=settings.REDIS_URL)

# Celery raises the task's own exception.
Failure = ConnectionError


@app.task(acks_late=True, autoretry_for=(Exception,), max_retries=3, default_retry_delay=0.1)
def run_task(name, args):
    from .tasks import TASKS  # Celery imports this module before it sets up Django.

    return TASKS[name](*args)


def call(name, *args):
    return run_task.delay(name, args).get(timeout=60)


def call_on_commit(name, *args):
    run_task.delay_on_commit(name, args)
