"""Cron, deliver_at and timestamps follow a corrected clock. Durations do not move with it."""

import time

import pytest

from harness.backlog_load import leader, segments
from harness.clocks import Clock
from harness.rukun_cluster import Cluster, wait_until
from api.backup.test_backup import ok, prepare, rukun
from api.queues.test_schedules import drain, line, times_of, wait_fired

HOUR = 3600
HOUR_MS = HOUR * 1000
embedded = pytest.mark.embedded("queue timers use the clock of Redis")


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path)


def start(clock, size=1, flags=()):
    cluster = Cluster(size, flags, start=False)
    clock.attach(*cluster)
    cluster.start()
    return cluster


def wait_followed(cluster, clock):
    def is_right(node):
        health = node.get("/health").data
        return (health["status"] == "ok" and abs(health["clock_at"] - clock.now_ms()) < 60_000
                and abs(health["calendar_ms"]) < 1500)

    wait_until(lambda: all(map(is_right, cluster)), what="the calendar follows the clock")


def step(cluster, clock, ahead):
    clock.set(ahead)
    wait_followed(cluster, clock)


def reboot(cluster, clock, ahead):
    for node in cluster:
        node.stop()
    clock.set(ahead)
    cluster.start()
    wait_followed(cluster.wait_ready(), clock)


def daily(at_ms):
    return time.strftime("%S %M %H * * *", time.gmtime(at_ms / 1000))


def due_times(node, topic):
    messages = ok(node, "/queue/peek", topic=topic, limit=1000)["messages"]
    return {message["message"]: message.get("due_at") for message in messages}


def ready_count(node, topic):
    return ok(node, "/queue/stats", topic=topic)["ready"]


@pytest.mark.full
@pytest.mark.parametrize("size, change", [
    pytest.param(1, reboot, marks=pytest.mark.full), (3, step)])
def test_cron_follows_the_corrected_clock(clock, size, change):
    with start(clock, size) as cluster:
        node = cluster.wait_ready()["n1"]
        change(cluster, clock, 2 * HOUR)
        in_one_hour = (int(time.time()) + HOUR) * 1000
        ok(node, "/schedule/set", name="early", topic="t", data=1, cron=daily(in_one_hour))
        assert line(node, "early")["next_at"] == in_one_hour + 24 * HOUR_MS
        change(cluster, clock, 0)
        wait_until(lambda: line(node, "early").get("next_at") == in_one_hour)

        later = clock.now_ms() // 1000 * 1000 + 2 * HOUR_MS + 2000
        ok(node, "/schedule/set", name="later", topic="t", data=2, cron=daily(later))
        ok(node, "/schedule/set", name="second", topic="u", data=3, cron="* * * * * *")
        wait_fired(node, "second", 3)
        assert abs(times_of(drain(node, "u"))[-1] - clock.now_ms()) < HOUR_MS // 2
        assert drain(node, "t") == [] and line(node, "later")["next_at"] == later

        change(cluster, clock, HOUR + 60)
        wait_fired(node, "early", 1)
        assert times_of(drain(node, "t")) == [in_one_hour]


@pytest.mark.full
def test_schedules_go_on_after_a_step_back_and_repeat_no_time(clock):
    def wait_for_more():
        for name in ("cron", "interval"):
            wait_fired(node, name, line(node, name)["fired"] + 2)

    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        ok(node, "/schedule/set", name="cron", topic="cron", data=1, cron="* * * * * *")
        ok(node, "/schedule/set", name="interval", topic="interval", data=1, every_ms=300)
        # The last step is back into times that have fired.
        for change, ahead in (reboot, 365 * 24 * HOUR), (reboot, 0), (step, -2):
            wait_for_more()
            change(cluster, clock, ahead)
        wait_for_more()
        for name in ("cron", "interval"):
            ok(node, "/schedule/pause", name=name)
            times = times_of(drain(node, name))
            assert len(times) >= max(8, line(node, name)["fired"]), "a topic dropped firings"
            assert abs(times[-1] - clock.now_ms()) < HOUR_MS
            assert name == "interval" or len(set(times)) == len(times)


@pytest.mark.full
def test_a_firing_that_waits_for_a_full_topic_outlasts_a_step_back(clock):
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        ok(node, "/queue/configure", topic="t", messages_max=1)
        ok(node, "/schedule/set", name="cron", topic="t", data=1, cron="* * * * * *", missed="all")
        wait_until(lambda: node.metric("rukun_schedule_delivery_errors_total") > 0)
        step(cluster, clock, -HOUR)
        ok(node, "/queue/configure", topic="t", messages_max=0)

        def times():
            messages = ok(node, "/queue/peek", topic="t", limit=100)["messages"]
            found = [int(one["headers"]["rukun-scheduled-at"]) for one in messages]
            return found if found[-1] < found[0] else None

        first, *later = wait_until(times, what="a firing at the new time")
        waited = [time for time in later if time > first]
        assert waited and waited == list(range(first + 1000, waited[-1] + 1, 1000))


@pytest.mark.full
def test_a_firing_survives_a_step_back_during_a_long_pause(clock):
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        due = time.time() + 3
        ok(node, "/schedule/set", name="daily", topic="t", data=1, missed="all",
           cron=time.strftime("%S %M %H * * *", time.gmtime(due)))
        node.pause()
        time.sleep(8)  # longer than a step back waits for firings
        clock.set(-HOUR)
        node.resume()
        wait_followed(cluster, clock)
        assert len(drain(node, "t")) == 1


