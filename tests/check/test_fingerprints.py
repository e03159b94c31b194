"""tests/released/suites leaves out a release's test only if another runs the same code."""

import pytest

from compat.released import fingerprints

FILES = {
    "tests/suite/conftest.py": "def client(node): return 'FIXTURE'\ndef node(): pass",
    "tests/suite/helpers.py": "LIMIT = 'CONSTANT'\ndef helper(): return LIMIT\ndef UNUSED(): pass",
    "tests/suite/program.lua": "require('library') -- PROGRAM",
    "tests/suite/library.lua": "LIBRARY",
    "tests/harness/roles.py": "role = 'ROLE'",
    "docs/page.md": "PAGE",
    "tests/suite/test_a.py": """
from harness.roles import role
from helpers import helper
pytestmark = MARKER
@fixture(autouse=True)
def always(): return 'AUTOUSE'
def node(): return 'OVERRIDE'
@parametrize('PARAMETER')
def test_a(client):
    'DOCSTRING'
    helper('BODY', role, 'program.lua', 'docs/page.md')  # COMMENT
def test_b(): return 'NEIGHBOR'
"""}
RELEVANT = "FIXTURE CONSTANT PROGRAM LIBRARY ROLE PAGE MARKER AUTOUSE OVERRIDE PARAMETER BODY"


def fingerprint(tree, word, replacement):
    for name, text in FILES.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text.replace(word, replacement))
    return fingerprints.Tests(tree, {}).fingerprints("suite/test_a.py")["suite/test_a.py::test_a"]


@pytest.mark.parametrize("word", [*RELEVANT.split(), "UNUSED", "DOCSTRING", "COMMENT", "NEIGHBOR"])
def test_a_change(tmp_path, word):
    old, new = (fingerprint(tmp_path / text, word, text) for text in ("old", "new"))
    assert (old != new) == (word in RELEVANT)
