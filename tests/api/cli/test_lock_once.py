"""`rukun lock once`: one good run in each period of the clock."""

import datetime
import os
import signal
import time

import pytest
from api.cli.shell import finish


def until_next(period, offset=0.0):
    """Sleeps until so long after the next beginning of a period; that beginning."""
    begin = (time.time() + 0.2) // period * period + period
    time.sleep(max(0.0, begin + offset - time.time()))
    return begin


@pytest.mark.slow
def test_each_period_has_one_run_however_late_its_starts_are(shell):
    """Two machines; what is late in one period and early in the next is the hard case."""
    name, period, runs = shell.name(), 4, []
    for late in (1.2, 0.0, 0.8, 0.0):
        begin = until_next(period, late)
        started = [
            shell.start(
                "rukun", "lock", "once", name, "--every", f"{period}s", "--", "echo", int(begin)
            )
            for _ in range(2)
        ]
        runs.append("".join(finish(process)[1] for process in started))
        assert runs[-1] == f"{int(begin)}\n"


@pytest.mark.slow
def test_a_start_just_before_a_period_is_its_run(shell):
    name, period = shell.name(), 10
    words = ["rukun", "lock", "once", name, "--every", f"{period}s", "--", "echo"]
    until_next(period, 1)
    assert shell.say(*words, "first") == "first"
    assert shell.say(*words, "first again") == ""
    until_next(period, -0.2)
    assert shell.say(*words, "early") == "early"
    until_next(period, -period + 0.5)
    assert shell.say(*words, "in time") == ""


@pytest.mark.usefixtures("steady_hour")
def test_a_run_that_failed_is_tried_elsewhere(shell):
    name = shell.name()
    words = ["rukun", "lock", "once", name, "--every", "1d", "--"]
    first = shell.start(*words, "sh", "-c", "echo first; sleep 1; exit 3")
    assert first.stdout.readline() == "first\n"
    second = shell.start(*words, "sh", "-c", "echo second; exit 4")  # stands by meanwhile
    assert finish(first)[0] == 3
    assert finish(second) == (4, "second\n", "")
    assert shell.say(*words, "echo", "third") == "third"
    assert shell.say(*words, "echo", "fourth") == ""


@pytest.mark.slow
def test_a_run_whose_machine_died_is_tried_elsewhere(shell):
    seconds = shell.sleeper()
    words = ["rukun", "lock", "once", shell.name(), "--every", "1d", "--wait", "50s", "--"]
    first = shell.start(*words, "sleep", seconds)
    shell.await_sleeping(seconds, 1)
    os.killpg(first.pid, signal.SIGKILL)
    assert shell.say(*words, "echo", "second") == "second"


@pytest.mark.usefixtures("steady_hour")
def test_cron_has_nothing_to_mail(shell):
    name, seconds = shell.name(), shell.sleeper()
    words = ["rukun", "lock", "once", name, "--every", "1h", "--wait", "0.3s", "--"]
    running = shell.start(*words, "sleep", seconds)
    shell.await_sleeping(seconds, 1)
    for _ in range(2):
        done = shell.run(*words, "echo", "ran")
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
        running.terminate()
        finish(running)
        shell.run(*words, "true")


def test_a_day_begins_at_midnight(shell):
    """In a zone where that is within the day of UTC."""
    name = shell.name()
    shell.environment["TZ"] = "Asia/Kolkata"
    shell.say("rukun", "lock", "once", name, "--every", "1d", "--", "true")
    zone = datetime.timezone(datetime.timedelta(hours=5, minutes=30))
    midnight = datetime.datetime.now(zone).replace(hour=0, minute=0, second=0, microsecond=0)
    mark = midnight.astimezone(datetime.timezone.utc).strftime("@%Y-%m-%dT%H:%M:%S.000Z")
    locks = shell.call("lock.list", prefix=f"{name}@")["locks"]
    assert [lock["resource"] for lock in locks] == [name + mark]


def zone(hour, is_summer, change_minutes):
    """A TZ value in which standard time is now within that hour. Its clocks change so many
    minutes from now, away from summer time or to it."""
    now = datetime.datetime.now(datetime.timezone.utc)
    east = hour - now.hour
    change = now + datetime.timedelta(hours=east + is_summer, minutes=change_minutes)
    day = change.timetuple().tm_yday - 1
    rules = [f"{day}/{change:%H:%M:%S}", str((day + (265 if is_summer else 100)) % 365)]
    return f"WIN{-east}SUM," + ",".join(rules[::-1] if is_summer else rules)


def runs(shell, name, every, time_zone):
    shell.environment["TZ"] = time_zone
    return shell.say("rukun", "lock", "once", name, "--every", every, "--", "echo", "ran") == "ran"


