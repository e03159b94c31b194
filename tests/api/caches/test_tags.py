"""Cache tags and batches, on every engine."""

import dataclasses
import random

import pytest
from api.access.test_job_permissions import caller, lacks
from api.access.test_rights import FLAGS, admin, guard, make_token
from api.limits.test_quotas import new_quota, rejection, wait_for_objects
from api.protocols.test_api_calls import unique
from harness.engine_markers import needs_events
from harness.rukun_cluster import RpcError, wait_until

HOUR = 3600_000
KEYS = ["a1", "a2", "a:{3}", "b1", "b%2", "t"]
TAGS = ["t", "u:{1}", "v%7B", "é", "w"]


class Cache:
    """Sends each request to the next node. A failure returns its code."""

    def __init__(self, connections):
        self.name = unique("tagged")
        self.connections = connections
        self.count = 0

    def __call__(self, verb, **fields):
        self.count += 1
        try:
            return self.connections[self.count % 3].call("cache." + verb, cache=self.name, **fields)
        except RpcError as error:
            assert error.problem["outcome"] == "not_done", error
            return error.code


@pytest.fixture
def cache(cluster):
    cluster.wait_version()
    with cluster["n1"].connect() as a, cluster["n2"].connect() as b, cluster["n3"].connect() as c:
        yield Cache([a, b, c])


@dataclasses.dataclass
class Entry:
    value: int
    version: int
    tags: list


class Model:
    """Predicts every response. An invalidation of a tag is a delete of its entries."""

    def __init__(self, cache, seed):
        self.cache = cache
        self.random = random.Random(seed)
        self.entries = {}
        self.fills = {}  # key: its token, and the tags that were invalidated since
        self.seen = set()

    def options(self):
        tags = self.random.choices(TAGS, k=self.random.randrange(4))
        return {"ttl_ms": HOUR, "tags": tags} if tags else {}

    def stored(self, key, version, value, tags=(), ttl_ms=None):
        self.entries[key] = Entry(value, version, list(dict.fromkeys(tags)))
        self.fills.pop(key, None)

    def check(self, key, line):
        entry = self.entries.get(key)
        assert line["found"] == (entry is not None), key
        if entry:
            assert Entry(line["value"], line["version"], line.get("tags", [])) == entry

    def get(self, key):
        self.check(key, self.cache("get", key=key))

    def get_all(self, _):
        for key, line in zip(KEYS, self.cache("get", keys=KEYS)["entries"], strict=True):
            self.check(key, line)

    def put(self, key):
        fields = {"value": self.cache.count, **self.options()}
        self.stored(key, self.cache("put", key=key, **fields)["version"], **fields)

    def put_batch(self, _):
        entries = [{"key": key, "value": self.random.randrange(99), **self.options()}
                   for key in self.random.sample(KEYS, 3)]
        response = self.cache("put", entries=entries)
        assert response["ok"] and "version" not in response
        for entry, result in zip(entries, response["results"], strict=True):
            assert result.keys() == {"key", "version"} and result["key"] == entry["key"]
            self.stored(version=result["version"], **entry)

    def put_if(self, key):
        entry, fields = self.entries.get(key), {"value": 0, **self.options()}
        condition, failure = self.random.choice([
            ({"if_absent": True}, entry and "exists"),
            ({"if_version": 0}, entry and "version_mismatch"),
            ({"if_version": entry.version if entry else 1}, not entry and "version_mismatch")])
        response = self.cache("put", key=key, **fields, **condition)
        if failure:
            assert response == failure
        else:
            self.stored(key, response["version"], **fields)

    def fill(self, key):
        if key not in self.fills:
            response = self.cache("get", key=key, fill_ms=60000)
            self.check(key, response)
            assert ("fill_token" in response) == (key not in self.entries)
            if key not in self.entries:
                self.fills[key] = response["fill_token"], set()
            return
        (token, invalidated), fields = self.fills.pop(key), {"value": 1, **self.options()}
        response = self.cache("put", key=key, fill_token=token, **fields)
        if invalidated & set(fields.get("tags", ())):
            assert response == "void_token"
            self.seen.add("void")
        else:
            self.stored(key, response["version"], **fields)
            self.seen.add("filled after another tag's invalidation" if invalidated else "filled")

    def add(self, key):
        entry = self.entries.get(key, Entry(0, 0, []))
        response = self.cache("add", key=key, delta=1)
        assert response["value"] == entry.value + 1
        self.stored(key, response["version"], entry.value + 1, entry.tags)

    def touch(self, key):
        assert self.cache("touch", key=key, ttl_ms=2 * HOUR)["touched"] == (key in self.entries)

    def delete(self, key):
        assert self.cache("delete", key=key)["deleted"] == bool(self.entries.pop(key, None))
        self.fills.pop(key, None)

    def invalidate_tags(self, _):
        tags = self.random.choices(TAGS, k=self.random.randint(1, 2))
        response = self.cache("invalidate", tags=tags)
        assert response["ok"] and "count" not in response
        self.entries = {key: entry for key, entry in self.entries.items()
                        if not set(tags) & set(entry.tags)}
        for _, invalidated in self.fills.values():
            invalidated.update(tags)

    def step(self):
        self.random.choice([
            self.get, self.get_all, self.put, self.put_batch, self.put_if, self.add, self.touch,
            *[self.fill] * 6, self.delete, *[self.invalidate_tags] * 4])(self.random.choice(KEYS))


