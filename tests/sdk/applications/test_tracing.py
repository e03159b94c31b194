"""`rukun.otel`, with the real OpenTelemetry SDK."""

import asyncio

import pytest
import rukun
import rukun.otel
from opentelemetry import baggage, context
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode
from rukun.testing import drain


class Traces:
    def __init__(self, topic):
        self._topic, self._exporter, provider = topic, InMemorySpanExporter(), TracerProvider()
        provider.add_span_processor(SimpleSpanProcessor(self._exporter))
        self.span = provider.get_tracer("test").start_as_current_span
        for _ in range(2):  # The second call replaces the first.
            rukun.otel.instrument(provider)

    def named(self, name):
        return [span for span in self._exporter.get_finished_spans() if self._name(span) == name]

    def paths(self):
        """Each span's name after those of its ancestors."""
        spans = {span.context.span_id: span for span in self._exporter.get_finished_spans()}

        def path(span):
            return (f"{path(spans[span.parent.span_id])} > " if span.parent else "") + \
                self._name(span)
        return sorted(map(path, spans.values()))

    def _name(self, span):
        return span.name.replace(f"{self._topic}/", "")


@pytest.fixture
def traces(app, topic):
    """The client is already open."""
    yield Traces(topic)
    rukun.otel.uninstrument()


@pytest.mark.parametrize("is_async", [False, True])
def test_one_trace_covers_a_job_its_follow_up_and_a_job_set(app, topic, traces, is_async):
    last = f"{topic}/last"

    def split(job):
        app.client.cache().get("key")
        app.client.queue(f"{topic}/part").jobset("set").submit(
            [1], on_complete=rukun.Message(last, None))

    async def split_async(job):
        await app.aio.cache().get("key")
        await app.aio.queue(f"{topic}/part").jobset("set").submit(
            [1], on_complete=rukun.Message(last, None))

    users = []
    app.handler(f"{topic}/first")(lambda job: rukun.Message(f"{topic}/second", None))
    app.handler(f"{topic}/second")(split_async if is_async else split)
    app.handler(f"{topic}/part")(print)
    app.handler(last)(lambda job: users.append(baggage.get_baggage("user")))
    token = context.attach(baggage.set_baggage("user", "ada"))
    with traces.span("request"):
        if is_async:
            asyncio.run(app.aio.queue(f"{topic}/first").publish(None))
        else:
            app.client.queue(f"{topic}/first").publish(None)
    context.detach(token)
    drain(app)
    chain = ["request", "publish first", "process first", "create second", "process second"]
    ends = ["cache.get", "create last", "create last > process last", "submit part",
            "submit part > process part"]
    assert traces.paths() == [" > ".join(chain[:count]) for count in range(1, 6)] + [
        " > ".join([*chain, end]) for end in ends] + [" > ".join([*chain[:3], "queue.ack"])]
    assert users == ["ada"]


def test_the_spans_follow_the_messaging_conventions(client, topic, traces):
    queue = client.queue(f"{topic}/a")
    id = queue.publish("abc", tenant="acme")
    queue.publish_many([1, 2], delay=600)
    with traces.span("loop"), queue.take()[0]:
        pass
    common = {"messaging.system": "rukun", "messaging.system.name": "rukun",
              "messaging.destination.name": queue.topic}
    sending = common | {"messaging.operation.name": "publish", "messaging.operation.type": "send"}
    (one, many), (process,) = traces.named("publish a"), traces.named("process a")
    assert (one.kind, one.attributes) == (SpanKind.PRODUCER, sending | {"messaging.message.id": id})
    assert many.attributes == sending | {"messaging.batch.message_count": 2}
    assert (process.kind, process.attributes) == (SpanKind.CONSUMER, common | {
        "messaging.operation.name": "process", "messaging.operation.type": "process",
        "messaging.message.id": id, "messaging.message.body.size": 5,
        "messaging.rukun.attempt": 1, "messaging.rukun.tenant": "acme",
        "messaging.rukun.outcome": "done"})
    assert process.parent.span_id == process.links[0].context.span_id == one.context.span_id


