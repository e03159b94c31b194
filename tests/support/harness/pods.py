"""Network namespaces for simulated machines, and a load that counts through the CLI."""

import json
import os
import subprocess
import threading
import time


def holder():
    """A process that keeps a network namespace."""
    process = subprocess.Popen(["unshare", "--net", "sleep", "3600"])
    own = os.readlink("/proc/self/ns/net")
    while os.readlink(f"/proc/{process.pid}/ns/net") == own:
        time.sleep(0.01)
    return process


def within(process, *command):
    return ["nsenter", f"--net=/proc/{process.pid}/ns/net", *command]


def post(process, node, route, **fields):
    """Calls a node over HTTP from a namespace. Returns the response, or None after an error."""
    done = subprocess.run(within(process, "curl", "-sf", "-m", "5", "--json", json.dumps(fields),
                                 f"http://{node.http}/{route}"), capture_output=True, check=False)
    return json.loads(done.stdout) if done.returncode == 0 else None


class Counting:
    """Increments a counter with `cluster.tool`, and checks each result."""

    def __init__(self, cluster):
        self.cluster, self.count, self.is_over, self.failures = cluster, 0, False, []
        self.thread = threading.Thread(target=self.work)

    def work(self):
        while not self.is_over:
            done = self.cluster.tool("cache", "add", "counted", "1", check=False)
            self.count += 1
            if done.stdout.strip() != str(self.count):
                self.failures.append(done.stdout + done.stderr)
                return

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.thread.join()
