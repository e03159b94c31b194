"""tour.py finds the operations in their tables, and reports each one that the tour has missed."""

import subprocess
import sys

import pytest

from harness.paths import TESTS, script_environment


def findings(tmp_path, part, record):
    (tmp_path / "record").write_text(record)
    done = subprocess.run([sys.executable, TESTS / "check/tour.py", tmp_path / "record", part],
                          env=script_environment() | {"RUKUN_TEST_DRIVERS": "c,go"},
                          capture_output=True, text=True, timeout=120)
    *lines, _ = done.stdout.splitlines()
    assert done.returncode == bool(lines), done.stdout + done.stderr
    return lines


@pytest.mark.parametrize("part, missed, not_required", [
    ("api", "redis api lock.acquire", "embedded api internal.evict"),
    ("api", "embedded sqs Subscribe", "embedded sqs rk_sqs_mover"),
    ("sdk", "redis go queue.consume", "redis c queue.consume"),
    ("sdk", "embedded c schedule.run", "embedded lua schedule.run")])
def test_a_missed_operation_is_the_only_finding(tmp_path, part, missed, not_required):
    required = {line.partition(":")[0] for line in findings(tmp_path, part, "")}
    assert missed in required and not_required not in required
    assert findings(tmp_path, part, "\n".join(required)) == []
    assert findings(tmp_path, part, "\n".join(required - {missed})) == [
        f"{missed}: no test of the tour succeeds with it"]
