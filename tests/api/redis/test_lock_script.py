"""lock.lua alone, against a real Redis: who may write, batches done once, whole states in parts."""

import dataclasses
import pathlib
import random
import subprocess
from typing import Any

import pytest

from harness.paths import BUILD
from harness.redis_server import Cluster, Redis, RedisError

ROOT = pathlib.Path(__file__).resolve().parents[3]
SCRIPT = (BUILD / "server/redis/lua_lock.lua").read_text()
KEYS = [f"p/rukun:{{lock}}:{name}" for name in ("meta", "records", "staging", "names", "never")]


@pytest.fixture(scope="module")
def server():
    with Redis() as redis:
        yield redis


def script(server, *args):
    """The answer; what says that Redis has room goes without saying."""
    answer = server("EVAL", SCRIPT, len(KEYS), *KEYS, *args)
    if answer[0] == "ok" and len(answer) == 3 and answer[2] == 0:
        answer.pop()
        if answer[1] == "":
            answer.pop()
    return answer


@pytest.fixture
def run(server):
    server("FLUSHALL")

    def call(operation, *args, term=5, history="77", cluster="c1", version=1, process=8):
        if operation == "claim" and not args:
            args = [0]
        return script(server, operation, version, cluster, term, history, process, "", *args)

    return call


def records(server):
    fields = server("HGETALL", KEYS[1])
    return dict(zip(fields[::2], fields[1::2]))


@dataclasses.dataclass
class View:
    number: int
    name: str
    owners: list
    waiters: list
    session: str = ""

    def fields(self):
        return {"mode": "shared", "session": self.session, "fence": 900 + self.number,
                "lease_ms": 1, "granted_ms": 2, "holders": 3, "waiters": 4, "limit": 5}


VIEW = View(4, "a%3Ab", ["alice"], ["bob", "carol"])


def section(items):
    return [len(items), *items]


def views(*shown):
    """The arguments of views_put, as lock_args.c makes them."""
    args = section([item for view in shown for item in (view.number, view.name)])
    for view in shown:
        args += section(view.owners) + section(view.waiters)
        args += view.fields().values() if view.owners else []
    return args


def changes(changed, *shown):
    """The arguments of changes_put. An empty record is deleted, and kind 11 is a lock."""
    deleted = [field for field, record in changed.items() if not record]
    return [*section([item for pair in changed.items() if pair[1] for item in pair]),
            *section(deleted), *section([field[3:] for field in deleted if field[:3] == "11:"]),
            *views(*shown)]


def loss(answer):
    assert answer[0] == "ok", answer
    return answer[5]


def test_a_claim_tells_what_is_there(run, server):
    assert run("claim") == ["ok", "0", "0", "0", 0, ""]
    assert run("write", 0, 0, 1, 111, 9, *changes({"1:0": "meta", "11:4": "lock"}, VIEW)) == ["ok"]
    assert server("LRANGE", "p/{lock}:a%3Ab:waiters", 0, -1) == ["bob", "carol"]
    assert run("claim", 5, term=6) == ["ok", "1", "111", "9", 2, ""]
    assert run("claim", term=5)[:2] == ["fenced", "claimed by the leader of term 6"]
    assert run("write", 1, 111, 2, 222, 10, *changes({"1:0": "x"}))[0] == "fenced"
    assert records(server) == {"1:0": "meta", "11:4": "lock"}
    # Another history is above any term.
    assert "another cluster history" in loss(run("claim", 6, term=1, history="88"))
    assert run("write", 1, 111, 2, 222, 10, term=6)[0] == "fenced"


def test_a_term_has_one_holder(run, server):
    run("claim")
    for operation in (["claim"], ["write", 0, 0, 1, 111, 9, *changes({"1:0": "x"})],
                      ["begin", 0, 0, 1, 111]):
        assert run(*operation, process=9)[:3] == [
            "fenced", "claimed by another leader of term 5", "5"]
    server("HSET", KEYS[0], "term", 6)  # as the claim of an older node does
    assert run("claim", term=6)[0] == "fenced"
    assert run("begin", 0, 0, 1, 111, term=7, process=9)[0] == "ok"
    assert run("stage", 111, "1:0", "x", term=7, process=9)[0] == "ok"


