"""The package's layers. Imports under `TYPE_CHECKING` and inside functions count too."""

import ast
import graphlib
import unittest
from importlib.util import resolve_name
from pathlib import Path

SOURCES = Path(__file__).parent.parent / "src"
LINES_MAX = 500

# Bottom to top. The groups in one row do not import each other.
LAYERS = [
    {
        "values": "_cancellation _codec _deadline _errors _limits _options _pydantic _round_trip _schedules _types "
        "_validation _warnings"
    },
    {
        "transport": "_cluster _http _loop _request_stream _sequences _settings _websocket",
        "handlers": "_context _declaration _handler _launchers _main_guard _middleware _signature _spec _variables",
    },
    {"backend interface": "_backend _batches"},
    {"producers": "_enqueuer _requests", "workers": "_checkpoints _session _state _worker_stream"},
    {"backends": "_blocking _remote"},
    {"clients": "__init__ _async _common _queue_handler _selection _sync _type_handle"},
    {"command": "__main__ _command", "tracing": "otel", "fakes": "_fake _fake_eager _fake_run _fake_selection testing"},
    {"frameworks": "django"},
]
GROUPS = {
    name: (layer, group) for layer, row in enumerate(LAYERS) for group, names in row.items() for name in names.split()
}
FILES = {
    ".".join(path.relative_to(SOURCES).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (SOURCES / "carillon").rglob("*.py")
}


def top_level(module):
    return f"{module}.__init__".split(".")[1]


def imports_of(module):
    package = ".".join(FILES[module].parent.relative_to(SOURCES).parts)
    found = set()
    for node in ast.walk(ast.parse(FILES[module].read_bytes())):
        if isinstance(node, ast.Import):
            found.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            origin = resolve_name("." * node.level + (node.module or ""), package)
            names = (f"{origin}.{alias.name}" for alias in node.names)
            found.update(name if name in FILES else origin for name in names)
    return found & FILES.keys()


def may_import(module, imported):
    (layer, group), (other_layer, other_group) = GROUPS[top_level(module)], GROUPS[top_level(imported)]
    return other_group == group or other_layer < layer


class SourcesTest(unittest.TestCase):
    def test_every_module_has_a_layer(self):
        self.assertEqual(set(map(top_level, FILES)), set(GROUPS))

    def test_a_module_imports_only_from_its_own_group_and_from_the_layers_below(self):
        imports = [(module, imported) for module in FILES for imported in imports_of(module)]

        self.assertIn(("carillon._blocking.backend", "carillon._remote"), imports)
        self.assertEqual([pair for pair in imports if not may_import(*pair)], [])

    def test_there_are_no_import_cycles(self):
        try:
            graphlib.TopologicalSorter({module: imports_of(module) for module in FILES}).prepare()
        except graphlib.CycleError as error:
            self.fail(" imports ".join(reversed(error.args[1])))

    def test_no_file_has_more_than_500_lines(self):
        self.assertEqual([module for module, path in FILES.items() if path.read_bytes().count(b"\n") > LINES_MAX], [])
