"""A redrive with new data edits a ready job in its place."""

import pytest

from api.queues.test_consumers import ok
from harness.rukun_cluster import Cluster


@pytest.mark.parametrize("fields", [{}, {"group": "g"}, {"tenant": "t", "priority": 5}], ids=str)
def test_a_ready_job_keeps_its_id_and_its_place(cluster: Cluster,
                                                fields: dict[str, object]) -> None:
    node, topic = cluster["n1"], "edited-" + "-".join(fields)
    ids = [ok(node, "queue.publish", topic=topic, data="old", **fields)["id"] for _ in range(4)]
    for index in 2, 0:
        assert ok(node, "queue.redrive", topic=topic, ids=[ids[index]], data=index)["count"] == 1
    for message_id, data in zip(ids, [0, "old", 2, "old"]):
        job = ok(node, "queue.consume", topic=topic)
        assert (job["message_id"], job["message"], job["attempt"]) == (message_id, data, 1)
        ok(node, "queue.ack", id=job["id"])
    assert ok(node, "queue.info", topic=topic)["bytes"] == 0
