"""The producers and workers that worker_load.py measures. URL names the server.

    worker_apps.py fill SYSTEM TOPICS JOBS
    worker_apps.py work SYSTEM TOPICS

A worker prints a line for two marked jobs: one after the warm-up, and the last one."""

import asyncio
import importlib
import os
import sys
from typing import Any

URL = os.environ.get("URL", "")
ORDER = os.environ.get("ORDER", "round_robin")
CONCURRENCY = 8
#: One in this many jobs runs before the measurement.
WARM_UP = 10

Data = dict[str, Any]
#: Each system is imported only where it is installed.
load = importlib.import_module


def handle(data: Data) -> None:
    if data["mark"]:
        os.write(1, b"mark\n")


async def handle_job(job: Any, *_: object) -> None:
    handle(job.data)


def rukun(topics: list[str], jobs: list[Data]) -> None:
    client = load("rukun").Client(URL)
    worker = load("rukun.worker").Worker(client, order=ORDER)
    for index, topic in enumerate(topics):
        worker.handler(topic)(lambda job: handle(job.data))
        own = jobs[index::len(topics)]
        for first in range(0, len(own), 1000):
            client.queue(topic).publish_many(own[first:first + 1000])
    if not jobs:
        worker.run()


def rukun_asyncio(topics: list[str], jobs: list[Data]) -> None:
    async def work() -> None:
        client = await load("rukun.aio").connect(URL)
        await client.queues(*topics, order=ORDER).run(handle_job)
    return rukun(topics, jobs) if jobs else asyncio.run(work())


def rukun_kinds(topics: list[str], jobs: list[Data]) -> None:
    """HANDLER is one of the kinds in the benchmark `attempts`. LIBRARIES has Pydantic."""
    if jobs:
        return rukun(topics, jobs)
    sys.path.insert(0, os.environ["LIBRARIES"])
    words, topic = os.environ["HANDLER"].split(), topics[0]
    result = 7 if "result" in words else None

    def blocking(job: Any) -> Any:
        handle(job.data)
        return job.ack(result) if "own" in words else result

    async def asynchronous(job: Any) -> Any:
        handle(job.data)
        return result

    if "typed" in words:
        topic = load("rukun").Task(topic, dict, result=result and int)
    worker = load("rukun.worker").Worker(load("rukun").Client(URL), concurrency=10)
    worker.handler(topic)(asynchronous if "async" in words else blocking)
    worker.run()


def rukun_c(topics: list[str], jobs: list[Data]) -> None:
    if jobs:
        return rukun(topics, jobs)
    os.execl(os.environ["C_WORKER"], "bench_worker")


def bullmq(topics: list[str], jobs: list[Data]) -> None:
    async def run() -> None:
        if not jobs:
            await load("bullmq").Worker(topics[0], handle_job, {
                "connection": URL, "concurrency": CONCURRENCY, "autorun": False}).run()
        queue = load("bullmq").Queue(topics[0], {"connection": URL})
        await queue.addBulk([{"name": "job", "data": data, "opts": {"removeOnComplete": True}}
                             for data in jobs])
        await queue.close()
    asyncio.run(run())


def rq(topics: list[str], jobs: list[Data]) -> None:
    """Uses the worker class that does not fork for each job."""
    connection = load("redis").Redis.from_url(URL)
    queue = load("rq").Queue(topics[0], connection=connection)
    if jobs:
        queue.enqueue_many([queue.prepare_data("worker_apps.handle", [data], result_ttl=0)
                            for data in jobs])
    else:
        load("rq.worker_pool").WorkerPool(topics, connection, CONCURRENCY,
                                          load("rq").SimpleWorker).start(logging_level="ERROR")


def celery(topics: list[str], jobs: list[Data]) -> None:
    app = load("celery").Celery(broker=URL)
    app.conf.update(task_acks_late=True, task_ignore_result=True, task_default_queue=topics[0])
    task = app.task(handle)
    for data in jobs:
        task.delay(data)
    if not jobs:
        app.Worker(concurrency=CONCURRENCY, without_mingle=True, without_gossip=True, quiet=True,
                   loglevel="ERROR").start()


def main(action: str, system: str, topics: str, count: str = "0") -> None:
    assert (action == "fill") == (int(count) > 0)
    marks = int(count) // WARM_UP - 1, int(count) - 1
    jobs = [{"text": "x" * 100, "mark": number in marks} for number in range(int(count))]
    globals()[system]([f"jobs-{number}" for number in range(int(topics))], jobs)


if __name__ == "__main__":
    main(*sys.argv[1:])
