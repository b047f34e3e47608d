"""Checked by mypy, never run. With `--strict`, an unused `type: ignore` is an error, so each marks a rejected call."""

from dataclasses import dataclass
from datetime import timedelta
from typing import TypedDict

from carillon import AsyncClient, AsyncQueue, Client, Context, Item, Queue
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
    client.work([mail.handler(send, weight=3), annotated.handler(print)], slots=4)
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