@pytest.mark.parametrize("seed", [1, 2])
def test_every_response_follows_the_model(cache, seed):
    model = Model(cache, seed)
    for _ in range(700):
        model.step()
    assert model.seen >= {"void", "filled after another tag's invalidation"}


def test_scans_skip_invalidated_entries(cache):
    cache("put", entries=[{"key": f"k{n}", "value": n, "ttl_ms": HOUR, "tags": [f"t{n % 2}"]}
                          for n in range(200)])
    cache("invalidate", tags=["t0"])
    assert cache("invalidate", prefix="k1")["count"] == 56

    def found():
        keys, page = set(), {"after": None}
        cache.count = 0  # a cursor belongs to one node
        while "after" in page:
            cache.count = 0
            page = cache("find", **({"after": page["after"]} if page["after"] else {}))
            keys |= {line["key"] for line in page["keys"]}
        return keys
    wait_until(lambda: found() == {f"k{n}" for n in range(1, 200, 2) if str(n)[0] != "1"})


def test_memory_follows_without_a_read(cache):
    cache("put", entries=[{"key": f"k{n}", "value": n, "ttl_ms": HOUR, "tags": ["all"]}
                          for n in range(700)] + [{"key": "other", "value": 1}])
    wait_until(lambda: cache("stats")["entries"] == 701)
    cache("invalidate", tags=["all"])
    wait_until(lambda: cache("stats")["entries"] == 1, 60)


def test_a_stale_value_and_its_refresh_are_invalidated(cache):
    cache("put", key="k", value=1, ttl_ms=HOUR, soft_ttl_ms=1, tags=["t"])
    token = wait_until(lambda: cache("get", key="k", fill_ms=60000).get("fill_token"))
    cache("invalidate", tags=["t"])
    assert cache("put", key="k", value=2, fill_token=token) == "void_token"
    response = cache("get", key="k", fill_ms=60000)
    assert not response["found"]
    assert cache("put", key="k", value=3, ttl_ms=HOUR, tags=["t"],
                 fill_token=response["fill_token"])["ok"]


def test_a_void_token_passes_to_a_waiter(cache):
    token = cache("get", key="k", fill_ms=600000)["fill_token"]
    waiter = cache.connections[0]
    number = waiter.send("cache.get", cache=cache.name, key="k", fill_ms=1000, wait_ms=15000)
    cache("invalidate", tags=["t"])
    assert cache("put", key="k", value=1, ttl_ms=HOUR, tags=["t"], fill_token=token) == "void_token"
    assert "fill_token" in waiter.wait(number)


