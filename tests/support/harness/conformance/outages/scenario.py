"""Takes one SDK through an outage, and reports every activity that went wrong."""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import threading
from collections.abc import Callable

from ..drivers import SdkError
from ..sdk import Sdk
from .activities import ACTIVITIES, Activity, Probing, Reading
from .application import Application
from .outage import Outage

_STEP_PAUSE = 0.2


def run(sdk: Sdk, outage: Outage) -> list[str]:
    """Returns the failures."""
    app, failures, has_ended = Application(sdk, outage), list[str](), threading.Event()
    probe = Probing(app)
    kinds = (ACTIVITIES[name] for name in outage.plan.activities)
    activities = [probe, Reading(app),
                  *(kind(app) for kind in kinds if not kind.needs or sdk.has(kind.needs))]

    def passes(activity: Activity, action: Callable[[], None]) -> bool:
        try:
            action()
        except AssertionError as error:
            failures.append(f"{type(activity).__name__}: {str(error).splitlines()[0]}")
            return False
        return True

    def keep_stepping(activity: Activity) -> None:
        activity.interrupt()
        while not has_ended.is_set():
            with contextlib.suppress(SdkError):
                activity.step()
            has_ended.wait(_STEP_PAUSE)

    def go_through(activity: Activity) -> None:
        has_passed = passes(activity, functools.partial(keep_stepping, activity))
        has_ended.wait()
        if outage.has_ended and (has_passed or activity is probe):
            passes(activity, activity.finish)

    with concurrent.futures.ThreadPoolExecutor(len(activities)) as pool:
        if not all(pool.map(lambda activity: passes(activity, activity.begin), activities)):
            return failures
        sdk.together(outage.begin)
        running = [pool.submit(go_through, activity) for activity in activities]
        try:
            if sdk.together(outage.last):
                passes(probe, lambda: probe.wait_until_working("while a majority is healthy"))
            sdk.together(outage.end)
        finally:
            has_ended.set()
        for each in running:
            each.result()
    return failures
