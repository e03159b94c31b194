"""Subscriptions, tenants, schedules, rate limiters, quotas and SQS credentials."""

from fixtures.aws import aws
from kit import Cluster, done, wait_until
from tours.tour import Operation, Tour

COMMANDS = r"""
? queue subscriptions events --output json
? queue outbox events -o json
? queue tenants copy -o json
? queue consumers jobs -o json
? queue peek copy --state ready -o json
? queue configure mail --rate-max none --dead-topic failed --size-max 1MB -o json
? queue subscribe orders mail --header region=eu --header region=us -o json
? queue publish orders 1 --tenant acme --header region=eu -o json
= queue run none mail --limit 1 --wait 20s -- sh -c 'echo $RUKUN_TOPIC $RUKUN_TENANT'
? queue unsubscribe orders mail -o json
? queue ack {first} --publish next=7 -o json
= queue run next --limit 1 --wait 20s -- cat
? schedule set s t daily --cron '30 2 29 2 *' --timezone UTC --missed skip --no-overlap -o json
? schedule list -o json
? schedule pause s -o json
? schedule resume s -o json
? schedule run s -o json
? schedule delete s -o json
? limit take l --rate 1 --per 1h -o json
= limit take l --rate 1 --per 1h --quiet
- queue publish team/a 2
? quota set team/ --size-max 500MB --objects-max 9 -o json
? quota list -o json
? quota delete team/ -o json
? token aws-credentials -o json
= lock run l -- sh -c 'eval "$("$0" token aws-credentials)"; printenv AWS_ACCESS_KEY_ID | cut -c-2' {tool}
? snapshot save backup -o json
? snapshot verify backup -o json
? snapshot restore backup --data restored -o json
? certs client app --dir own -o json
"""


def populate(cluster: Cluster) -> None:
    """Adds one of each new kind of object, so that listings and metrics have rows."""
    at = cluster.nodes[0].http
    done(at, "quota.set", prefix="team/", bytes_max=10 ** 6, objects_max=1)
    done(at, "queue.publish", topic="team/a", data=1)
    done(at, "queue.configure", topic="copy", messages_max=1, in_flight_max=9, rate_max=900,
         tenant_in_flight_max=9, tenant_rate_max=900, dead_topic="failed")
    done(at, "queue.subscribe", topic="events", to="copy", filter={"h": {"exists": False}})
    done(at, "queue.publish", topic="events", messages=[{"data": 1, "tenant": "t"}] * 2)
    wait_until(lambda: done(at, "queue.info", topic="events").get("outbox") == 1, 20, "one copy")
    done(at, "schedule.set", name="yearly", cron="@yearly", topic="reports", data=1)
    aws(cluster.nodes[0], done(at, "token.access_key"), "CreateQueue", {"QueueName": "q"})


def operations(first: str, second: str) -> list[Operation]:
    limiter, yearly = {"name": "l", "rate": 1, "per_ms": 3600000}, {"name": "yearly"}
    return [
        ("lock.info", {"resource": "busy"}), ("token.access_key", {}),
        ("queue.subscriptions", {}), ("queue.outbox", {"topic": "events"}),
        ("queue.tenants", {"topic": "copy"}), ("queue.consumers", {"topic": "jobs"}),
        ("queue.info", {"topic": "copy"}), ("queue.info", {"topic": "events"}),
        ("queue.peek", {"topic": "copy", "state": "ready"}),
        ("queue.consume", {"topics": ["none", "copy"], "order": "round_robin"}),
        ("queue.consume", {"topic": "jobs", "max": 2, "group_batch": True, "details": True}),
        ("queue.extend", {"id": second, "visibility_ms": 60000, "if_in_flight": True}),
        ("queue.ack", {"id": first, "publish": [{"topic": "next", "data": 1}]}),
        ("queue.redrive", {"topic": "jobs", "to": "elsewhere"}),
        ("queue.subscribe", {"topic": "copy", "to": "events"}),
        ("queue.unsubscribe", {"topic": "events", "to": "copy"}),
        ("limit.take", limiter), ("limit.take", limiter),
        ("queue.publish", {"topic": "team/a", "data": 2}), ("quota.list", {}),
        ("quota.delete", {"prefix": "team/"}),
        ("schedule.set", {"name": "s", "topic": "t", "cron": "0 24 * * *"}),
        ("schedule.set", {"name": "s", "topic": "t", "cron": "0 */15 9-17/2 LW JAN,7 MON#2,5L"}),
        ("schedule.set", {"name": "s", "topic": "t", "every_ms": 3600000, "overlap": "skip"}),
        ("schedule.list", {}), ("schedule.pause", yearly), ("schedule.run", yearly),
        ("schedule.resume", yearly), ("schedule.delete", yearly), ("schedule.run", yearly),
        ("cache.configure", {"cache": "kept", "policy": "none", "bytes_max": 1 << 20}),
        ("cache.stats", {"cache": "kept"}),
    ]


TOUR = Tour("topics", COMMANDS, operations, populate=populate)
