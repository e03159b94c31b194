"""librukun's calls that do not block: thousands of waits in one thread, cancelled, granted and
closed. Under sanitizers, too."""

import json
import subprocess

import pytest

from harness.rukun_cluster import BUILD, SLOW

ASYNC = BUILD / "tests/sdk/client" / "client_async"


@pytest.mark.sanitize
@pytest.mark.full
def test_many_waits(cluster):
    is_slow = SLOW > 1 or b"__tsan_init" in ASYNC.read_bytes()
    waits = 2000 if is_slow else 10000
    endpoints = ",".join(node.rpc for node in cluster)
    done = subprocess.run([ASYNC, endpoints, str(waits)], text=True, capture_output=True,
                          timeout=240 * SLOW)
    assert done.returncode == 0, f"exit {done.returncode}\n{done.stderr[-4000:]}\n{done.stdout}"
    assert "Sanitizer" not in done.stderr, done.stderr
    assert json.loads(done.stdout) == {"granted": waits - waits // 10,
                                       "cancelled": waits // 10, "messages": 200}
