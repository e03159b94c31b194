"""Schedules on real nodes. tests/unit/cron and tests/unit/broker cover the firing times."""

import contextlib
import datetime
import pathlib
import shutil
import time
import zoneinfo

import pytest

from harness import faults
from harness.rukun_cluster import wait_until
from harness.stores import ENGINE, redis_server
from api.protocols.test_api_calls import unique
from api.backup.test_backup import ok, prepare, rukun

YEARLY = {"cron": "0 0 1 1 *"}


def line(node, name):
    return ok(node, "/schedule/list", prefix=name, limit=1)["schedules"][0]


def wait_fired(node, name, count):
    wait_until(lambda: line(node, name)["fired"] >= count, what=f"{count} firings of {name}")


def drain(node, topic):
    messages = []
    while batch := ok(node, "/queue/consume", topic=topic, max=1000)["messages"]:
        ok(node, "/queue/ack", ids=[message["id"] for message in batch])
        messages += batch
    return messages


def times_of(messages):
    return [int(message["headers"]["rukun-scheduled-at"]) for message in messages]


def assert_each_once(times, first, every_ms):
    assert times and times == list(range(first, times[-1] + 1, every_ms))


def total(cluster, metric):
    return sum(node.metric(metric) for node in cluster.running())


def test_a_cron_schedule_publishes_its_message(cluster):
    name, node = unique("cron"), cluster["n2"]
    definition = {"name": name, "cron": "* * * * * *", "timezone": "Asia/Kathmandu", "topic": name,
                  "data": {"n": 1}, "headers": {"kind": "report"}, "priority": 3, "group": "g",
                  "tenant": "acme", "ttl_ms": 600000, "missed": "all", "overlap": "allow"}
    first = ok(node, "/schedule/set", **definition)["next_at"]
    wait_fired(node, name, 1)
    assert line(node, name).items() >= definition.items()
    assert ok(node, "/schedule/delete", name=name)["deleted"]
    assert not ok(node, "/schedule/delete", name=name)["deleted"]
    message = ok(node, "/queue/consume", topic=name, max=1)["messages"][0]
    assert first % 1000 == 0 and total(cluster, "rukun_schedule_firings_total") >= 1
    assert message["headers"] == {"kind": "report", "rukun-schedule": name,
                                  "rukun-scheduled-at": str(first)}
    assert [message[key] for key in ("message", "priority", "group", "tenant")] == [
        {"n": 1}, 3, "g", "acme"]


def test_the_next_firing_time_follows_the_zone(cluster):
    name, node = unique("zone"), cluster["n3"]
    for zone in ("Asia/Tokyo", "America/St_Johns"):
        next_at = ok(node, "/schedule/set", name=name, topic=name, timezone=zone,
                     **YEARLY)["next_at"]
        info = zoneinfo.ZoneInfo(zone)
        new_year = datetime.datetime(datetime.datetime.now(info).year + 1, 1, 1, tzinfo=info)
        assert next_at == line(cluster["n1"], name)["next_at"] == new_year.timestamp() * 1000


def test_an_interval_has_no_time_zone(cluster):
    name = unique("zone")
    fields = {"name": name, "topic": name, "every_ms": 86_400_000}
    rejected = cluster["n1"].post("/schedule/set", {**fields, "timezone": "Europe/Berlin"})
    assert (rejected["field"], rejected["outcome"]) == ("timezone", "not_done")
    ok(cluster["n1"], "/schedule/set", **fields, timezone="UTC")


def test_setting_it_again_neither_skips_nor_repeats_a_firing(cluster):
    name, node = unique("deploy"), cluster["n1"]
    definition = {"name": name, "topic": name, "every_ms": 100, "missed": "all"}
    first = ok(node, "/schedule/set", **definition)["next_at"]
    wait_until(lambda: ok(node, "/schedule/set", data=time.time(), **definition)["next_at"]
               > first + 500, pause=0.02, what="six firings")
    ok(node, "/schedule/pause", name=name)
    assert_each_once(times_of(drain(node, name)), first, 100)
    assert ok(node, "/schedule/set", **definition) == {"ok": True}
    assert line(node, name)["paused"] and "next_at" not in line(node, name)


