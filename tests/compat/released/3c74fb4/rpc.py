"""msgpack-rpc as the protocol of 3c74fb4 says it, and as its librukun speaks it: programs that
have that library inside go on using it.

    python3 -m 3c74fb4.rpc HOST:PORT,HOST:PORT,...     the RPC addresses of a running cluster of three"""

import os
import socket
import struct
import sys
import time

from kit import SLOW, Checks, wait_until

check = Checks()
nodes = sys.argv[1].split(",") if len(sys.argv) > 1 else []
stem = f"rpc-{os.getpid()}-{int(time.time())}"


def name(text):
    return f"{stem}/{text}"


# --- msgpack

def pack(value):
    if value is None or isinstance(value, bool):
        return {None: b"\xc0", False: b"\xc2", True: b"\xc3"}[value]
    if isinstance(value, int):
        if -32 <= value < 128:
            return struct.pack("b", value)
        return struct.pack(">BQ", 0xcf, value) if value > 0 else struct.pack(">Bq", 0xd3, value)
    if isinstance(value, float):
        return struct.pack(">Bd", 0xcb, value)
    if isinstance(value, str):
        data = value.encode()
        return (bytes([0xa0 | len(data)]) if len(data) < 32 else
                struct.pack(">BI", 0xdb, len(data))) + data
    if isinstance(value, bytes):
        return struct.pack(">BI", 0xc6, len(value)) + value
    if isinstance(value, (list, tuple)):
        head = bytes([0x90 | len(value)]) if len(value) < 16 else struct.pack(
            ">BI", 0xdd, len(value))
        return head + b"".join(pack(item) for item in value)
    head = bytes([0x80 | len(value)]) if len(value) < 16 else struct.pack(">BI", 0xdf, len(value))
    return head + b"".join(pack(key) + pack(item) for key, item in value.items())


NUMBERS = {0xca: ">f", 0xcb: ">d", 0xcc: ">B", 0xcd: ">H", 0xce: ">I", 0xcf: ">Q", 0xd0: ">b",
           0xd1: ">h", 0xd2: ">i", 0xd3: ">q"}
SIZED = {0xc4: ("b", ">B"), 0xc5: ("b", ">H"), 0xc6: ("b", ">I"), 0xd9: ("s", ">B"),
         0xda: ("s", ">H"), 0xdb: ("s", ">I"), 0xdc: ("a", ">H"), 0xdd: ("a", ">I"),
         0xde: ("m", ">H"), 0xdf: ("m", ">I")}


def unpack(data, at=0):
    """The value at that place and the place after it; IndexError, struct.error: not all there."""
    first, at = data[at], at + 1
    if first < 0x80 or first >= 0xe0:
        return first if first < 0x80 else first - 256, at
    if first in (0xc0, 0xc2, 0xc3):
        return {0xc0: None, 0xc2: False, 0xc3: True}[first], at
    if first in NUMBERS:
        form = NUMBERS[first]
        return struct.unpack_from(form, data, at)[0], at + struct.calcsize(form)
    if first in SIZED:
        kind, form = SIZED[first]
        size, at = struct.unpack_from(form, data, at)[0], at + struct.calcsize(form)
    else:
        kind, size = ("m", first & 15) if first < 0x90 else ("a", first & 15) if first < 0xa0 \
            else ("s", first & 31)
    if kind in "bs":
        if at + size > len(data):
            raise IndexError
        return data[at:at + size] if kind == "b" else data[at:at + size].decode(), at + size
    items = []
    for _ in range(size * (2 if kind == "m" else 1)):
        item, at = unpack(data, at)
        items.append(item)
    return (dict(zip(items[::2], items[1::2])) if kind == "m" else items), at


# --- a connection

class Problem(Exception):
    pass


