"""Leader election."""

import pytest
from harness.conformance.proxy import Reject
from harness.conformance.sdk import Lock, Sdk, scaled

pytestmark = pytest.mark.needs("elections")


def test_candidates_lead_in_turn(sdk: Sdk) -> None:
    client, election = sdk.connect(), sdk.name("election")
    assert not client.do("election.leader", election=election)["found"]
    first = Lock(client.start("election.campaign", election=election, value="a=1 é"))
    leader = client.do("election.leader", election=election)
    assert (leader["value"], leader["fence"]) == ("a=1 é", first.fence)
    assert client.fails("election.campaign", election=election, value="b", wait_ms=0) == "held"
    candidate = client.start("election.campaign", election=election, value="b")
    sdk.wait_for_waiters(f"election/{election}", 1)
    first.do("election.resign")
    second = Lock(candidate)
    assert second.fence > first.fence and (first.is_held, second.is_held) == (False, True)
    assert client.do("election.leader", election=election)["value"] == "b"


def test_a_leader_chooses_its_successor(sdk: Sdk) -> None:
    client, election, candidates = sdk.connect(), sdk.name("election"), []
    leader = Lock(client.start("election.campaign", election=election, value="a"))
    for value in "bc":
        candidates.append(client.start("election.campaign", election=election, value=value))
        sdk.wait_for_waiters(f"election/{election}", len(candidates))
    assert leader.fails("election.resign", to="nobody") == "not_found"
    assert leader.is_held
    leader.do("election.resign", to="c")
    assert sdk.holders(f"election/{election}") == [Lock(candidates[1]).fence]
    assert not leader.is_held


def test_every_sdk_sees_the_same_leader(sdk: Sdk) -> None:
    client, election = sdk.connect(), sdk.together(lambda: sdk.name("election"))
    campaign = client.start("election.campaign", election=election, value=sdk.driver.name,
                            wait_ms=0)
    sdk.wait(campaign.finished.is_set, "the campaign ends")
    winners = sdk.together(dict[str, int])
    if "result" in campaign.response:
        winners[sdk.driver.name] = Lock(campaign).fence
    sdk.together(lambda: None)
    leader = client.do("election.leader", election=election)
    assert {leader["value"]: leader["fence"]} == winners
    sdk.together(lambda: None)  # the winner's client stays open until here


@pytest.mark.needs("observe", "cancel")
def test_an_observer_sees_each_leader_until_it_is_cancelled(sdk: Sdk) -> None:
    client, election = sdk.connect(), sdk.name("election")
    observer = sdk.connect().start("election.observe", election=election)
    for value in "ab":
        leader = Lock(client.start("election.campaign", election=election, value=value))
        event = observer.event()
        assert (event["value"], event["fence"]) == (value, leader.fence)
        leader.do("election.resign")
    observer.cancel()
    assert observer.error().code == "cancelled"


@pytest.mark.needs("observe")
def test_an_observer_can_learn_of_vacancies(sdk: Sdk) -> None:
    client, election = sdk.connect(), sdk.name("election")
    observer = sdk.connect().start("election.observe", election=election, vacancies=True)
    for value in ("a", ""):
        assert observer.event()["fence"] == 0
        leader = Lock(client.start("election.campaign", election=election, value=value))
        event = observer.event()
        assert (event["value"], event["fence"]) == (value, leader.fence)
        leader.do("election.resign")
    assert observer.event()["fence"] == 0


@pytest.mark.needs("observe")
def test_an_outage_is_not_a_vacancy(sdk: Sdk) -> None:
    proxy, client, election = sdk.proxy(), sdk.connect(), sdk.name("election")
    leader = Lock(client.start("election.campaign", election=election, value="a"))
    observer = sdk.connect(proxy, deadline_ms=scaled(1000)).start(
        "election.observe", election=election, vacancies=True)
    assert observer.event()["fence"] == leader.fence
    candidate = client.start("election.campaign", election=election, value="b")
    sdk.wait_for_waiters(f"election/{election}", 1)
    proxy.script("lock.info", Reject("unavailable", times=float("inf")))
    sdk.admin("lock.acquire", resource=sdk.name("timer"), owner="a", lease_ms=scaled(1500))
    sdk.wait(lambda: not sdk.holders(sdk.name("timer")), "a poll has passed its deadline")
    leader.do("election.resign")
    proxy.script("lock.info")
    assert observer.event()["fence"] == Lock(candidate).fence


@pytest.mark.needs("loss_notification")
def test_a_deposed_leader_is_notified(sdk: Sdk) -> None:
    election = sdk.name("election")
    client = sdk.connect(session_ttl_ms=3000)
    leader = Lock(client.start("election.campaign", election=election, value="a"))
    sdk.admin("lock.break", resource=f"election/{election}")
    leader.do("lock.wait_lost")
    assert not leader.is_held