def test_paused_time_does_not_fire(cluster):
    name, clock, node = unique("pause"), unique("clock"), cluster["n1"]
    for one in (name, clock):
        ok(node, "/schedule/set", name=one, topic=one, every_ms=100, missed="all")
    ok(node, "/schedule/pause", name=name)
    paused_at = ok(node, "/schedule/set", name=unique("probe"), topic=clock,
                   every_ms=10**9)["next_at"] - 10**9
    wait_until(lambda: line(node, clock)["next_at"] > paused_at + 500, what="five intervals")
    ok(node, "/schedule/resume", name=name)
    wait_until(lambda: line(node, name).get("last_at", 0) > paused_at, what="a firing")
    for one in (name, clock):
        ok(node, "/schedule/delete", name=one)
    times = times_of(drain(node, name))
    assert not [at for at in times if paused_at < at <= paused_at + 400]
    assert len({at % 100 for at in times}) == 1


def test_run_publishes_once_per_request_id(cluster):
    name = unique("run")
    next_at = ok(cluster["n1"], "/schedule/set", name=name, topic=name, data=7, **YEARLY)["next_at"]
    ids = {ok(node, "/schedule/run", name=name, client=name, seq=1)["id"] for node in cluster}
    assert len(ids) == 1
    assert line(cluster["n1"], name)["next_at"] == next_at
    ok(cluster["n1"], "/schedule/pause", name=name)
    assert ok(cluster["n2"], "/schedule/run", name=name)["id"] not in ids
    assert [(message["message"], message["headers"]["rukun-schedule"])
            for message in drain(cluster["n3"], name)] == [(7, name)] * 2
    for verb in ("run", "pause", "resume"):
        answer = cluster["n1"].post(f"/schedule/{verb}", {"name": name[:-1]})
        assert answer.status == 404 and f'"{name[:-1]}" does not exist' in answer["detail"]


def test_overlap_skip_waits_for_the_ack(cluster):
    name, node = unique("overlap"), cluster["n1"]
    first = ok(node, "/schedule/set", name=name, topic=name, every_ms=100, missed="all",
               overlap="skip")["next_at"]
    wait_until(lambda: line(node, name)["skipped"] >= 1)
    taken = ok(node, "/queue/consume", topic=name, max=10)["messages"]
    assert times_of(taken) == [first]
    skipped = line(node, name)["skipped"]
    wait_until(lambda: line(node, name)["skipped"] >= skipped + 2)
    assert ok(node, "/queue/info", topic=name)["ready"] == 0
    for other in cluster:
        assert line(other, name).items() >= {"fired": 1, "blocked": True}.items()
    ok(node, "/queue/ack", id=taken[0]["id"])
    assert times_of(ok(node, "/queue/consume", topic=name, max=10, wait_ms=15000)["messages"])
    wait_fired(node, name, 2)
    ok(node, "/schedule/set", name=name, topic=name, every_ms=100)
    wait_until(lambda: not line(node, name)["blocked"])
    ok(node, "/schedule/delete", name=name)


def test_a_full_topic_delays_only_its_own_schedules(cluster):
    full, free, node = unique("full"), unique("free"), cluster["n1"]
    ok(node, "/queue/configure", topic=full, messages_max=1)
    first, _ = (ok(node, "/schedule/set", name=one, topic=one, every_ms=100,
                   missed="all")["next_at"] for one in (full, free))
    wait_fired(node, free, 5)
    wait_until(lambda: total(cluster, "rukun_schedule_delivery_errors_total"), what="a rejection")
    assert (line(node, full)["fired"], line(node, full)["next_at"]) == (1, first + 100)
    ok(node, "/queue/configure", topic=full, messages_max=0)
    wait_fired(node, full, 5)
    for one in (full, free):
        ok(node, "/schedule/delete", name=one)
    assert_each_once(times_of(drain(node, full)), first, 100)


def test_a_message_that_does_not_fit_does_not_block_smaller_ones(cluster):
    topic, node = unique("narrow"), cluster["n1"]
    ok(node, "/queue/configure", topic=topic, bytes_max=100000)
    # An empty topic would accept a message of any size.
    ok(node, "/queue/publish", topic=topic, data=0, delay_ms=3600000)
    sizes = {f"{topic}-{size}": size for size in (200000, 150000, 1)}
    *large, small = sizes
    for name, size in sizes.items():
        first = ok(node, "/schedule/set", name=name, topic=topic, data="x" * size, every_ms=100,
                   missed="all")["next_at"]
    wait_fired(node, small, 3)
    assert [line(node, name)["fired"] for name in large] == [0, 0]
    assert "can never fit its topic" in node.post("/schedule/run", {"name": large[0]})["detail"]
    ok(node, "/schedule/delete", name=small)
    assert_each_once(times_of(drain(node, topic)), first, 100)
    ok(node, "/queue/configure", topic=topic, bytes_max=0)
    for name in large:
        wait_fired(node, name, 1)
        ok(node, "/schedule/delete", name=name)