def test_context_that_does_not_fit_is_left_out(client, topic, traces):
    queue, full = client.queue(f"{topic}/a"), {f"h{number}": "" for number in range(64)}
    large = baggage.set_baggage("a", "x" * 2100, baggage.set_baggage("b", "y" * 2100))
    token = context.attach(large)
    try:
        queue.publish(1)
        queue.publish(2, headers=full)
    finally:
        context.detach(token)
    assert [set(job.headers) for job in queue.take(max=2)] == [{"traceparent"}, set(full)]


def test_a_failure_is_an_error_and_a_snooze_is_none(app, topic, traces):
    outcomes = [rukun.Snooze(600), KeyError("a")]

    @app.handler(f"{topic}/a")
    def handle(job):
        if outcomes:
            raise outcomes.pop(0)
        with job:  # It is already in the worker's block.
            pass

    app.client.queue(f"{topic}/a").publish(None)
    drain(app)
    assert [(span.status.status_code, span.attributes.get("error.type"), len(span.events))
            for span in traces.named("process a")] == [
        (StatusCode.UNSET, None, 0), (StatusCode.ERROR, "KeyError", 1), (StatusCode.UNSET, None, 0)]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_nack_and_a_reject_are_errors(app, topic, traces, is_async):
    steps = [lambda job: job.nack(0, "no paper"), lambda job: job.nack(0, KeyError("a")),
             lambda job: job.release(), lambda job: job.snooze(600), lambda job: job.reject()]

    def handle(job):
        steps.pop(0)(job)

    async def handle_async(job):
        await steps.pop(0)(job)

    app.handler(f"{topic}/a")(handle_async if is_async else handle)
    app.client.queue(f"{topic}/a").publish(None)
    drain(app)
    spans = sorted(traces.named("process a"), key=lambda span: span.start_time)
    assert [(span.status.is_ok, span.attributes.get("error.type"), span.status.description)
            for span in spans] == [(False, "nack", "no paper"), (False, "KeyError", "KeyError"),
                                   (True, None, None), (True, None, None), (False, "reject", None)]


def test_failed_calls_have_their_code_and_on_call_still_runs(connect, topic, traces):
    calls = []
    queue = connect(on_call=calls.append).queue(f"{topic}/a")
    with traces.span("request"):
        with pytest.raises(rukun.NotFound):
            queue.info()
        with pytest.raises(rukun.OutOfBounds):
            queue.publish(None, priority=10)
    assert traces.named("queue.info")[0].attributes["error.type"] == "not_found"
    assert traces.named("publish a")[0].attributes["error.type"] == "out_of_bounds"
    assert calls[0].operation == "queue.info"


def test_a_message_from_outside_any_trace_joins_that_of_its_publish(client, topic, traces):
    queue = client.queue(f"{topic}/a")
    queue.publish_many([rukun.Message(queue.topic, None)])
    with queue.take()[0]:
        pass
    assert traces.paths() == ["publish a", "publish a > process a"]


def test_uninstrument_ends_spans_and_headers(client, topic, traces):
    rukun.otel.uninstrument()
    with traces.span("request"):
        client.queue(topic).publish(None)
    assert (traces.paths(), client.queue(topic).take()[0].headers) == (["request"], {})


def test_normal_outcomes_of_requests_are_no_errors(client, topic, traces):
    cache, runs = client.cache(topic), []

    def compute():
        runs.append(len(runs) or cache.delete("key"))

    with traces.span("request"), client.lock(topic):
        cache.fill("key", compute, ttl=60)
        pytest.raises(rukun.Exists, cache.put, "key", 1, if_absent=True)
        pytest.raises(rukun.LockHeld, client.lock(topic, wait=0).acquire)
        client.queue(f"{topic}/new").take(keepalive=True)
        rukun.Task(f"{topic}/typed", int, result=int).publish(client, 1)
    spans = [span for name in ("cache.put", "lock.acquire", "queue.info")
             for span in traces.named(name) if "rukun.code" in span.attributes]
    assert [(span.attributes["rukun.code"], span.status.is_ok) for span in spans] == [
        (code, True) for code in ("void_token", "exists", "held", "not_found", "not_found")]


def test_a_batch_links_to_its_messages(client, topic, traces):
    with traces.span("request"):
        messages = [rukun.Message(f"{topic}/a", number) for number in range(2)]
    client.queue(f"{topic}/a").publish_many([*messages, 2])
    assert [link.context.span_id for link in traces.named("publish a")[0].links] == \
        [span.context.span_id for span in traces.named("create a")]
