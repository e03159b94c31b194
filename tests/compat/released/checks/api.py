"""The check `api`: the OpenAPI document, and the statuses, headers and keys of real responses."""

import json
from collections.abc import Iterator

from checks.context import Context, shape
from checks.populated import TOURS, lock_waiter, new_cluster, populate
from checks.schemas import compare_document, routed_schemas
from fixtures.secured import Secured
from kit import Answer, ask, done, wait_until
from recording import lists
from tours.tour import Tour


def answer_facts(title: str, answer: Answer) -> Iterator[str]:
    yield f"{title}: status {answer.status}"
    if answer.body:
        yield f"{title}: type {answer.type}"
    for name in sorted(set(map(str.lower, answer.headers))):
        if name.startswith("rukun-") or name in ("etag", "allow", "set-cookie", "www-authenticate"):
            if name != "rukun-position":
                yield f"{title}: header {name}"
    if answer.body and answer.type.endswith("json"):
        document = answer.json
        if answer.status >= 400:  # The OpenAPI document has the other fields of an error.
            document = {name: json.dumps(document[name]) for name in ("code", "retryable")}
            yield from (f"{title}: {name} {value}" for name, value in document.items())
        else:
            yield from (f"{title}: {fact}" for fact in shape(document))


def api_facts(tour: Tour, cluster: Secured) -> Iterator[str]:
    at = cluster.nodes[0].http
    operations = tour.operations(*populate(tour, cluster))
    with lock_waiter(cluster):
        for number, (operation, fields) in enumerate(operations, 1):
            if operation == "audit.list":
                wait_until(lambda: len(done(at, operation)["notes"]) > 1, 20, "audit entries")
            yield from answer_facts(f"{tour.name} {number} {operation}",
                                    ask(at, "POST", "/" + operation.replace(".", "/"), fields))
    for number, (method, path, body, headers) in enumerate(tour.requests(), len(operations) + 1):
        yield from answer_facts(f"{tour.name} {number} {method} {path.split('?')[0]}",
                                ask(at, method, path, body, headers))


def reference(context: Context, at: str) -> None:
    spec = ask(at, "GET", "/openapi.json").json
    schemas = dict(routed_schemas(spec))
    if context.should_record("operations.json"):
        lists.write_operations(context.recorded("operations.json"), spec["paths"], schemas)
    compare_document(context.check, spec["paths"], schemas,
                     json.loads(context.recorded("operations.json").read_text()))


def api(context: Context) -> None:
    facts: list[str] = []
    for tour in TOURS:
        with new_cluster(context, tour) as cluster:
            facts += api_facts(tour, cluster.start())
            if tour is TOURS[0]:
                reference(context, cluster.nodes[1].http)
    context.compare("responses.txt", facts)
