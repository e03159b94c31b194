"""Turns a seed into a plan: a fault, its duration, a way of connecting and the activities."""

from __future__ import annotations

import dataclasses
import random

from ..sdk import scaled

FAULTS = ("lost_quorum", "full_stop", "partition", "restore", "new_addresses", "empty_node",
          "changed_role", "rotated_token")
#: The longest timeout that the outage outlasts. It also outlasts those before it.
DURATIONS = ("nothing", "deadline", "session", "visibility")
CONNECTIONS = ("direct", "http", "haproxy")
ACTIVITIES = ("holding", "waiting", "campaigning", "observing", "consuming", "acking", "filling",
              "near_cache")

#: The first round of seeds has every pair of values, and three rounds have every combination of
#: a fault, a duration and a connection.
ROUND = len(FAULTS) * len(DURATIONS)

# An outage is made long or short by the choice of timeouts, so that no plan takes long. The longer
# one also outlasts the 2 s after which a client regards its cluster as unavailable.
BRIEF_OUTAGE_MS, OUTAGE_MS = scaled(300), scaled(3000)
SHORT_DEADLINE_MS, LONG_DEADLINE_MS = scaled(1000), scaled(15_000)
SHORT_TTL_MS, LONG_TTL_MS = scaled(2000), scaled(30_000)


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    fault: str
    duration: str
    connection: str
    activities: tuple[str, ...]
    #: Behind HAProxy, the nodes advertise either its address or one that clients cannot reach.
    advertises_balancer: bool
    #: What a partitioned node loses: the "inbound" or the "outbound" traffic.
    direction: str

    @classmethod
    def of(cls, seed: int) -> Plan:
        choices = random.Random(seed)
        round_number, place = divmod(seed, ROUND)
        duration, fault = divmod(place, len(FAULTS))
        diagonal = fault + duration + round_number
        # All activities run side by side, except in every fourth plan: one can hide another's bug.
        is_quiet = (fault - duration + round_number) % 4 == 3
        return cls(seed, FAULTS[fault], DURATIONS[duration], CONNECTIONS[diagonal % 3],
                   tuple(choices.sample(ACTIVITIES, 2)) if is_quiet else ACTIVITIES,
                   advertises_balancer=(fault + round_number // 3) % 2 == 1,
                   direction=("outbound", "inbound")[(duration + round_number // 3) % 2])

    def outlasts(self, timeout: str) -> bool:
        if timeout == "session" and self.fault == "restore":
            return True  # the procedure for a restore waits until all leases have expired
        return DURATIONS.index(self.duration) >= DURATIONS.index(timeout)

    @property
    def outage_ms(self) -> int:
        return OUTAGE_MS if self.outlasts("deadline") or self.outlasts("session") \
            else BRIEF_OUTAGE_MS

    @property
    def deadline_ms(self) -> int:
        return SHORT_DEADLINE_MS if self.outlasts("deadline") else LONG_DEADLINE_MS

    @property
    def session_ms(self) -> int:
        return SHORT_TTL_MS if self.outlasts("session") else LONG_TTL_MS

    @property
    def visibility_ms(self) -> int:
        return SHORT_TTL_MS if self.outlasts("visibility") else LONG_TTL_MS

    @property
    def has_late_token(self) -> bool:
        """Whether the old secret expires before the token file has the new one."""
        return self.fault == "rotated_token" and self.outlasts("visibility")

    @property
    def name(self) -> str:
        return f"seed{self.seed}-{self.fault}-{self.duration}-{self.connection}"

    def __str__(self) -> str:
        fault = self.fault + (f" ({self.direction})" if self.fault == "partition" else "")
        advertised = "its address" if self.advertises_balancer else "unreachable addresses"
        return "\n".join([
            f"seed:       {self.seed}",
            f"fault:      {fault}, for {self.outage_ms} ms",
            f"timeouts:   deadline {self.deadline_ms} ms, session {self.session_ms} ms, "
            f"visibility {self.visibility_ms} ms",
            f"connection: {self.connection}"
            + (f", and the nodes advertise {advertised}" if self.connection == "haproxy" else ""),
            f"activities: {', '.join(self.activities)}"])
