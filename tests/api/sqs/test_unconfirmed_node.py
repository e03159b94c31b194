"""A node that cannot confirm its permissions serves no signed request."""

import time

import pytest

from harness.signing import Signed, make_token, pair_of, secure_flags, start


@pytest.mark.full
@pytest.mark.embedded("Redis confirms the permissions")
def test_a_signature_needs_confirmed_permissions(fresh, tmp_path):
    nodes = start(fresh(flags=secure_flags(tmp_path)))
    node = nodes["n1"]
    shop = Signed(node, pair_of(node, make_token(node, "shop")))
    url = shop("CreateQueue", QueueName="jobs")["QueueUrl"]
    assert shop("SendMessage", QueueUrl=url, MessageBody="1").code == "ok"
    others = [nodes["n2"], nodes["n3"]]
    for other in others:
        other.kill()
    time.sleep(5)
    for action, fields in [("SendMessage", {"MessageBody": "2"}), ("ReceiveMessage", {}),
                           ("PurgeQueue", {}), ("DeleteQueue", {})]:
        assert shop(action, QueueUrl=url, **fields).code == "ServiceUnavailable", action
    for other in others:
        other.start()
    nodes.wait_ready()
    messages = shop("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
    assert [message["Body"] for message in messages] == ["1"]
