import carillon
from carillon.django import enqueue_on_commit, get_client

from . import tasks

queue = get_client().queue("shop")

Failure = carillon.RunFailedError


@queue.function
def round_price(price: str) -> str:
    return tasks.round_price(price)


@queue.function
def link() -> str:
    return tasks.link()


@queue.function
def cache_connection() -> int:
    return tasks.cache_connection()


@queue.function
def confirm(order_id: int) -> None:
    tasks.confirm(order_id)


@queue.function(retries=3, retry={"delay": "100ms"}, retry_on=ConnectionError)
def charge(context: carillon.Context, order_id: int, declines: int) -> str:
    context.log("retries used:", context.retries_used)
    return tasks.charge(order_id, declines)


# The command try_tasks calls both systems by name. An application would write `charge.enqueue(7, declines=2)`.
TYPES = {one.name: one for one in (round_price, link, cache_connection, confirm, charge)}


def call(name, *args):
    return TYPES[name].enqueue(*args).result(timeout=60)


def call_on_commit(name, *args):
    enqueue_on_commit(TYPES[name], TYPES[name].arguments(*args))