def test_only_the_holder_changes_the_sign_of_life(run, server):
    signs = []
    for operation in (["claim"], ["claim"], ["write", 0, 0, 0, 0, 0, *changes({})],
                      ["write", 0, 0, 1, 111, 9, *changes({"1:0": "x"})],
                      ["prepare", 1, 111, 2, 222], ["stage", 222, "1:0", "y"]):
        assert run(*operation)[0] == "ok"
        signs += [run("claim", term=4)[3], run("claim", process=9)[3]]
    assert signs[::2] == signs[1::2] and len(set(signs)) == len(signs) // 2
    server("CONFIG", "SET", "min-replicas-to-write", 1)
    try:
        with pytest.raises(RedisError, match="NOREPLICAS"):
            run("claim", term=4)
    finally:
        server("CONFIG", "SET", "min-replicas-to-write", 0)


def test_a_loss_is_told_until_a_batch_is_written(run, server):
    run("claim")
    run("write", 0, 0, 1, 111, 9, *changes({"1:0": "meta"}))
    assert loss(run("claim", 5)) == loss(run("claim", 5, term=6)) == ""
    assert loss(run("claim", 5, term=7)) == "", "whoever claims without serving changes nothing"
    old = server("DUMP", KEYS[0]), server("DUMP", KEYS[1])
    run("write", 1, 111, 2, 222, 9, *changes({"1:0": "meta"}), term=7)
    assert loss(run("claim", 7, term=8)) == ""
    assert loss(run("claim", 8, term=9)) == "", "it died before its first batch"

    server("FLUSHALL")
    for term in (10, 10, 11, 12):
        assert "empty" in loss(run("claim", 8, term=term)), term
    run("write", 0, 0, 1, 444, 9, *changes({"1:0": "meta"}), term=12)
    assert loss(run("claim", 12, term=13)) == ""

    # A claim of before the first mark is done once more, late.
    server("FLUSHALL")
    run("claim", 0, term=13)
    run("claim", 0, term=13)
    assert "empty" in loss(run("claim", 13, term=14))

    # An older state.
    server("DEL", *KEYS[:2])
    for key in (0, 1):
        server("EVAL", "redis.call('RESTORE', KEYS[1], 0, ARGV[1])", 1, KEYS[key],
               old[key].encode("utf-8", "surrogateescape"))
    for term in (20, 20, 21):
        assert "predates" in loss(run("claim", 13, term=term)), term
    run("write", 1, 111, 2, 555, 9, *changes({"1:0": "meta"}), term=21)
    assert loss(run("claim", 21, term=22)) == ""

    # Another history, also after that claimed it.
    for term in (1, 1, 2):
        assert loss(run("claim", 0, term=term, history="88")) != "", term
    run("write", 2, 555, 3, 666, 9, *changes({"1:0": "meta"}), term=2, history="88")
    assert loss(run("claim", 2, term=3, history="88")) == ""

    # Records alone.
    server("DEL", KEYS[1])
    assert "empty" in loss(run("claim", 3, term=4, history="88"))


def test_a_write_back_that_is_cut_off_is_a_loss(run, server):
    run("claim", term=4)
    run("write", 0, 0, 1, 111, 1, *changes({"1:0": "meta"}), term=4)
    run("begin", 0, 0, 7, 777, term=4)
    run("stage", 777, "1:0", "meta", "11:4", "lock", term=4)
    for term in (5, 5, 6):
        assert loss(run("claim", 4, term=term)) != "", term
    run("begin", 0, 0, 8, 888, term=6)
    run("stage", 888, "1:0", "meta", term=6)
    assert run("commit", 888, 8, 3, 1, term=6) == ["ok"]
    assert loss(run("claim", 6, term=7)) == ""


def test_batches_are_done_once_and_in_order(run, server):
    run("claim")
    assert run("write", 0, 0, 1, 111, 1, *changes({"1:0": "a"})) == ["ok"]
    assert run("write", 0, 0, 1, 111, 1, *changes({"1:0": "again"})) == ["ok"]
    assert records(server) == {"1:0": "a"}
    assert run("write", 1, 111, 1, 111, 1) == ["ok"], "a look changes nothing"
    assert run("write", 1, 999, 2, 222, 2, *changes({"1:0": "b"}))[0] == "regress"
    assert run("write", 5, 555, 6, 666, 2, *changes({"1:0": "b"}))[0] == "regress"
    assert run("write", 1, 111, 2, 222, 2, *changes({"1:0": ""})) == ["ok"]
    assert records(server) == {}
    server("HSET", KEYS[0], "term", 4)
    assert run("write", 2, 222, 2, 222, 2)[0] == "regress", "an older state of the same seq"
    server("DEL", KEYS[0])
    assert run("write", 2, 222, 3, 333, 2) == ["regress", "it is empty"]


