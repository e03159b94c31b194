"""A zero, a default or a foreign ID never turns a safeguard off."""

import socket

import pytest
from harness.conformance.scripts.script import Script
from harness.conformance.sdk import scaled

needs = pytest.mark.needs


@needs("zero_options")
@pytest.mark.parametrize("option", ["ttl_ms", "fence"])
def test_a_put_with_a_zero_is_rejected(sdk, option):
    entry = {"cache": sdk.name("cache"), "key": "k"}
    put = sdk.connect().start("cache.put", value=1, **entry, **{option: 0})
    assert put.error().code in ("invalid", "out_of_bounds")
    assert not sdk.admin("cache.get", consistency="linearizable", **entry)["found"]


def test_version_0_requires_that_the_entry_does_not_exist(sdk):
    client, entry = sdk.connect(), {"cache": sdk.name("cache"), "key": "k", "if_version": 0}
    assert client.start("cache.put", value=b"\xff", **entry).result()["version"] > 0
    assert client.start("cache.put", value=2, **entry).error().code == "version_mismatch"


@needs("own_topic")
@pytest.mark.parametrize("op", ["queue.status", "queue.wait", "queue.cancel"])
def test_a_queue_reaches_only_its_own_jobs(sdk, op):
    own, other = sdk.topic("own"), sdk.topic("other")
    id = sdk.admin("queue.publish", topic=other, data=1)["id"]
    error = sdk.connect().start(op, topic=own, message_id=id).error()
    assert error.code == ("invalid" if op == "queue.cancel" else "not_found")
    assert sdk.admin("queue.info", topic=other)["ready"] == 1


@needs("consume", "consume_batches")
def test_consume_keeps_its_jobs_alive(sdk):
    """The loop holds its job while the ack waits. A keepalive extends the second job meanwhile."""
    script, topic = Script(sdk, ["queue.ack", "queue.extend"]), sdk.topic(visibility_ms=3000)
    sdk.admin("queue.publish", topic=topic, messages=[{"data": 1}, {"data": 2}])
    script.unordered.add("queue.extend")
    loop = script.client.start("queue.consume", topic=topic, count=1, max=2)
    script.expect("queue.extend", visibility_ms=3000).forward()
    script.end()
    loop.result()


@needs("consume")
@pytest.mark.parametrize("may_extend", [True, False])
def test_consume_works_without_queue_info(sdk, may_extend):
    """A keepalive assumes the default timeout. Without one, the topic's own must apply."""
    script, topic = Script(sdk, ["queue.info", "queue.extend", "queue.consume"]), sdk.topic()
    sdk.admin("queue.publish", topic=topic, data=1)
    loop = script.client.start("queue.consume", topic=topic, count=1)
    while (request := script.expect_any("queue.info", "queue.extend", "queue.consume")
           ).name != "queue.consume":
        request.reject("invalid" if may_extend and request.name == "queue.extend" else "forbidden")
    assert request.fields.get("visibility_ms") == (30_000 if may_extend else None)
    request.forward()
    script.end()
    loop.result()


@needs("client_certificates")
def test_a_client_certificate_turns_tls_on(sdk, certificates):
    own = sdk.together(lambda: certificates.authority.client("without-a-ca"))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(sdk.process.patience)
        sdk.start_connect(endpoints=f"127.0.0.1:{listener.getsockname()[1]}", ca=None,
                          cert=str(own.cert), key=str(own.key), deadline_ms=scaled(1000))
        with listener.accept()[0] as connection:
            assert connection.recv(1) == b"\x16", "the first record is a TLS handshake"
