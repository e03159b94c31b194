"""Operations that direct messages to another topic need permission to publish there."""

import pytest
from harness.rukun_cluster import Cluster, wait_until
from api.access.test_rights import FLAGS, admin, bearer, guard, make_token


@pytest.fixture(scope="module")
def cluster():
    with Cluster(size=1, flags=FLAGS) as nodes:
        yield guard(nodes.wait_ready())


def caller(cluster, name, *rules):
    admin(cluster, "role.set", name=name, rules=list(rules))
    headers = bearer(make_token(cluster, name, name))
    return lambda operation, /, **fields: cluster["n1"].post(
        "/" + operation.replace(".", "/"), fields, headers=headers)


def lacks(response, rule):
    return response.status == 403 and f'"{rule}"' in response["detail"]


def test_a_subscriber_needs_the_source_and_the_destination(cluster):
    team = caller(cluster, "subscriber", "queue.* a/", "queue.subscribe events",
                  "queue.unsubscribe events")
    assert team("queue.subscribe", topic="events", to="a/copy").status == 200
    assert lacks(team("queue.subscribe", topic="events", to="b/copy"), "queue.publish b/copy")
    assert lacks(team("queue.subscribe", topic="b/own", to="a/copy"), "queue.subscribe b/own")
    assert team("queue.subscriptions").status == 403

    admin(cluster, "queue.subscribe", topic="events", to="b/copy")
    assert lacks(team("queue.unsubscribe", topic="events", to="b/copy"), "queue.publish b/copy")
    assert team("queue.unsubscribe", topic="events", to="a/copy")["deleted"] is True
    owner = caller(cluster, "owner", "queue.* events")
    assert owner("queue.unsubscribe", topic="events", to="b/copy")["deleted"] is True


def test_a_cycle_names_no_foreign_topic(cluster):
    team = caller(cluster, "cyclist", "queue.* c/")
    admin(cluster, "queue.subscribe", topic="c/first", to="secret")
    admin(cluster, "queue.subscribe", topic="secret", to="c/last")
    for response in (team("queue.subscribe", topic="c/last", to="c/first"),
                     team("queue.configure", topic="c/last", dead_topic="c/first")):
        assert "cycle" in response["detail"] and "secret" not in response["detail"]


def test_a_rule_without_a_prefix_does_not_replace_publish(cluster):
    team = caller(cluster, "settler", "queue.configure", "queue.consume", "queue.ack",
                  "queue.publish d/")
    assert team("queue.configure", topic="d/work", dead_topic="d/failed").status == 200
    assert lacks(team("queue.configure", topic="d/work", dead_topic="b/x"), "queue.publish b/x")

    team("queue.publish", topic="d/work", data=1)
    delivery = team("queue.consume", topic="d/work")["id"]
    own, foreign = {"topic": "d/next", "data": 2}, {"topic": "b/next", "data": 2}
    assert lacks(team("queue.ack", id=delivery, publish=[own, foreign]), "queue.publish b/next")
    assert team("queue.ack", id=delivery, publish=[own])["ack"] is True
    assert team("queue.consume", topic="d/next", wait_ms=10000)["message"] == 2


def test_deleting_a_job_in_a_dead_topic_needs_its_source(cluster):
    admin(cluster, "queue.configure", topic="source/work", keep_ms=3_600_000, dead_topic="b/lost")
    owner = caller(cluster, "deleter", "queue.* source/")
    stranger = caller(cluster, "bystander", "queue.* elsewhere/")
    message = owner("queue.publish", topic="source/work", data=1)["id"]
    owner("queue.nack", id=owner("queue.consume", topic="source/work")["id"], dead=True)
    assert stranger("queue.delete", id=message).status == 403
    assert owner("queue.delete", id=message)["deleted"] is True


def test_every_topic_of_a_consume_is_checked(cluster):
    team = caller(cluster, "consumer", "queue.* e/")
    assert team("queue.consume", topics=["e/1", "e/2"]).status == 200
    assert lacks(team("queue.consume", topics=["e/1", "b/2"]), "queue.consume b/2")


