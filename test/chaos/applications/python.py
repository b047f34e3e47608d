"""A producer and worker on the Python library; application.ts describes the protocol."""

import asyncio
import json
import os
import sys
from typing import Any
from urllib.request import urlopen

import carillon

witness, slots, *queues = sys.argv[1:]


def handle(payload: Any, context: carillon.Context) -> str:
    report = {
        "job": context.queue,
        "run": context.run_id,
        "attempt": context.attempt,
        "fence": context.fence,
        "payload": payload,
        "inputs": dict(context.workflow.inputs) if context.workflow else None,
        "parent": next(iter(context.parents), None),
    }
    with urlopen(witness, json.dumps(report).encode()) as response:
        return str(response.read().decode())


async def enqueue(client: carillon.AsyncClient, call: dict[str, Any], payload: Any) -> dict[str, Any]:
    options: Any = {"concurrency_key": call["concurrency_key"]} if call["concurrency_key"] else {}
    try:
        return {"id": (await client.get_queue(call["queue"]).enqueue(payload, **options)).id}
    except Exception as error:
        return {"code": getattr(error, "code", None), "error": repr(error)}


async def produce() -> None:
    client = carillon.AsyncClient()
    while line := await asyncio.to_thread(sys.stdin.readline):
        call = json.loads(line)
        outcomes = await asyncio.gather(*(enqueue(client, call, payload) for payload in call["payloads"]))
        print(json.dumps(outcomes), flush=True)
    os._exit(0)


blocking = carillon.Client()
blocking.work([blocking.get_queue(name).handler(handle, weight=1) for name in queues], slots=int(slots))
asyncio.run(produce())
