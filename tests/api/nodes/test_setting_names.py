"""Removed names of settings are rejected, and the generated texts are valid settings."""

import re
import subprocess

import pytest

from harness.rukun_cluster import ROOT, RUKUND

PAGE = (ROOT / "docs/reference/configuration.md").read_text()
REMOVED = {
    "fence-floor": "min-fencing-token", "reserve-bytes": "disk-reserve-bytes",
    "snapshot-bytes": "snapshot-threshold-bytes", "verify-seconds": "snapshot-verify-seconds",
    "tokens": "auth-mode", "admin-token": "admin-token-file",
    "max-strangers": "max-unauthenticated-connections", "tls-clients": "tls-client-auth",
    "lru-bytes": "redis-local-cache-bytes", "redis-hold-ms": "redis-lock-grace-ms",
    "open-metrics": "public-metrics", "metrics-names": "metrics-max-names",
    "metrics-clients": "metrics-max-clients"}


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


@pytest.mark.parametrize("source", ["flag", "environment", "file"])
def test_a_removed_name_is_rejected_and_has_an_upgrade_step(tmp_path, source):
    steps = (ROOT / "CHANGELOG.md").read_text()
    for removed, current in REMOVED.items():
        done = check_config(tmp_path, **{source: [(removed, "1")]})
        assert done.returncode == 2 and "unknown setting" in done.stderr, done.stderr
        # A suggestion must not lead to another setting.
        assert re.findall(r'did you mean "(.*)"', done.stderr) in ([], [current])
        assert re.search(rf"^\| `{removed}`.* \| `{current}`", steps, re.M)


def test_the_words_of_tls_client_auth(tmp_path):
    exposed = [("http", "0.0.0.0:7400"), ("tls-cert", "c"), ("tls-ca", "a")]
    for value, code in ("required", 0), ("optional", 2):
        done = check_config(tmp_path, flag=[*exposed, ("tls-client-auth", value)])
        assert done.returncode == code, done.stderr
    done = check_config(tmp_path, flag=[("tls-client-auth", "named")])
    assert "tls-client-auth: must be one of optional|required" in done.stderr


def test_errors_name_the_setting():
    assert "metrics-max-names: must be" in rukund("--metrics-max-names=5000").stderr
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
