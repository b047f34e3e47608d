"""Plain functions, which depend on neither queue."""

from decimal import Decimal

from django.core.cache import cache
from django.db.models import F
from django.urls import reverse

from .models import Order


def round_price(price):
    return str(Decimal(price).quantize(Decimal("0.01")))


def link():
    return reverse("orders")


def cache_connection():
    """Returns the ID that Redis gave to the cache's connection."""
    return cache._cache.get_client().client_id()


def confirm(order_id):
    Order.objects.filter(id=order_id).update(confirmations=F("confirmations") + 1)


def charge(order_id, declines):
    order = Order.objects.get(id=order_id)
    order.charge_attempts += 1
    order.save()
    if order.charge_attempts <= declines:
        raise ConnectionError("the payment was declined")
    return "charged"


TASKS = {task.__name__: task for task in (round_price, link, cache_connection, confirm, charge)}
