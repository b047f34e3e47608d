#!/usr/bin/env python3
"""The same worker as resize.py, but over NATS. Requires the nats-py package. Create the job first:

    carillon job put --name resize-py --schedule @manually --executor worker
    NATS_URL=nats://127.0.0.1:4222 CARILLON_CLUSTER=dev python3 resize_by_nats.py
"""

import asyncio
import json
import os
import signal
import threading

import nats
import nats.errors
from carillon_worker import Worker, refused
from resize import resize

SUBJECT = f"carillon.{os.environ.get('CARILLON_CLUSTER', 'dev')}.api.job.work"

loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
connecting = nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1)
connection = asyncio.run_coroutine_threadsafe(connecting, loop).result()


def ask(body, timeout):
    token = os.environ.get("CARILLON_TOKEN", "")
    headers = {"Authorization": f"Bearer {token}"} if token else None
    asking = connection.request(SUBJECT, json.dumps(body).encode(), timeout=timeout, headers=headers)
    try:
        answer = asyncio.run_coroutine_threadsafe(asking, loop).result()
    except (nats.errors.Error, asyncio.TimeoutError) as error:
        raise OSError(repr(error)) from error
    status = (answer.headers or {}).get("Nats-Service-Error-Code")
    if status is not None:
        raise refused(int(status), answer.data.decode())
    return json.loads(answer.data)


worker = Worker("resize-py", resize, slots=4, ask=ask)
signal.signal(signal.SIGTERM, worker.leave)
worker.serve()
