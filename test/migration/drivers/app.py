"""A Celery or Carillon application whose task follows a script, and its producer. See ../side.ts."""

import json
import os
import signal
import sys
import time
import traceback
from datetime import datetime
from pathlib import Path

QUEUE, FOLDER, OPTIONS = (os.environ[name] for name in ("QUEUE", "FOLDER", "OPTIONS"))


def append(file, value):
    with Path(FOLDER, file).open("a") as lines:
        lines.write(json.dumps(value) + "\n")


def read(file):
    return [json.loads(line) for line in Path(FOLDER, file).read_text().splitlines()]


def see(value):
    append("seen", value)


def boom():
    raise OSError("down")


def hang():
    time.sleep(3600)


def crash():
    os.kill(os.getpid(), signal.SIGKILL)


def handle(payload, **scope):
    earlier = read("attempts").count(payload)
    append("attempts", payload)
    steps = dict(read("script")).get(payload, [""])
    exec(steps[min(earlier, len(steps) - 1)], {**globals(), **scope})


if os.environ["SYSTEM"] == "celery":
    from celery import Celery, chord, signals  # noqa: F401
    from celery.exceptions import Reject  # noqa: F401
    from celery.schedules import crontab  # noqa: F401

    app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
    app.conf.update(
        task_default_queue=QUEUE,
        worker_prefetch_multiplier=1,
        broker_transport_options={"visibility_timeout": 5, "unacked_mutex_expire": 1, "global_keyprefix": QUEUE},
    )
    if "BEAT" in os.environ:
        app.conf.beat_schedule = {"tick": {"task": "send", "args": ["tick"], **eval(os.environ["BEAT"])}}

    @app.task(name="send", bind=True, **eval(f"dict({OPTIONS})"))
    def send(self, payload):
        handle(payload, self=self)

    @app.task(name="report")
    def report(*_):
        handle("report")

    @signals.before_task_publish.connect
    def skip_backoff(headers, **_):
        """Records the delay of a retry, and sends the retry at once."""
        if headers["retries"] > 0 and headers["eta"] is not None:
            append("waits", [headers["id"], round(datetime.fromisoformat(headers["eta"]).timestamp() - time.time())])
            headers["eta"] = None

    @signals.task_revoked.connect
    def record_expiry(request, expired, **_):
        """The result backend may lose this state: the previous attempt can still overwrite it with RETRY."""
        if expired:
            append("expired", request.id)

    def enqueue(payload, **options):
        return send.apply_async([payload], **options).id

else:
    import carillon

    client = carillon.Client()
    mail = client.queue(QUEUE, lease="15s", grace="1s")

    @mail.type("send", **eval(f"dict({OPTIONS})"))
    def send(payload, context):
        handle(payload, context=context)

    @mail.type("report")
    def report(_payload):
        handle("report")

    def enqueue(payload, **options):
        return send.enqueue(payload, **options).id


if __name__ == "__main__":
    for line in sys.stdin:
        try:
            reply = {"value": eval(json.loads(line))}
        except Exception:
            reply = {"error": traceback.format_exc()}
        print(json.dumps(reply, default=str), flush=True)
