"""The idempotency keys of enqueue requests.

A server stores only the last response of each sequence, so a sequence has one request in flight, and continues only
after a success.
"""

import math
import time
import uuid
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager

_SEQUENCES_MAX = 1000
# A pause may have been a snapshot of the machine, whose clones must not continue the same sequence.
_PAUSE_SECONDS_MAX = 10.0


class Sequences:
    """Each process has its own. A sequence is removed while it is in use, so no two threads share it."""

    def __init__(self) -> None:
        self._by_queue: OrderedDict[str, tuple[str, int, float]] = OrderedDict()

    @contextmanager
    def next_key(self, queue: str) -> Iterator[str]:
        """An exception ends the sequence. At the limit, so does the one that was used least recently."""
        producer, number, succeeded_at = self._by_queue.pop(queue, ("", 0, -math.inf))
        if abs(time.time() - succeeded_at) > _PAUSE_SECONDS_MAX:
            producer, number = str(uuid.uuid4()), 0
        yield f"carillon-seq:{producer}:{number + 1}"
        self._by_queue[queue] = (producer, number + 1, time.time())
        if len(self._by_queue) > _SEQUENCES_MAX:
            self._by_queue.popitem(last=False)