def marks(shell, name):
    return {lock["resource"] for lock in shell.call("lock.list", prefix=f"{name}@")["locks"]}


def close(shell, resource):
    shell.call("lock.acquire", resource=resource, owner="test", min_hold_ms=600000)
    shell.call("lock.release", resource=resource, owner="test")


def later(shell, name):
    """A name with the same marks, whose own lock is open as it is 30 s after a run."""
    copy = shell.name()
    for separator in "@#":
        for lock in shell.call("lock.list", prefix=name + separator)["locks"]:
            close(shell, lock["resource"].replace(name, copy))
    return copy


@pytest.fixture
def steady_hour():
    """The test does not cross a full hour."""
    if time.time() % 3600 > 3570:
        until_next(3600, 0.1)


def midnight_mark(name, offset_hours):
    """The only mark that a CLI without support for daylight saving reads and leaves."""
    local = time.time() + offset_hours * 3600
    begin = time.gmtime(local // 86400 * 86400 - offset_hours * 3600)
    return name + time.strftime("@%Y-%m-%dT%H:%M:%S.000Z", begin)


@pytest.mark.usefixtures("steady_hour")
@pytest.mark.parametrize("is_summer", [False, True])
@pytest.mark.parametrize("every", ["1d", "6h", "2h"])
def test_a_period_with_a_clock_change_runs_once(shell, every, is_summer):
    """The same instant, seen from before and after the change: 14:xx and 15:xx."""
    name = shell.name()
    assert runs(shell, name, every, zone(14, is_summer, 5))
    assert not runs(shell, later(shell, name), every, zone(14, is_summer, -5))


@pytest.mark.usefixtures("steady_hour")
@pytest.mark.parametrize("is_summer", [False, True])
def test_a_clock_change_closes_no_other_period(shell, is_summer):
    name, hour = shell.name(), time.time() // 3600 * 3600
    assert runs(shell, name, "1h", zone(14, is_summer, 5))
    mark = name + time.strftime("@%Y-%m-%dT%H:00:00.000Z", time.gmtime(hour))
    assert marks(shell, name) == {mark}
    name = shell.name()
    assert runs(shell, name, "1d", zone(14, is_summer, 5))
    east = 14 - time.gmtime().tm_hour
    assert marks(shell, name) == {midnight_mark(name, east), midnight_mark(name, east + 1)}


@pytest.mark.usefixtures("steady_hour")
def test_a_run_of_an_older_cli_before_the_change_counts(shell):
    name, east = shell.name(), 14 - time.gmtime().tm_hour
    close(shell, midnight_mark(name, east))
    assert not runs(shell, name, "1d", zone(14, False, -5))
    assert midnight_mark(name, east + 1) in marks(shell, name)


@pytest.mark.usefixtures("steady_hour")
def test_time_zones_share_a_calendar_day(shell):
    name, hour = shell.name(), time.gmtime().tm_hour
    assert runs(shell, name, "1d", f"ONE{hour - 10}")
    assert not runs(shell, later(shell, name), "1d", f"TWO{hour - 16}")
    tomorrow_or_yesterday = hour - 24 if hour >= 12 else hour + 1
    assert runs(shell, later(shell, name), "1d", f"FAR{tomorrow_or_yesterday}")


@pytest.mark.usefixtures("steady_hour")
def test_the_marks_of_a_long_day_last_25_hours(shell, cluster):
    name = shell.name()
    assert runs(shell, name, "1d", zone(14, True, 5))
    left_ms = (10 * 3600 - time.time() % 3600) * 1000  # until midnight in standard time
    closed_ms = [
        cluster["n1"].post("/lock/acquire", {"resource": mark, "owner": "test"})["retry_after_ms"]
        for mark in marks(shell, name)
    ]
    assert len(closed_ms) == 2 and min(closed_ms) > left_ms


@pytest.mark.usefixtures("steady_hour")
@pytest.mark.parametrize("every", ["7d", "365d"])
def test_a_long_period_stays_done_after_the_marks_of_its_run_expire(shell, every):
    """All that is left is the mark of a start six days ago."""
    name, copy, today = shell.name(), shell.name(), int(time.time() // 86400)
    assert runs(shell, name, every, "UTC")
    locks = shell.call("lock.list", prefix=f"{name}#")["locks"]
    [mark] = [lock["resource"].replace(name, copy) for lock in locks if "+" in lock["resource"]]
    close(shell, mark.replace(f"+{today}", f"+{today - 6}"))
    assert not runs(shell, copy, every, "UTC")
    assert mark in [lock["resource"] for lock in shell.call("lock.list", prefix=copy)["locks"]]