class Rpc:
    def __init__(self, address, hello=True):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), 30 * SLOW)
        self.buffer = b""
        self.number = 0
        self.answers = {}
        self.hello = self.call("hello", protocol=1, client="compat") if hello else None

    def request(self, method, /, *fields):
        self.number += 1
        self.socket.sendall(pack([0, self.number, method, list(fields)]))
        return self.number

    def send(self, method, /, **fields):
        return self.request(method, fields)

    def notify(self, method, /, *parameters):
        self.socket.sendall(pack([2, method, list(parameters)]))

    def receive(self):
        """The next message; None: the node ended the connection."""
        while True:
            try:
                message, size = unpack(self.buffer)
                self.buffer = self.buffer[size:]
                return message
            except (IndexError, struct.error):
                data = self.socket.recv(1 << 16)
                if not data:
                    return None
                self.buffer += data

    def wait(self, number):
        while number not in self.answers:
            message = self.receive()
            if message is None:
                raise ConnectionError("ended by the node")
            check("an answer is [1, id, error, result]", len(message) == 4 and message[0] == 1 and
                  (message[2] is None or message[3] is None), message)
            self.answers[message[1]] = message[2:]
        error, result = self.answers.pop(number)
        if error is not None:
            raise Problem(error)
        return result

    def call(self, method, /, **fields):
        return self.wait(self.send(method, **fields))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()


def refused(rpc, status, code, method, /, **fields):
    error = check.raises(f"{method} is refused", Problem, rpc.call, method, **fields)
    document = error.args[0] if error else {}
    check.has(f"{method}: a problem", document, {
        "type": f"urn:rukun:{code}", "title": str, "status": status, "code": code,
        "retryable": bool, "outcome": str})
    return document


# --- parts

def hello():
    for address in nodes:
        with Rpc(address) as rpc:
            check.has("hello tells the cluster", rpc.hello, {
                "protocol": 1, "node": str, "cluster": str, "history": str, "engine": str,
                "version": str, "map_version": int, "reconciled": bool})
            check("and its nodes", address in [one["rpc"] for one in rpc.hello["nodes"]] and
                  {"name", "http", "rpc", "peer", "role", "up"} <= set(rpc.hello["nodes"][0]),
                  rpc.hello["nodes"])
            check("and groups", {"id", "leader", "term"} <= set(rpc.hello["groups"][0]))
            slots = rpc.hello["slots"]
            check("4096 slots in ranges of [first, last, group]", slots[0][0] == 0 and
                  slots[-1][1] == 4095 and all(len(line) == 3 for line in slots))
    with Rpc(nodes[0], hello=False) as rpc:  # as librukun sends it when it has a token
        check.has("hello with a token", rpc.call("hello", protocol=1, client="c", token="t"),
                  {"protocol": 1})
    with Rpc(nodes[0], hello=False) as rpc:
        refused(rpc, 400, "protocol", "cache.get", key="k")
        check.same("the connection ends then", rpc.receive(), None)
    with Rpc(nodes[0], hello=False) as rpc:
        refused(rpc, 400, "protocol", "hello", protocol=1000000, client="c")


def calls():
    key = name("key")
    with Rpc(nodes[0]) as one, Rpc(nodes[1]) as two:
        value = {"a": [1, -1, 2.5, None, True, b"\0\xff", "ü" * 40], "n": 2**64 - 1}
        put = one.call("cache.put", key=key, value=value)
        check.has("a result is a map, with the position in it", put,
                  {"ok": True, "version": int, "position": str})
        got = two.call("cache.get", key=key, position=put["position"])
        check.has("a value as it was", got, {"found": True, "value": value,
                                             "version": put["version"]})
        one.call("cache.put", k=key, v=b"\0\xff", ttl_ms=60000)
        check.same("bytes are binary", two.call("cache.get", k=key)["value"], b"\0\xff")
        check.same("no fields at all", type(one.wait(one.request("lock.graph"))["edges"]), list)
        first = one.call("queue.publish", topic=name("t"), data=1, client=stem, seq=1,
                         first_unanswered=1, deadline_ms=5000)
        again = two.call("queue.publish", topic=name("t"), data=1, client=stem, seq=1,
                         first_unanswered=1)
        check.same("client and seq name a request", again["id"], first["id"])
        refused(one, 404, "not_found", "lock.invent")
        refused(one, 400, "invalid", "cache.get", kee="k")
        refused(one, 422, "out_of_bounds", "cache.get", key="")
        # As librukun sends them: a lock with a session and the plural form of consume.
        session = one.call("session.open", ttl_ms=10000, name="compat")["session"]
        grant = one.call("lock.acquire", resource=name("l"), owner="o", mode="exclusive",
                         session=session, client=stem, seq=2, first_unanswered=2)
        check.has("a lock", grant, {"granted": True, "fence": int, "lease_ms": int})
        one.call("session.keepalive", session=session)
        held = refused(two, 409, "held", "lock.acquire", resource=name("l"), owner="p")
        check.has("who holds it", held, {"holders": [{"owner": "o"}], "retry_after_ms": int})
        one.call("lock.release", resource=name("l"), owner="o", session=session,
                 fence=grant["fence"])
        one.call("session.close", session=session)
        job = one.call("queue.consume", topic=name("t"), consumer="c", max=1)["messages"][0]
        check.has("a delivery", job, {"id": str, "message_id": first["id"], "message": 1,
                                      "attempt": 1})
        check.has("an ack", two.call("queue.ack", id=job["id"]), {"ack": True})


