"""A healthy node logs changes, not its state."""


def test_a_node_with_enough_memory_logs_no_memory_level(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    assert node.post("/cache/put", {"key": "k", "value": 1}).status == 200
    assert "memory usage is" not in node.log_text()
