"""The context variables with which an attempt starts."""

import contextvars
import decimal
import logging
from typing import Any

# Its own logger, so that an application whose objects are safe to share can silence just this warning.
logger = logging.getLogger("carillon.variables")

_COPIED_TYPES = (decimal.Context, dict, list, set)
_LISTED_MAX = 20


def attempt_variables(application: contextvars.Context) -> contextvars.Context:
    """Copies the application's context variables, and those values that are usually changed in place."""
    variables = application.copy()
    for variable, value in application.items():
        if type(value) in _COPIED_TYPES:
            variables.run(variable.set, value.copy())
    return variables


def warn_about_shared_objects(application: contextvars.Context, queues: str) -> None:
    """Applications keep a connection in a context variable so that each thread or task gets its own."""
    shared = sorted(
        f"{variable.name} ({kind.__name__})"
        for variable, value in application.items()
        # Django's own state, which asgiref and our middleware keep apart.
        if variable.name != "asgiref.local" and (kind := _shared_type(value)) is not None
    )
    if shared:
        logger.warning(
            "all attempts of %s share the objects in these context variables: %s%s. If that is unsafe, as with a "
            "database connection, start the worker without variables: contextvars.Context().run(queue.work, handler). "
            "Otherwise, set the level of the logger carillon.variables to ERROR",
            queues,
            ", ".join(shared[:_LISTED_MAX]),
            f" and {len(shared) - _LISTED_MAX} more" if len(shared) > _LISTED_MAX else "",
        )


def _shared_type(value: Any) -> type | None:
    """Returns the type of a mutable object that is not copied. By convention, only immutable types hash by value."""
    if type(value) is decimal.Context:
        return None
    items = value.values() if type(value) is dict else value if type(value) in (list, set, tuple) else [value]
    kinds: list[Any] = [type(item) for item in list(items) if item is not None]
    return next((kind for kind in kinds if kind.__hash__ in (None, object.__hash__)), None)
