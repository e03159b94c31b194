"""What real AWS clients need in tests: an isolated environment and a load balancer."""

import contextlib
import os
import re
import socket
import subprocess

from harness.rukun_cluster import ROOT, free_ports, wait_until

GUIDE = ROOT / "docs/clients/sqs.md"


def examples(language):
    """The guide's code blocks in that language."""
    return re.findall(rf"^```{language}\n(.*?)^```$", GUIDE.read_text(), re.DOTALL | re.MULTILINE)


def aws_environment(endpoint, home, key="test", secret="test"):
    """Nothing is inherited, so that a client finds no real credentials, profile or proxy."""
    return {"PATH": "/usr/bin:/bin", "HOME": str(home), "LANG": "C.UTF-8",
            "AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret,
            "AWS_DEFAULT_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true"}


@contextlib.contextmanager
def load_balancer(cluster, directory):
    """Runs HAProxy with the guide's configuration, and yields its address."""
    port, = free_ports(1)
    config = examples("haproxy")[0].replace("127.0.0.1:7700", f"127.0.0.1:{port}")
    for number, node in enumerate(cluster, 1):
        config = config.replace(f"10.0.0.{number}:7700", node.sqs)
    assert "10.0.0." not in config
    path = directory / "haproxy.conf"
    path.write_text(f"global\n    maxconn 200\n    nbthread 1\n{config}")

    def is_up():
        assert process.poll() is None, "HAProxy did not start"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(["haproxy", "-db", "-f", path], stdin=subprocess.DEVNULL,
                          env={"PATH": os.environ["PATH"] + ":/usr/sbin"}) as process:
        try:
            wait_until(is_up, what="HAProxy")
            yield f"127.0.0.1:{port}"
        finally:
            process.terminate()
