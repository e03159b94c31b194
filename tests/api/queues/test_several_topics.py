"""queue.consume with `topics`, on every engine."""

import collections
import concurrent.futures
import time

import pytest

from harness.rukun_cluster import RpcError, wait_until
from harness.stores import ENGINE
from api.protocols.test_api_calls import unique


@pytest.fixture
def rpc(cluster):
    with cluster["n1"].connect() as connection:
        yield connection


def new_topics(count):
    return [unique("several") for _ in range(count)]


def publish(rpc, topic, count, data=None):
    rpc.call("queue.publish", topic=topic,
             messages=[{"data": number if data is None else data} for number in range(count)])


def consume(rpc, topics, **fields):
    """The indexes of the topics that the messages came from."""
    messages = rpc.call("queue.consume", topics=topics, **fields)["messages"]
    return [topics.index(message["topic"]) for message in messages]


def in_flight(rpc, topics):
    return sum(rpc.call("queue.info", topic=topic)["in_flight"] for topic in topics)


def test_strict_order_takes_no_more_than_asked_for(rpc):
    topics = new_topics(4)
    for topic in topics[1:]:
        publish(rpc, topic, 3)
    single = rpc.call("queue.consume", topics=topics)
    assert (single["topic"], single["message"]) == (topics[1], 0)
    assert consume(rpc, topics, max=4) == [1, 1, 2, 2]
    assert in_flight(rpc, topics[1:]) == 5
    publish(rpc, topics[0], 1)
    assert consume(rpc, topics + topics, max=100) == [0, 2, 3, 3, 3]
    assert consume(rpc, topics, max=1, wait_ms=20) == []
    assert rpc.call("queue.consume", topics=topics)["message"] is None
    assert rpc.call("queue.ack", id=single["id"])["ack"]


def test_round_robin_is_fair_across_requests_and_within_a_batch(rpc):
    topics = new_topics(3)
    for topic, count in zip(topics, (40, 40, 9)):
        publish(rpc, topic, count)
    singles = [consume(rpc, topics, max=1, order="round_robin")[0] for _ in range(6)]
    assert singles[:3] == singles[3:] and sorted(singles[:3]) == [0, 1, 2]
    batches = [consume(rpc, topics, max=5, order="round_robin") for _ in range(3)]
    assert all(batch[:3] == [0, 1, 2] and len(batch) == 5 for batch in batches)
    assert collections.Counter(sum(batches, [])) == {0: 5, 1: 5, 2: 5}
    rest = consume(rpc, topics, max=20, order="round_robin")
    assert collections.Counter(rest) == {0: 9, 1: 9, 2: 2}


def test_rotate_fills_each_batch_from_the_next_topic(rpc):
    topics = new_topics(3)
    for topic in topics:
        publish(rpc, topic, 6)
    batches = [consume(rpc, topics, max=4, order="rotate") for _ in range(5)]
    assert sorted(batches[:3]) == [[0] * 4, [1] * 4, [2] * 4]
    assert batches[3:] == [sorted(batches[0][:2] + batches[1][:2]), batches[2][:2]]


def test_a_long_poll_wakes_for_any_topic(cluster, rpc):
    topics = new_topics(5)
    for node, topic in zip(cluster, reversed(topics)):
        with node.connect() as waiter:
            number = waiter.send("queue.consume", topics=topics, wait_ms=20000, max=10)
            wait_until(lambda at=node: at.metric("rukun_multi_topic_consumes_in_flight") == 1)
            rpc.call("queue.publish", topic=topic, data=1, delay_ms=30 if node.name == "n2" else 0)
            assert [one["topic"] for one in waiter.wait(number)["messages"]] == [topic]


def test_a_poll_that_is_woken_for_too_many_topics_passes_its_turns_on(cluster, rpc):
    node, metric = cluster["n1"], "rukun_multi_topic_turns_passed_total"
    topics, before = new_topics(12), cluster["n1"].metric(metric)

    def burst_has_passed_turns():
        polls = [rpc.send("queue.consume", topics=topics, wait_ms=20000, max=1) for _ in topics]
        wait_until(lambda: node.metric("rukun_multi_topic_consumes_in_flight") == len(polls))
        for number in [rpc.send("queue.publish", topic=topic, data=1) for topic in topics]:
            rpc.wait(number)
        assert sorted(rpc.wait(poll)["messages"][0]["topic"] for poll in polls) == sorted(topics)
        return node.metric(metric) > before

    wait_until(burst_has_passed_turns)


def test_an_idle_poll_does_no_work(cluster, rpc):
    work = "rukun_calls_total" if ENGINE == "embedded" else "rukun_redis_queue_scripts_total"
    topics = new_topics(10)
    before = cluster["n1"].metric(work)
    assert consume(rpc, topics, max=1, wait_ms=500) == []
    assert 2 <= cluster["n1"].metric(work) - before < 100


