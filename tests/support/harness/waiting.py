"""Waits for a condition. The timeout only ends a test that hangs; it does not measure speed."""

import os
import time

# RUKUN_SLOW=4 makes all timeouts four times as long.
SLOW = float(os.environ.get("RUKUN_SLOW", "1"))
# RUKUN_TEST_SCALE=4 makes the soak tests and fuzzers of --all run four times as long.
SCALE = int(os.environ.get("RUKUN_TEST_SCALE", "1"))


def soak_seconds(default: float) -> float:
    """How long a test keeps injecting faults. RUKUN_SECONDS sets it directly."""
    return float(os.environ.get("RUKUN_SECONDS", default * SCALE))


def wait_until(check, timeout=20.0, what="condition", pause=0.05):
    """Calls check until it returns a true value, and returns that value."""
    end = time.monotonic() + timeout * SLOW
    while True:
        is_last = time.monotonic() > end  # so that a stall of this process is no failure
        value = check()
        if value:
            return value
        if is_last:
            raise AssertionError(f"not within {timeout * SLOW:.0f} s: {what}")
        time.sleep(pause)
