"""Deprecated names of settings work with a warning, and the generated texts are valid settings."""

import re
import subprocess

import pytest

from harness.rukun_cluster import ROOT, RUKUND

PAGE = (ROOT / "docs/reference/configuration.md").read_text()
# (standard name, value, deprecated name, value)
ALIASES = [
    ("min-fencing-token", "7", "fence-floor", "7"),
    ("disk-reserve-bytes", "7", "reserve-bytes", "7"),
    ("snapshot-threshold-bytes", "7", "snapshot-bytes", "7"),
    ("snapshot-verify-seconds", "7", "verify-seconds", "7"),
    ("auth-mode", "required", "tokens", "required"),
    ("admin-token-file", "/f", "admin-token", "/f"),
    ("max-unauthenticated-connections", "7", "max-strangers", "7"),
    ("tls-client-auth", "optional", "tls-clients", "any"),
    ("redis-local-cache-bytes", "7", "lru-bytes", "7"),
    ("redis-lock-grace-ms", "7", "redis-hold-ms", "7"),
    ("public-metrics", "on", "open-metrics", "on"),
    ("metrics-max-names", "7", "metrics-names", "7"),
    ("metrics-max-clients", "7", "metrics-clients", "7"),
]


def rukund(*arguments, variables=None):
    return subprocess.run([RUKUND, *arguments], env=variables or {}, capture_output=True,
                          text=True, timeout=20, check=False)


def check_config(directory, flag=(), environment=(), file=()):
    """Each source is a list of (name, value)."""
    path = directory / "rukund.conf"
    path.write_text("".join(f"{name} = {value}\n" for name, value in file))
    variables = {"RUKUND_" + name.upper().replace("-", "_"): value for name, value in environment}
    return rukund("--check-config", "--config", path, *(f"--{n}={v}" for n, v in flag),
                  variables=variables)


def test_only_the_changelog_shows_the_deprecated_names():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    texts = PAGE + "".join(rukund(flag).stdout for flag in ("--help", "--print-config"))
    for standard, _, deprecated, _ in ALIASES:
        assert f"| `{deprecated}`" in changelog and f"| `{standard}`" in changelog
        assert not re.search(rf"(--|`|^;){deprecated}(?![\w-])", texts, re.M)
    assert "tokens =" not in rukund("--check-config").stdout


@pytest.mark.parametrize("source", ["flag", "environment", "file"])
def test_either_name_works_and_both_are_an_error(tmp_path, source):
    for row in ALIASES:
        standard, released = row[:2], row[2:]
        for name, value in standard, released:
            done = check_config(tmp_path, **{source: [(name, value)]})
            assert done.returncode == 0
            warning = f"rukund: the setting {name} is deprecated ({source}); use {row[0]}"
            assert done.stderr.startswith(warning) if name == row[2] else done.stderr == ""
            assert f"{name} = {value} ; {source}" in done.stdout.splitlines()
        for both in [standard, released], [released, standard]:
            done = check_config(tmp_path, **{source: both})
            assert done.returncode == 2
            assert f"{row[0]} and {row[2]} are the same setting" in done.stderr


def test_precedence_applies_across_names(tmp_path):
    standard, released = ("auth-mode", "required"), ("tokens", "optional")
    out = check_config(tmp_path, file=[released], environment=[standard]).stdout
    assert "auth-mode = required ; environment" in out and "tokens =" not in out
    out = check_config(tmp_path, file=[released], environment=[standard], flag=[released]).stdout
    assert "tokens = optional ; flag" in out and "auth-mode =" not in out


def test_each_name_has_its_own_words(tmp_path):
    exposed = [("http", "0.0.0.0:7400"), ("tls-cert", "c"), ("tls-ca", "a")]
    for value, code in ("required", 0), ("optional", 2):
        done = check_config(tmp_path, flag=[*exposed, ("tls-client-auth", value)])
        assert done.returncode == code, done.stderr
    done = check_config(tmp_path, flag=[("tls-client-auth", "named")])
    assert "tls-client-auth: must be one of optional|required" in done.stderr


def test_errors_use_the_name_that_was_given():
    assert "metrics-max-names: must be" in rukund("--metrics-max-names=5000").stderr
    assert "metrics-names: must be" in rukund("--metrics-names=5000").stderr
    assert 'did you mean "auth-mode"' in rukund("--auth-mod=auto").stderr


def test_the_example_file_shows_the_real_defaults(tmp_path):
    def values(*arguments):
        done = rukund("--check-config", *arguments)
        assert done.returncode == 0, done.stderr
        return re.findall(r"= (.*) ; (\w+)$", done.stdout, re.M)

    path = tmp_path / "rukund.conf"
    path.write_text(re.sub(r"(?m)^;", "", rukund("--print-config").stdout))
    assert values("--config", path) == [(value, "file") for value, _ in values()]


def test_the_example_of_the_page(tmp_path):
    path = tmp_path / "rukund.conf"
    path.write_text(re.search(r"```ini\n(.*?)```", PAGE, re.S)[1])
    assert rukund("--check-config", "--config", path).stdout.count("; file") == 4
