"""Handlers that report their context variables, and then change them."""

import contextvars
import decimal
import sqlite3

import carillon

tenant, tags = contextvars.ContextVar("tenant"), contextvars.ContextVar("tags")
database, pools = contextvars.ContextVar("database", default=None), contextvars.ContextVar("pools")


def configure():
    decimal.setcontext(decimal.Context(rounding=decimal.ROUND_HALF_UP))
    tenant.set("shop")
    tags.set(["start"])


def handle(_payload, _context):
    seen = [str(round(decimal.Decimal("2.665"), 2)), tenant.get(), *tags.get()]
    decimal.getcontext().rounding = decimal.ROUND_DOWN
    tenant.set("leaked")
    tags.get().append("leaked")
    return seen


async def handle_async(payload, context):
    return handle(payload, context)


def handlers():
    configure()
    return carillon.Client().get_queue("mail").handler(handle)


async def async_handlers():
    configure()
    return carillon.AsyncClient().get_queue("mail").handler(handle_async)


def work():
    configure()
    carillon.Client().get_queue("mail").work(handle).run()


async def work_async():
    configure()
    await carillon.AsyncClient().get_queue("mail").work(handle_async).run()


def query(_payload=None, _context=None):
    if database.get() is None:
        database.set(sqlite3.connect(":memory:"))
    return database.get().execute("select 1").fetchone()


def share_connections():
    query()
    pools.set({"default": database.get()})


def work_without_variables():
    share_connections()
    contextvars.Context().run(carillon.Client().get_queue("mail").work, query).run()
