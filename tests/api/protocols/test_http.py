"""HTTP as its clients speak it: methods, conditions, encodings and headers, on connections that
stay usable whatever was refused on them."""

import gzip
import http.client
import itertools
import json
import threading
import time
import urllib.parse

import msgpack
import pytest

from harness.rukun_cluster import JSON, MSGPACK, RAW, SLOW, Answer

counter = itertools.count(1)


def unique(stem):
    return f"{stem}-{next(counter)}"


class Kept:
    """One connection for many requests: an answer that leaves bytes behind spoils the next."""

    def __init__(self, node):
        host, port = node.http.rsplit(":", 1)
        self.connection = http.client.HTTPConnection(host, int(port), timeout=20 * SLOW)
        self.connection.connect()
        self.first = self.connection.sock

    def __call__(self, method, path, body=None, headers=None):
        self.connection.request(method, path, body=body, headers=headers or {})
        answer = self.connection.getresponse()
        return Answer(answer.status, answer.headers, answer.read())

    def check(self):
        """It is still the connection that it was, and what comes is an answer of its own."""
        assert self("GET", "/livez")["status"] == "ok"
        assert self.connection.sock is self.first

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()


@pytest.fixture
def ask(cluster):
    with Kept(cluster["n2"]) as kept:
        yield kept
        kept.check()


def refused(answer, status, field, *words):
    assert answer.status == status, answer
    assert answer.data.get("field") == field, answer
    for word in words:
        assert word in answer["detail"], answer


# Methods


PATHS = {
    "/livez": "GET, HEAD",
    "/diagnosis": "GET, HEAD",
    "/health": "GET, HEAD",
    "/readyz": "GET, HEAD",
    "/": "GET, HEAD",
    "/metrics": "GET, HEAD",
    "/metrics/": "GET, HEAD",
    "/ui/": "GET, HEAD",
    "/ui/login": "GET, HEAD, POST",
    "/ui/logout": "POST",
    "/events": "GET, HEAD",
    "/raft/state": "GET, HEAD",
    "/queue/find": "POST",
    "/audit/list": "POST",
    "/snapshot": "GET, HEAD",
    "/lock/acquire": "POST",
    "/v1/cache/get": "POST",
    "/raw/cache/-/x": "PUT, POST, GET, HEAD, DELETE",
    "/raw/queue/x": "POST, PUT, GET, DELETE",
    "/raw/consume/x": "POST",
}


@pytest.mark.parametrize("path", PATHS)
def test_options_and_methods(ask, path):
    answer = ask("OPTIONS", path)
    assert answer.status == 204 and answer.headers["Allow"] == PATHS[path] and not answer.body
    for method in {"GET", "HEAD", "POST", "PUT", "DELETE", "PATCH"} - set(PATHS[path].split(", ")):
        answer = ask(method, path)
        assert answer.status == 405 and answer.headers["Allow"] == PATHS[path]


def test_options_of_all_and_of_nothing(ask):
    assert "POST" in ask("OPTIONS", "*").headers["Allow"]
    assert ask("OPTIONS", "/nothing").status == 404


@pytest.mark.parametrize(
    "path",
    [
        "/livez",
        "/health",
        "/openapi.json",
        "/",
        "/nothing",
        "/ui/",
        "/ui/login",
        pytest.param("/snapshot", marks=pytest.mark.embedded("the Redis engine has no backups")),
        "/raw/cache/-/head",
        "/raw/cache/-/absent",
        "/lock/acquire",
    ],
)
def test_head_is_get_without_a_body(ask, path):
    ask("PUT", "/raw/cache/-/head", b"hello")
    head, got = ask("HEAD", path), ask("GET", path) if path != "/snapshot" else None
    assert not head.body
    if got is None:  # a backup has no size before it was read, and nobody asked for one
        assert head.status == 200 and head.type == RAW
        return
    assert head.status == got.status and head.type == got.type
    assert head.headers["ETag"] == got.headers["ETag"]
    if path != "/health":  # that one says what time it is
        assert head.headers["Content-Length"] == str(len(got.body))