def test_a_schedule_needs_its_name_and_its_topic(cluster):
    team = caller(cluster, "planner", "schedule.* f/", "queue.publish f/")
    yearly = {"cron": "0 0 1 1 *"}
    assert team("schedule.set", name="f/own", topic="f/work", **yearly).status == 200
    assert lacks(team("schedule.set", name="f/x", topic="b/x", **yearly), "queue.publish b/x")
    assert lacks(team("schedule.set", name="b/x", topic="f/x", **yearly), "schedule.set b/x")

    admin(cluster, "schedule.set", name="f/granted", topic="secret", **yearly)
    admin(cluster, "schedule.set", name="b/hidden", topic="f/work", **yearly)
    assert [line["name"] for line in team("schedule.list")["schedules"]] == ["f/granted", "f/own"]
    assert team("schedule.run", name="f/own").status == 200
    assert team("schedule.run", name="f/granted").status == 403
    assert caller(cluster, "runner", "schedule.run")("schedule.run", name="f/own").status == 403


def test_a_team_sees_its_quota_and_cannot_change_it(cluster):
    team = caller(cluster, "tenant", "* g/")
    admin(cluster, "quota.set", prefix="g/", objects_max=10)
    admin(cluster, "quota.set", prefix="h/", objects_max=10)
    assert [line["prefix"] for line in team("quota.list")["quotas"]] == ["g/"]
    assert team("quota.set", prefix="g/", objects_max=99).status == 403
    assert team("quota.delete", prefix="g/").status == 403
    wait_until(lambda: any(note["operation"] == "quota.set" and note["name"] == "h/"
                           for note in admin(cluster, "audit.list")["notes"]),
               what="the audit entry")


def test_a_token_sees_only_its_own_quotas_and_limiters(cluster):
    team = caller(cluster, "limited", "quota.list q/", "limit.take q/", "queue.* q/")
    for prefix in ("q/", "r/"):
        admin(cluster, "quota.set", prefix=prefix, objects_max=1)
    assert [team("queue.publish", topic="q/t", data=1).status for _ in "12"] == [200, 507]
    assert [(line["prefix"], line["objects"]) for line in team("quota.list")["quotas"]] == [
        ("q/", 1)]
    assert team("quota.delete", prefix="q/").status == 403
    assert team("limit.take", name="q/api", rate=1)["allowed"]
    assert lacks(team("limit.take", name="r/api", rate=1), "limit.take r/api")


def test_a_redrive_returns_no_dead_letter_to_a_foreign_topic(cluster):
    team = caller(cluster, "redriver", "queue.* s/")

    def fail_in(topic, total):
        admin(cluster, "queue.configure", topic=topic, dead_topic="s/failed")
        admin(cluster, "queue.publish", topic=topic, data=1)
        admin(cluster, "queue.nack", id=admin(cluster, "queue.consume", topic=topic)["id"],
              dead=True)
        wait_until(lambda: team("queue.info", topic="s/failed").data.get("ready") == total,
                   what="the dead letter")

    fail_in("s/work", 1)
    assert team("queue.redrive", topic="s/failed")["count"] == 1
    fail_in("foreign", 1)
    letter = team("queue.peek", topic="s/failed")["messages"][0]["message_id"]
    for response in (team("queue.redrive", topic="s/failed"),
                     team("queue.redrive", topic="s/failed", ids=[letter]),
                     team("queue.redrive", topic="s/failed/dead")):
        assert lacks(response, "queue.redrive") and "foreign" not in response["detail"]
    assert team("queue.redrive", topic="s/failed", to="s/repair")["count"] == 1


def test_a_redrive_returns_no_dead_letter_to_a_former_source(cluster):
    team = caller(cluster, "heir", "queue.* h/")
    ids = []
    for topic in ("h/first", "former", "h/last"):
        admin(cluster, "queue.configure", topic=topic, dead_topic="h/failed")
        ids.append(admin(cluster, "queue.publish", topic=topic, data=1)["id"])
        admin(cluster, "queue.nack", id=admin(cluster, "queue.consume", topic=topic)["id"],
              dead=True)
        wait_until(lambda: team("queue.info", topic="h/failed").data.get("ready") == len(ids))
    admin(cluster, "queue.configure", topic="former", dead_topic="")

    assert team("queue.redrive", topic="h/failed")["count"] == 1
    for selection in ({}, {"ids": [ids[1]]}):
        response = team("queue.redrive", topic="h/failed", **selection)
        assert lacks(response, "queue.redrive") and "former" not in response["detail"]
    assert team("queue.redrive", topic="h/failed", ids=[ids[2]])["count"] == 1
    assert team("queue.delete", id=ids[1]).status == 403
    assert admin(cluster, "queue.redrive", topic="h/failed")["count"] == 1


