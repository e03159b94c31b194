"""A Celery application with Rukun as its only store, while its processes are killed and paused.

RUKUN_SECONDS sets the duration, and RUKUN_SEED the order of the faults."""

import collections
import contextlib
import json
import os
import pathlib
import random
import subprocess
import time

import pytest
from celery_processes import Command, read_notes
from places import HERE
from harness.rukun_cluster import Cluster, wait_until
from harness.waiting import soak_seconds

pytestmark = pytest.mark.slow

SECONDS = soak_seconds(120)
WAIT = 120
PERIODIC = ("fast", "slow")


def active_beat(beats):
    """The copy that has most recently logged the highest fencing token."""
    def fence(beat):
        _, found, rest = beat.log().rpartition("active with fencing token ")
        return int(rest.split()[0]) if found else 0
    return max(beats, key=fence)


def inject_faults(nodes, workers, beats, generator):
    """Each round has every kind of fault once. Returns how many there were of each."""
    targets = {"worker": lambda: [generator.choice(workers)],
               "beat": lambda: [active_beat(beats)],
               "node": lambda: generator.sample(nodes, 1),
               "majority": lambda: generator.sample(nodes, 2)}
    kinds = [(target, action) for target in targets for action in ("kill", "pause")]
    counts, until = collections.Counter(), time.monotonic() + SECONDS
    while True:
        for target, action in generator.sample(kinds, len(kinds)):
            if time.monotonic() >= until:
                return counts
            victims = targets[target]()
            seconds = generator.uniform(5, 14) if action == "pause" else generator.uniform(1, 4)
            print(time.strftime("%X"), action, target, f"for {seconds:.1f} s")
            for victim in victims:
                getattr(victim, action)()
            time.sleep(seconds)
            for victim in victims:
                (victim.resume if action == "pause" else victim.start)()
            counts[f"{action} {target}"] += 1
            time.sleep(generator.uniform(0.5, 2))


def runs_of(environment, name):
    return {int(run) for kind, run, *_ in read_notes(environment) if kind == name}


def wait_for_periodic_runs(environment, name):
    """Beat is still sending, and no run is missing."""
    last = max(runs_of(environment, name))
    wait_until(lambda: runs_of(environment, name) >= set(range(last + 2)), WAIT,
               f"runs 0 to {last + 1} of {name}")


def doubled(notes):
    """Periodic runs and chord callbacks that reached a queue more than once."""
    messages, first_deliveries = collections.defaultdict(set), collections.Counter()
    for kind, name, message, delivery in notes:
        if kind != "revoked":
            messages[kind, name].add(message)
            first_deliveries[kind, name] += delivery == "first"
    return [key for key in messages if len(messages[key]) > 1 or first_deliveries[key] > 1]


def test_soak(folder, environment):
    seed = int(os.environ.get("RUKUN_SEED", random.randrange(10**6)))
    print("seed", seed)
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        cluster.wait_ready()
        environment |= {"URL": ";".join(f"rukun://{node.rpc}/soak" for node in cluster)}

        def start(name, *arguments):
            return stack.enter_context(
                Command(folder, environment, name, "-A", "soak_app", *arguments, "-l", "info"))

        workers = [start(pool, "worker", "-P", pool, "-c", "2", "-n", pool, "-Q",
                         "high,default,low") for pool in ("prefork", "threads")]
        beats = [start(f"beat{number}", "beat") for number in range(2)]
        wait_until(lambda: all("ready." in worker.log() for worker in workers)
                   and all(runs_of(environment, name) for name in PERIODIC), WAIT, "a first run")
        producer = subprocess.Popen([folder / "environment/bin/python", "-c",
                                     "import soak_app; soak_app.main()"],
                                    cwd=HERE, env=environment, stdout=subprocess.PIPE)
        stack.callback(producer.wait)
        stack.callback(producer.kill)
        faults = inject_faults(cluster.nodes, workers, beats, random.Random(seed))
        cluster.wait_ready(timeout=WAIT)
        pathlib.Path(f"{environment['NOTES']}.stop").touch()
        report = json.loads(producer.communicate(timeout=900)[0])
        assert [command.process.poll() for command in workers + beats] == [None] * 4
        for name in PERIODIC:
            wait_for_periodic_runs(environment, name)
    notes, counts = read_notes(environment), report["counts"]
    ran_although_revoked = len({name for kind, name, *_ in notes if kind == "revoked"})
    print(dict(faults), counts, {name: len(runs_of(environment, name)) for name in PERIODIC},
          f"{ran_although_revoked} revoked tasks ran")
    assert report["wrong"] == []
    assert doubled(notes) == []
    # Celery keeps revocations in the memory of workers, so a fault can lose some.
    assert ran_although_revoked < counts["revoke"] / 2 and counts["chord"] > 0
