"""Handlers in a module without `from __future__ import annotations`, whose annotations are evaluated on demand."""

import unittest
from dataclasses import dataclass
from typing import TYPE_CHECKING

from carillon._command.target import accepts
from carillon.testing import FakeCluster, run_handler

if TYPE_CHECKING:
    from pathlib import Path

    from carillon import Context


class DeferredAnnotationsTest(unittest.TestCase):
    def setUp(self):
        self.media = FakeCluster().client().get_queue("media")

    def test_a_payload_class_may_be_defined_after_its_handler(self):
        @self.media.type
        def first(images: list[Image]) -> int:
            return images[0].id

        @dataclass
        class Image:
            id: int

        self.assertEqual(run_handler(first, [{"id": 7}]).result, 7)

    def test_the_context_may_be_imported_only_for_type_checking(self):
        def plain(number: int, context: Context) -> int:
            return number + context.attempt

        @self.media.function
        def declared(current: Context, number: int) -> int:
            return number + current.attempt

        self.assertEqual([run_handler(plain, 1).result, run_handler(declared, {"number": 1}).result], [2, 2])

    def test_only_the_annotation_of_the_payload_must_exist_at_run_time(self):
        @self.media.type
        def read(path: Path): ...

        @self.media.type
        def write(text: str) -> Path: ...

        write.enqueue("a")

        self.assertRaisesRegex(TypeError, "'Path' is not defined; import it at run time", read.enqueue, "a")

    def test_the_worker_command_accepts_a_function_with_an_unresolved_annotation(self):
        def start(client: Path): ...

        self.assertTrue(accepts(start, [None]))
