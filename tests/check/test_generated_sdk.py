"""The generated files of the Go and TypeScript SDKs are current."""

import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = ("docs/api_spec.yaml", "core/api/operations.def", "core/base/status.def")


def generate(*arguments: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([ROOT / "clients/generator/generate", *map(str, arguments)],
                          capture_output=True, text=True, check=False)


def test_the_generated_files_are_current() -> None:
    result = generate("--check")
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("source, old, new, message", [
    ("docs/api_spec.yaml", "lock_delay_ms:", "lock_pause_ms:",
     "clients/go/api/types_gen.go is out of date; run clients/generator/generate"),
    ("core/api/operations.def", '"touch", SINCE(1), WRITE', '"touch", SINCE(1), READ',
     "clients/typescript/src/generated/api.ts is out of date"),
    ("core/base/status.def", '"held", 409, 1', '"held", 409, 0',
     "clients/go/errors_gen.go is out of date"),
    ("core/base/status.def", '"held"', '"taken"', "regenerate docs/api_spec.yaml first"),
    ("core/api/operations.def", '"touch", SINCE(1)', '"touch", NEW, SINCE(1)', "cannot parse"),
])
def test_a_changed_source_fails_the_check(tmp_path: pathlib.Path, source: str, old: str, new: str,
                                          message: str) -> None:
    for name in SOURCES:
        (tmp_path / name).parent.mkdir(parents=True)
        shutil.copy(ROOT / name, tmp_path / name)
    assert generate("--root", tmp_path).returncode == 0
    (tmp_path / source).write_text((ROOT / source).read_text().replace(old, new))
    result = generate("--check", "--root", tmp_path)
    assert result.returncode == 1 and message in result.stderr
