"""The Django integration. Add "carillon.django" to `INSTALLED_APPS` for `manage.py carillon_worker`."""

import copy
import functools
from typing import Any, Unpack

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.utils.module_loading import import_string

from .._common import check_request_id, optional_seconds
from .._options import Duration, RunOptions
from .._sync import Client, Queue, _Type
from .._validation import check_name, check_run
from ._commit import on_commit
from ._connections import DatabaseCleanup

__all__ = ["DatabaseCleanup", "enqueue_on_commit", "get_client"]


_SETTINGS = ("URL", "TOKEN", "CA_FILE", "SSL_CONTEXT", "RETRY_FOR", "REQUEST_TIMEOUT", "MIDDLEWARE", "FAKE")


@functools.cache
def get_client() -> Client:
    """Returns the project's client, configured by the setting `CARILLON`. Sends no request."""
    options = {}
    for name, value in getattr(settings, "CARILLON", {}).items():
        if name.upper() not in _SETTINGS:
            raise ImproperlyConfigured(f"CARILLON has the unknown key {name!r}; allowed: {', '.join(_SETTINGS)}")
        options[name.lower()] = value
    middleware = [import_string(one)() if isinstance(one, str) else one for one in options.pop("middleware", ())]
    if fake := options.pop("fake", None):
        # A cleanup would close the connection in the middle of a test's transaction.
        client: Client = fake.client(middleware=middleware)
        return client
    return Client(**options, middleware=[DatabaseCleanup(), *middleware])


def enqueue_on_commit[P](
    queue: Queue[P, Any] | _Type[..., P, Any],
    payload: P,
    *,
    using: str | None = None,
    robust: bool = False,
    request_id: str | None = None,
    request_timeout: Duration | None = None,
    **options: Unpack[RunOptions],
) -> None:
    """Enqueues after the current transaction has committed, or at once outside a transaction.

    The run is checked and copied now. `using` and `robust` are those of `transaction.on_commit`, but an error after
    the commit is raised only once the other hooks have run.
    """
    if isinstance(queue, _Type):
        given = queue._merge({"request_id": request_id, "request_timeout": request_timeout, **options})
        enqueue_on_commit(queue._queue, queue._payload(payload), using=using, robust=robust, **given)
        return
    if not isinstance(queue, Queue):
        raise TypeError(f"enqueue_on_commit takes a queue or a type of the blocking client, not {queue!r}")
    queue._submission(queue._request(payload, {**options}))
    # With `robust`, a refused run must not undo the transaction.
    if not robust:
        check_name(queue.name)
        # The application's middleware runs after the commit, and may compress a large payload or hash a long key.
        if all(hook.__module__.startswith("carillon.") for hook in queue._hooks):
            check_run(payload, queue._with_type_options(options))
    check_request_id(request_id)
    optional_seconds(request_timeout)
    snapshot = copy.deepcopy(payload)
    if headers := options.get("headers"):
        options["headers"] = dict(headers)
    if retry := options.get("retry"):
        options["retry"] = copy.deepcopy(retry)

    def enqueue() -> None:
        queue.enqueue(snapshot, request_id=request_id, request_timeout=request_timeout, **options)

    on_commit(enqueue, using, robust)


def _on_setting_changed(*, setting: str, **_: object) -> None:
    if setting == "CARILLON":
        get_client.cache_clear()


setting_changed.connect(_on_setting_changed)