def test_head_takes_no_message(cluster, ask):
    topic = unique("topic")
    cluster["n1"].post("/queue/publish", {"topic": topic, "data": 1})
    assert ask("HEAD", f"/raw/queue/{topic}").status == 405
    assert ask("GET", f"/raw/queue/{topic}").data == 1


def test_post_takes_a_message(ask):
    topic = unique("a/topic")
    assert ask("POST", f"/raw/queue/{topic}", b"one", {"Rukun-Header-A": "b"}).status == 200
    refused(ask("POST", f"/raw/consume/{topic}", b"two"), 400, None, "/raw/queue/<topic>")
    key = {"Idempotency-Key": unique("key")}
    path = f"/raw/consume/{topic}?wait_ms=10000&visibility_ms=60000&consumer=c"
    first, again = ask("POST", path, headers=key), ask("POST", path, headers=key)
    assert first.body == again.body == b"one" and first.headers["Rukun-Header-A"] == "b"
    assert first.headers["Rukun-Id"] == again.headers["Rukun-Id"]
    none = ask("POST", f"/raw/consume/{topic}")
    assert none.status == 204
    for answer in first, none, ask("GET", f"/raw/queue/{topic}"):
        assert answer.headers["Cache-Control"] == "no-store"
    assert ask("DELETE", f"/raw/queue/{topic}?id={first.headers['Rukun-Id']}")["ack"] is True


# Conditions


@pytest.fixture
def entry(ask):
    path = f"/raw/cache/-/{unique('entry')}"
    put = ask("PUT", path, b"first")
    assert put.headers["ETag"] == f'"{put["version"]}"'
    return path, put.headers["ETag"]


@pytest.mark.parametrize(
    "header,condition,read,write",
    [
        ("If-None-Match", "{}", 304, 412),
        ("If-None-Match", "W/{}", 304, 412),
        ("If-None-Match", '"1", {}', 304, 412),
        ("If-None-Match", '"1",W/"x y", {}', 400, 400),
        ("If-None-Match", '"1", "2"', 200, 200),
        ("If-None-Match", '"a tag"', 400, 400),
        ("If-None-Match", '"another"', 200, 200),
        ("If-None-Match", "*", 304, 409),
        ("If-None-Match", "5", 400, 400),
        ("If-None-Match", "", 400, 400),
        ("If-Match", "{}", 200, 200),
        ("If-Match", "W/{}", 412, 412),
        ("If-Match", '"1",  {}', 200, 200),
        ("If-Match", '"1", "2"', 412, 412),
        ("If-Match", '"1"', 412, 412),
        ("If-Match", "*", 200, 200),
        ("If-Match", '"x"', 412, 412),
        ("If-Match", "5", 400, 400),
        ("If-Match", '"5', 400, 400),
    ],
)
def test_conditions(ask, entry, header, condition, read, write):
    path, tag = entry
    headers = {header: condition.format(tag)}
    for method in "GET", "HEAD":
        answer = ask(method, path, headers=headers)
        assert answer.status == read, answer
        assert answer.body == (b"first" if (method, read) == ("GET", 200) else answer.body)
        if read == 304:
            assert answer.headers["ETag"] == tag and not answer.body
    answer = ask("PUT", path, b"second", headers)
    assert answer.status == write, answer
    assert ask("GET", path).body == (b"second" if write == 200 else b"first")
    if write == 200:
        headers = {header: condition.format(answer.headers["ETag"])}
    answer = ask("DELETE", path, headers=headers)
    assert answer.status == (412 if write == 409 else write), answer
    assert ask("GET", path).status == (404 if write == 200 else 200)


@pytest.mark.parametrize(
    "headers,put",
    [
        ({"If-None-Match": "*"}, 200),
        ({"If-None-Match": '"1", "2"'}, 200),
        ({"If-Match": "*"}, 412),
        ({"If-Match": '"1", "2"'}, 412),
        ({"If-Match": '"0"'}, 200),
    ],
)
def test_conditions_without_an_entry(ask, headers, put):
    path = f"/raw/cache/-/{unique('none')}"
    assert ask("GET", path, headers=headers).status == 404
    assert ask("DELETE", path, headers=headers).status == put
    assert ask("PUT", path, b"x", headers).status == put
    assert ask("GET", path).status == (200 if put == 200 else 404)


