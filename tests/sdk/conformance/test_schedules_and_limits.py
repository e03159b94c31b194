"""Schedules and the rate limiter."""

import datetime
import time

from harness.conformance.sdk import LONG_MS, Sdk

HOUR_MS = 3_600_000


def test_a_schedule_fires_until_it_is_deleted(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("schedule")
    client.do("schedule.set", name=name, topic=name, data={"kind": "tick"}, every_ms=100)
    job = client.take(name)
    assert (job.data, job.headers["rukun-schedule"]) == ({"kind": "tick"}, name)
    assert [client.do("schedule.delete", name=name)["deleted"] for _ in range(2)] == [True, False]
    assert client.fails("schedule.run", name=name) == "not_found"


def test_a_cron_schedule_is_due_in_the_future(sdk: Sdk) -> None:
    name = sdk.name("schedule")
    schedule = sdk.connect().do("schedule.set", name=name, topic=name, data=1, cron="30 9 1 1 *")
    assert schedule["next_at_ms"] / 1000 > time.time()


def test_a_cron_schedule_can_be_run_paused_and_resumed(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("schedule")
    next_at = client.do("schedule.set", name=name, topic=name, data=1, cron="30 9 1 1 *",
                        timezone="Asia/Tokyo")["next_at_ms"] / 1000
    moment = datetime.datetime.fromtimestamp(next_at, datetime.timezone.utc)
    assert f"{moment:%m-%d %H:%M:%S}" == "01-01 00:30:00"
    client.do("schedule.run", name=name)
    assert client.take(name).data == 1
    for op, is_paused in (("schedule.pause", True), ("schedule.resume", False)):
        client.do(op, name=name)
        (line,) = client.do("schedule.list", prefix=name)["schedules"]
        assert (line["name"], line["paused"]) == (name, is_paused)
    assert client.fails("schedule.set", name=name, topic=name, data=1, cron="61 * * * *") in (
        "invalid", "out_of_bounds")


def test_a_listing_has_all_pages(sdk: Sdk) -> None:
    def create() -> list[str]:
        names = [sdk.name(f"{number:03}") for number in range(105)]
        for name in names:
            sdk.admin("schedule.set", name=name, topic="never", every_ms=HOUR_MS)
        return names
    names = sdk.together(create)
    lines = sdk.connect().do("schedule.list", prefix=names[0][:-3])["schedules"]
    assert [line["name"] for line in lines] == names


def test_a_limiter_denies_what_exceeds_its_burst(sdk: Sdk) -> None:
    client = sdk.connect()
    limiter = {"name": sdk.name("limiter"), "rate": 1, "per_ms": HOUR_MS, "burst": 3}
    allowed, denied = (client.do("limit.take", **limiter, cost=2) for _ in range(2))
    assert (allowed["allowed"], allowed["remaining"], allowed["retry_after_ms"]) == (True, 1, 0)
    assert (denied["allowed"], denied["remaining"]) == (False, 1)
    assert HOUR_MS / 2 < denied["retry_after_ms"] <= HOUR_MS
    assert not client.do("limit.wait", **limiter, cost=2, wait_ms=LONG_MS)["allowed"]
    assert client.do("limit.take", **limiter)["allowed"]


def test_a_waiting_take_gets_the_next_token(sdk: Sdk) -> None:
    client, limiter = sdk.connect(), {"name": sdk.name("limiter"), "rate": 1, "per_ms": 200}
    start = time.monotonic()
    assert client.do("limit.take", **limiter)["allowed"]
    assert client.do("limit.wait", **limiter)["allowed"]
    assert client.do("limit.wait", **limiter, wait_ms=LONG_MS)["allowed"]
    assert time.monotonic() - start > 0.39
