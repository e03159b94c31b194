"""What the fixtures do differently in the gate, which is a run of pytest with `-m gate`."""

import os

#: An election starts after two thirds of this. A stall of a busy machine is shorter.
ELECTION_TIMEOUT_MS = 6000
#: The gate shares the machine between its steps, so it stretches the timers of conformance tests.
TIMER_FACTOR = 3
#: Multiplies the 1 s that an SDK gives a node to connect, to respond to a ping, or to close a
#: session, and the 1 s that a node gives a silent Redis. A stall therefore makes neither reconnect.
SDK_FACTOR = 5
STRETCH = "RUKUN_TEST_STRETCH"

is_active = False
is_in_test = False  # in the setup or body of a test, but not in its teardown


def stretch_sdks(is_stretched: bool) -> None:
    """Applies to the processes that start later. librukun reads the variable when it is loaded."""
    os.environ[STRETCH] = str(SDK_FACTOR if is_stretched else 1)


class FaultInGate(RuntimeError):
    """A test of the gate has tried to inject a fault."""


def forbid(fault: str) -> None:
    if is_active and is_in_test:
        raise FaultInGate(f"a test of the gate cannot {fault}; mark it `nightly`")