@pytest.mark.parametrize("fields, field, text", [
    ({"cron": "0 24 * * *"}, "cron", 'invalid hour "24": use 0-23'),
    ({"cron": "0 0 31 4 *"}, "cron", "never fires"),
    ({"cron": "* 2 * 3 0L", "timezone": "Europe/Berlin"}, "cron", "never fires in this time zone"),
    ({**YEARLY, "timezone": "Mars/Olympus"}, "timezone", 'unknown time zone "Mars/Olympus"'),
    ({**YEARLY, "timezone": "Europe"}, "timezone", "unknown time zone"),
    ({**YEARLY, "timezone": "../zoneinfo/UTC"}, "timezone", "unknown time zone"),
    ({**YEARLY, "every_ms": 1000}, "every_ms", "cannot be combined"),
    ({**YEARLY, "headers": {"rukun-schedule": "x"}}, "headers", "the scheduler sets"),
    ({**YEARLY, "headers": {f"h{n}": "" for n in range(63)}}, "headers", "at most 62"),
    ({**YEARLY, "data": "x" * 270000}, "data", "limit 262144"),
])
def test_a_bad_definition_is_rejected_with_its_cause(cluster, fields, field, text):
    answer = cluster["n1"].post("/schedule/set", {"name": "bad", "topic": "bad", **fields})
    assert answer.status in (400, 413, 422) and answer["field"] == field, answer
    assert text in answer["detail"]
    assert ok(cluster["n1"], "/schedule/list", prefix="bad")["schedules"] == []


def test_older_zone_names_need_no_files_of_their_own(fresh, tmp_path):
    """As on Debian 13 without tzdata-legacy. Other nodes of the cluster may have the files."""
    zones = tmp_path / "zones"
    links = {"US/Eastern": "America/New_York", "Asia/Calcutta": "Asia/Kolkata"}
    for name in ("UTC", *links.values()):
        (zones / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"/usr/share/zoneinfo/{name}", zones / name)
    (zones / "tzdata.zi").write_text(
        pathlib.Path("/usr/share/zoneinfo/tzdata.zi").read_text() +
        "L US/Eastern Chained\nL Loop Loop\nL ../zones/UTC Outside\nL Short\n")
    cluster = fresh(size=1, start=False)
    node = cluster["n1"]
    node.prefix = ["env", f"TZDIR={zones}"]
    cluster.start()
    cluster.wait_ready()

    def set_in(zone):
        return node.post("/schedule/set", {"name": zone, "topic": "t", **YEARLY, "timezone": zone})

    for name, target in {**links, "Chained": "America/New_York"}.items():
        assert set_in(name)["next_at"] == set_in(target)["next_at"] != set_in("UTC")["next_at"]
    for name in ("US/East", "US/Pacific", "Loop", "Outside", "Short"):
        assert "unknown time zone" in set_in(name)["detail"]


def test_a_leader_without_the_zone_reports_it_and_catches_up(fresh, tmp_path):
    zones = tmp_path / "zones"
    shutil.copytree("/usr/share/zoneinfo/Arctic", zones / "Arctic")
    cluster = fresh(size=1, start=False)
    node = cluster["n1"]
    node.prefix = ["env", f"TZDIR={zones}"]
    cluster.start()
    cluster.wait_ready()
    definition = {"topic": "t", "cron": "* * * * * *", "timezone": "Arctic/Longyearbyen"}
    first = ok(node, "/schedule/set", name="s", missed="all", **definition)["next_at"]
    zones.rename(tmp_path / "away")
    node.restart()
    cluster.wait_ready()
    answer = node.post("/schedule/set", {"name": "other", **definition})
    assert answer.status == 501 and "install tzdata" in answer["detail"]
    ok(node, "/schedule/set", name="utc", topic="t", **YEARLY)
    wait_until(lambda: 'schedule "s" cannot fire: cannot load time zone' in
               node.log_text().replace("\\", ""), what="the error in the log")
    assert node.metric("rukun_schedule_zone_errors_total") > 0
    fired = line(node, "s")["fired"]
    (tmp_path / "away").rename(zones)
    wait_fired(node, "s", fired + 2)
    ok(node, "/schedule/pause", name="s")
    assert_each_once(times_of(drain(node, "t")), first, 1000)


