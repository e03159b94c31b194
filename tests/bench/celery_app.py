"""The application that `./dev bench celery` measures. URL is its broker and result backend.

As a script, it starts a worker, measures, and prints the results as JSON."""

import json
import os
import statistics
import subprocess
import sys
import time

import kombu_rukun  # noqa: F401
from celery import Celery, chord

WAIT = 600

app = Celery("celery_app", broker=os.environ["URL"], backend=os.environ["URL"])
app.conf.update(task_acks_late=True, broker_connection_retry_on_startup=True)


@app.task(name="echo")
def echo(value: object) -> object:
    return value


@app.task(name="now")
def now() -> float:
    return time.monotonic()


def measure_with_worker(count: int, backlog: list) -> dict[str, float]:
    # Waiting for the last result first keeps the reader from competing with the worker.
    backlog[-1].get(timeout=WAIT)
    times = [result.get(timeout=WAIT) for result in backlog]
    figures = {"run from a backlog, tasks/s": (count - 1) / (max(times) - min(times))}

    start = time.monotonic()
    results = [echo.delay(number) for number in range(count)]
    assert [result.get(timeout=WAIT) for result in results] == list(range(count))
    figures["send, run and get, tasks/s"] = count / (time.monotonic() - start)

    start = time.monotonic()
    assert len(chord([echo.s(n) for n in range(count)])(echo.s()).get(timeout=WAIT)) == count
    figures["one chord, tasks/s"] = count / (time.monotonic() - start)

    starts, round_trips = [], []
    for _ in range(max(count // 5, 2)):
        start = time.monotonic()
        starts.append(now.delay().get(timeout=WAIT) - start)
        round_trips.append(time.monotonic() - start)
    for name, seconds in (("send to start", starts), ("send to result", round_trips)):
        percentiles = statistics.quantiles(seconds, n=100, method="inclusive")
        figures[f"{name} p50, ms"] = percentiles[49] * 1000
        figures[f"{name} p99, ms"] = percentiles[98] * 1000
    return figures


def main(count: int, pool: str, concurrency: str) -> None:
    echo.delay(0)  # Connects.
    start = time.monotonic()
    backlog = [now.delay() for _ in range(count)]
    figures = {"send, tasks/s": count / (time.monotonic() - start)}
    worker = subprocess.Popen([sys.executable, "-m", "celery", "-q", "-A", "celery_app", "worker",
                               "-P", pool, "-c", concurrency, "--without-mingle", "-l", "error"],
                              stdout=sys.stderr)
    try:
        print(json.dumps(figures | measure_with_worker(count, backlog)))
    finally:
        worker.terminate()
        worker.wait()


if __name__ == "__main__":
    main(int(sys.argv[1]), *sys.argv[2:])
