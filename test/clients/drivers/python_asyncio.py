"""The conformance driver for `carillon.AsyncClient`. See ../README.md."""

import asyncio
import json
import sys
from collections.abc import Awaitable, Coroutine
from typing import Any

import python_shared as shared

import carillon

client = shared.fake.async_client() if shared.fake else carillon.AsyncClient(middleware=shared.middleware)
workers: dict[str, carillon.AsyncWorker] = {}
tasks: list[asyncio.Task[None]] = []
released = asyncio.Event()


def spawn(work: Coroutine[Any, Any, None]) -> None:
    tasks.append(asyncio.create_task(work))


async def handle(payload: Any, context: carillon.Context) -> Any:
    must_wait = shared.begin(payload, context)
    for value, is_awaited in shared.saves(payload, context):
        saved = context.save(value)
        if is_awaited:
            await saved
    if must_wait:
        try:
            await released.wait()
        except asyncio.CancelledError:
            shared.emit(event="aborted", queue=context.queue, run=context.run_id, reason=context.cancel_reason)
            raise
    return shared.finish(payload, context)


async def outcome(call: Awaitable[Any]) -> dict[str, Any]:
    try:
        return {"value": await call}
    except Exception as error:
        return {"error": shared.describe(error)}


async def watch(queue: str, worker: carillon.AsyncWorker) -> None:
    shared.emit(event="ended", queue=queue, error=(await outcome(worker.wait())).get("error"))


async def execute(command: dict[str, Any]) -> Any:
    name = command.get("queue", "none")
    queue = client.get_queue(name)

    async def enqueue(run: dict[str, Any]) -> str:
        options, request_id = shared.given_options(run), run.get("request_id")
        deadline = shared.duration(command, "deadline_ms")
        target = shared.enqueue_target(queue, command, handle)
        return (await target.enqueue(run.get("payload"), request_id=request_id, request_timeout=deadline, **options)).id

    match command["op"]:
        case "queue":
            await client.queue(name, **shared.queue_fields(command))
        case "put_job":
            await client.put_job(**command["job"])
        case "enqueue":
            return await enqueue(command["run"])
        case "enqueue_each":
            return await asyncio.gather(*(outcome(enqueue(run)) for run in command["runs"]))
        case "enqueue_many":
            then = carillon.FollowUp(**command["follow_up"]) if "follow_up" in command else None
            return [run.id for run in await queue.enqueue_many(shared.items(command), then=then)]
        case "result":
            return await queue.get_run(command["run"]).result()
        case "cancel":
            return vars(await queue.get_run(command["run"]).cancel())
        case "schedule":
            return await queue.schedule(**command["schedule"])
        case "schedule_many":
            return await queue.schedule_many(carillon.Schedule(**fields) for fields in command["schedules"])
        case "schedules":
            return [shared.schedule_fields(schedule) async for schedule in queue.schedules(prefix=command["prefix"])]
        case "unschedule":
            return await queue.unschedule(command["key"])
        case "manage" if command["verb"] == "batch_results":
            return [item.result async for item in queue.batch_results(**command["options"])]
        case "manage" if command["verb"] == "retry":
            retried = await queue.runs(**command["options"]).retry()
            return retried.changed
        case "manage":
            return await getattr(queue, command["verb"])(**command["options"])
        case "runs":
            selection, verb = client.runs(**command["selector"]), command["verb"]
            if verb == "find":
                return [found["id"] async for found in selection.find()]
            if verb == "payloads":
                return [[one["payload"], one["headers"]["tenant"]] async for one in selection.find(payloads=True)]
            if verb == "page":
                selector = command["selector"] | {"type": command["selector"]["type"].split(",")}
                page = await client.runs(**selector).page(offset=1, limit=2)
                return [page.total, *(found["id"] for found in page.items)]
            if verb == "rows":
                return shared.page_fields(await selection.page(payloads=True, **shared.page_options(command)))
            if verb == "groups":
                counted = await selection.count(command["by"])
                return [[one.value or "", one.count, one.failed_attempts] for one in counted.groups]
            if verb == "count":
                counted = await selection.count(command["by"])
                return [counted.count, counted.groups[0].value, counted.groups[0].count]
            reports: list[carillon.BulkResult] = []
            act = getattr(selection, "run_now" if verb == "now" else verb)
            total = await act(
                preview=command.get("preview", False),
                as_scheduled=command.get("as_scheduled", False),
                on_progress=reports.append,
            )
            if verb == "delete":
                return [total.matched, total.changed, len(total.sample), total.open_failures, total.active_runs]
            counts = {"matched": total.matched, "changed": total.changed}
            return {**counts, "sampled": len(total.sample), "progress": reports[-1].matched}
        case "work":
            options = {"slots": command["slots"], "tags": command.get("tags")}
            pool = [
                client.get_queue(member["queue"]).handler(handle, weight=member.get("weight"))
                for member in command.get("pool", [])
            ]
            if "types" in command:
                workers[name] = shared.work_on_types(queue, command, handle)
            else:
                workers[name] = client.work(pool, **options) if pool else queue.work(handle, **options)
            spawn(watch(name, workers[name]))
        case "set_slots":
            await workers[name].set_slots(command["slots"])
        case "close":
            await workers[name].close(shared.duration(command, "timeout_ms"))
        case "drain":
            if shared.fake:
                await shared.fake.drain_async()
        case "release":
            released.set()
        case unknown:
            raise ValueError(f"unknown op {unknown}")
    return None


async def respond(command: dict[str, Any]) -> None:
    shared.emit(id=command["id"], **await outcome(execute(command)))


async def main() -> None:
    shared.set_up_logging()
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        spawn(respond(json.loads(line)))
    await client.close(0)
    await asyncio.gather(*tasks)


asyncio.run(main())