@pytest.mark.embedded("backups contain no Redis data")
def test_a_restored_cluster_continues_where_the_backup_ends(fresh, tmp_path):
    old = fresh(size=1).wait_ready()
    firsts = {name: ok(old["n1"], "/schedule/set", name=name, topic=name, every_ms=100,
                       missed="all")["next_at"] for name in (f"s{n}" for n in range(20))}
    ok(old["n1"], "/schedule/set", name="paused", topic="t", **YEARLY)
    ok(old["n1"], "/schedule/pause", name="paused")
    wait_fired(old["n1"], "s0", 2)
    rukun("snapshot", "save", tmp_path / "backup", cluster=old)
    old.close()
    new = fresh(size=1, start=False)
    prepare(new, tmp_path / "backup")
    new.start()
    node = new.wait_ready()["n1"]
    assert line(node, "paused")["paused"]
    for name, first in firsts.items():
        wait_until(lambda: line(node, name).get("last_at", 0) > first + 1000, what="catch-up")
        ok(node, "/schedule/pause", name=name)
        assert_each_once(times_of(drain(node, name)), first, 100)


@pytest.mark.slow
def test_the_missed_policy_applies_after_an_outage(fresh):
    cluster = fresh(size=1).wait_ready()
    node = cluster["n1"]
    firsts = {missed: ok(node, "/schedule/set", name=missed, topic=missed, every_ms=8000,
                         missed=missed)["next_at"] for missed in ("once", "skip", "all")}
    node.kill()
    time.sleep(firsts["all"] / 1000 + 8 + 5.5 - time.time())
    cluster.start()
    cluster.wait_ready()
    offsets = {}
    for missed, first in firsts.items():
        wait_until(lambda: line(node, missed).get("last_at", 0) >= first + 16000, what="a firing")
        offsets[missed] = [at - first for at in times_of(drain(node, missed))]
    assert offsets == {"once": [8000, 16000], "skip": [16000], "all": [0, 8000, 16000]}
    assert node.metric("rukun_schedule_misses_total") == 2


def kill_scheduler(run):
    faults.kill(run, run.leader(0), 0.3, 2.5)


def pause_scheduler(run):
    faults.pause(run, run.leader(0))


def check_under_faults(cluster, *kinds):
    """Cron and interval schedules on shared topics, with all firings kept."""
    firsts = {}
    for number in range(40):
        timing = {"every_ms": 200 + number} if number % 4 else {"cron": "* * * * * *"}
        answer = ok(cluster["n1"], "/schedule/set", name=f"s{number}", topic=f"t{number % 7}",
                    missed="all", **timing)
        firsts[f"s{number}"] = answer["next_at"], timing.get("every_ms", 1000)
    faults.Run(cluster).repeat(25, *kinds)
    node, end = cluster.wait_ready()["n1"], time.time() * 1000
    wait_until(lambda: all(one["next_at"] > end for one in ok(node, "/schedule/list")["schedules"]),
               what="catch-up")
    for name in firsts:
        ok(node, "/schedule/delete", name=name)
    messages = [message for number in range(7) for message in drain(node, f"t{number}")]
    for name, (first, every_ms) in firsts.items():
        times = times_of(one for one in messages if one["headers"]["rukun-schedule"] == name)
        assert_each_once(times, first, every_ms)
        assert times[-1] + every_ms > end


@pytest.mark.slow
def test_each_time_fires_once_under_kills_and_pauses(fresh):
    check_under_faults(fresh().wait_ready(), kill_scheduler, pause_scheduler, faults.kill_leader,
                       faults.hand_over, faults.pause_majority, faults.kill_all)


@pytest.mark.slow
def test_each_time_fires_once_under_partitions():
    faults.need_network()
    with contextlib.ExitStack() as stack:
        flags = [] if ENGINE == "embedded" else ["--engine", "redis"]
        cluster = stack.enter_context(faults.NetCluster(flags=flags, start=False))
        if flags:
            # The nodes reach Redis at this machine's end of their network.
            address = f"{cluster.net}.254"
            options = {"aof": True, "bind": f"{address} 127.0.0.1", "protected_mode": "no"}
            redis = stack.enter_context(
                redis_server.Cluster(0, 15000, cluster_announce_ip=address, **options)
                if ENGINE == "redis-cluster" else redis_server.Redis(**options))
            cluster.flags += ["--redis-url", redis.url().replace("127.0.0.1", address)]
        cluster.start()
        check_under_faults(cluster.wait_ready(), faults.cut_hearing, faults.cut_speaking,
                           faults.cut_halves, faults.cut_leader, faults.cut_bridge)