def test_whose_it_is(run):
    run("claim")
    assert run("claim", cluster="c2") == ["foreign", "c1"]
    assert run("write", 0, 0, 1, 1, 1, cluster="c2") == ["foreign", "c1"]
    assert run("claim", version=2) == ["format", "1"]


def test_views_go_with_their_locks(run, server):
    run("claim")
    run("write", 0, 0, 1, 111, 1, *changes({"11:4": "lock"}, VIEW))
    assert len(server("KEYS", "p/{lock}:*")) == 3
    run("write", 1, 111, 2, 222, 1, *changes({"11:4": ""}))
    assert server("KEYS", "p/{lock}:*") == []
    assert server("EXISTS", KEYS[3]) == 0
    # A claim of a store without meta leaves nothing of what was there.
    run("write", 2, 222, 3, 333, 1, *changes({"11:4": "lock"}, VIEW))
    server("DEL", KEYS[0])
    assert run("claim", 5)[1:5] == ["0", "0", "0", 0]
    assert server("KEYS", "p/*") == [KEYS[0]]


def test_a_whole_state_comes_in_parts(run, server):
    run("claim", term=4)
    run("write", 0, 0, 1, 111, 1, *changes({"11:9": "stale"}, View(9, "gone", ["x"], [])), term=4)
    assert run("begin", 0, 0, 7, 777) == ["ok", "go on"]
    assert run("claim", term=4)[0] == "fenced"
    assert run("stage", 777, "1:0", "meta") == ["ok"]
    assert run("stage", 778, "1:0", "meta")[0] == "again"
    assert records(server) == {"11:9": "stale"}, "nothing is seen of it yet"
    assert run("commit", 777, 7, 3, 2)[0] == "again", "a part is missing"
    assert run("stage", 777, "11:4", "lock") == ["ok"]
    assert run("commit", 777, 7, 3, 2) == ["ok"]
    assert records(server) == {"1:0": "meta", "11:4": "lock"}
    assert server("KEYS", "p/{lock}:gone*") == []
    assert run("views", 777, *views(VIEW)) == ["ok"]
    assert server("HGET", "p/{lock}:a%3Ab", "owner") == "alice"
    assert run("begin", 0, 0, 7, 777) == ["ok", "done"], "it was lost on the way back"
    assert run("write", 7, 777, 8, 888, 4, *changes({"1:0": "on"})) == ["ok"]
    server("FLUSHALL")
    assert run("commit", 777, 7, 3, 2)[0] == "regress"
    assert run("views", 777, *views(VIEW))[0] == "regress"


def test_a_large_batch_comes_in_parts(run, server):
    run("claim")
    run("write", 0, 0, 1, 111, 1, *changes({"1:0": "meta", "11:4": "lock", "12:5": "x"}, VIEW))
    before = records(server)
    assert run("prepare", 0, 0, 2, 222)[0] == "regress"
    assert run("prepare", 1, 111, 2, 222) == ["ok", "go on"]
    assert run("stage", 222, "1:0", "next", "11:4", "") == ["ok"]
    assert run("apply", 222, 2, 9, 3, 1, 111)[0] == "again", "a part is missing"
    assert run("stage", 333, "1:0", "x")[0] == "again"
    assert records(server) == before, "nothing is seen of it yet"
    assert len(server("KEYS", "p/{lock}:a%3Ab*")) == 3
    assert run("prepare", 1, 111, 2, 222) == ["ok", "go on"], "from the beginning"
    assert run("apply", 222, 2, 9, 2, 1, 111)[0] == "again"
    run("stage", 222, "1:0", "next", "11:4", "")
    run("stage", 222, "11:6", "new")
    run("stage", 222, "11:6", "new")
    assert run("apply", 222, 2, 9, 3, 1, 111) == ["ok"]
    assert records(server) == {"1:0": "next", "11:6": "new", "12:5": "x"}
    assert server("KEYS", "p/{lock}:*") == [], "the lock went with its view"
    assert run("prepare", 1, 111, 2, 222) == ["ok", "done"]
    assert run("apply", 222, 2, 9, 3, 1, 111)[0] == "regress"
    assert run("views", 222, *views(View(6, "new", ["alice"], []))) == ["ok"]
    assert run("claim", 5) == ["ok", "2", "222", "9", 3, ""]

    # One that is never applied is no loss, and leaves nothing to the next leader.
    run("prepare", 2, 222, 3, 333)
    run("stage", 333, "1:0", "x")
    assert run("claim", 5, term=6) == ["ok", "2", "222", "9", 3, ""]
    assert server("EXISTS", KEYS[2]) == 0
    assert run("stage", 333, "1:0", "x")[0] == "fenced"


