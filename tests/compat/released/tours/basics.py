"""Locks, queues, caches, access control and the raw HTTP routes, with TLS."""

from collections.abc import Iterator

from kit import Access, bearer
from tours.tour import Operation, Request, Tour

HOUR = 3600 * 1000

COMMANDS = r"""
? lock list -o json
? lock info busy -o json
? lock graph -o json
? top --once --every 100ms -o json
? cluster info -o json
? queue job {first} -o json
? queue ack {first} -o json
? queue nack {second} -o json
? queue peek jobs --dead -o json
? queue info jobs -o json
? queue stats jobs -o json
? queue list -o json
? queue consume jobs -o json
? queue pause jobs -o json
? queue resume jobs -o json
? queue redrive jobs -o json
? queue purge jobs -o json
? queue drop jobs -o json
- queue info jobs
? queue publish bytes --raw -o json < abc
? queue consume bytes -o json
# queue publish lines --lines < 1.10\n\n{{"a":[2]}}\n
= queue publish lines --lines --quiet < 3\n
- queue publish lines --text 4
= queue run lines --wait 0 --grace 1s -- sh -c 'cat; echo " $RUKUN_ATTEMPT"'
- queue publish texts --text '[INFO] started'
= queue run texts --text --wait 0 -- cat
- queue publish lines '{{"to":"ada",}}'
? cache put k 1.10 --ttl 1h30m -o json
= cache get k
- cache put k --text 1.10
= cache get k
= cache get k --text
- cache put -- -k -v
= cache get --text=true -- -k
? cache delete k -o json
? cache stats --cache shop -o json
? cache drop shop -o json
= lock run free --shared=false --grace 1s -- sh -c 'echo $RUKUN_LOCK'
- lock run busy --wait 0 -- true
= lock once daily --every 1d --quiet -- echo ran
- lock run taken -- sh -c '"$0" lock break taken && exec sleep 20' {tool}
- lock run free -- ./no-such-program
? role set shop "lock.* orders/" cache.get -o json
? role list -o json
? token create shop --role shop --expires 90d --limits calls=500,in_flight=9,connections=9 -o json
# token create other --role observer
? token rotate shop --keep 1h -o json
# token rotate other
? token list --prefix shop -o json
? token revoke shop -o json
? role delete shop -o json
? audit --prefix token. --limit 1 -o json
= call cache.get '{{"key":"none"}}' -o json
? bench --concurrency 2 --duration 20ms -o json
- snapshot save backup
- snapshot verify backup
- certs node n4 db4.example.org 127.0.0.4 --dir own --days 30
- certs client app --dir own
? certs list --dir own -o json
- certs renew app --dir own
- certs revoke app --dir own
- certs rotate --dir own
- certs renew n4 --dir own
- certs retire --dir own
- completion bash
- completion zsh
- completion fish
- man
"""


def operations(first: str, second: str) -> list[Operation]:
    return [
        ("session.list", {}), ("lock.info", {"resource": "busy"}), ("lock.list", {}),
        ("lock.graph", {}), ("lock.top", {"limit": 5}),
        ("lock.acquire", {"resource": "busy", "owner": "b"}),
        ("lock.release", {"resource": "none", "owner": "b", "to": "c"}),
        ("queue.progress", {"id": first, "value": 0.5}),
        ("queue.progress", {"ids": [first], "value": 0.5}),
        ("queue.job", {"id": first}), ("queue.ack", {"id": first, "value": "result"}),
        ("queue.job", {"id": first, "topic": "jobs"}), ("queue.return", {"id": second}),
        ("queue.return", {"ids": [first]}), ("queue.info", {"topic": "jobs"}),
        ("queue.peek", {"topic": "jobs", "dead": True}), ("queue.top", {}),
        ("queue.table", {"limit": 1}), ("queue.stats", {}),
        ("queue.find", {"contains": "JOB", "sort": "ready"}),
        ("cache.get", {"cache": "shop", "key": "k"}),
        ("cache.get", {"cache": "shop", "key": "none", "fill_ms": 1000}),
        ("cache.top", {}), ("cache.list", {"contains": "ho"}), ("cache.find", {"cache": "shop"}),
        ("cache.drop", {"cache": "shop"}), ("queue.drop", {"topic": "jobs"}),
        ("queue.info", {"topic": "jobs"}),
        ("role.set", {"name": "r", "rules": ["cache.get a/"]}),
        ("role.set", {"name": "s", "rules": ["no.such"]}), ("role.list", {}),
        ("token.create", {"name": "t", "role": "r", "ttl_ms": HOUR, "limits": "calls=9"}),
        ("token.create", {"name": "t", "role": "r"}), ("token.rotate", {"name": "t"}),
        ("token.list", {"prefix": "t"}), ("token.revoke", {"name": "t"}),
        ("token.revoke", {"name": "t"}), ("role.delete", {"name": "r"}),
        ("audit.list", {"limit": 1}), ("cluster.info", {}),
    ]


def requests() -> Iterator[Request]:
    nobody, entry = bearer(None), "/raw/cache/-/k"
    page = nobody | {"Sec-Fetch-Site": "same-origin"}
    for path in ("/health", "/readyz", "/livez", "/cluster", "/raft/state", "/metrics", "/ui",
                 "/snapshot"):
        yield "GET", path, None, {}
        yield "GET", path, None, nobody
    yield "GET", "/events?cache=default", None, nobody
    yield "GET", "/metrics", None, {"Accept": "application/openmetrics-text"}
    yield "POST", "/cache/get", {"key": "k"}, nobody
    yield "POST", "/v1/queue/top", {}, {}
    yield "OPTIONS", "/cache/get", None, {}
    yield "POST", "/ui/login", {"token": Access.token}, page
    yield "POST", "/ui/logout", {}, page
    yield "PUT", entry, b"bytes", {"If-None-Match": "*"}
    yield "PUT", entry, b"other", {"If-None-Match": "*"}
    yield "PUT", entry, b"other", {"If-Match": '"999999", "999998"'}
    yield "PUT", entry, b"bytes", {"If-Match": "*"}
    yield "GET", entry, None, {"If-None-Match": "*"}
    yield "HEAD", entry, None, {}
    yield "POST", "/raw/queue/raw", b"later", {"Rukun-Deliver-At": "4102444800000"}
    yield "POST", "/raw/queue/raw", b"now", {"Rukun-Headers": "a%20b=c", "Rukun-Header-a": "b"}
    yield "POST", "/raw/consume/raw?visibility_ms=60000&consumer=c", None, {"Idempotency-Key": "1"}
    yield "POST", "/raw/consume/raw?visibility_ms=60000&consumer=c", None, {"Idempotency-Key": "1"}
    yield "POST", "/raw/consume/raw?wait_ms=1", None, {}


TOUR = Tour("basics", COMMANDS, operations, requests=requests, uses_tls=True)
