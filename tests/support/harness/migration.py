"""Commands for the tests that move data between engines."""

import os
import subprocess

from harness.rukun_cluster import BUILD, RUKUND, SLOW

RUKUN = BUILD / "clients" / "cli" / "rukun"


def rukun(*words, code=0, cluster=None, program=RUKUN):
    environment = {**os.environ, "RUKUN_RUKUND": str(RUKUND)}
    if cluster:
        environment["RUKUN_ENDPOINTS"] = ",".join(node.rpc for node in cluster.running())
    done = subprocess.run([program, *map(str, words)], text=True, capture_output=True,
                          timeout=120 * SLOW, env=environment)
    assert done.returncode == code, f"{words}: {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done.stdout + done.stderr


def ok(node, path, **fields):
    answer = node.post(path, fields)
    assert answer.status == 200, f"{path} {fields}: {answer}"
    return answer.data


def url_of(redis, prefix="m:"):
    return redis.url(query=f"prefix={prefix}")
