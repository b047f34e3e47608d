"""Commit hooks for runs. Django drops all remaining hooks after one has raised, although the data is committed."""

import functools
import weakref
from collections.abc import Callable
from typing import Any

from django.db import transaction

from .._handler import logger

_enqueues: weakref.WeakValueDictionary[int, Callable[[], None]] = weakref.WeakValueDictionary()


def on_commit(enqueue: Callable[[], None], using: str | None, robust: bool) -> None:
    """Like `transaction.on_commit`, but `enqueue` neither drops other hooks nor is dropped by them."""
    connection = transaction.get_connection(using)
    # Django has no public way to act after the last hook. A strong reference would delay closing the connection.
    connection.run_and_clear_commit_hooks = functools.partial(_run_hooks, weakref.proxy(connection))
    _enqueues[id(enqueue)] = enqueue
    transaction.on_commit(enqueue, using=using, robust=robust)


def _run_hooks(connection: Any) -> None:
    """Passes the hooks to Django one at a time. Raises the first error at the end, and logs the others."""
    first_error, has_other_hook_failed = None, False
    for hook in connection.run_on_commit:
        is_enqueue = id(hook[1]) in _enqueues
        if has_other_hook_failed and not is_enqueue:
            continue
        connection.run_on_commit = [hook]
        try:
            connection.__class__.run_and_clear_commit_hooks(connection)
        except Exception as error:
            has_other_hook_failed |= not is_enqueue
            if first_error is None:
                first_error = error
            else:
                logger.exception("another commit hook of the transaction has failed")
    if first_error is not None:
        raise first_error
