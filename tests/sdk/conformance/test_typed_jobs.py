"""A job of a Python `Task` lists its unset fields, which other readers must not see."""

import pytest
from harness.conformance.sdk import Sdk

OWN = [{"$unset": {"a": ""}, "a": 1}, {"$unset": ["b"], "a": 1}, {"$unset": ["a", 1], "a": 1},
       {"$unset": ["$unset"]}, "$unset"]


@pytest.mark.needs("decoded_jobs")
def test_only_a_list_of_unset_fields_is_removed(sdk: Sdk) -> None:
    topic = sdk.topic()
    sdk.admin("queue.publish", topic=topic, data={
        "name": None, "rows": [{"id": 1, "note": "", "$unset": ["note"]}], "own": OWN,
        "$unset": ["name", "rows"]})
    job = sdk.connect().take(topic)
    assert job.data == {"name": None, "rows": [{"id": 1, "note": ""}], "own": OWN}
