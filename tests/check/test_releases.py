"""The table of releases is true, and every list that has to follow it does."""

import io
import lzma
import re
import subprocess
import tarfile

import pytest
from harness.paths import ROOT
from compat.released import gates, releases

KIT = ROOT / "tests/compat/released"


def newest(constants, name):
    return max(int(line.split()[-1]) for line in constants if re.match(name, line))


def files_in(archive: bytes) -> dict[str, bytes]:
    with tarfile.open(fileobj=io.BytesIO(archive)) as members:
        return {one.name: file.read() for one in members
                if one.isfile() and (file := members.extractfile(one))}


@pytest.mark.parametrize("commit, release", releases.TABLE.items())
def test_a_row_agrees_with_its_commit(commit, release):
    constants = releases.format_versions(commit)
    project = subprocess.check_output(["git", "show", f"{commit}:CMakeLists.txt"], cwd=ROOT,
                                      text=True)
    assert f"project(rukun VERSION {release.version} " in project
    assert newest(constants, "RK_MACHINE_VERSION ") == release.machine_version
    assert newest(constants, "RK_STORE_FORMAT") == release.redis_format


def test_the_table_has_every_release_of_the_changelog():
    dated = re.findall(r"^## (\S+), commit (\w+) ", (ROOT / "CHANGELOG.md").read_text(), re.M)
    assert dated[::-1] == [(one.version, commit) for commit, one in releases.TABLE.items()]
    assert len(re.findall(r"^## ", (ROOT / "CHANGELOG.md").read_text(), re.M)) <= len(dated) + 1


@pytest.mark.parametrize("commit", releases.RELEASES[1:])
def test_a_release_has_data_and_golden_logs(commit):
    assert (KIT / commit / "data/expect.json.xz").is_file()
    assert (KIT / commit / "stored.py").is_file()
    assert (ROOT / "tests/compat/golden" / releases.TABLE[commit].version / "expected").is_file()


def test_only_the_last_release_has_names_and_a_manual() -> None:
    for name in "recorded", "manual.tar.xz":
        assert [path.parent.name for path in KIT.glob(f"*/{name}")] == [releases.RELEASES[-1]]


def test_the_frozen_manual_is_that_of_the_release() -> None:
    commit = releases.RELEASES[-1]
    frozen = lzma.decompress((KIT / commit / "manual.tar.xz").read_bytes())
    released = files_in(subprocess.check_output(["git", "archive", commit], cwd=ROOT))
    files = files_in(frozen)
    assert "docs/tutorial.md" in files
    assert [name for name, content in files.items() if released.get(name) != content] == []


def test_every_machine_version_has_recorded_data():
    first = releases.TABLE[releases.RELEASES[1]].machine_version
    last = newest(releases.format_versions(), "RK_MACHINE_VERSION ")
    assert {path.name.removesuffix("-final") for path in KIT.glob("data-machine-*")} == {
        f"data-machine-{version}" for version in range(first, last + 1)}


def test_the_released_versions_do_not_change_in_place() -> None:
    commit = releases.RELEASES[-1]
    _, machine_version, redis_format = releases.TABLE[commit]
    assert gates.added_uses(commit, machine_version, redis_format) == {}, (
        "new behavior needs a new version; see docs/internals/formats.md")


def test_a_change_in_place_is_found() -> None:
    """These commits changed both versions before their release."""
    assert "RK_EDITS_VERSION" in gates.added_uses("2cd8c5b5^", 21, 8, "2cd8c5b5")
    assert "has_endings" in gates.added_uses("a948e315^", 21, 8, "a948e315")


def test_every_documented_format_constant_is_watched():
    table = (ROOT / "docs/internals/formats.md").read_text()
    documented = set(re.findall(r"`([A-Z_]{8,})`", table.split("\n## ")[0]))
    assert len(documented) > 10
    assert documented <= {line.split()[0] for line in releases.format_versions()}
    assert releases.format_versions(releases.RELEASES[-1]) != releases.format_versions("e5ec8546")
