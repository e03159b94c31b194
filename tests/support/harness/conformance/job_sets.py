"""What the scenarios about job sets share."""

from typing import Any

from harness.conformance.drivers import Command, Fields, encode
from harness.conformance.sdk import Client, Sdk

#: More than one request can add.
ITEMS = list(range(1100))


def key_of(sdk: Sdk, **settings: Any) -> Fields:
    return {"topic": sdk.topic(**settings), "name": "import"}


def submit(client: Client, key: Fields, items: list[Any], **options: Any) -> Command:
    """The next step goes to the topic's name with "-next"."""
    return client.start("jobset.submit", **key, items=list(map(encode, items)), **{
        "to": key["topic"] + "-next", "data": {"b": 1, "a": [2]}, **options})


def take_all(sdk: Sdk, topic: str) -> list[Fields]:
    jobs: list[Fields] = []
    while batch := sdk.admin("queue.consume", topic=topic, max=1000)["messages"]:
        jobs += batch
    return jobs
