"""A pytest plugin that replaces what moto's tests need of moto's own server: STS and the reset."""

import os

import pytest
import requests


@pytest.fixture
def account_id():
    return "000000000000"


@pytest.fixture(autouse=True)
def no_queues():
    """Unlike DeleteQueue, `queue.drop` lets the next test use the name at once."""
    def call(operation, **fields):
        response = requests.post(f"{os.environ['RUKUN_HTTP']}/queue/{operation}", json=fields)
        response.raise_for_status()
        return response.json()

    for topic in call("list", limit=1000)["topics"]:
        call("drop", topic=topic["topic"])