def forwarding():
    leaders = []
    for address in nodes:
        with Rpc(address) as rpc:
            try:
                rpc.call("lock.acquire", resource=name("f"), owner="o", forward=False)
                leaders.append(address)
            except Problem as error:
                check.has("not_leader names the leader's RPC address", error.args[0], {
                    "code": "not_leader", "status": 421, "leader": lambda at: at in nodes})
    check("one node leads", len(leaders) == 1, leaders)


def pipelining():
    with Rpc(nodes[1]) as rpc:
        numbers = [rpc.send("cache.put", key=name(f"pipe/{n}"), value=n) for n in range(300)]
        check("300 puts under way", all(rpc.wait(number)["ok"] for number in numbers))
        numbers = [rpc.send("cache.get", key=name(f"pipe/{n}")) for n in range(300)]
        seen = [rpc.wait(number)["value"] for number in numbers]
        check("300 gets under way", seen == list(range(300)))
        rpc.call("lock.acquire", resource=name("wait"), owner="a")
        waiting = rpc.send("lock.acquire", resource=name("wait"), owner="b", wait_ms=60000)
        check.has("a wait holds nothing up", rpc.call("cache.get", key=name("none")),
                  {"found": False})
        rpc.call("lock.release", resource=name("wait"), owner="a")
        check.has("and is answered in its time", rpc.wait(waiting), {"granted": True})
        rpc.call("lock.release", resource=name("wait"), owner="b")


def notifications():
    with Rpc(nodes[2]) as rpc:
        rpc.notify("cache.put", {"key": name("note"), "value": 1})
        wait_until(lambda: rpc.call("cache.get", key=name("note"))["found"], 20, "it is executed")
        check("it is never answered", not rpc.answers)
        # How librukun gives a wait up: the answer never comes, and nothing is taken.
        waiting = rpc.send("queue.consume", topic=name("empty"), max=1, wait_ms=60000)
        rpc.call("cache.get", key="x")
        rpc.notify("cancel", waiting)
        rpc.call("queue.publish", topic=name("empty"), data=1)
        got = rpc.call("queue.consume", topic=name("empty"), wait_ms=20000)
        check.has("a consumer that cancelled takes nothing", got, {"message": 1, "attempt": 1})
        check("and has no answer", waiting not in rpc.answers)


def leaving():
    """The end of a connection ends its waits."""
    with Rpc(nodes[0]) as one, Rpc(nodes[1]) as two:
        one.call("lock.acquire", resource=name("leave"), owner="a")
        two.send("lock.acquire", resource=name("leave"), owner="b", wait_ms=60000)
        wait_until(lambda: one.call("lock.info", resource=name("leave"))["waiters"], 20, "b waits")
        two.socket.close()
        wait_until(lambda: not one.call("lock.info", resource=name("leave"))["waiters"], 20,
                   "b waits no more")
        check("a wait ends with its connection", True)
        one.call("lock.release", resource=name("leave"), owner="a")
    with Rpc(nodes[0], hello=False) as rpc:
        rpc.socket.sendall(b"\xc1")
        message = rpc.receive()
        check("what is no request is answered [1, nil, error, nil]", message is not None and
              message[:2] == [1, None] and message[2]["code"] == "invalid", message)
        check.same("and ends the connection", rpc.receive(), None)


if __name__ == "__main__":
    if len(nodes) != 3:
        sys.exit(__doc__)
    for part in hello, calls, forwarding, pipelining, notifications, leaving:
        check.part(part)
    check.end()
