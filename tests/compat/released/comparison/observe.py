"""Puts one version into one situation or scenario.

Prints the outcome of each probe as JSON, and "" is success.

usage: observe.py RUKUND SOURCE NAME ENGINE tokens|open"""

import concurrent.futures
import json
import os
import pathlib
import sys
import time

import firing
from probes import PROBES
from scenarios import SCENARIOS
from situations import SITUATIONS
from world import Failure, World


def outcome_of(check):
    try:
        check()
    except Exception as error:
        return f"{getattr(error, 'code', '') or error}"[:200] or type(error).__name__
    return ""


def run_checks(pool, phase, checks):
    checks = {name: check for name, check in checks.items() if check}
    return {f"{phase}/{name}": outcome for name, outcome in zip(checks, pool.map(outcome_of, checks.values()))}


def observe(world, situation, rules):
    pool = concurrent.futures.ThreadPoolExecutor(len(PROBES))
    world.start(situation.size, situation.flags, situation.leader)
    pages = firing.prepare(world)
    probes = {name: probe(f"app/{name}", world) for name, probe in PROBES.items()}
    checks = dict(zip(probes, pool.map(next, probes.values())))
    steps = situation.run(world)
    try:
        next(steps)
    except Failure as failure:
        world.cluster.stop()
        world.cluster.failures.clear()
        return {"begins": str(failure)}
    outcomes = {"begins": ""} | run_checks(pool, "during", checks)
    if situation.metrics_delay:
        world.scrape()
        time.sleep(situation.metrics_delay)
    outcomes |= {f"alerts/{fact}": "" for fact in firing.facts(rules, pages, world.scrape(), world.cluster.folder)}
    next(steps, None)
    outcomes["ends"] = outcome_of(lambda: (world.cluster.wait_ready(30), world.retry("cache.put", key="k", value=1)))
    return outcomes | run_checks(pool, "after", {name: next(probe) for name, probe in probes.items()})


def main():
    rukund, source, name, engine, access = sys.argv[1:]
    with World(rukund, pathlib.Path(source), engine, access == "tokens") as world:
        if name in SCENARIOS:
            outcomes = {probe: "" if is_success else "fails" for probe, is_success in SCENARIOS[name][0](world)}
        else:
            outcomes = observe(world, SITUATIONS[name], world.source / "docs/monitoring/alerts.yml")
    print(json.dumps(outcomes), flush=True)
    os._exit(0)  # Closing the clients would wait for the nodes.


if __name__ == "__main__":
    main()
