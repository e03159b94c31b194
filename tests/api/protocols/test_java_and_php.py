"""The examples of docs/clients/java-and-php.md complete a job, also if their first node is down."""

import os
import re
import subprocess

import pytest

from harness.rukun_cluster import ROOT

pytestmark = pytest.mark.slow  # java and php are installed only for --all


@pytest.mark.parametrize("language, file", [("java", "Jobs.java"), ("php", "jobs.php")])
def test_example(fresh, tmp_path, language, file):
    page = (ROOT / "docs/clients/java-and-php.md").read_text()
    (code,) = re.findall(rf"```{language}\n(.*?)```", page, re.DOTALL)
    (tmp_path / file).write_text(code)
    cluster = fresh(size=3).wait_ready()
    environment = os.environ | {"NODES": ",".join(f"http://{node.http}" for node in cluster)}

    def completes_a_job():
        output = subprocess.check_output([language, file], cwd=tmp_path, env=environment,
                                         text=True, timeout=120)
        assert "ada@example.org" in output
        topic = cluster["n2"].post("/queue/info", {"topic": "mail"})
        assert (topic["ready"], topic["in_flight"]) == (0, 0)

    completes_a_job()
    cluster["n1"].kill()
    completes_a_job()
