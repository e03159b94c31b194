"""Every way in which a call may differ from Redis, by section and row of adapter-differences.md."""

import re
from typing import Any

from sdk.adapters.differential import (
    DAY, INVALID_KEY, REDIS_ERROR, RUKUN_ERROR, TOO_LARGE, UNSERIALIZABLE, About, Call, Outcome,
    Raised, Rule, Stored)

DEFAULT_TIMEOUT = 3600
TTL_MAX = 365 * DAY


def is_counter(value: Any) -> bool:
    return type(value) is int and -(1 << 63) <= value < 1 << 63


def errors(call: Call, outcome: Outcome) -> None:
    if outcome.result == REDIS_ERROR:
        outcome.result = RUKUN_ERROR


def long_timeouts(call: Call, outcome: Outcome) -> None:
    for stored in filter(None, outcome.after):
        if stored.ttl is not None and stored.ttl.seconds > TTL_MAX:
            stored.ttl = About(TTL_MAX)


def large_values(call: Call, outcome: Outcome) -> None:
    dropped = [at for at, stored in enumerate(outcome.after)
               if stored is not None and stored.value == TOO_LARGE]
    for at in dropped:
        outcome.after[at] = None
    keys = [call.keys[at][0] for at in dropped]
    if dropped and call.method in ("set", "add"):
        outcome.result = False
    elif dropped and call.method == "set_many":
        is_django = "version" in call.named
        outcome.result = keys if is_django else [key for key in outcome.result if key not in keys]


def invalid_unicode(call: Call, outcome: Outcome) -> None:
    if call.arguments == (INVALID_KEY,):
        outcome.result = False


def touch_without_timeout(call: Call, outcome: Outcome) -> None:
    if call.method == "touch" and call.named.get("timeout", 0) is None:
        outcome.result = outcome.before[0] is not None


def results_of_django_redis(call: Call, outcome: Outcome) -> None:
    """Django's own backend has no use for these results."""
    existing = sum(stored is not None for stored in outcome.before)
    timeout = call.named.get("timeout")
    if call.method == "set" and outcome.result is None:
        outcome.result = timeout is None or timeout > 0 or existing > 0
    elif call.method == "clear":
        outcome.result = None


def results_of_batches(call: Call, outcome: Outcome) -> None:
    if call.method in ("set_many", "delete_many"):
        outcome.result = [] if call.method == "set_many" else None


def incr_needs_an_integer(call: Call, outcome: Outcome) -> None:
    if call.method not in ("incr", "decr") or not all(outcome.before):
        return
    if all(stored is not None and is_counter(stored.value)
           for stored in outcome.before + outcome.after):
        outcome.result = outcome.after[0].value  # django-redis rounds a result above 2^53.
    else:
        outcome.result, outcome.after = RUKUN_ERROR, outcome.before


def incr_version(call: Call, outcome: Outcome) -> None:
    if call.method == "incr_version" and (stored := outcome.before[0]) is not None:
        outcome.result, outcome.after = 2, [None, Stored(stored.value, About(DEFAULT_TIMEOUT))]


def xx(call: Call, outcome: Outcome) -> None:
    if call.named.get("xx"):
        outcome.result, outcome.after = Raised("TypeError"), outcome.before


def characters_in_patterns(call: Call, outcome: Outcome) -> None:
    if call.arguments == ("user:?",):
        at = [key for key, _ in call.keys].index("user:é")
        if outcome.before[at] is not None and call.method == "delete_pattern":
            outcome.result, outcome.after[at] = outcome.result + 1, None
        elif outcome.before[at] is not None:
            outcome.result = sorted([*outcome.result, "user:é"])


def integers_with_hashed_keys(call: Call, outcome: Outcome) -> None:
    for at, ((key, _), stored) in enumerate(zip(call.keys, outcome.before)):
        if stored is None or not is_counter(stored.value) or not re.search("\0|.{512}", str(key)):
            continue
        if call.method == "delete_pattern" and outcome.after[at] is None:
            outcome.result, outcome.after[at] = outcome.result - 1, stored
        elif call.method in ("keys", "iter_keys") and key in outcome.result:
            outcome.result.remove(key)


def inc_of_another_value(call: Call, outcome: Outcome) -> None:
    if call.method in ("inc", "dec") and (stored := outcome.before[0]) is not None and \
            not is_counter(stored.value):
        outcome.result = None


def result_of_clear(call: Call, outcome: Outcome) -> None:
    if call.method == "clear":
        outcome.result = True


def negative_timeouts(call: Call, outcome: Outcome) -> None:
    if call.named.get("timeout") != -2 or call.values == [UNSERIALIZABLE]:
        return
    if call.method == "add":
        outcome.result = outcome.before[0] is None
    else:
        outcome.result = True if call.method == "set" else list(call.arguments[0])
        outcome.after = [None] * len(call.keys)


def unserializable(call: Call, outcome: Outcome) -> None:
    if call.values == [UNSERIALIZABLE] and outcome.result in (Raised("PicklingError"), REDIS_ERROR):
        outcome.result = False
        outcome.after = [None] if call.method == "set" else outcome.before


def count_of_reset(call: Call, outcome: Outcome) -> None:
    if call.method == "reset":
        outcome.result = call.values[0]


#: The rules apply in this order: those of a library's own section, and then those of all caches.
SECTIONS: dict[str, dict[str, Rule]] = {
    "All caches": {
        "A timeout above 365 days": long_timeouts,
        "A value that is too large": large_values,
        "A key with invalid Unicode": invalid_unicode,
        "An error of the server": errors},
    "Both Django backends": {"`touch(key, None)` of an entry without a timeout":
                             touch_without_timeout},
    "django-redis": {
        "The results of `set_many` and `delete_many`": results_of_batches,
        "`incr` and `decr`": incr_needs_an_integer,
        "`incr_version`": incr_version,
        "The argument `xx`": xx,
        "`?` and `[...]` in a pattern": characters_in_patterns,
        "An integer under a hashed key": integers_with_hashed_keys},
    "Django's Redis backend": {
        "The results of `set` and `clear`": results_of_django_redis},
    "cachelib": {
        "`inc` and `dec` of a value that is not a 64-bit integer": inc_of_another_value,
        "`clear` with a `key_prefix` and no entries": result_of_clear,
        "A timeout below -1": negative_timeouts,
        "A value that cannot be serialized": unserializable},
    "limits": {"The result of `reset`": count_of_reset},
}
