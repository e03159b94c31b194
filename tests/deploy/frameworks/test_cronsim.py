"""The firing times of core/cron agree with those of cronsim, an independent implementation.

Fixed times always agree, but cronsim 2.9 treats no expression with seconds as one. Where other
expressions differ, a scan of the local clock confirms Rukun's times: cronsim loses a time after a
change by 30 minutes (Lord Howe) or at 2:45 (Chatham), or returns a midnight that the clock skips
(Santiago).
"""

import collections
import datetime as dt
import importlib
import itertools
import pathlib
import random
import shutil
import subprocess
import sys
import zoneinfo

import pytest
from places import BUILD

VERSION = "2.9"
ZONEINFO = pathlib.Path("/usr/share/zoneinfo")
# Each zone with years in which its offset changes. Those after 2037 come from the TZ string.
ZONES = {
    "UTC": [2027],
    "Europe/Berlin": [2027, 2041],
    "Europe/Dublin": [2027, 2041],  # negative daylight saving time
    "America/New_York": [2027, 2041],
    "America/Sao_Paulo": [2017, 2018],  # at midnight, and back into the previous day
    "America/Havana": [2027, 2041],  # midnight is skipped and repeated
    "America/Santiago": [2027, 2041],  # at 24:00
    "America/Nuuk": [2027, 2041],  # at -1:00
    "Australia/Lord_Howe": [2027, 2041],  # by 30 minutes
    "Pacific/Chatham": [2027, 2041],  # at 2:45
    "Pacific/Apia": [2011],  # a whole day is skipped
    "Africa/Casablanca": [2027, 2041],
    "Antarctica/Troll": [2027, 2041],  # by two hours
}
# cronsim has two errors with wildcard expressions; see the docstring above.
# test_firing_times_agree proves each one that it excuses, and excuses none in other zones.
SKIPPED_MIDNIGHT, LOST_TIME = "returns a midnight that does not exist", "loses a time"
ERRORS = {
    "America/Sao_Paulo": {SKIPPED_MIDNIGHT, LOST_TIME},
    "America/Havana": {SKIPPED_MIDNIGHT, LOST_TIME},
    "America/Santiago": {SKIPPED_MIDNIGHT, LOST_TIME},
    "Pacific/Apia": {SKIPPED_MIDNIGHT},
    "Australia/Lord_Howe": {LOST_TIME},
    "Pacific/Chatham": {LOST_TIME},
}
EXPRESSIONS = 800  # per zone
FIRINGS = 6
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split()


