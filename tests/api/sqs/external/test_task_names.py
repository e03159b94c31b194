"""The web UI names the tasks that Celery, also over SQS, and Django really send."""

import os
import pathlib
import subprocess

import pytest

from harness.aws_setup import aws_environment
from harness.browser import CHROMIUM, Browser
from harness.rukun_cluster import BUILD
from harness.sqs_client import SqsCluster

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

ADAPTERS = pathlib.Path(__file__).resolve().parents[4].glob("bindings/python/*-rukun")
PYTHONPATH = os.pathsep.join(map(str, [BUILD / "bindings/python", *ADAPTERS]))
TEXT = "<img src=x> Zoë"
CELERY = [*[["shop.send_v2", f"7, {{'to': '{TEXT}'}}"]] * 3,
          ["shop.send_v1", f'7, to="{TEXT}"'],
          ["Celery message", "not decoded: pickle"],
          ["Celery message", "not decoded: compressed application/json"]]
DJANGO = [["__main__.send_receipt", f'7, to="{TEXT}"']]
ROWS = """[...document.querySelectorAll('button.row')]
  .map(row => [row.textContent, row.nextSibling?.textContent])"""


@pytest.mark.parametrize("broker, topic, expected", [
    ("rukun://{0.rpc}", "tasks", CELERY), ("sqs://{0.sqs}", "tasks", CELERY),
    ("{0.rpc}", "django:tasks", DJANGO)], ids=["celery", "sqs", "django"])
def test_names_and_arguments(python: pathlib.Path, programs: pathlib.Path, tmp_path: pathlib.Path,
                             broker: str, topic: str, expected: list[list[str]]) -> None:
    with SqsCluster(size=1) as cluster, Browser() as browser:
        node = cluster.wait_ready()["n1"]
        environment = aws_environment(f"http://{node.sqs}", tmp_path, "any", "any")
        subprocess.run([python, "-B", programs / "send_tasks.py", broker.format(node), TEXT],
                       env=environment | {"PYTHONPATH": PYTHONPATH}, check=True, timeout=300)
        page = browser.open(f"http://{node.http}/ui#/topics/{topic}", "button.row")
        assert page.run(ROWS) == expected
        page.click(expected[0][0])
        arguments = page.wait("document.querySelector('[aria-label=Arguments]')?.textContent")
        assert arguments.replace("\n", " ") == expected[0][1]

        with node.connect() as rpc:
            ids = [rpc.call("queue.consume", topic=topic)["id"] for _ in expected]
            rpc.call("queue.nack", ids=ids, dead=True, reason="broken")
        page.run(f"location.hash = '#/topics/{topic}/dead?search=broken'")
        page.find("Redrive all matches")
        assert page.run(ROWS) == expected
        page.run(f"location.hash = '#/jobs/{ids[-1]}'")
        page.click("Raw payload")
        assert page.run("document.querySelector('details').open")
        assert page.run("document.images.length") == 0 and page.troubles() == []