@pytest.mark.embedded("Redis is asked about each topic")
def test_a_consume_asks_each_group_once(cluster, rpc):
    topics = new_topics(64)
    for topic in topics[:2]:
        publish(rpc, topic, 10)
    before = cluster["n1"].metric("rukun_calls_total")
    for _ in range(10):
        assert consume(rpc, topics, max=2, order="round_robin") == [0, 1]
    assert cluster["n1"].metric("rukun_calls_total") - before < 320


def test_large_messages_end_a_round_robin_batch(rpc):
    topics = new_topics(4)
    for topic in topics:
        publish(rpc, topic, 1, "x" * 600000)
    assert len(consume(rpc, topics, max=4, order="round_robin")) == 2


def test_a_retry_on_any_node_gets_the_same_messages(cluster, rpc):
    topics = new_topics(3)
    request = {"topics": topics, "max": 3, "order": "round_robin"}
    key = {"Idempotency-Key": unique("k" * 50)}
    assert cluster["n1"].post("/queue/consume", request, headers=key)["messages"] == []
    publish(rpc, topics[1], 1)
    publish(rpc, topics[2], 1)
    first = cluster["n1"].post("/queue/consume", request, headers=key)["messages"]
    assert len(first) == 2
    for topic in topics:
        publish(rpc, topic, 5)
    for node in cluster:
        assert node.post("/queue/consume", request, headers=key)["messages"] == first
    assert in_flight(rpc, topics) == 2


def test_a_retry_of_a_long_poll_gets_the_same_messages(cluster, rpc):
    """The leader looks for the earlier attempt under its read lease."""
    topics = new_topics(20)
    for topic in topics:
        publish(rpc, topic, 3)
    request = {"max": 5, "order": "round_robin", "wait_ms": 20000, "client": unique("c"), "seq": 1}
    first = consume(rpc, topics, **request)
    for node in 3 * list(cluster):
        with node.connect() as other:
            assert consume(other, topics, **request) == first
    assert in_flight(rpc, topics) == len(first) == 5


def test_topics_of_one_group_share_a_request_id(rpc):
    topics = [f"{{{unique('tag')}}}a"]
    topics.append(topics[0] + "b")
    for topic in topics:
        publish(rpc, topic, 2)
    for _ in range(2):
        assert consume(rpc, topics, max=3, client=topics[0], seq=1) == [0, 0, 1]
    assert consume(rpc, topics, max=3, client=topics[0], seq=2, first_unanswered=2) == [1]


def test_a_client_that_disconnects_leaves_nothing_in_flight(cluster, rpc):
    def leaves_midway():
        topics = new_topics(64)
        for number in [rpc.send("queue.publish", topic=topic, data=1) for topic in topics]:
            rpc.wait(number)
        with cluster["n2"].connect() as leaver:
            leaver.send("queue.consume", topics=topics, max=64, visibility_ms=600000)
            wait_until(lambda: in_flight(rpc, topics[1:2]) == 1, pause=0)
        wait_until(lambda: cluster["n2"].metric("rukun_multi_topic_consumes_in_flight") == 0)
        # All are in flight if the response was faster than the disconnect.
        wait_until(lambda: in_flight(rpc, topics) in (0, 64), what="the return of the messages")
        return in_flight(rpc, topics) == 0

    wait_until(leaves_midway)


def test_large_messages_end_the_batch(rpc):
    topics = new_topics(3)
    for topic in topics:
        publish(rpc, topic, 1, "x" * 600_000)
    assert consume(rpc, topics, max=3) == [0, 1]


def test_an_error_in_a_later_topic_loses_no_messages(rpc):
    topics, client = new_topics(2), unique("client")
    publish(rpc, topics[1], 2)
    assert consume(rpc, topics[1:], max=1, client=client, seq=9, first_unanswered=9) == [0]
    publish(rpc, topics[0], 1)
    # The second topic rejects the request ID. Redis reports that before anything is taken.
    if ENGINE == "embedded":
        assert consume(rpc, topics, max=2, client=client, seq=1) == [0]
    else:
        with pytest.raises(RpcError, match="gone"):
            consume(rpc, topics, max=2, client=client, seq=1)
        assert in_flight(rpc, topics[:1]) == 0


@pytest.mark.parametrize("other", ["n1", "n2"])
def test_waiters_for_one_and_for_several_topics_take_turns(cluster, rpc, other):
    topics = new_topics(2)
    counts = [0, 0]

    def work(index, node, **fields):
        with node.connect() as connection:
            while connection.call("queue.consume", wait_ms=20000, **fields)["message"] == "job":
                counts[index] += 1

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, 0, cluster["n1"], topics=topics),
                   pool.submit(work, 1, cluster[other], topic=topics[1])]
        # The pause lets both wait again. With Redis, two nodes race for each message.
        while min(counts) < 10 and sum(counts) < 200:
            publish(rpc, topics[1], 1, "job")
            time.sleep(0.01)
        publish(rpc, topics[1], 2, "stop")
        for worker in workers:
            worker.result()
    assert min(counts) >= 10, counts