@pytest.fixture(scope="module")
def cronsim(tmp_path_factory):
    target = tmp_path_factory.mktemp("cronsim")
    subprocess.run([sys.executable, "-m", "pip", "-q", "install", "--target", target,
                    f"cronsim=={VERSION}"], check=True)
    subprocess.run(["ninja", "-C", BUILD, "cron_times"], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(target)
        return importlib.import_module("cronsim")


def our_times(zone_file, cases):
    """For each (start, expression), the firing times, or None if it is rejected."""
    lines = "".join(f"{start} {FIRINGS} {expression}\n" for start, expression in cases)
    done = subprocess.run([BUILD / "tests/unit/cron/cron_times", zone_file], input=lines,
                          text=True, capture_output=True, check=True)
    return [None if line.startswith("error") else [int(word) for word in line.split()]
            for line in done.stdout.splitlines()]


def their_dates(cronsim, zone, start, expression):
    try:
        dates = cronsim.CronSim(expression, dt.datetime.fromtimestamp(start, zone))
    except cronsim.CronSimError:
        return []
    # Started in the second pass of a repeated hour, cronsim returns fixed times of the first pass.
    # Those are in the past, so they have fired already.
    past_is_possible = dt.datetime.fromtimestamp(start, zone).fold == 1
    later = itertools.dropwhile(lambda date: past_is_possible and date.timestamp() <= start, dates)
    return list(itertools.islice(later, FIRINGS))


def their_times(cronsim, zone, start, expression):
    return [int(date.timestamp()) for date in their_dates(cronsim, zone, start, expression)] or None


def changes(zone, year):
    """The offset changes of a year, to the hour."""
    first = int(dt.datetime(year, 1, 1, tzinfo=dt.timezone.utc).timestamp())
    hours = range(first, first + 366 * 86400, 3600)
    offsets = [dt.datetime.fromtimestamp(hour, zone).utcoffset() for hour in hours]
    return [hour for hour, a, b in zip(hours, offsets, offsets[1:]) if a != b] or [first]


def field(rng, low, high, star, near=None, names=(), extras=()):
    def value():
        if near is not None and rng.random() < 0.7:
            return low + (near - low + rng.randint(-1, 2)) % (high - low + 1)
        return rng.randint(low, high)

    def spell(number):
        has_name = number - low < len(names) and rng.random() < 0.3
        return names[number - low] if has_name else str(number)

    def term():
        first, last = map(spell, sorted((value(), value())))
        step = rng.randint(1, high // 2)
        return rng.choice([first, last, first, last, f"{first}-{last}", f"{first}-{last}/{step}",
                           f"{first}/{step}", f"*/{step}", *extras])

    if rng.random() < star:
        return "*"
    return ",".join(term() for _ in range(rng.choice((1, 1, 1, 2, 3))))


def generate(rng, zone, change):
    """A start shortly before or after the change, and an expression that tends to match there."""
    local = dt.datetime.fromtimestamp(change, zone)
    weekday = rng.randint(0, 7)
    fields = [field(rng, 0, 59, 0.1), field(rng, 0, 23, 0.2, local.hour),
              field(rng, 1, 31, 0.7, local.day, extras=["L", "LW"]),
              field(rng, 1, 12, 0.8, local.month, MONTHS),
              field(rng, 0, 7, 0.7, None, WEEKDAYS,
                    [f"{weekday}L", f"{weekday}#{rng.randint(1, 5)}"])]
    if rng.random() < 0.15:
        seconds = field(rng, 0, 59, 0.1)
        # With seconds, cronsim never treats a time as fixed, so only wildcards are comparable.
        if "*" in (fields[0][0], fields[1][0]):
            fields.insert(0, seconds)
    if rng.random() < 0.02:
        fields[rng.randrange(len(fields))] = rng.choice(["60", "5-2", "*/0", "1,", "x", "1#6"])
    start = change + rng.choice((rng.randint(-7200, 9000), rng.randint(-200000, 0)))
    return start, " ".join(fields)


def scanned_times(cronsim, zone, start, expression, until):
    """Reads the local clock minute by minute, and asks cronsim only about plain dates."""
    sets = cronsim.CronSim(expression, dt.datetime(2000, 1, 1))
    found = []
    for minute in range(start - start % 60, until + 1, 60):
        local = dt.datetime.fromtimestamp(minute, zone)
        if (local.minute in sets.minutes and local.hour in sets.hours and
                local.month in sets.months and sets.match_day(local.date())):
            found += [minute + second for second in sorted(sets.seconds) if minute + second > start]
    return found[:FIRINGS]


def prove_error(cronsim, zone, start, expression, ours):
    """Returns the error of cronsim at the first difference, or fails if it cannot show one."""
    case = (start, expression, ours)
    fields = expression.split()
    assert "*" in (fields[-5][0], fields[-4][0]), case
    # cron(8): jobs with wildcards follow the new time immediately after a clock change.
    assert ours == scanned_times(cronsim, zone, start, expression, ours[-1]), case
    pairs = zip(ours, their_dates(cronsim, zone, start, expression))
    time, date = next(pair for pair in pairs if pair[0] != pair[1].timestamp())
    # cronsim contradicts itself: asked one second before the disputed time, it agrees with us.
    disputed = min(time, int(date.timestamp()))
    assert their_times(cronsim, zone, disputed - 1, expression)[0] == time, case
    if disputed == time:
        return LOST_TIME
    shown = dt.datetime.fromtimestamp(disputed, zone)
    assert date.hour == 0 and shown.replace(tzinfo=None) != date.replace(tzinfo=None), case
    return SKIPPED_MIDNIGHT


@pytest.mark.parametrize("name", ZONES)
def test_firing_times_agree(cronsim, name, tmp_path):
    rng, zone = random.Random(name), zoneinfo.ZoneInfo(name)
    moments = [change for year in ZONES[name] for change in changes(zone, year)]
    cases = [generate(rng, zone, rng.choice(moments)) for _ in range(EXPRESSIONS)]
    ours = our_times(ZONEINFO / name, cases)
    assert len(ours) == EXPRESSIONS and sum(map(bool, ours)) > 0.9 * EXPRESSIONS
    differing = [(case, times) for case, times in zip(cases, ours)
                 if (times or None) != their_times(cronsim, zone, *case)]
    errors = collections.Counter(prove_error(cronsim, zone, *case, times)
                                 for case, times in differing)
    print(f"{name}: {len(differing)} of {EXPRESSIONS} differ {dict(errors)}")
    assert set(errors) <= ERRORS.get(name, set()), differing

    zic = shutil.which("zic", path="/usr/sbin:/usr/bin")
    subprocess.run([zic, "-b", "slim", "-d", tmp_path, ZONEINFO / "tzdata.zi"], check=True)
    assert our_times(tmp_path / name, cases) == ours


@pytest.mark.parametrize("name, start, expression, ours, theirs", [
    ("Australia/Lord_Howe", "2027-04-04 00:00", "0 */3 * * *", "04-04 03:00", "04-04 06:00"),
    ("America/Santiago", "2027-09-04 12:00", "0 */4 * * SUN", "09-05 04:00", "09-05 01:00"),
])
def test_the_documented_errors_of_cronsim(cronsim, name, start, expression, ours, theirs):
    zone = zoneinfo.ZoneInfo(name)
    case = (int(dt.datetime.fromisoformat(start).replace(tzinfo=zone).timestamp()), expression)
    results = our_times(ZONEINFO / name, [case])[0], their_times(cronsim, zone, *case)
    assert [f"{dt.datetime.fromtimestamp(times[0], zone):%m-%d %H:%M}"
            for times in results] == [ours, theirs]
    assert prove_error(cronsim, zone, *case, results[0]) in ERRORS[name]


def test_every_installed_zone_has_the_offsets_that_python_reads(cronsim):
    cases = [(start, "0 12 1 */2 *") for start in (1_800_000_000, 2_300_000_000)]
    for name in sorted(zoneinfo.available_timezones()):
        expected = [their_times(cronsim, zoneinfo.ZoneInfo(name), *case) for case in cases]
        assert our_times(ZONEINFO / name, cases) == expected, name