def test_nothing_is_half_done_while_the_slot_moves():
    """All keys named but one are there, or none is: no script runs but in a slot at rest."""
    head = ["1", "c1", "5", "77", "8", ""]
    batch = ["write", *head, 0, 0, 1, 111, 1, *changes({"1:0": "meta", "11:4": "lock"}, VIEW)]
    calls = [batch, ["claim", *head, 0], ["begin", *head, 0, 0, 7, 777]]
    with Cluster(replicas=0) as cluster:
        slot = cluster.slot("{lock}")
        source = cluster.owner(slot)
        target = next(server for server in cluster.servers if server is not source)
        script(source, "claim", *head, 0)
        for key in KEYS[1:4]:
            source("HSET", key, "x", "y")
        before = [source("HGETALL", key) for key in KEYS]

        def refuses(server, word):
            for call in calls:
                with server.connect() as connection:
                    if server is target:
                        connection("ASKING")
                    with pytest.raises(RedisError, match=f"^{word}"):
                        script(connection, *call)

        cluster.begin_move(slot, target)
        refuses(source, "TRYAGAIN")
        refuses(target, "TRYAGAIN")
        source("MIGRATE", "127.0.0.1", target.port, KEYS[0], 0, 5000)
        refuses(source, "TRYAGAIN")
        refuses(target, "TRYAGAIN")
        cluster.move_keys(slot, source, target)
        refuses(source, "ASK")
        refuses(target, "TRYAGAIN")
        cluster.end_move(slot, target)
        assert [target("HGETALL", key) for key in KEYS] == before
        assert script(target, *batch) == ["ok"]


def test_a_full_redis_has_a_reserve_for_locks(run, server):
    """The reserve counts net growth, survives a change of leader, and ends with the shortage."""
    def write(seq, changed, term=5):
        return run("write", seq - 1, seq - 1, seq, seq, 1, *changes(changed), term=term)[2:]

    large = "x" * (160 << 10)  # the smallest reserve is 256 KiB
    run("claim")
    assert write(1, {"1:0": large, "1:1": large}) == []
    server("CONFIG", "SET", "maxmemory", 1)
    try:
        for seq in 2, 2, 3:
            assert write(seq, {"1:2": large}) == [1]
        assert run("prepare", 3, 3, 4, 4) == ["ok", "go on", 1]
        run("stage", 4, "1:3", large)
        assert run("apply", 4, 4, 1, 1, 3, 3) == ["ok", "", 2]
        run("claim", 5, term=6)
        assert write(5, {}, term=6) == [2]
        assert write(6, {"1:0": ""}, term=6) == [1]
        assert write(7, {"1:0": large}, term=6) == [2]
        server("CONFIG", "SET", "maxmemory", 0)
        assert write(8, {}, term=6) == []
        server("CONFIG", "SET", "maxmemory", 1)
        assert write(9, {}, term=6) == [1]
    finally:
        server("CONFIG", "SET", "maxmemory", 0)


def test_the_reserve_for_locks_grows_with_maxmemory(run: Any, server: Any) -> None:
    run("claim")
    server("SETRANGE", "ballast", 32 << 20, "x")
    server("CONFIG", "SET", "maxmemory", 32 << 20)
    try:
        assert [run("write", seq - 1, seq - 1, seq, seq, 1,
                    *changes({f"1:{seq}": "x" * 600_000}))[2] for seq in (1, 2)] == [1, 2]
    finally:
        server("CONFIG", "SET", "maxmemory", 0)


def test_a_full_redis_refuses_nothing_and_says_so(run, server):
    run("claim")
    run("write", 0, 0, 1, 111, 1, *changes({"1:0": "meta", "11:4": "lock"}, VIEW))
    server("CONFIG", "SET", "maxmemory", 1)
    try:
        with pytest.raises(RedisError, match="^OOM"):
            server("SET", "x", 1)
        assert run("write", 1, 111, 1, 111, 1) == ["ok", "", 1], "a look"
        assert run("write", 1, 111, 2, 222, 1,
                   *changes({"11:4": "lock" * 100}, VIEW)) == ["ok", "", 1]
        assert run("prepare", 2, 222, 3, 333) == ["ok", "go on", 1]
        assert run("stage", 333, "11:4", "", "1:0", "next") == ["ok", "", 1]
        assert run("apply", 333, 3, 1, 2, 2, 222) == ["ok", "", 1]
        assert records(server) == {"1:0": "next"}
        assert run("begin", 0, 0, 9, 999) == ["ok", "go on", 1]
        run("stage", 999, "1:0", "meta", "11:4", "lock")
        assert run("commit", 999, 9, 1, 2) == ["ok", "", 1]
        assert run("views", 999, *views(VIEW)) == ["ok", "", 1]
        assert run("claim", 5, term=6) == ["ok", "9", "999", "1", 2, ""]
    finally:
        server("CONFIG", "SET", "maxmemory", 0)
    assert run("write", 9, 999, 9, 999, 1, term=6) == ["ok"]
    assert server("EXISTS", KEYS[4]) == 0