def test_a_short_entry_does_not_end_the_tag_of_a_longer_one(cache):
    cache("put", key="touched", value=1, ttl_ms=2000, tags=["t"])
    cache("touch", key="touched", ttl_ms=HOUR)
    cache("put", key="long", value=1, ttl_ms=HOUR, tags=["u"])
    cache("put", key="clock", value=1, ttl_ms=4500, tags=["u"])
    wait_until(lambda: not cache("get", key="clock")["found"])
    assert all(line["found"] for line in cache("get", keys=["touched", "long"])["entries"])


def test_the_caches_ttl_serves_and_other_caches_stay(cache):
    other = Cache(cache.connections)
    other("put", key="k", value=1, ttl_ms=HOUR, tags=["t"])
    cache("configure", ttl_ms=HOUR)
    wait_until(lambda: cache("put", entries=[{"key": key, "value": 1, "tags": ["t"]}
                                             for key in KEYS]) != "invalid")
    assert cache("get", key="t")["ttl_ms"] > 0
    cache("invalidate", tags=["t"])
    assert other("get", key="k")["found"] and not cache("get", key="t")["found"]


def test_a_copy_on_another_node_is_no_older_than_the_position(cache):
    position = cache("put", key="k", value=1, ttl_ms=HOUR, tags=["t"])["position"]
    for _ in range(6):
        assert cache("get", key="k", consistency="position", position=position)["tags"] == ["t"]
    position = cache("invalidate", tags=["t"])["position"]
    for _ in range(3):
        assert not cache("get", key="k", consistency="position", position=position)["found"]
    cache("put", key="k", value=1, ttl_ms=HOUR, tags=["t"])
    wait_until(lambda: all([cache("get", key="k", consistency="local")["found"] for _ in "123"]))
    cache("invalidate", tags=["t"])
    wait_until(lambda: not any([cache("get", key="k", consistency="local")["found"]
                                for _ in range(3)]))


def test_a_retry_changes_nothing(cache):
    batch = {"client": unique("batch"), "seq": 1,
             "entries": [{"key": key, "value": 1} for key in KEYS]}
    invalidation = {"client": batch["client"], "seq": 2, "tags": ["t"]}
    results = cache("put", **batch)["results"]
    cache("invalidate", **invalidation)
    cache("put", key="a1", value=2, ttl_ms=HOUR, tags=["t"])
    assert cache("put", **batch)["results"] == results
    assert "count" not in cache("invalidate", **invalidation)
    assert cache("get", key="a1")["value"] == 2


GOOD = [{"key": f"k{n}", "value": n} for n in range(20)]


@pytest.mark.parametrize("verb, fields", [
    ("invalidate", {"tags": []}), ("invalidate", {"tags": None}), ("invalidate", {"tags": [""]}),
    ("invalidate", {"tags": "t"}), ("invalidate", {"tags": ["t"], "prefix": "k"}),
    ("invalidate", {"tags": ["t"] * 17}),
    ("put", {"key": "k0", "value": 1, "tags": ["t"]}), ("put", {"key": "k0"}),
    ("put", {"key": "k0", "value": 1, "ttl_ms": HOUR, "tags": []}), ("put", {"entries": []}),
    *(("put", {"entries": GOOD + [bad]}) for bad in [
        GOOD[3], {"key": "x"}, {"key": "", "value": 1}, {"key": "x", "value": 1, "tags": ["t"]},
        {"key": "x", "value": 1, "ttl_ms": 1, "soft_ttl_ms": 2},
        {"key": "x", "value": 1, "if_absent": True}, {"key": "x", "value": "v" * (2 << 20)}]),
    *(("put", {"entries": GOOD, name: value}) for name, value in {
        "key": "k", "value": 1, "ttl_ms": 1, "soft_ttl_ms": 1, "tags": ["t"], "if_version": 0,
        "if_absent": True, "fence": 1, "fill_token": "f"}.items())])
