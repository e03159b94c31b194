"""A message that exceeds its topic's `bytes_max` by itself is no case of backpressure."""

import pytest

OVERHEAD = 320


@pytest.mark.parametrize("held_count", [0, 1])
@pytest.mark.parametrize("form", ["data", "messages"])
def test_it_is_rejected_for_good(cluster, form, held_count):
    node, topic = cluster["n1"], {"topic": f"{form}{held_count}"}

    def publish(size):
        message = {"data": "x" * (size - len('""') - OVERHEAD)}
        fields = message if form == "data" else {"messages": [message]}
        return node.post("/queue/publish", topic | fields)

    assert node.post("/queue/configure", topic | {"bytes_max": 10_000}).status == 200
    for _ in range(held_count):
        assert publish(1000).status == 200
    answer = publish(10_016)
    assert (answer.status, answer["retryable"], answer["outcome"]) == (413, False, "not_done")
    assert "takes 10016 bytes, and can never fit its topic (bytes_max is 10000)" in answer["detail"]
    assert publish(10_000).status == (429 if held_count else 200)


def test_it_rejects_its_batch(cluster):
    node, messages = cluster["n1"], [{"data": 1}, {"data": "x" * 20_000}, {"data": 2}]
    assert node.post("/queue/configure", {"topic": "mixed", "bytes_max": 10_000}).status == 200
    assert node.post("/queue/publish", {"topic": "mixed", "messages": messages}).status == 413


def test_a_batch_may_still_fit_in_parts(cluster):
    node, messages = cluster["n1"], [{"data": "x" * 6000}] * 2
    assert node.post("/queue/configure", {"topic": "batch", "bytes_max": 10_000}).status == 200
    assert node.post("/queue/publish", {"topic": "batch", "messages": messages}).status == 429
