"""A topic that does not respond, as on a missing Redis shard, holds up no other topic."""

import pytest
from harness.conformance.scripts.worker import Worker
from harness.conformance.sdk import LONG_MS

needs = pytest.mark.needs
pytestmark = needs("worker")


class PartialWorker(Worker):
    """The script never responds to a request about the topics before and after the healthy one.
    Each such request could outlast the script, and so could all of them at 2 s each."""

    def __init__(self, sdk, **options):
        self.healthy = sdk.topic("healthy", visibility_ms=LONG_MS)
        missing = [sdk.name(f"missing-{number}") for number in range(40)]
        super().__init__(sdk, client={"deadline_ms": LONG_MS}, topic=None,
                         topics=[*missing[:30], self.healthy, *missing[30:]],
                         methods=["queue.info", "queue.configure"],
                         unordered=["missing"], ignored=["queue.info", "queue.configure"],
                         **options)

    def describe(self, method, fields):
        is_missing = "missing-" in fields.get("topic", "")
        return ("missing", fields) if is_missing else super().describe(method, fields)

    def serves_the_healthy_topic(self):
        for name in "ab":
            self.runs(name, topic=self.healthy)
            self.completes(name)
        self.poll()


def test_a_lookup_of_the_visibility_timeout(sdk):
    script = PartialWorker(sdk, visibility_ms=None)
    script.serves_the_healthy_topic()
    script.expect("missing")


@needs("declarations")
def test_a_declaration(sdk):
    script = PartialWorker(sdk, deliveries_max=7)
    script.serves_the_healthy_topic()
    sdk.wait(lambda: sdk.admin("queue.info", topic=script.healthy)["deliveries_max"] == 7,
             "the settings of the healthy topic")
    last = script.options["topics"][-1]
    while script.expect("missing", deliveries_max=7).fields["topic"] != last:
        pass
    script.run.control("stop")
    script.ends()


@needs("declarations")
def test_a_worker_whose_settings_do_not_fit_drains_its_topic(sdk):
    script = Worker(sdk, methods=["queue.configure"], deliveries_max=7)
    settings = script.expect("queue.configure")
    script.always_reject("queue.configure", "full")
    settings.reject("full")
    script.runs("a")
    script.completes("a")
    script.run.control("stop")


@needs("worker_concurrency")
def test_a_topic_that_was_skipped_is_read_after_its_first_job(sdk):
    short, long = sdk.topic("short", visibility_ms=20_000), sdk.topic("long", visibility_ms=LONG_MS)
    script = Worker(sdk, topic=None, topics=[long, short], visibility_ms=None,
                    methods=["queue.info"], unordered=["queue.info"])
    script.expect("queue.info", topic=long)
    poll = script.poll()
    script.forbid()
    assert poll.fields["visibility_ms"] == 30_000
    script.ignored.add("queue.info")
    job = script.job("a", topic=short)
    poll.reply(**job, messages=[job])
    script.starts("a")
    script.completes("a")
    assert script.poll().fields["visibility_ms"] == 20_000