@pytest.mark.full
@pytest.mark.parametrize("correct", [pytest.param(step, marks=pytest.mark.full), reboot])
def test_a_start_with_a_slow_clock_misses_nothing_and_expires_nothing(clock, correct):
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        ok(node, "/queue/publish", topic="kept", data=1, ttl_ms=24 * HOUR_MS)
        ok(node, "/schedule/set", name="daily", topic="t", data=1, missed="all",
           cron=daily(clock.now_ms() + HOUR_MS))
        planned = line(node, "daily")["next_at"]
        reboot(cluster, clock, -90 * 24 * HOUR)
        wait_until(lambda: line(node, "daily").get("next_at", planned) < planned)
        correct(cluster, clock, 0)
        wait_until(lambda: line(node, "daily").get("next_at") == planned)
        ok(node, "/schedule/set", name="probe", topic="u", data=1, every_ms=100)
        wait_fired(node, "probe", 2)
        assert drain(node, "t") == [] and len(drain(node, "kept")) == 1


def test_a_schedule_changes_between_cron_and_an_interval_after_a_correction(clock):
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        step(cluster, clock, -2 * HOUR)
        for timing in {"every_ms": 100}, {"cron": "* * * * * *"}, {"every_ms": 100}:
            ok(node, "/schedule/set", name="s", topic="t", data=str(timing), **timing)
            wait_until(lambda: str(timing) in [one["message"] for one in drain(node, "t")])


@pytest.mark.full
@embedded
def test_deliver_at_moves_with_the_calendar_and_a_delay_does_not(clock, tmp_path):
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        ok(node, "/queue/subscribe", topic="events", to="copies")
        at = clock.now_ms() + 3 * HOUR_MS
        for topic in ("direct", "events"):
            ok(node, "/queue/publish", topic=topic, data="before", deliver_at=at)
        reboot(cluster, clock, 2 * HOUR)
        for topic in ("direct", "events"):
            ok(node, "/queue/publish", topic=topic, data="during", deliver_at=at)
            ok(node, "/queue/publish", topic=topic, data="delay", delay_ms=HOUR_MS // 2)
        wait_until(lambda: len(due_times(node, "copies")) == 3)
        reboot(cluster, clock, 0)
        for topic in ("direct", "events"):
            ok(node, "/queue/publish", topic=topic, data="after", deliver_at=at)
            ok(node, "/queue/publish", topic=topic, data="soon", deliver_at=clock.now_ms() + 300)
        for topic in ("direct", "copies"):
            assert [one["message"] for one in wait_until(lambda: drain(node, topic))] == ["soon"]
            due = due_times(node, topic)
            assert abs(due.pop("delay") - clock.now_ms() - HOUR_MS // 2) < HOUR_MS // 4
            assert due == {"before": at, "during": at, "after": at}
        rukun("snapshot", "save", tmp_path / "backup", cluster=cluster)

    with Cluster(1, start=False) as cluster:
        prepare(cluster, tmp_path / "backup")
        clock.attach(*cluster)
        cluster.start()
        node = cluster.wait_ready()["n1"]
        step(cluster, clock, 2 * HOUR)
        ok(node, "/queue/publish", topic="direct", data="soon", delay_ms=300)
        assert [one["message"] for one in wait_until(lambda: drain(node, "direct"))] == ["soon"]
        step(cluster, clock, 3 * HOUR)
        for topic in ("direct", "copies"):
            wait_until(lambda: ready_count(node, topic) == 3)
            assert due_times(node, topic)["delay"] > clock.now_ms()


@embedded
@pytest.mark.full
def test_messages_on_disk_follow_the_calendar(clock):
    with start(clock, flags=["--memory-bytes", "64MiB"]) as cluster:
        node, at = leader(cluster), clock.now_ms() + 3 * HOUR_MS
        with node.connect() as rpc:
            for _ in range(40):
                rpc.call("queue.publish", topic="t",
                         messages=[{"data": bytes(10_000), "deliver_at": at}] * 50)
        wait_until(lambda: segments(node))
        for ahead in 2 * HOUR, 0, 2 * HOUR:
            reboot(cluster, clock, ahead)
        assert ready_count(node, "t") == 0
        step(cluster, clock, 3 * HOUR)
        wait_until(lambda: ready_count(node, "t") == 2000)
        assert ok(node, "/queue/top")["topics"][0]["oldest_ms"] < HOUR_MS // 2


def test_timestamps_show_what_the_calendar_showed(clock):
    def granted_at(name):
        return ok(node, "/lock/info", resource=name)["holders"][0]["granted_at"]

    with start(clock) as cluster:
        node, expected = cluster.wait_ready()["n1"], {}
        for name, ahead in ("a", 0), ("b", 2 * HOUR), ("c", -HOUR):
            step(cluster, clock, ahead)
            ok(node, "/lock/acquire", resource=name, owner="o", lease_ms=HOUR_MS)
            ok(node, "/queue/subscribe", topic=name, to="copies")
            expected[name] = clock.now_ms()
        for name, at in expected.items():
            [subscription] = ok(node, "/queue/subscriptions", topic=name)["subscriptions"]
            assert abs(subscription["created_at"] - at) < 600_000
            assert abs(granted_at(name) - at) < 600_000


def test_doctor_reports_a_wrong_clock(clock):
    with start(clock) as cluster:
        step(cluster.wait_ready(), clock, 2 * HOUR)
        assert "the nodes' clocks are 2.0 h ahead of" in rukun("doctor", cluster=cluster)
        step(cluster, clock, 0)
        assert "clock" not in rukun("doctor", cluster=cluster)
