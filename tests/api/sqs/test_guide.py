"""The examples of docs/clients/sqs.md, run with Debian's boto3 and AWS CLI."""

import subprocess

import pytest

from harness.aws_setup import aws_environment, examples


@pytest.fixture
def run(fresh, tmp_path):
    """Runs a program against a new node, and returns its output."""
    address = fresh(size=1).wait_ready()["n1"].sqs

    def run_program(interpreter, text):
        return subprocess.run([*interpreter, text.replace("127.0.0.1:7701", address)], check=True,
                              env=aws_environment(f"http://{address}", tmp_path), text=True,
                              stdout=subprocess.PIPE, timeout=120).stdout

    return run_program


def test_boto3_receives_what_sns_publishes(run):
    receive, publish = examples("python")
    create = ("import boto3\nqueue = boto3.resource('sqs', endpoint_url='http://127.0.0.1:7701')"
              ".create_queue(QueueName='orders')\n")
    count = "print(queue.attributes['ApproximateNumberOfMessagesNotVisible'])\n"
    assert run(["/usr/bin/python3", "-c"], create + publish + receive + count) == "order 43\n0\n"


@pytest.mark.slow
def test_boto3_receives_what_the_cli_sends(run):
    assert run(["bash", "-ec"], examples("sh")[0]).endswith("ATTRIBUTES\t1\n")
    assert run(["/usr/bin/python3", "-c"], examples("python")[0]) == "order 42\n"