def test_a_consumer_may_watch_only_its_own_jobs(cluster):
    worker = caller(cluster, "watcher", "queue.consume w/")
    own, foreign = (admin(cluster, "queue.publish", topic=topic, data=1)["id"]
                    for topic in ("w/jobs", "unwatched"))
    assert worker("queue.watch", id=own, wait_ms=10).data == {"gone": False}
    assert lacks(worker("queue.watch", id=foreign, wait_ms=60_000), "queue.watch")
    admin(cluster, "queue.delete", id=own)
    # The state is known if the event of the deletion arrives during the request.
    assert worker("queue.watch", id=own).data in ({"gone": True},
                                                  {"gone": True, "state": "removed"})


def test_an_ack_that_waits_for_a_quota_keeps_its_permissions(cluster):
    team = caller(cluster, "crawler", "queue.* crawl/")
    follow_ups = [{"topic": "crawl/next", "data": 2}] * 4
    admin(cluster, "queue.publish", topic="private", data=1)
    foreign = admin(cluster, "queue.consume", topic="private")["id"]
    admin(cluster, "quota.set", prefix="crawl/", objects_max=1)
    admin(cluster, "queue.subscribe", topic="private/full", to="nowhere")
    admin(cluster, "queue.configure", topic="nowhere", messages_max=1)
    admin(cluster, "queue.publish", topic="private/full", messages=[{"data": 1}] * 4)
    admin(cluster, "quota.set", prefix="private", objects_max=1)
    assert team("queue.ack", id=foreign, publish=follow_ups).status == 403
    team("queue.publish", topic="crawl/work", data=1)
    own = team("queue.consume", topic="crawl/work")["id"]
    assert team("queue.ack", id=own, publish=follow_ups).status == 507


def test_memory_is_shown_only_within_the_permissions(cluster):
    for prefix in ("m/", "n/"):
        admin(cluster, "quota.set", prefix=prefix)
    team = caller(cluster, "holder", "quota.list m/", "session.open")
    viewer = caller(cluster, "viewer", "quota.list")
    assert team("session.open", ttl_ms=600000).status == 200

    def holders(response):
        return {line.get("prefix") or line.get("token"): line for line in response["memory"]}

    everyone = holders(admin(cluster, "quota.list"))
    assert {"m/", "n/", None} <= set(everyone)
    assert set(holders(team("quota.list"))) == {"m/"}
    without_tokens = holders(viewer("quota.list"))
    assert "holder" not in without_tokens and {"m/", "n/"} <= set(without_tokens)
    if admin(cluster, "cluster.info")["engine"] == "embedded":
        assert without_tokens[None]["sessions"] >= everyone["holder"]["sessions"] > 0


def test_a_token_that_publishes_nowhere_cannot_repair(cluster):
    operator = caller(cluster, "repairer", "queue.redrive repair/")
    topic = "repair/1"
    job = admin(cluster, "queue.publish", topic=topic, data=1)["id"]
    admin(cluster, "queue.nack", id=admin(cluster, "queue.consume", topic=topic)["id"], dead=True)
    assert lacks(operator("queue.redrive", topic=topic, ids=[job], data=2), "queue.publish")
    assert operator("queue.redrive", topic=topic, ids=[job])["count"] == 1


def test_a_wait_needs_to_requeue_the_job_and_to_read_its_sets(cluster):
    team = caller(cluster, "parent", "queue.return w/", "jobset.info w/")
    for topic in "w/{t}", "x/{t}":
        admin(cluster, "jobset.open", topic=topic, name="set")
        admin(cluster, "queue.publish", topic=topic, data=1)
    own, foreign = (admin(cluster, "queue.consume", topic=topic)["id"]
                    for topic in ("w/{t}", "x/{t}"))
    wait = {"id": own, "to": "w/{t}", "jobset": "set"}
    for change in {"to": "x/{t}"}, {"other_topics": ["x/{t}"], "other_jobsets": ["set"]}:
        assert lacks(team("queue.wait_for", **wait | change), "jobset.info x/{t}")
    assert team("queue.wait_for", **wait | {"id": foreign}).status == 403
    assert admin(cluster, "queue.job", id=foreign)["state"] == "in_flight"
    assert team("queue.wait_for", **wait)["ok"] is True