def test_a_part_is_not_stored_as_the_whole(ask):
    """`curl -C 5 -T file` sends the rest alone."""
    path = f"/raw/cache/-/{unique('part')}"
    ask("PUT", path, b"hello world")
    refused(ask("PUT", path, b" world", {"Content-Range": "bytes 5-10/11"}), 400, "Content-Range")
    assert ask("GET", path).body == b"hello world"


def test_paths_that_are_nearly_right(ask):
    for path, meant in {
        "/lock/aquire": "/lock/acquire",
        "/lock/acquire/": "/lock/acquire",
        "/queue.publish": "/queue/publish",
    }.items():
        refused(ask("POST", path, b"{}"), 404, None, f"did you mean {meant}?")
    assert "mean" not in ask("GET", "/nothing")["detail"]


def test_conditions_together(ask, entry):
    path, tag = entry
    assert ask("PUT", path, b"x", {"If-Match": tag, "If-None-Match": tag}).status == 412
    assert ask("PUT", path, b"x", {"If-Match": tag, "If-None-Match": '"1"'}).status == 200
    refused(
        ask("PUT", path, b"x", {"If-Match": tag, "Rukun-If-Version": "1"}), 400, "Rukun-If-Version"
    )


def test_retry_of_a_conditional_put(cluster, ask, entry):
    """The answer was lost: the same request, elsewhere, is told that it was done."""
    path, tag = entry
    for condition in f'"1", {tag}', "*":
        key = {"Idempotency-Key": unique("put")}
        first = ask("PUT", path, b"x", {"If-Match": condition, **key})
        assert first.status == 200, first
        assert ask("PUT", path, b"y").status == 200
        again = cluster["n3"].request("PUT", path, b"x", {"If-Match": f'"1", {tag}', **key})
        assert again.status == 200 and again["version"] == first["version"]
        assert ask("GET", path).body == b"y"
        tag = ask("GET", path).headers["ETag"]


