from importlib import import_module

from django.core.management.base import BaseCommand
from django.db import transaction

from ...models import Order


class Command(BaseCommand):
    help = "Runs each task through a worker with one process, and prints the results."

    def add_arguments(self, parser):
        parser.add_argument("system", choices=["celery", "carillon"])

    def handle(self, *, system, **options):
        queue = import_module(f"shop.with_{system}")
        print("rounded price:", queue.call("round_price", "2.665"))
        print("link:", queue.call("link"))
        print("cache connections for 100 tasks:", len({queue.call("cache_connection") for _ in range(100)}))
        try_transactions(queue)
        try_retries(queue, declines=2)
        try_retries(queue, declines=9)


def try_transactions(queue):
    def confirmations(order):
        queue.call("link")  # One process works in order, so this waits for all earlier tasks.
        return Order.objects.get(id=order.id).confirmations

    committed, rolled_back = Order.objects.create(), Order.objects.create()
    with transaction.atomic():
        queue.call_on_commit("confirm", committed.id)
        print("confirmations before the commit:", confirmations(committed))
    print("confirmations after the commit:", confirmations(committed))
    with transaction.atomic():
        queue.call_on_commit("confirm", rolled_back.id)
        transaction.set_rollback(True)
    print("confirmations after a rollback:", confirmations(rolled_back))


def try_retries(queue, declines):
    order = Order.objects.create()
    try:
        outcome = queue.call("charge", order.id, declines)
    except queue.Failure:
        outcome = "failed"
    order.refresh_from_db()
    print(f"{declines} declines: {outcome} after {order.charge_attempts} attempts")
