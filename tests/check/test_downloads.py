"""The rule `pins` finds each kind of download that has no exact version."""

import os

import pytest

from downloads import CONDA, PIP, check_pins
from tree import Tree


@pytest.mark.parametrize("name, text, good, bad", [
    ("a.py", 'run([folder / "bin/pip", "-q", "install", "%s>=2"])', "Known_One", "other"),
    ("a.py", 'NAMES = ["%s[extra]"]\nrun(python, "pip", "download", *NAMES)', "known-one", "other"),
    ("a.py", 'run([pip, "install", f"%s=={VERSION}"])', "known-one", "other"),
    ("script", '#!/bin/sh\n"$venv/pip" -q install %s', "known-one", "other"),
    ("script", "#!/bin/sh\nmicromamba create %s", "--file conda.txt", "etcd"),
    ("pyproject.toml", '[build-system]\nrequires = ["%s"]', "known-one", "other"),
    ("package.json", '{"devDependencies": {"a": "%s"}}', "1.2.3", "^1.2.3"),
    (PIP, "a%s", "==1.2", ">=1.2"),
    (CONDA, "a%s", "==1.2", "==1.*"),
])
def test_an_unpinned_download_is_found(tmp_path, name, text, good, bad):
    (tmp_path / PIP).parent.mkdir(parents=True)
    for pins in PIP, CONDA:
        (tmp_path / pins).write_text("known-one==2.0\n")
    for value, expected in (good, []), (bad, [name]):
        (tmp_path / name).write_text(text % value)
        assert [finding.path for finding in check_pins(Tree(tmp_path))] == expected


def test_the_pins_apply_to_every_test():
    assert os.environ["PIP_CONSTRAINT"].endswith(PIP)
