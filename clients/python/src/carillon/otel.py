"""OpenTelemetry tracing. Needs the package `opentelemetry-api`, which the extra `otel` installs."""

import contextlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from opentelemetry import context as otel_context
from opentelemetry import propagate, trace
from opentelemetry.propagators.textmap import TextMapPropagator

from ._common import BaseRun
from ._context import Context
from ._errors import Snooze
from ._middleware import EnqueueRequest, Middleware

__all__ = ["OpenTelemetry"]


class OpenTelemetry(Middleware):
    """Continues the caller's trace in the handler. By default, it uses the global tracer provider and propagator."""

    def __init__(
        self, *, tracer_provider: trace.TracerProvider | None = None, propagator: TextMapPropagator | None = None
    ) -> None:
        self._tracer = trace.get_tracer("carillon", tracer_provider=tracer_provider)
        self._propagator = propagator or propagate

    def enqueue(self, request: EnqueueRequest, call_next: Callable[[], Any]) -> Any:
        with self._sending(request):
            return _note_run(call_next())

    async def enqueue_async(self, request: EnqueueRequest, call_next: Callable[[], Awaitable[Any]]) -> Any:
        with self._sending(request):
            return _note_run(await call_next())

    def handle(self, context: Context, call_next: Callable[[], Any]) -> Any:
        with self._processing(context):
            return call_next()

    async def handle_async(self, context: Context, call_next: Callable[[], Awaitable[Any]]) -> Any:
        with self._processing(context):
            return await call_next()

    @contextlib.contextmanager
    def _sending(self, request: EnqueueRequest) -> Iterator[None]:
        with self._span("send", request.queue, request.type, trace.SpanKind.PRODUCER, {}):
            headers = request.options["headers"]
            injected: dict[str, str] = {}
            self._propagator.inject(injected)
            if "traceparent" not in headers:
                request.options["headers"] = {**injected, **headers}
            yield

    @contextlib.contextmanager
    def _processing(self, context: Context) -> Iterator[None]:
        carrier = {**context.headers, **({"traceparent": context.traceparent} if context.traceparent else {})}
        attributes = {"messaging.message.id": context.run_id, "carillon.attempt": context.attempt}
        # Attached rather than passed as the parent, so that the handler also has the baggage.
        token = otel_context.attach(self._propagator.extract(carrier, otel_context.Context()))
        try:
            with self._span("process", context.queue, context.type, trace.SpanKind.CONSUMER, attributes):
                yield
        finally:
            otel_context.detach(token)

    @contextlib.contextmanager
    def _span(
        self, operation: str, queue: str, run_type: str | None, kind: trace.SpanKind, attributes: dict[str, Any]
    ) -> Iterator[None]:
        attributes = {
            "messaging.system": "carillon",
            "messaging.destination.name": queue,
            "messaging.operation.type": operation,
            **({"carillon.run.type": run_type} if run_type else {}),
            **attributes,
        }
        span = self._tracer.start_span(f"{operation} {queue}", kind=kind, attributes=attributes)
        with trace.use_span(span, end_on_exit=True, record_exception=False, set_status_on_exception=False):
            try:
                yield
            except Snooze:
                raise
            except BaseException as error:
                span.record_exception(error)
                span.set_status(trace.StatusCode.ERROR, f"{type(error).__name__}: {error}")
                raise


def _note_run(run: object) -> object:
    """In `enqueue_many`, the run has no ID yet."""
    if isinstance(run, BaseRun):
        trace.get_current_span().set_attribute("messaging.message.id", run.id)
    return run