def released_changes(changed, *shown):
    """The same changes as arguments for the script of the release."""
    args = [item for pair in changed.items() for item in ("P", *pair)]
    for view in shown:
        fields = {**view.fields(), "owner": view.owners[0]} if view.owners else {}
        pairs = [item for pair in fields.items() if pair[1] != "" for item in pair]
        args += ["V", view.number, view.name, len(pairs) // 2, *pairs]
        args += section(view.owners) + section(view.waiters)
    return args


def random_batch(rng, locks, numbers, size):
    """Changes `size` locks. Some are deleted, and some come back under a new number."""
    changed, shown = {"1:0": str(rng.random())}, []
    for name in map(str, rng.sample(range(2 * size), size)):
        if name in locks and rng.random() < 0.7:
            changed[f"11:{locks[name]}"] = changed[f"12:{locks.pop(name) + 1}"] = ""
            if rng.random() < 0.7:
                continue
        number = locks.setdefault(name, next(numbers))
        changed[f"11:{number}"] = changed[f"12:{number + 1}"] = str(rng.random())
        shown.append(View(number, name, rng.sample("abc", rng.randrange(3)),
                          rng.sample("xyz", rng.randrange(3)), rng.choice(["", "s1"])))
    return changed, shown


CONTENTS = """
local found = {}
for _, key in ipairs(redis.call('KEYS', ARGV[1] .. '*')) do
    local is_list = redis.call('TYPE', key).ok == 'list'
    local items = is_list and redis.call('LRANGE', key, 0, -1) or redis.call('HGETALL', key)
    for i = 1, #items, is_list and 1 or 2 do
        found[#found + 1] = table.concat({key:sub(3), items[i], is_list and i or items[i + 1]}, ' ')
    end
end
return table.concat(found, '\\n')
"""


@pytest.mark.parametrize("size, count", [(5, 60), (4500, 3)])
@pytest.mark.full
def test_it_writes_the_same_keys_as_the_release(server, size, count):
    """Under o/ only the release writes. Under p/ it takes turns with this version."""
    old = subprocess.run(["git", "show", "bb09a4f:server/redis/lua/lock.lua"], cwd=ROOT,
                         capture_output=True, text=True, check=False).stdout
    if not old:
        pytest.skip("the release is not in this checkout")

    def call(text, prefix, operation, *args):
        keys = [prefix + key[2:] for key in KEYS]
        assert server("EVAL", text, len(keys), *keys, operation, 1, "c1", 5, 77, *args)[0] == "ok"

    server("FLUSHALL")
    rng, locks, numbers = random.Random(size), {}, iter(range(2, 10**6, 2))
    call(old, "o/", "claim", 0)
    call(SCRIPT, "p/", "claim", 8, "", 0)
    server("HSET", "o/" + KEYS[0][2:], "holder", "5:8", "beat", 1)  # the release ignores them
    for seq in range(count):
        changed, shown = random_batch(rng, locks, numbers, size)
        head = ["write", seq, seq, seq + 1, seq + 1, seq]
        call(old, "o/", *head, *released_changes(changed, *shown))
        if seq % 3 == 0:
            call(old, "p/", *head, *released_changes(changed, *shown))
        else:
            call(SCRIPT, "p/", head[0], 8, "", *head[1:], *changes(changed, *shown))
        if size < 100 or seq == count - 1:
            ours, theirs = (server("EVAL", CONTENTS, 0, prefix) for prefix in ("p/", "o/"))
            assert set(ours.split("\n")) ^ set(theirs.split("\n")) == set(), seq


def test_a_busy_store_keeps_its_records_in_a_hash_table(run, server):
    run("claim")
    changed = {f"12:{number}": "x" for number in range(60)}
    run("write", 0, 0, 1, 111, 1, *changes({"12:0": "x"}))
    run("write", 1, 111, 2, 222, 2, *changes(changed))
    assert server("OBJECT", "ENCODING", KEYS[1]) == "hashtable"
    assert records(server) == changed
