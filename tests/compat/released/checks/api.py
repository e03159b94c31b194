"""The part `api`: the OpenAPI document, and the statuses, headers and keys of real responses."""

import json
from collections.abc import Iterator

from checks.context import Context, shape
from checks.populated import lock_waiter, new_cluster, populate
from checks.schemas import compare_document, routed_schemas
from fixtures.secured import Secured
from kit import Answer, ask, done, wait_until
from recording import lists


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


def api_facts(context: Context, cluster: Secured) -> Iterator[str]:
    at = cluster.nodes[0].http
    operations = context.release.operations(*populate(context, cluster))
    with lock_waiter(cluster):
        for number, (operation, fields) in enumerate(operations, 1):
            if operation == "audit.list":
                wait_until(lambda: len(done(at, operation)["notes"]) > 1, 20, "audit entries")
            yield from answer_facts(f"{number} {operation}",
                                    ask(at, "POST", "/" + operation.replace(".", "/"), fields))
    for number, (method, path, body, headers) in enumerate(context.release.requests(),
                                                           len(operations) + 1):
        yield from answer_facts(f"{number} {method} {path.split('?')[0]}",
                                ask(at, method, path, body, headers))


def reference(context: Context, at: str) -> None:
    spec = ask(at, "GET", "/openapi.json").json
    schemas = (spec["components"]["schemas"] if context.release.pins_schema_names
               else dict(routed_schemas(spec)))
    if context.should_record("operations.json"):
        lists.write_operations(context.release, spec["paths"], schemas)
    compare_document(context.check, spec["paths"], schemas,
                     json.loads(context.recorded("operations.json").read_text()))


def api(context: Context) -> None:
    with new_cluster(context) as cluster:
        cluster.start()
        reference(context, cluster.nodes[1].http)
        context.compare("answers.txt", api_facts(context, cluster))
