"""Very many connections with large requests and answers, at nodes with little memory."""

import concurrent.futures
import contextlib
import json
import selectors
import shutil
import socket
import ssl

import msgpack
import pytest
from harness.authority import Authority
from harness.rukun_cluster import ENGINE, SLOW, RpcError, wait_until

BOUND = 160 << 20
LARGE = "v" * 1000000
DOORS = ["rpc", "http"]


def resident(node, name="VmHWM"):
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
        return next(int(line.split()[1]) << 10 for line in file if line.startswith(name))


def request(door, op, **fields):
    if door == "rpc":
        return (msgpack.packb([0, 0, "hello", [{"protocol": 1, "client": "test"}]])
                + msgpack.packb([0, 1, op, [fields]]))
    body = json.dumps(fields)
    return (f"POST /{op.replace('.', '/')} HTTP/1.1\r\nHost: rukun\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def say(node, door, data):
    """A connection that has sent this, or was ended meanwhile, and reads nothing."""
    host, port = getattr(node, door).rsplit(":", 1)
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    sock.settimeout(20 * SLOW)
    sock.connect((host, int(port)))
    try:
        sock.sendall(data)
    except ConnectionError:
        pass
    return sock


def call(node, door, op, **fields):
    if door == "rpc":
        with node.connect(timeout=60) as rpc:
            return rpc.call(op, **fields)
    answer = node.post("/" + op.replace(".", "/"), fields, timeout=60)
    assert answer.status == 200, answer
    return answer.data


def connect(node, door):
    host, port = getattr(node, door).rsplit(":", 1)
    sock = socket.create_connection((host, int(port)), 60 * SLOW)
    return node.context.wrap_socket(sock, server_hostname=host) if node.context else sock


def upload(sock, door, data):
    sock.sendall(data)
    with sock.makefile("rb", buffering=0) as stream:
        if door == "http":
            assert stream.readline().startswith(b"HTTP/1.1 200")
        else:
            _, _, error, _ = next(reply for reply in msgpack.Unpacker(stream) if reply[1] == 1)
            assert error is None


def at_once(count, work):
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        return list(threads.map(work, range(count)))


@pytest.fixture
def node(fresh):
    return fresh(size=1, flags=["--memory-bytes", str(BOUND)]).wait_ready()["n1"]


def others_are_served(node, door):
    """With large calls, too; and then all is given back."""
    # The buffers keep memory use at the level where a cache starts to evict.
    if ENGINE == "embedded":
        call(node, door, "cache.configure", cache="kept", policy="none", bytes_max=1 << 30)
    call(node, door, "cache.put", cache="kept", key="other", value=LARGE)
    assert call(node, door, "cache.get", cache="kept", key="other")["value"] == LARGE
    assert resident(node) < BOUND
    assert node.metric("rukun_slow_readers_cut_total") > 0
    assert "closed connections because their buffers" in node.log_text()


def leave(node, socks):
    for sock in socks:
        sock.close()
    wait_until(lambda: node.metric("rukun_connection_buffers_bytes") == 0, what="nothing held")


@pytest.mark.full
@pytest.mark.parametrize("door", DOORS)
def test_uploads_that_stand_still_cost_only_their_own(node, door):
    data = request(door, "queue.publish", topic="t", messages=[{"data": LARGE}] * 3)[:-100]
    socks = at_once(80, lambda _: say(node, door, data))
    wait_until(lambda: node.metric("rukun_slow_readers_cut_total") > 0, what="a cut")
    others_are_served(node, door)
    # By a reset: one who waits for room to send would not notice another end.
    assert any(sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for sock in socks)
    leave(node, socks)


@pytest.mark.full
@pytest.mark.parametrize("door", DOORS)
def test_readers_that_sleep_cost_only_their_own(node, door):
    call(node, door, "queue.publish", topic="t", data=LARGE)
    # A request that misses its deadline gets a short error, which fills no buffer.
    peek = {"topic": "t", "deadline_ms": 60_000}
    data = request(door, "queue.peek", **peek)
    # More than the kernel takes for them.
    data += 5 * (data if door == "http" else msgpack.packb([0, 2, "queue.peek", [peek]]))
    socks = [say(node, door, data) for _ in range(200)]
    # The kernel takes about 500 MB of HTTP responses before the node has to buffer any.
    wait_until(lambda: node.metric("rukun_slow_readers_cut_total") > 0, 60, "a cut")
    others_are_served(node, door)
    leave(node, socks)


@pytest.mark.parametrize("has_tls", [False, True])
@pytest.mark.parametrize("door", DOORS)
@pytest.mark.full
def test_uploads_that_come_together_take_turns(fresh, tmp_path, door, has_tls):
    authority = Authority(tmp_path / "ca")
    flags = authority.node("n1").flags if has_tls else []
    bound = 256 << 20  # so many connections, and the log, take 70 MB by themselves
    nodes = fresh(size=1, flags=["--memory-bytes", str(bound), *flags])
    node = nodes["n1"]
    node.context = ssl.create_default_context(cafile=str(authority.ca)) if has_tls else None
    nodes.wait_ready()
    # A node may close a sender that stalls, so handshakes and encoding come before the burst.
    data = request(door, "cache.put", key="k", value=LARGE)
    with contextlib.ExitStack() as stack:
        socks = [stack.enter_context(connect(node, door)) for _ in range(260)]
        at_once(len(socks), lambda at: upload(socks[at], door, data))
    assert resident(node) < bound
    assert node.metric("rukun_slow_readers_cut_total") == 0


def test_readers_with_many_calls_each_get_all_in_their_turn(node):
    call(node, "rpc", "queue.publish", topic="t", data=LARGE)
    peek = {"topic": "t", "deadline_ms": 60000}
    peeks = b"".join(msgpack.packb([0, number, "queue.peek", [peek]]) for number in range(1, 9))
    # The node may close a reader that stalls for a second. One of many threads can wait that long
    # on a busy machine, so a single thread serves all sockets in turn.
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        readers = [stack.enter_context(node.connect(timeout=60)) for _ in range(100)]
        for rpc in readers:
            selector.register(rpc.sock, selectors.EVENT_READ, (rpc.unpacker, set(range(1, 9))))
            rpc.sock.sendall(peeks)
        while selector.get_map():
            ready = selector.select(60 * SLOW)
            assert ready, "the node sends nothing"
            for key, _ in ready:
                unpacker, missing = key.data
                data = key.fileobj.recv(1 << 18)
                assert data, "closed by the node"
                unpacker.feed(data)
                for _, number, error, result in unpacker:
                    assert error is None and result["messages"][0]["message"] == LARGE
                    missing.remove(number)
                if not missing:
                    selector.unregister(key.fileobj)
    assert resident(node) < BOUND


def test_an_idle_connection_keeps_nothing_of_what_it_carried(node):
    before, held = resident(node, "VmRSS"), []
    for _ in range(400):
        held.append(node.connect())
        held[-1].call("cache.put", key="k", value="v" * 100000)
        held[-1].call("cache.get", key="k")
    assert resident(node, "VmRSS") - before < 25 << 20
    leave(node, held)


def test_small_answers_behind_a_large_one_stop_the_reading(node):
    for key in "ab":
        call(node, "rpc", "cache.put", key=key, value=LARGE)
    one, both, small = (msgpack.packb([0, 2, "cache.get", [{**fields, "consistency": "local"}]])
                        for fields in ({"key": "a"}, {"keys": ["a", "b"]}, {"key": "none"}))
    with say(node, "rpc", request("rpc", "cache.get", key="none")) as sock:
        def is_stuck():
            if node.metric("rukun_connection_buffers_bytes") == 0:
                sock.sendall(one)
                return False
            return True
        wait_until(is_stuck, what="more than the kernel takes", pause=0.1)
        sock.sendall(both)
        sock.settimeout(1)
        with pytest.raises(TimeoutError):
            for _ in range(1000):
                sock.sendall(small * 1000)
        assert resident(node) < 40 << 20


@pytest.mark.skipif(not shutil.which("prlimit"), reason="no prlimit")
@pytest.mark.full
@pytest.mark.embedded("messages in flight are in Redis")
def test_workers_take_a_backlog_that_fills_the_memory(fresh):
    """All ask for a message of a megabyte at the same time. Then all nodes restart."""
    nodes = fresh(start=False)
    for node in nodes:
        node.prefix = ["prlimit", f"--as={300 << 20}"]
    nodes.start()
    nodes.wait_ready()
    count = 250
    for _ in range(count):
        call(nodes["n1"], "http", "queue.publish", topic="t", data=LARGE)

    def take(number):
        """None if the node rejects the consume, because the message would not fit."""
        node, fields = nodes.nodes[number % 3], {"topic": "t", "visibility_ms": 600000}
        if number % 2:
            taken = node.post("/queue/consume", fields, timeout=60).data
        else:
            with node.connect(timeout=60) as rpc:
                try:
                    taken = rpc.call("queue.consume", **fields)
                except RpcError as error:
                    taken = error.problem
        if taken.get("code") == "full":
            return None
        assert taken.get("message") == LARGE, taken.get("detail")
        return taken["id"]
    ids = [one for one in at_once(count, take) if one is not None]
    assert 100 < len(ids) == len(set(ids)) < count
    for node in nodes:
        assert node.is_running, node.log_text()[-500:]
        node.kill()
    nodes.start()
    nodes.wait_ready(timeout=60)
    call(nodes["n2"], "http", "queue.ack", ids=ids)
    stats = call(nodes["n2"], "http", "queue.stats")
    assert (stats["acked"], stats["ready"]) == (len(ids), count - len(ids))
    wait_until(lambda: take(1), what="a consume after the acks")
