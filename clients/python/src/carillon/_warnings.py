"""Warnings about calls that are accepted, although a part of them is shortened or lost."""

import contextvars
import logging

logger = logging.getLogger("carillon")

_warned: set[str] = set()


def warn_once(kind: str, message: str) -> None:
    """Logs only the first warning of each kind. `kind` must come from a fixed set."""
    if kind not in _warned:
        _warned.add(kind)
        # Outside the attempt, so that `RunLogHandler` does not repeat what the output already has.
        contextvars.Context().run(logger.warning, "%s", message)
