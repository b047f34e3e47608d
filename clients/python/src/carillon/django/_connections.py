"""Keeps Django's connections from one attempt to the next, although each attempt has its own context variables."""

import contextlib
import contextvars
import functools
import os
from collections.abc import Awaitable, Callable
from typing import Any

from asgiref import sync
from django import db
from django.core.cache import caches

from .._context import Context
from .._fake import Recorder
from .._middleware import Middleware


class DatabaseCleanup(Middleware):
    """Treats an attempt as Django treats a request: reuses connections, and closes the broken and expired ones."""

    def handle(self, context: Context, call_next: Callable[[], Any]) -> Any:
        if isinstance(context, Recorder):
            # A fake cluster runs the handler within the test's transaction, whose connection must stay open.
            return call_next()
        # asgiref hides the values of other threads, such as the script prefix, and has no public way to move them.
        if adopt := getattr(sync, "_restore_context", None):
            adopt(contextvars.copy_context())
        _clean_up()
        slot = self._take_slot()
        try:
            return call_next()
        finally:
            _clean_up()
            self._idle_slots.append(slot)

    async def handle_async(self, context: Context, call_next: Callable[[], Awaitable[Any]]) -> Any:
        if isinstance(context, Recorder):
            return await call_next()
        slot = self._take_slot()
        # asgiref keeps one thread for each value, and Django keeps database connections for each thread.
        token = sync.SyncToAsync.thread_sensitive_context.set(slot.orm_thread)
        try:
            await sync.sync_to_async(_clean_up)()
            return await call_next()
        finally:
            # This also waits for a query that a cancelled attempt has left on the thread.
            await sync.sync_to_async(_clean_up)()
            sync.SyncToAsync.thread_sensitive_context.reset(token)
            self._idle_slots.append(slot)

    @functools.cached_property
    def _idle_slots(self) -> list[_Slot]:
        """Never longer than the highest number of concurrent attempts."""
        return []

    def _take_slot(self) -> _Slot:
        try:
            slot = self._idle_slots.pop()
        except IndexError:
            slot = _Slot()
        if slot.pid != os.getpid() or slot.cache_settings is not caches.settings:
            slot = _Slot()
        for alias, cache in slot.caches.items():
            caches[alias] = cache
        return slot


class _Slot:
    """Connections for one attempt at a time, because not all cache clients are thread-safe."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.orm_thread = sync.ThreadSensitiveContext()
        self.cache_settings = caches.settings
        self.caches: dict[str, Any] = {}
        for alias in caches:
            # Backends connect on first use. A misconfigured cache raises again, in the handlers that use it.
            with contextlib.suppress(Exception):
                self.caches[alias] = caches.create_connection(alias)


def _clean_up() -> None:
    db.reset_queries()
    db.close_old_connections()
