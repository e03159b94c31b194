"""A client of Redis that speaks bytes, and the scripts of server/redis/lua put together as the
node puts them together, but for the clock, which the test sets."""
import functools
import hashlib
import pathlib
import re
import socket
import struct
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
LUA = ROOT / "server" / "redis" / "lua"
START_MS = 1_700_000_000_000
EPOCH_MS = 1_577_836_800_000  # of message numbers
HISTORY = 77


class RedisError(Exception):
    pass


class Connection:
    """One connection; commands and answers as bytes, integers, lists and None."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.file = self.socket.makefile("rb")

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, *args):
        parts = [b"*%d\r\n" % len(args)]
        for arg in args:
            data = arg if isinstance(arg, bytes) else str(arg).encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
        self.socket.sendall(b"".join(parts))

    def read(self):
        line = self.file.readline()
        kind, rest = line[:1], line[1:-2]
        if kind == b"+":
            return rest
        if kind == b"-":
            raise RedisError(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            return None if size < 0 else self.file.read(size + 2)[:-2]
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        raise RedisError(f"not RESP: {line!r}")

    def __call__(self, *args):
        self.send(*args)
        return self.read()


@functools.cache
def embedded(name, lua=LUA):
    """The file with its includes, as the build assembles it."""
    if (lua.parent / "bundler").exists():
        return subprocess.check_output([sys.executable, "-B", lua.parent / "bundler", name], text=True)
    with tempfile.TemporaryDirectory() as folder:  # the sources of a release up to 0.8.0
        subprocess.run(["cmake", f"-DSOURCE={name}", f"-DOUTPUT={folder}/script",
                        "-P", lua.parent / "embed.cmake"], check=True)
        return pathlib.Path(folder, "script.lua").read_text()


def script(name, has_clock=True, lua=LUA):
    """The script with this file name, in whichever directory it is."""
    if name == "queue_settle.lua" and any(lua.rglob("settle_plain.lua")):  # as in 0.7.0
        name = "settle_plain.lua"
    [path] = lua.rglob(name)
    text = embedded(path.relative_to(lua), lua)
    test_time = "{redis.call('GET', 'test:now') / 1000, 0}"
    return text.replace("redis.call('TIME')", test_time) if has_clock else text


def cache_script(name):
    return embedded(f"caches/cache_{name}.lua")


class Topics:
    """Calls on topics, with a clock of their own unless has_clock is False: a key that stands
    for it is in another slot of a Cluster. Refusals raise Refused."""

    SCRIPTS = {op: f"queue_{file}.lua" for file, ops in {
        "publish": ["publish"], "consume": ["consume"],
        "settle": ["ack", "nack", "extend", "progress", "return", "delete"],
        "admin": ["configure", "pause", "resume", "purge", "drop", "number", "tasks"],
        "redrive": ["redrive"],
        "deliver": ["deliver"],
        "relay": ["routes", "outbox", "outbox_read", "outbox_trim", "watch", "poll",
                  "watermark"],
        "read": ["info", "numbers", "peek", "job", "tenants"],
        "import": ["topic", "message", "window", "fence", "entry"]}.items() for op in ops}
    INFO = [name.lower() for name in re.findall(r"RK_INFO_(\w+)",
                                                (LUA / "replies.def").read_text())]
    INFO += re.findall(r"^    X\(\w+, (\w+),", (ROOT / "core/api/topic_settings.def").read_text(),
                       re.MULTILINE)
    LATER_FIELDS = {"tenant": "", "debounce": ""}  # of a message
    features = ""
    grace = ("", "", "")  # RK_ARG_VALID_UNTIL, RK_ARG_GRACE_MS and RK_ARG_GRACE_ID
    fingerprint = ("",)  # RK_ARG_FINGERPRINT, which the scripts of 0.7.0 do not have
    jobset_hashes = ("",)  # RK_ENTER_JOBSET_HASHES, likewise
    selection = ("",) * 7  # from RK_ADMIN_SELECTOR on, likewise

    def __init__(self, connection, has_clock=True, lua=LUA):
        self.redis = connection
        self.has_clock = has_clock
        self.texts = {name: script(name, has_clock, lua)
                      for name in set(self.SCRIPTS.values())}
        self.seq = 0
        self.numbers = {}
        self.at(START_MS)

    def at(self, now):
        self.now = now
        if self.has_clock:
            self.redis("SET", "test:now", now)

    def run(self, op, topic, *args, keys=(), client="", seq=0, first=0):
        base, is_dead = topic, topic.endswith("/dead")
        while base.endswith("/dead"):
            base = base[:-5]
        tail = ":dead" * ((len(topic) - len(base)) // 5)
        keys = [f"q:{{{base}}}{tail}", f"q:inflight:{{{base}}}{tail}",
                f"q:{{{base}}}{tail}:none", *keys]
        answer = self.execute(keys, [op, "1" if is_dead else "0", 0, "q:wake", client, seq, first,
                                     660000, *self.context(), *args])
        self.status, self.listing = answer[0], answer[2]
        if answer[0] < 0:
            raise Refused(answer)
        return answer[3:] if answer[0] == 0 else None

    def context(self):
        """The arguments of the row ARG that releases do not have."""
        return self.features, *self.grace, *self.fingerprint

    def later_args(self, objects_max):
        """The same for the row ENTER."""
        return "", "", *self.jobset_hashes, objects_max

    def execute(self, keys, args):
        return self.evaluate(self.texts[self.SCRIPTS[args[0]]], keys, args)

    def evaluate(self, text, keys, args):
        call = (len(keys), *keys, *args)
        try:
            return self.redis("EVALSHA", hashlib.sha1(text.encode()).hexdigest(), *call)
        except RedisError as error:
            if not str(error).startswith("NOSCRIPT"):
                raise
            return self.redis("EVAL", text, *call)

    def number(self, topic):
        return self.numbers.setdefault(topic, len(self.numbers) + 1)

    def publish(self, topic, *bodies, client="", seq=0, first=0, fence="", fence_name=None,
                number=None, keys=(), origins=None, extra=(), objects_max="", **each):
        fields = {"cost": 336, "size": 1, "priority": 0, "group": "", "delay_ms": 0,
                  "deliver_at": 0, "ttl_ms": 0, "publish_id": "", "scope": 0, "unique": ""}
        fields.update(self.LATER_FIELDS, **each)
        # What the beginning of ids says is the node's affair: slot 0 and HISTORY here.
        head = b"m" + bytes([1, 0, HISTORY])
        # Three bytes after the letter: four digits, and the last four bits.
        digits = b"maeae"
        args = [topic, self.number(topic) if number is None else number, HISTORY, digits,
                crc32c(head), fence, "0" if fence_name is None else "1", fence_name or "",
                86400000, 0, HISTORY & 15, 4, *self.later_args(objects_max), *extra]
        for i, body in enumerate(bodies):
            args += [body, *fields.values(), *(origins[i] if origins else ())]
        return self.run("deliver" if origins else "publish", topic, *args, client=client, seq=seq,
                        first=first, keys=keys)

    def consume(self, topic, max=1, visibility="", wait="", bytes_max=1 << 20, flags="", node="",
                **call):
        left, due, *out = self.run("consume", topic, max, visibility, bytes_max, "c1", wait,
                                   *([flags, node] if flags or node else []), **call)
        self.left, self.due = left, due
        return out

    def take(self, topic, **call):
        out = self.consume(topic, **call)
        return (out[0][0], out[0][1]) if out else None

    def settle(self, op, topic, *deliveries, delay="", dead=0, visibility=0, reason="",
               value="", allowance="", **call):
        flat = [part for delivery in deliveries for part in delivery]
        flags = ("d" if op == "delete" else "b") if dead else ""
        out = self.run(op, topic, flags, delay, visibility, 0, allowance, reason, "", value,
                       *flat, **call)
        return out[0] if len(out) == 1 else out

    def configure(self, topic, **settings):
        flat = [part for item in settings.items() for part in item]
        return self.run("configure", topic, topic, self.number(topic), HISTORY, 0,
                        *self.selection, *flat)

    def admin(self, op, topic, number="", dead=0, limit=1000, keys=(), name=None):
        rest = (limit, "", "", "", "") if op == "redrive" else self.selection
        out = self.run(op, topic, name or topic, number, HISTORY, dead, *rest, keys=keys)
        return out and out[0]

    def info(self, topic):
        info = dict(zip(self.INFO, self.run("info", topic)))
        return {**info, "count": info["ready"] + info["delayed"] + info["in_flight"]}

    def peek(self, topic, dead=0, id="", after="", limit=100, bytes_max=1 << 20, state=""):
        after, *out = self.run("peek", topic, dead, id, after, limit, bytes_max, state, "")
        self.more = int(after != b"")
        return out


def contents(redis):
    readers = {b"hash": lambda key: dict(zip(*[iter(redis("HGETALL", key))] * 2)),
               b"list": lambda key: redis("LRANGE", key, 0, -1),
               b"zset": lambda key: redis("ZRANGE", key, 0, -1, "WITHSCORES"),
               b"string": lambda key: (redis("GET", key), redis("PTTL", key) > 0)}
    return {key: readers[redis("TYPE", key)](key) for key in redis("KEYS", "q:*")}


def unpack_records(packed):
    records, at = {b"first": b"%d" % struct.unpack_from("<d", packed)}, 8
    while at < len(packed):
        seq, at = packed[at + 1:at + 1 + packed[at]], at + 5 + packed[at]
        size = struct.unpack_from("<I", packed, at - 4)[0]
        records[seq], at = packed[at:at + size], at + size
    return records


def records_of(redis, client):
    """The idempotency records of a client in the topic t, wherever they are stored."""
    for bucket in redis("KEYS", "q:{t}:table:client:*"):
        if item := redis("HGET", bucket, client):
            return unpack_records(item[8:])
    return unpacked_contents(redis)[f"q:{{t}}:client:{client}".encode()]


def unpack_messages(found, base):
    bodies, states = found[base + b":msg"], found.setdefault(base + b":state", {})
    scored = found.get(base + b":order", [])
    orders = dict(zip(scored[::2], map(int, scored[1::2])))
    for id, value in bodies.items():
        if value[0] < 128:
            continue
        layout = struct.Struct("<BddHHd" if value[0] & 16 else "<BddHH")
        kind, number, order, cost, size, expires_at = (*layout.unpack_from(value), 0)[:6]
        end = layout.size + (5 if kind & 32 else 0)
        lead, bodies[id] = int.from_bytes(value[layout.size:end], "little"), value[end:]
        if kind & 64:
            number, order, lead = (int.from_bytes(part, "little")
                                   for part in (value[1:7], value[7:13], value[13:17]))
        number = b"%d-%d" % (number, lead) if lead else b"%d" % number
        taken = id in found.get(b"q:inflight:" + base[2:], {})
        assert (id in orders) == (taken or id in states)
        orders.setdefault(id, order)
        expiry = (b"0%d" if expires_at % 1 else b"%d") % expires_at  # see TOPIC_TTL
        states.setdefault(id, b"%s-- %s %d %d %s %d %d 0 %d %d 0 0 0 " % (
            b"F-" if taken else b"Rl", number, order, kind % 16, expiry, taken, taken, cost,
            size))
    found[base + b":order"] = [part for id in sorted(orders, key=orders.get)
                               for part in (id, b"%d" % orders[id])]


def unpacked_contents(redis):
    """The same as `contents` would be without the forms of format 2,
    following docs/internals/redis-layout.md."""
    found = contents(redis)
    for key, value in list(found.items()):
        if key.endswith(b":summary"):
            names = b"last order count bytes poppable published delivered acked".split()
            numbers = struct.unpack_from("<8d", found.pop(key)[0])
            found[key[:-8] + b":info"].update(zip(names, (b"%d" % one for one in numbers)))
        elif key.endswith(b":msg"):
            unpack_messages(found, key[:-4])
        elif b":client:" in key and isinstance(value, tuple):
            found[key] = unpack_records(value[0])
    return found


class Refused(Exception):
    def __init__(self, answer):
        super().__init__(f"{answer[0]} {answer[3:]}")
        self.status = answer[0]
        self.field, self.text, self.number = answer[3:6] or (b"", b"", 0)


def crc32c(data, crc=0):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def message_id(number, topic_number):
    """As core/api/delivery_id.h says, for slot 0 and HISTORY."""
    body = bytearray([1, 0, HISTORY])
    value = topic_number << 40 | number
    while value >= 0x80:
        body.append(value & 0x7F | 0x80)
        value >>= 7
    body.append(value)
    body += (crc32c(b"m" + bytes(body)) & 0xFFFFFF).to_bytes(3, "little")
    bits = "".join(f"{byte:08b}" for byte in body)
    bits += "0" * (-len(bits) % 5)
    digits = "abcdefghijklmnopqrstuvwxyz234567"
    return ("m" + "".join(digits[int(bits[i:i + 5], 2)]
                          for i in range(0, len(bits), 5))).encode()
