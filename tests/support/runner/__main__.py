"""Reads the table of steps from standard input. `./dev test` has validated the arguments."""

import argparse
import os
import pathlib
import signal
import sys
import time
from collections.abc import Iterator

from runner import lanes, plan, summary
from runner.history import History
from runner.job import Job
from runner.plan import Part
from runner.verdicts import OK, Store, Verdict

ROOT = pathlib.Path(__file__).resolve().parents[3]
LOGS = ROOT / "build/log"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("--tier", choices=plan.TIERS, required=True)
    parser.add_argument("--resume", action="store_true")
    parser.add_argument("--strict", action="store_true")
    parser.add_argument("--minutes", type=float)
    parser.add_argument("names", nargs="*")
    return parser.parse_intermixed_args()


def handle_signals() -> None:
    # Handlers also keep the steps from inheriting ignored signals, which some tests send.
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    signal.signal(signal.SIGHUP, (lambda *_: None) if is_nohup else signal.default_int_handler)


def within(minutes: float, parts: list[Part], history: History) -> Iterator[Part]:
    """Yields the build and the first part, and then each part whose last run fits into the time
    that is left. The first part is exempt, or one that is longer than `minutes` would never run."""
    yield from parts[:1]
    end = time.monotonic() + 60 * minutes
    yield from parts[1:2]
    yield from (part for part in parts[2:] if time.monotonic() + history.of(part).seconds < end)


def enforce_budgets(verdicts: dict[Part, Verdict]) -> None:
    for part, verdict in verdicts.items():
        if part.tier != "nightly" and verdict.text == OK and \
                verdict.cpu_seconds > part.budget_seconds:
            verdict.text = "FAILED: over budget"


def main() -> int:
    options, began = parse_options(), time.monotonic()
    parts, store = plan.parse(sys.stdin.read()), Store(ROOT)
    history = History(pathlib.Path(os.environ["RUKUN_CACHE"], "nightly.json"))
    selected = plan.select(parts, options.tier, options.names)
    if options.minutes is not None:
        selected = history.oldest_first([part for part in selected if part.tier == "nightly"])
    earlier = {part: verdict for part in selected
               if options.resume and (verdict := store.passed(part, options.strict))}
    # The build is repeated, because its directory may have changed.
    due = plan.with_build(parts, [part for part in selected if part not in earlier])
    earlier = {part: verdict for part, verdict in earlier.items() if part not in due}
    unfinished = Verdict("FAILED: did not finish")
    verdicts = earlier | (dict.fromkeys(due, unfinished) if options.minutes is None else {})
    for part in due:
        (LOGS / f"{part.file_name}.log").unlink(missing_ok=True)

    def start(part: Part) -> Job:
        verdicts[part] = unfinished
        return Job(ROOT, part, store.begin(part),
                   may_rerun=not options.strict and part.tier != "nightly")

    def finish(part: Part, verdict: Verdict) -> None:
        verdicts[part] = verdict
        store.save(part, verdict)
        if part.tier == "nightly":
            history.save(part, verdict)

    handle_signals()
    stages = plan.stages(due) if options.minutes is None else \
        ([part] for part in within(options.minutes, due, history))
    is_built = True
    try:
        for stage in stages:
            blocked = [part for part in stage if not is_built and part.step != "check"]
            for part in blocked:
                store.begin(part)
                verdicts[part] = Verdict(f"FAILED: needs {plan.BUILD}")
            lanes.run([part for part in stage if part not in blocked], start, finish)
            if stage[0].name == plan.BUILD:
                is_built = not verdicts[stage[0]].has_failed
    except KeyboardInterrupt:
        print("\ninterrupted; add --resume to skip the steps that have passed")

    if options.strict:
        enforce_budgets(verdicts)
    is_whole_tier = not options.names and options.minutes is None
    left_out = [part for part in (parts if is_whole_tier else selected) if part not in verdicts]
    summary.report({part: verdicts[part] for part in parts if part in verdicts}, set(earlier),
                   left_out, store.directory, LOGS)
    has_failed = any(verdict.has_failed for verdict in verdicts.values())
    print(f"tests: {'FAILED' if has_failed else 'ok'} ({time.monotonic() - began:.0f} s)")
    return 1 if has_failed else 0


sys.exit(main())
