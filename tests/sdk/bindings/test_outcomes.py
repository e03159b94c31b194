"""`not_done` means that no attempt and no part of a call had an effect.

tests/sdk/conformance/test_outcomes.py has the cases that apply to every SDK."""

import socket
import time

import pytest
import rukun
from fake_node import SILENCE, Problem


def in_turn(node, *steps):
    """A response function. Each step is a problem, or "drop" to close the connection."""
    left = list(steps)

    def respond(fields):
        step = left.pop(0)
        if step != "drop":
            raise step
        node.streams[-1].shutdown(socket.SHUT_RDWR)
        return SILENCE

    return respond


def error_of(call, *arguments, **options):
    with pytest.raises(rukun.Error) as raised:
        call(*arguments, **options)
    return raised.value.code, raised.value.outcome


@pytest.mark.parametrize("response", ["no map", {"ok": True, "id": "x" * 100}])
def test_an_unreadable_response_to_a_write(client, node, response):
    node.answers["queue.publish"] = response
    assert error_of(client.queue("t").publish, 1)[1] == "unknown"


def test_an_acquire_that_may_have_been_granted_is_cancelled(client, node):
    node.answers["lock.acquire"] = in_turn(node, "drop", Problem("full", 507))
    assert error_of(client.lock("r").acquire) == ("full", "unknown")
    node.wait_asked("lock.cancel")


def test_a_grant_whose_renewal_fails(client, node):
    """Both an upgrade and an acquire that waited renew their lease after the grant."""

    def grant_late(fields):
        time.sleep(0.15)
        return {"granted": True, "fence": 200, "lease_ms": 1000}

    node.answers |= {"lock.acquire": node.grant, "lock.renew": lambda fields: {
        "renewed": True, "lease_ms": 10000}}
    lock = client.lock("r", shared=True, lease=10).acquire()
    node.answers["lock.renew"] = in_turn(node, Problem("forbidden"), Problem("forbidden"))
    assert error_of(lock.upgrade) == ("forbidden", "unknown")
    node.answers["lock.acquire"] = grant_late
    assert error_of(client.lock("s", lease=1).acquire) == ("forbidden", "unknown")


@pytest.mark.slow
def test_a_write_that_stays_busy(client, node):
    def reject(fields):
        raise Problem("busy", 429)

    node.answers["queue.publish"] = reject
    with rukun.deadline(3):
        assert error_of(client.queue("t").publish, 1) == ("busy", "not_done")
    numbers = [fields["seq"] for fields in node.asked("queue.publish")]
    assert len(set(numbers)) == len(numbers) > 1  # a repeated number gets the same response


@pytest.mark.slow
def test_a_busy_write_whose_first_attempt_was_lost(client, node):
    node.answers["queue.publish"] = in_turn(node, "drop", *[Problem("busy", 429)] * 1000)
    with rukun.deadline(1):
        assert error_of(client.queue("t").publish, 1)[1] == "unknown"
