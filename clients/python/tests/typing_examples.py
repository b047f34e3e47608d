"""Checked by mypy, never run. With `--strict`, an unused `type: ignore` is an error, so each marks a rejected call."""

from dataclasses import dataclass
from datetime import timedelta
from typing import TypedDict

from carillon import AsyncClient, AsyncQueue, Client, Context, FollowUp, Item, Queue, Schedule
from carillon.testing import run_handler


@dataclass
class Mail:
    to: str


class Receipt(TypedDict):
    id: int


def send(mail: Mail, context: Context) -> Receipt:
    return {"id": context.attempt}


def send_without_context(mail: Mail) -> Receipt:
    return {"id": 1}


def archive(receipt: Receipt) -> None: ...


async def send_async(mail: Mail, context: Context) -> Receipt:
    return {"id": context.attempt}


def blocking(client: Client) -> int:
    mail = client.queue("mail", Mail, Receipt, retries=3)
    annotated: Queue[Receipt, None] = client.queue("receipts")
    annotated.enqueue({"id": 1})
    annotated.enqueue({"id": "1"})  # type: ignore[typeddict-item]
    mail.work(send, slots=4)
    mail.work(send_without_context)
    run_handler(send, Mail("ada"))
    run_handler(send_without_context, Mail("ada"))
    run_handler(lambda one, context: one.too, Mail("ada"))  # type: ignore[attr-defined]
    annotated.work(send_without_context)  # type: ignore[arg-type]
    mail.work(lambda one, context: {"id": context.attempt})
    client.work([mail.handler(send, weight=3), annotated.handler(archive)], slots=4)
    annotated.handler(send)  # type: ignore[arg-type]
    mail.work(send_async)  # type: ignore[arg-type]
    mail.enqueue("ada")  # type: ignore[arg-type]
    mail.enqueue(Mail("ada"), dealy=5)  # type: ignore[call-arg]
    mail.enqueue(Mail("ada"), on_same_key="merge")  # type: ignore[arg-type]
    mail.enqueue_many([Mail("ada"), Item(Mail("bob"), priority=1)])
    return mail.enqueue(Mail("ada"), delay=timedelta(minutes=5)).result()["id"]


async def awaiting(client: AsyncClient) -> int:
    mail: AsyncQueue[Mail, Receipt] = await client.queue("mail", Mail, Receipt)
    mail.work(send_async)
    mail.work(send)  # type: ignore[arg-type]
    run = await mail.enqueue(Mail("ada"))
    return (await run.result())["id"]


def declared_types(client: Client) -> int:
    mail = client.get_queue("mail")
    bare, named = mail.type(send_without_context), mail.type("send", retries=2, retry={"jitter": 0.5})(send)

    @mail.function(retry_on=OSError)
    def add(x: int, y: int = 0) -> int:
        return x + y

    @mail.function
    def resume(context: Context, file: str) -> None:
        context.save({"file": file}, wait=True)

    mail.type(retries="2")  # type: ignore[call-overload]
    mail.type()(send_async).run(Mail("ada"))["id"]  # type: ignore[index]
    bare.enqueue("ada")  # type: ignore[arg-type]
    bare("ada")  # type: ignore[arg-type]
    named.enqueue(Mail("ada"), type="other")  # type: ignore[call-arg]
    named.enqueue_many(["ada"])  # type: ignore[list-item]
    named.enqueue_many([Mail("ada")], then=FollowUp(add, add.arguments(1), only_if="succeeded"))
    named.schedule("ada", "@daily", payload="ada")  # type: ignore[arg-type]
    add.enqueue("1")  # type: ignore[arg-type]
    add.using(delay=5).enqueue(1, z=2)  # type: ignore[call-arg]
    add.enqueue_many([add.arguments(1)], then=resume)
    add.enqueue_many([1])  # type: ignore[list-item]
    resume.enqueue("a.csv")
    resume("a.csv")  # type: ignore[call-arg, arg-type]
    mail.work(types=[add, "send"], untyped=send).set_slots(2)
    client.work([mail, mail.handler(types=[bare])])
    run_handler(named, Mail("ada"))
    run_handler(add, add.arguments(1))
    return named.run(Mail("ada"))["id"] + bare(Mail("ada"))["id"] + add.run(1, y=2) + add(1)


async def async_types(client: AsyncClient) -> int:
    mail = client.get_queue("mail")
    handle = mail.type(retries=2)(send_async)

    @mail.function
    async def resume(context: Context, file: str) -> int:
        context.save(1)
        await context.save(2)
        return 1

    mail.type()(send)  # type: ignore[arg-type]
    await handle.enqueue("ada")  # type: ignore[arg-type]
    await resume.enqueue(1)  # type: ignore[arg-type]
    return (await handle.run(Mail("ada")))["id"] + await resume.run("a.csv")


def items_are_covariant(item: Item[bool]) -> Item[int]:
    return item


def schedules_are_covariant(schedule: Schedule[bool]) -> Schedule[int]:
    return schedule
