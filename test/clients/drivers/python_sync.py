"""The conformance driver for `carillon.Client`. See ../README.md."""

import json
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import python_shared as shared

import carillon

client = shared.fake.client() if shared.fake else carillon.Client(middleware=shared.middleware)
workers: dict[str, carillon.Worker] = {}
released = threading.Event()


def handle(payload: Any, context: carillon.Context) -> Any:
    must_wait = shared.begin(payload, context)
    for value, is_awaited in shared.saves(payload, context):
        context.save(value, wait=is_awaited)
    if must_wait:
        try:
            while not released.is_set():
                context.sleep(0.02)
        except carillon.Cancelled:
            shared.emit(event="aborted", queue=context.queue, run=context.run_id, reason=context.cancel_reason)
            raise
    return shared.finish(payload, context)


def outcome(call: Callable[[], Any]) -> dict[str, Any]:
    try:
        return {"value": call()}
    except Exception as error:
        return {"error": shared.describe(error)}


def watch(queue: str, worker: carillon.Worker) -> None:
    shared.emit(event="ended", queue=queue, error=outcome(worker.wait).get("error"))


def execute(command: dict[str, Any]) -> Any:
    name = command.get("queue", "none")
    queue = client.get_queue(name)

    def enqueue(run: dict[str, Any]) -> str:
        options, request_id = shared.given_options(run), run.get("request_id")
        deadline = shared.duration(command, "deadline_ms")
        target = shared.enqueue_target(queue, command, handle)
        return target.enqueue(run.get("payload"), request_id=request_id, request_timeout=deadline, **options).id

    match command["op"]:
        case "queue":
            client.queue(name, **shared.queue_fields(command))
        case "put_job":
            client.put_job(**command["job"])
        case "enqueue":
            return enqueue(command["run"])
        case "enqueue_each":
            with ThreadPoolExecutor(200) as pool:
                return list(pool.map(lambda run: outcome(lambda: enqueue(run)), command["runs"]))
        case "enqueue_many":
            then = carillon.FollowUp(**command["follow_up"]) if "follow_up" in command else None
            return [run.id for run in queue.enqueue_many(shared.items(command), then=then)]
        case "result":
            return queue.get_run(command["run"]).result()
        case "cancel":
            return vars(queue.get_run(command["run"]).cancel())
        case "schedule":
            return queue.schedule(**command["schedule"])
        case "schedule_many":
            return queue.schedule_many(carillon.Schedule(**fields) for fields in command["schedules"])
        case "schedules":
            return [shared.schedule_fields(schedule) for schedule in queue.schedules(prefix=command["prefix"])]
        case "unschedule":
            return queue.unschedule(command["key"])
        case "manage" if command["verb"] == "batch_results":
            return [item.result for item in queue.batch_results(**command["options"])]
        case "manage" if command["verb"] == "retry":
            retried = queue.runs(**command["options"]).retry()
            return retried.changed
        case "manage":
            return getattr(queue, command["verb"])(**command["options"])
        case "runs":
            selection, verb = client.runs(**command["selector"]), command["verb"]
            if verb == "find":
                return [found["id"] for found in selection.find()]
            if verb == "payloads":
                return [[one["payload"], one["headers"]["tenant"]] for one in selection.find(payloads=True)]
            if verb == "page":
                selector = command["selector"] | {"type": command["selector"]["type"].split(",")}
                page = client.runs(**selector).page(offset=1, limit=2)
                return [page.total, *(found["id"] for found in page.items)]
            if verb == "rows":
                return shared.page_fields(selection.page(payloads=True, **shared.page_options(command)))
            if verb == "groups":
                counted = selection.count(command["by"])
                return [[one.value or "", one.count, one.failed_attempts] for one in counted.groups]
            if verb == "count":
                counted = selection.count(command["by"])
                return [counted.count, counted.groups[0].value, counted.groups[0].count]
            reports: list[carillon.BulkResult] = []
            act = getattr(selection, "run_now" if verb == "now" else verb)
            total = act(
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
            threading.Thread(target=watch, args=(name, workers[name])).start()
        case "set_slots":
            workers[name].set_slots(command["slots"])
        case "close":
            workers[name].close(shared.duration(command, "timeout_ms"))
        case "drain":
            if shared.fake:
                shared.fake.drain()
        case "release":
            released.set()
        case unknown:
            raise ValueError(f"unknown op {unknown}")
    return None


def respond(command: dict[str, Any]) -> None:
    shared.emit(id=command["id"], **outcome(lambda: execute(command)))


def main() -> None:
    shared.set_up_logging()
    for line in sys.stdin.buffer:
        threading.Thread(target=respond, args=(json.loads(line),)).start()
    client.close(0)


main()
