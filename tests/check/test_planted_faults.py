"""The planted faults still fit the code, so that the nightly run can apply them."""

import tomllib

from harness.paths import ROOT


def test_the_text_of_each_planted_fault_occurs_once():
    faults = tomllib.loads((ROOT / "tests/check/planted/faults.toml").read_text())
    outdated = [name for name, fault in faults.items() for edit in fault["edits"]
                if (ROOT / edit["path"]).read_text().count(edit["old"]) != 1]
    assert faults and not outdated
