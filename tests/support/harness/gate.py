"""What the fixtures do differently in the gate, which is a run of pytest with `-m gate`."""

#: A stall of a busy machine is shorter than this, and therefore causes no election.
ELECTION_TIMEOUT_MS = 3000
#: The gate shares the machine between its steps, so it stretches the timers of conformance tests.
TIMER_FACTOR = 3

is_active = False
is_in_test = False  # in the setup or body of a test, but not in its teardown


class FaultInGate(RuntimeError):
    """A test of the gate has tried to inject a fault."""


def forbid(fault: str) -> None:
    if is_active and is_in_test:
        raise FaultInGate(f"a test of the gate cannot {fault}; mark it `nightly`")
