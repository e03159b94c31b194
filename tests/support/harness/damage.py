"""Ways to damage a file, and a small data set whose backlog is in segment files."""

import os
import re
import shlex
import subprocess

from harness.cold_data import ok, segment_files
from harness.rukun_cluster import BUILD, RUKUND, SLOW, wait_until

RUKUN = BUILD / "clients" / "cli" / "rukun"
FLAGS = ["--memory-bytes", "64MiB", "--groups", "2"]
BACKLOG, COUNT, SIZE = "backlog", 640, 16000
SMALL = [f"small{number}" for number in range(8)]  # some in each group


def flip(path, offset=None):
    """Flips one bit, by default in the middle. Flipping it again restores the file."""
    offset = path.stat().st_size // 2 if offset is None else offset
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def body(number):
    return f"{number:08}" * (SIZE // 8)


def fill(node, topic=BACKLOG, **options):
    for first in range(0, COUNT, 64):
        messages = [{"data": body(number), **options} for number in range(first, first + 64)]
        ok(node, "/queue/publish", topic=topic, messages=messages)
    wait_until(lambda: segment_files(node), what="a segment file")


def snapshot(node):
    """A backup makes the node take a snapshot of every group. Returns the backup."""
    response = node.get("/snapshot")
    assert response.status == 200, response
    return response.body


def drain(node, topic=BACKLOG, limit=None):
    """Consumes and acks. Returns the numbers of the messages, and the error that ended it."""
    numbers = []
    while limit is None or len(numbers) < limit:
        response = node.post("/queue/consume", {"topic": topic, "max": 32},
                             headers={"Rukun-Deadline-Ms": "30000"}, timeout=40)
        if response.status != 200:
            return numbers, response.data
        lines = response.data.get("messages")
        if not lines:
            break
        for line in lines:
            numbers.append(int(line["message"][:8]))
            assert line["message"] == body(numbers[-1])
        ok(node, "/queue/ack", ids=[line["id"] for line in lines])
    return numbers, None


def run(command, cluster, code=0, node=None):
    """Runs a command line as the log or the docs print it, in the cluster's directory."""
    program, *words = shlex.split(command)
    nodes = [node] if node else cluster.running()
    environment = {**os.environ, "RUKUN_RUKUND": str(RUKUND),
                   "RUKUN_ENDPOINTS": ",".join(one.rpc for one in nodes)}
    done = subprocess.run([{"rukun": RUKUN, "rukund": RUKUND}[program], *words], text=True,
                          capture_output=True, timeout=120 * SLOW, env=environment,
                          cwd=cluster.folder, check=False)
    said = done.stdout + done.stderr
    assert code is None or done.returncode == code, f"{command}: {said}\n{cluster.logs()}"
    return said


def discard_command(node):
    """The command that the node's log names for lost messages."""
    return wait_until(lambda: re.findall(r"rukun queue discard-lost [\w.]+", node.log_text()),
                      what="a remedy in the log")[-1]
