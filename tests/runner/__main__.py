"""Reads the table of steps from standard input. `./dev test` has validated the arguments."""

import argparse
import pathlib
import signal
import sys
import time

from runner import plan, summary
from runner.lanes import Lanes
from runner.verdicts import Store, Verdict


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--tier", choices=plan.TIERS, required=True)
    parser.add_argument("--resume", action="store_true")
    parser.add_argument("names", nargs="*")
    options = parser.parse_intermixed_args()
    root, began = pathlib.Path(__file__).resolve().parents[2], time.monotonic()
    steps, store, logs = plan.parse(sys.stdin.read()), Store(root), root / "build/log"

    selected = plan.select(steps, options.tier, options.names)
    earlier = {step.name: verdict for step in selected
               if options.resume and (verdict := store.passed(step.name))}
    # A build is repeated for the steps that need it, because its directory may have changed.
    due = plan.with_builds(steps, [step for step in selected if step.name not in earlier])
    for step in due:
        earlier.pop(step.name, None)
        (logs / f"{step.name}.log").unlink(missing_ok=True)

    # Handlers also keep the steps from inheriting ignored signals, which some tests send.
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    signal.signal(signal.SIGHUP, (lambda *_: None) if is_nohup else signal.default_int_handler)
    lanes = Lanes(root, due, store)
    try:
        lanes.run()
    except KeyboardInterrupt:
        print("\ninterrupted; add --resume to skip the steps that have passed")

    known = earlier | lanes.verdicts
    verdicts = {step.name: known.get(step.name, Verdict("FAILED: did not finish"))
                for step in steps if step in selected + due}
    left_out = [] if options.names else [step for step in steps if step not in selected]
    summary.report(verdicts, set(earlier), left_out, store.directory, logs)
    has_failed = any(verdict.has_failed for verdict in verdicts.values())
    print(f"tests: {'FAILED' if has_failed else 'ok'} ({time.monotonic() - began:.0f} s)")
    return 1 if has_failed else 0


sys.exit(main())