def test_conditional_puts_race(cluster):
    """Of writers that saw one version one wins, whatever form their condition has."""
    path = f"/raw/cache/-/{unique('race')}"
    tag = cluster["n1"].request("PUT", path, b"0").headers["ETag"]
    for turn in range(10):
        answers = []
        start = threading.Barrier(6)

        def put(n, condition):
            start.wait()
            answers.append(
                cluster.nodes[n % 3].request("PUT", path, b"%d" % n, {"If-Match": condition})
            )

        threads = [
            threading.Thread(target=put, args=(n, f'"{turn + 1}", {tag}' if n % 2 else tag))
            for n in range(6)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert sorted(answer.status for answer in answers) == [200] + [412] * 5
        tag = next(answer.headers["ETag"] for answer in answers if answer.status == 200)


# Names and values


@pytest.mark.parametrize(
    "method,path,headers,field,word",
    [
        ("PUT", "/raw/cache/-/x", {"Rukun-Ttl": "1"}, "Rukun-Ttl", "did you mean Rukun-Ttl-Ms?"),
        ("PUT", "/raw/cache/-/x", {"Rukun-Delay-Ms": "1"}, "Rukun-Delay-Ms", "unknown header"),
        ("PUT", "/raw/cache/-/x?ttl_ms=5", {}, "ttl_ms", "did you mean Rukun-Ttl-Ms?"),
        ("PUT", "/raw/cache/-/x", {"Rukun-Header-A": "1"}, "Rukun-Header-A", "unknown"),
        (
            "PUT",
            "/raw/queue/x",
            {"Rukun-Delay": "1"},
            "Rukun-Delay",
            "did you mean Rukun-Delay-Ms?",
        ),
        ("PUT", "/raw/queue/x", {"rukun-gruop": "1"}, "rukun-gruop", "did you mean Rukun-Group?"),
        ("GET", "/raw/queue/x?wait=5", {}, "wait", "did you mean wait_ms?"),
        ("GET", "/raw/queue/x?wait_ms=5&wait_ms=6", {}, "wait_ms", "twice"),
        ("GET", "/raw/queue/x?wait_ms=", {}, "wait_ms", "not a valid number"),
        ("GET", "/raw/queue/x?wait_ms", {}, "wait_ms", "not a valid number"),
        ("GET", "/raw/queue/x?wait_ms=-5", {}, "wait_ms", "not a valid number"),
        ("GET", "/raw/queue/x?wait_ms=5s", {}, "wait_ms", "not a valid number"),
        ("GET", "/raw/queue/x?wait_ms=99999999999999999999", {}, "wait_ms", "not a valid number"),
        ("GET", "/raw/queue/x?wait_ms=5%00", {}, None, "invalid percent-encoding"),
        ("GET", "/raw/cache/-/x?w", {}, "w", "unknown parameter"),
        ("DELETE", "/raw/queue/x?id=a&idd=b", {}, "idd", "did you mean id?"),
        ("POST", "/cache/get", {"Rukun-Deadline": "5"}, "Rukun-Deadline", "Rukun-Deadline-Ms?"),
        ("POST", "/cache/get?key=a", {}, "key", "in the request body"),
        ("POST", "/cache/get", {"Rukun-Key": "a"}, "Rukun-Key", "unknown header"),
    ],
)
def test_unknown_names(ask, method, path, headers, field, word):
    body = b'{"key":"a"}' if path.startswith("/cache") else None
    refused(ask(method, path, body, headers), 400, field, word)


def test_header_given_twice(cluster, ask):
    ask.connection.putrequest("PUT", "/raw/cache/-/twice")
    for name, value in ("Content-Length", "1"), ("Rukun-Ttl-Ms", "5000"), ("rukun-ttl-ms", "6000"):
        ask.connection.putheader(name, value)
    ask.connection.endheaders(b"x")
    answer = ask.connection.getresponse()
    refused(Answer(answer.status, answer.headers, answer.read()), 400, "Rukun-Ttl-Ms", "twice")
    assert cluster["n1"].get("/raw/cache/-/twice").status == 404


def test_health_checks_may_add_parameters(ask):
    assert ask("GET", "/health?_=1700000000", headers={"Rukun-Anything": "1"}).status == 200


HEADERS = {
    "Trace": "1",
    "trace": "lower",
    "empty": "",
    "two words": "x",
    "colon: x\r\nInjected": "y",
    "\u00e4": "name",
    "text": "\u20ac 5",
    "lines": "a\r\nInjected: b\r\n\r\nc",
    "folded": "a\r\n b",
    "blanks": " a ",
    "tab": "a\tb",
    "percent%20": "100%",
    "long": "v" * 3000,
    "a&b=c": "d&e=f+g h",
}


def message_headers(answer):
    """As the docs say it."""
    prefix = "Rukun-Header-"
    found = {
        name[len(prefix):]: value
        for name, value in answer.headers.items()
        if name.startswith(prefix)
    }
    others = answer.headers["Rukun-Headers"] or ""
    found.update(
        urllib.parse.parse_qsl(others, keep_blank_values=True, strict_parsing=bool(others))
    )
    return found


def test_message_headers_of_any_kind(cluster, ask):
    topic = unique("headers")
    assert (
        cluster["n1"].post("/queue/publish", {"topic": topic, "data": 1, "headers": HEADERS}).status
        == 200
    )
    answer = ask("POST", f"/raw/consume/{topic}")
    assert answer.data == 1 and message_headers(answer) == HEADERS
    assert answer.headers["Injected"] is None and answer.headers["Rukun-Headers-Left-Out"] is None
    assert answer.headers["Rukun-Header-Trace"] == "1" and str(answer.headers).isascii()
    # What came so goes back so.
    names = {
        name: value for name, value in answer.headers.items() if name.startswith("Rukun-Header")
    }
    assert ask("POST", f"/raw/queue/{topic}", b"2", names).status == 200
    assert cluster["n3"].post("/queue/consume", {"topic": topic})["headers"] == HEADERS


def test_more_message_headers_than_http_has_room(cluster, ask):
    """Clients take 16 KiB of headers; what is left out is counted, and can be looked at."""
    topic = unique("headers")
    headers = {f"name-{n}": "v" * 4000 for n in range(20)} | {
        f"\u00e4{n}": "\u00e4" * 300 for n in range(9)
    }
    cluster["n1"].post("/queue/publish", {"topic": topic, "data": 1, "headers": headers})
    answer = ask("GET", f"/raw/queue/{topic}")
    found = message_headers(answer)
    assert found.items() <= headers.items() and len(str(answer.headers)) < 16000
    assert int(answer.headers["Rukun-Headers-Left-Out"]) == len(headers) - len(found) > 0
    peeked = cluster["n2"].post(
        "/queue/peek", {"topic": topic, "id": answer.headers["Rukun-Message-Id"]}
    )
    assert peeked["messages"][0]["headers"] == headers


@pytest.mark.parametrize(
    "headers,word",
    [
        ({"Rukun-Headers": "a=%zz"}, "percent-encoded"),
        ({"Rukun-Headers": "a=%00"}, "percent-encoded"),
        ({"Rukun-Header-A": b"\xff"}, "UTF-8"),
        ({"Rukun-Headers": "a=%ff"}, "UTF-8"),
        ({"Rukun-Header-A": "1", "rukun-header-a": "2"}, "twice"),
    ],
)
def test_bad_message_headers(ask, headers, word):
    answer = ask("PUT", "/raw/queue/bad", b"x", headers)
    assert answer.status == 400 and word in answer["detail"], answer


# Bodies


@pytest.mark.parametrize(
    "method,path,body,kind",
    [
        ("PUT", "/raw/cache/-/gzip", b"hello", None),
        ("POST", "/raw/queue/gzip", b"hello", None),
        ("POST", "/cache/put", b'{"k":"gzip","v":1}', JSON),
    ],
)
@pytest.mark.parametrize("encoding", ["gzip", "br", "zstd", "deflate", "gzip, identity"])
def test_compressed_bodies_are_refused(ask, method, path, body, kind, encoding):
    headers = {"Content-Encoding": encoding} | ({"Content-Type": kind} if kind else {})
    answer = ask(method, path, gzip.compress(body), headers)
    refused(answer, 415, "Content-Encoding", encoding)
    assert answer.headers["Accept-Encoding"] == "identity"
    assert ask(method, path, body, headers | {"Content-Encoding": "identity"}).status == 200


VALUE = {"text": "hello", "list": [1, 2.5, None]}


@pytest.mark.parametrize("stored", [JSON, MSGPACK])
@pytest.mark.parametrize(
    "accept,wanted",
    [
        (None, None),
        ("*/*", JSON),
        ("application/json", JSON),
        ("text/html, */*;q=0.1", JSON),
        ("application/msgpack", MSGPACK),
        ("application/octet-stream", None),
        ("application/x-msgpack, */*;q=0.5", MSGPACK),
    ],
)
def test_raw_values_in_the_form_that_is_read(cluster, ask, stored, accept, wanted):
    """What a library stored as msgpack is JSON for curl, which takes any type."""
    name = unique("form")
    cluster["n1"].post("/cache/put", {"k": name, "v": VALUE}, stored)
    cluster["n1"].post("/queue/publish", {"topic": name, "data": VALUE}, stored)
    for path in f"/raw/cache/-/{name}", f"/raw/queue/{name}":
        answer = ask("GET", path, headers={"Accept": accept} if accept else {})
        assert answer.type == (wanted or stored) and answer.data == VALUE


def test_raw_values_that_have_no_json(cluster, ask):
    key, binary = unique("binary"), {"a": [b"\xff"]}
    cluster["n1"].post("/cache/put", {"k": key, "v": binary}, MSGPACK)
    answer = ask("GET", f"/raw/cache/-/{key}", headers={"Accept": "*/*"})
    assert answer.type == MSGPACK and msgpack.unpackb(answer.body) == binary
    cluster["n1"].post("/cache/put", {"k": key, "v": b"\xff bytes"}, MSGPACK)
    answer = ask("GET", f"/raw/cache/-/{key}", headers={"Accept": "*/*"})
    assert answer.type == RAW and answer.body == b"\xff bytes"


SAVED = {
    "a mark": "utf-8",
    "UTF-16": "utf-16-le",
    "UTF-16, big": "utf-16-be",
}


@pytest.mark.parametrize("kind", [JSON, "application/json; charset=utf-16", None])
@pytest.mark.parametrize("saved", SAVED)
def test_json_as_editors_save_it(ask, saved, kind):
    """What says by its first bytes which encoding it has is read, whatever the client said."""
    key, value = unique("saved"), "\u00e4 \u20ac \U0001f600"
    text = json.dumps({"k": key, "v": {"a": value}}, ensure_ascii=False, indent=2).replace(
        "\n", "\r\n"
    )
    headers = {"Content-Type": kind} if kind else {}
    assert ask("POST", "/cache/put", f"\ufeff{text}".encode(SAVED[saved]), headers).status == 200
    assert ask("POST", "/cache/get", json.dumps({"k": key}))["value"] == {"a": value}


@pytest.mark.parametrize(
    "body,words",
    [
        ('{"k":"\u00e4"}'.encode("cp1252"), ["line 1, column", "UTF-8"]),
        (b"\xff\xfe{\0}", ["UTF-16", "UTF-8"]),
        (b"\xff\xfe\"\0\0\xd8\"\0", ["UTF-16"]),
        ('{"k":"a"}'.encode("utf-32"), ["send JSON as UTF-8"]),
        ('{"k":"a"}'.encode("utf-16-le"), ["send JSON as UTF-8"]),
        (b'{"k":"a",\n}', ["line 2, column 1"]),
        (b"{'k':'a'}", ["line 1, column"]),
        (b'{"k":"a"}\x1a', ["line 1, column"]),
        (b'{"k":NaN}', ["line 1"]),
        (b'{"k":"a","k":"b"}', ["duplicate"]),
        (b" ", ["line 1"]),
    ],
)
def test_broken_json_is_refused_with_its_cause(ask, body, words):
    refused(ask("POST", "/cache/get", body, {"Content-Type": JSON}), 400, None, *words)


def test_raw_bytes_that_are_json(ask):
    """Bytes for all, and for who names JSON they have that type."""
    for name, body in (unique("raw"), b' {"a": 1.10}'), (unique("raw"), b'{"a": 1'):
        path = f"/raw/cache/-/{name}"
        ask("PUT", path, body, {"Content-Type": JSON})
        named = ask("GET", path, headers={"Accept": "text/html, application/json"})
        assert named.type == (JSON if body.endswith(b"}") else RAW) and named.body == body
        for headers in {}, {"Accept": "*/*"}:
            assert ask("GET", path, headers=headers).type == RAW


# Points in time


@pytest.mark.parametrize("scale,unit", [(1, "seconds"), (1000000, "microseconds")])
def test_time_in_another_unit(cluster, ask, scale, unit):
    topic, at = unique("later"), (int(time.time()) + 3600) * scale
    node = cluster["n1"]
    refused(
        node.post("/queue/publish", {"topic": topic, "data": 1, "deliver_at": at}),
        422,
        "deliver_at",
        unit,
        "milliseconds",
    )
    refused(
        node.post(
            "/queue/publish",
            {"topic": topic, "messages": [{"data": 1}, {"data": 2, "deliver_at": at}]},
        ),
        422,
        "messages[1].deliver_at",
        unit,
    )
    refused(
        ask("POST", f"/raw/queue/{topic}", b"x", {"Rukun-Deliver-At": str(at)}),
        422,
        "deliver_at",
        unit,
    )
    later = {"Rukun-Deliver-At": str(at // scale * 1000)}
    assert ask("POST", f"/raw/queue/{topic}", b"x", later).status == 200
    assert node.post("/queue/consume", {"topic": topic})["message"] is None
