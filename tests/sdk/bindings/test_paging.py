"""`redrive` and `peek` do not stop at one page."""

import asyncio
import subprocess
import sys

import pytest
import rukun
import rukun.aio
from harness.paths import BUILD
from fake_node import Problem
from test_lua_layer import ENVIRONMENT


def in_python(address, topic):
    with rukun.Client(address) as client:
        return client.queue(topic).redrive()


def in_asyncio(address, topic):
    async def main():
        async with await rukun.aio.connect(address) as client:
            return await client.queue(topic).redrive()
    return asyncio.run(main())


def in_lua(address, topic):
    script = f"""local client = assert(require("rukun").connect({{endpoints = "{address}"}}))
                 print(assert(client:queue("{topic}"):redrive()).count)"""
    return int(subprocess.check_output(["lua5.4", "-e", script], env=ENVIRONMENT, timeout=60))


def in_c(address, topic):
    script = f"""if True:
        from ctypes import CDLL, byref, c_uint64, c_void_p
        library, client, moved = CDLL("{BUILD}/clients/c/librukun.so"), c_void_p(), c_uint64()
        assert library.rukun_client_open(byref(client), None, None) == 0
        assert library.rukun_queue_redrive(client, b"{topic}", None, byref(moved), None) == 0
        library.rukun_client_free(client)
        print(moved.value)"""
    return int(subprocess.check_output([sys.executable, "-c", script], timeout=60,
                                       env=ENVIRONMENT | {"RUKUN_ENDPOINTS": address}))


def in_the_cli(address, topic):
    said = subprocess.check_output(
        [BUILD / "clients" / "cli" / "rukun", "queue", "redrive", topic], text=True, timeout=60,
        env=ENVIRONMENT | {"RUKUN_ENDPOINTS": address})
    return int(said.split()[1])


EVERY_CLIENT = pytest.mark.parametrize(
    "redrive", [in_python, in_asyncio, in_lua, in_c, in_the_cli])


def reject(problem):
    def answer(_):
        raise problem
    return answer


@EVERY_CLIENT
@pytest.mark.parametrize("topic", ["mail", "mail/dead"])
def test_redrive_ends_although_messages_keep_failing(node, redrive, topic):
    node.answers["queue.info"] = lambda fields: {
        "topic": fields["topic"], "dead": 2500 if fields["topic"] == "mail" else 0}
    node.answers["queue.redrive"] = lambda fields: {"ok": True, "count": fields["limit"]}
    assert redrive(node.address, topic) == 2500


@EVERY_CLIENT
def test_redrive_takes_own_and_foreign_dead_letters(node, redrive):
    """Of the 5,000 ready messages, 1,200 are the dead letters of other topics."""
    left = [1203]

    def move(fields):
        count = min(left[0], fields["limit"])
        left[0] -= count
        return {"ok": True, "count": count}
    node.answers["queue.info"] = {"topic": "failed", "dead": 3, "ready": 5000}
    node.answers["queue.redrive"] = move
    assert redrive(node.address, "failed") == 1203
    assert len(node.asked("queue.redrive")) == 2


@EVERY_CLIENT
def test_redrive_does_not_need_permission_to_count(node, redrive):
    pages = [500, 1000, 1000]
    node.answers["queue.info"] = reject(Problem("forbidden", 403))
    node.answers["queue.redrive"] = lambda _: {"ok": True, "count": pages.pop()}
    assert redrive(node.address, "mail") == 2500


@EVERY_CLIENT
def test_redrive_continues_after_a_page_with_more(node, redrive):
    pages = [{"count": 10}, {"count": 30, "more": True}, {"count": 30, "more": True}]
    node.answers["queue.info"] = {"topic": "mail", "dead": 70, "ready": 500}
    node.answers["queue.redrive"] = lambda _: {"ok": True, **pages.pop()}
    assert redrive(node.address, "mail") == 70


def test_a_small_limit_is_reached_in_several_pages(node, client):
    node.answers["queue.redrive"] = lambda fields: {
        "ok": True, "count": min(fields["limit"], 30), "more": fields["limit"] > 30}
    assert client.queue("mail").redrive(limit=70) == 70


def test_an_interrupted_redrive_has_an_unknown_outcome(node, client):
    answers = [reject(Problem("forbidden", 403)), lambda _: {"ok": True, "count": 1000}]
    node.answers["queue.info"] = {"topic": "mail", "dead": 2500}
    node.answers["queue.redrive"] = lambda fields: answers.pop()(fields)
    with pytest.raises(rukun.Forbidden) as caught:
        client.queue("mail").redrive()
    assert caught.value.outcome == "unknown"


def test_peek_continues_when_its_cursor_is_consumed(node, client):
    def page(*numbers, **more):
        return lambda _: {"messages": [{"id": f"m{n}", "message_id": f"m{n}", "message": n,
                                        "state": "ready", "attempt": 0} for n in numbers], **more}
    answers = [page(1, 2, after="m2"), reject(Problem("gone")), page(1, 3, after="m3"), page(4, 5)]
    node.answers["queue.peek"] = lambda fields: answers.pop(0)(fields)
    assert [line["message"] for line in client.queue("t").peek(limit=4)] == [1, 2, 3, 4]


def test_thousands_of_dead_letters(cluster):
    with rukun.Client(",".join(node.rpc for node in cluster)) as client:
        queue = client.queue("many")
        for first in range(0, 2400, 800):
            queue.publish_many(range(first, first + 800))
            client.call("queue.nack", dead=True, ids=[job.id for job in queue.take(max=800)])
        assert [line["message"] for line in queue.peek(dead=True, limit=5000)] == list(range(2400))
        assert queue.redrive(limit=1100) == 1100
        assert queue.redrive() == 1300
        assert queue.redrive() == 0 and queue.stats()["ready"] == 2400
        with pytest.raises(rukun.NotFound):
            client.queue("absent").redrive()