def test_bad_input_changes_nothing(cache, verb, fields):
    cache("put", key="kept", value=1, ttl_ms=HOUR, tags=["t"])
    assert cache(verb, **fields) in ("invalid", "out_of_bounds", "too_large")
    lines = cache("get", keys=["kept", *(entry["key"] for entry in GOOD)])["entries"]
    assert [line["key"] for line in lines if line["found"]] == ["kept"]


@pytest.mark.embedded("maxmemory is the only limit")
def test_an_entry_that_does_not_fit_fails_alone(cache, cluster):
    cache("configure", policy="none", bytes_max=(len(cluster["n1"].raft()["groups"]) - 1) << 16)
    response = cache("put", entries=[{"key": "large", "value": "v" * 9000}] + [
        {"key": f"{{one}}{n}", "value": "v" * 7000} for n in range(9)])
    assert not response["ok"]
    assert [line.get("code") for line in response["results"]] == ["too_large", *[None] * 8, "full"]


def test_a_quota_counts_a_tag_like_a_key(cache):
    rpc = cache.connections[0]
    prefix = new_quota(rpc, objects_max=4)

    def entry(name, *tags):
        return {"key": "{one}" + name, "value": 1, "ttl_ms": HOUR, "tags": list(tags)}
    full = [entry("a", "t"), entry("b", "t", "u")]
    rpc.call("cache.put", cache=prefix + "c", entries=full)
    wait_for_objects(rpc, prefix, 4)
    rejection(rpc, "cache.put", cache=prefix + "c", entries=[*full, entry("c", "t")])
    rejection(rpc, "cache.put", cache=prefix + "c", **entry("a", "t", "new"))
    rejection(rpc, "cache.put", **entry(unique("outside"), prefix + "t"))
    assert rpc.call("cache.put", cache=prefix + "c", entries=full)["ok"]
    rpc.call("cache.invalidate", cache=prefix + "c", tags=["t", "u"])
    wait_for_objects(rpc, prefix, 0)


def test_a_rule_covers_a_tag_like_a_key(fresh):
    cluster = guard(fresh(size=1, flags=FLAGS).wait_ready())
    team = caller(cluster, "team", "cache.* a/", "cache.* shared/a-")
    own = {"key": "a/k", "value": 1, "ttl_ms": HOUR, "tags": ["a/t"]}
    assert lacks(team("cache.put", **own | {"tags": ["a/t", "b/t"]}), "cache.put b/t")
    for other in {"key": "b/k"}, {"key": "a/2", "tags": ["b/k"]}:
        assert lacks(team("cache.put", entries=[own, own | other]), "cache.put b/k")
    assert not team("cache.get", key="a/k")["found"]
    assert team("cache.put", entries=[own])["ok"]
    assert lacks(team("cache.invalidate", tags=["a/t", "b/t"]), "cache.invalidate b/t")
    assert lacks(team("cache.invalidate", cache="shared", tags=["t"]), "cache.invalidate shared/t")
    assert team("cache.get", key="a/k")["found"]
    assert team("cache.invalidate", cache="shared", tags=["a-t"])["ok"]
    assert team("cache.invalidate", tags=["a/t"])["ok"]
    assert not team("cache.get", key="a/k")["found"]


@needs_events
def test_an_event_names_only_a_permitted_tag(fresh):
    cluster = guard(fresh(size=1, flags=[*FLAGS, "--groups", "1"]).wait_ready())
    admin(cluster, "role.set", name="reader", rules=["cache.get c/a-"])
    admin(cluster, "cache.put", cache="c", key="a-k", value=1, ttl_ms=HOUR, tags=["a-t", "secret"])
    with cluster["n1"].connect(token=make_token(cluster, "reader", "reader")) as rpc:
        rpc.call("events", caches=["c"], stream=1)
        for tag, shown in ("secret", None), ("a-t", "a-t"):
            admin(cluster, "cache.invalidate", cache="c", tags=[tag])
            while "key" in (event := rpc.receive()[2][0]) or event["kind"] != "cache.invalidated":
                pass
            assert (event.get("tag"), event.get("prefix")) == (shown, None)
