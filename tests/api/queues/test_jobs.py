"""Jobs that a topic remembers, over the wire and in Python."""

from harness.rukun_cluster import wait_until


def keep(node, topic, keep_ms):
    """Refused until all nodes know that they can."""
    def asked():
        return node.post("/queue/configure", {"topic": topic, "keep_ms": keep_ms})
    wait_until(lambda: asked().status == 200)


def test_from_progress_to_result(cluster):
    keep(cluster["n1"], "images", 60000)
    published = cluster["n1"].post("/queue/publish", {"topic": "images", "data": "a.png"})["id"]
    assert cluster["n2"].post("/queue/job", {"id": published})["state"] == "ready"
    taken = cluster["n2"].post("/queue/consume", {"topic": "images", "consumer": "w1"})
    told = cluster["n3"].post("/queue/progress", {"id": taken["id"], "value": {"done": 3}})
    assert told["ok"] is True
    job = cluster["n1"].post("/queue/job", {"id": published})
    assert job["state"] == "in_flight" and job["consumer"] == "w1" and job["attempts"] == 1
    assert job["progress"] == {"done": 3}
    assert cluster["n1"].post("/queue/ack", {"id": taken["id"], "value": ["b.png"]})["ack"] is True
    for node in cluster:
        job = node.post("/queue/job", {"id": published})
        assert job["state"] == "done" and job["result"] == ["b.png"] and job["ended_at"] > 0
    asked = {"id": published, "topic": "other"}
    assert cluster["n1"].post("/queue/job", asked)["code"] == "not_found"
    with cluster["n2"].connect() as rpc:
        assert rpc.call("queue.job", id=published)["result"] == ["b.png"]
    assert cluster["n1"].post("/queue/info", {"topic": "images"})["keep_ms"] == 60000


def test_who_had_it_has_a_name(cluster):
    node = cluster["n1"]
    keep(node, "named", 60000)
    for headers, name in (({"User-Agent": "resizer/2.4711"}, "resizer/2"), ({}, "HTTP")):
        node.post("/queue/publish", {"topic": "named", "data": 1})
        taken = node.post("/queue/consume", {"topic": "named"}, headers=headers)
        assert node.post("/queue/job", {"id": taken["id"]})["consumer"] == name
