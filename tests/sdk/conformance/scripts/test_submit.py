"""The requests of a job set's `submit`."""

import hashlib

import pytest
from harness.conformance.drivers import UNENCODABLE
from harness.conformance.scripts.submit import Submit

pytestmark = pytest.mark.needs("jobsets")

ROWS = [{"id": "a"}, {"id": 2}, {"id": "c"}]
KEYS = ["a", "2", "c"]
DIGEST = sum(int(hashlib.sha256(key.encode()).hexdigest()[:12], 16) for key in KEYS) % 2**48 + 1
CHECKSUMS = {"python": 0x6cd860ae, "asyncio": 0x6cd860ae, "go": 0x9bddd030, "c": 0x24e916c9,
             "lua": 0xca655476, "typescript": 0xf0c4fefd}


def keyed(sdk, **options):
    return Submit(sdk, ROWS, key_field="id", **options)


def test_a_request_has_up_to_1000_jobs_and_their_position(sdk):
    items = list(range(1001))
    script = Submit(sdk, items)
    script.expect("jobset.open").reply(**script.state(created=True))
    for offset, jobs in (0, items[:1000]), (1000, items[1000:]):
        script.expect("queue.publish", jobs=jobs, jobset_offset=offset, jobset_incarnation=7,
                      jobset_keys=None).reply(ids=[], added=offset + len(jobs))
    script.expect("jobset.seal", added=1001, incarnation=7, digest=None).reply(
        **script.state(state="running", total=1001))
    script.returns(state="running", total=1001, created=True)


def test_a_request_ends_after_512_kib(sdk):
    script = Submit(sdk, ["x" * 200_000] * 4)
    script.expect("jobset.open").forward()
    for count in 3, 1:
        publish = script.expect("queue.publish")
        assert len(publish.fields["jobs"]) == count
        publish.forward()
    script.expect("jobset.seal", added=4).forward()
    script.returns(total=4)


def test_a_request_that_does_not_fit_shrinks_to_an_eighth(sdk):
    items = list(range(64))
    script = Submit(sdk, items)
    script.expect("jobset.open").forward()
    script.expect("queue.publish", jobs=items).reject("full")
    script.expect("queue.publish", jobs=items[:8]).forward()
    script.expect("queue.publish", jobs=items[8:16], jobset_offset=8).reject("full")
    script.expect("queue.publish", jobs=[8], jobset_offset=8).reject("full")
    script.fails("full", "unknown")


def test_a_keyed_set_gets_every_job_with_its_key(sdk):
    script = keyed(sdk)
    script.expect("jobset.open").reply(**script.state(keyed=True, added=2, checksum=1))
    script.expect("queue.publish", jobs=ROWS, jobset_keys=KEYS).reply(ids=[], added=4)
    script.expect("jobset.seal", added=4, digest=DIGEST).reply(**script.state(state="running"))
    script.returns(created=False)


@pytest.mark.parametrize("side", ["set", "list"])
def test_keys_are_sent_only_if_the_set_and_the_list_have_them(sdk, side):
    script = keyed(sdk) if side == "list" else Submit(sdk, ROWS)
    script.expect("jobset.open").reply(**script.state(keyed=side == "set"))
    script.expect("queue.publish", jobs=ROWS, jobset_keys=None).reply(ids=[], added=3)
    script.expect("jobset.seal", added=3, digest=None).reply(**script.state(state="running"))
    script.returns(state="running")


@pytest.mark.parametrize("options", [
    {"key_by_data": True}, {"unique": "a"},
    pytest.param({"bad_options": True}, marks=pytest.mark.needs("bad_options"))],
    ids=["two_kinds_of_keys", "unique", "bad_options"])
def test_invalid_options_send_no_request(sdk, options):
    keyed(sdk, **options).fails("invalid", "not_done")


def test_a_job_that_cannot_be_encoded_leaves_the_set_unsealed(sdk):
    # Some SDKs encode the jobs before they open the set.
    script = Submit(sdk, [1, UNENCODABLE], ignored=["jobset.open"])
    assert script.call.error().code == "invalid"
    script.forbid()


@pytest.mark.parametrize("state", ["cancelled", "expired"])
def test_an_aborted_set_gets_no_job(sdk, state):
    script = Submit(sdk, ROWS)
    script.expect("jobset.open").reply(**script.state(state=state))
    script.fails("gone", "not_done")


@pytest.mark.parametrize("code, verify", [("exists", True), ("forbidden", False)])
def test_a_rejected_open_ends_the_submit(sdk, code, verify):
    script = Submit(sdk, ROWS, verify=verify)
    script.expect("jobset.open").reject(code)
    script.fails(code, "not_done")


def test_without_verify_a_set_with_other_steps_resumes_by_position(sdk):
    script = Submit(sdk, ROWS, verify=False)
    script.expect("jobset.open").reject("exists")
    script.expect("jobset.info").reply(**script.state(added=2, checksum=1))
    script.expect("queue.publish", jobs=ROWS[2:], jobset_offset=2).reply(ids=[], added=3)
    script.expect("jobset.seal", added=3).reply(**script.state(state="running"))
    script.returns(created=False)


@pytest.mark.parametrize("options", [{}, {"key_field": "id", "verify": False}],
                         ids=["verify", "keys"])
def test_an_open_set_with_another_checksum_gets_no_job(sdk, options):
    script = Submit(sdk, ROWS, **options)
    script.expect("jobset.open").reply(**script.state(added=2, checksum=1))
    script.fails("version_mismatch", "not_done")


def test_without_verify_a_sealed_set_with_another_checksum_is_accepted(sdk):
    script = keyed(sdk, verify=False)
    sealed = script.state(state="running", added=3, checksum=1)
    script.expect("jobset.open").reply(**sealed)
    script.expect("jobset.seal", added=3).reply(**sealed)
    script.returns(state="running")


@pytest.mark.parametrize("is_created, has_added", [(False, False), (True, False), (False, True)])
def test_the_outcome_is_unknown_once_the_set_has_changed(sdk, is_created, has_added):
    script = Submit(sdk, ROWS if has_added else [])
    script.expect("jobset.open").reply(**script.state(created=is_created))
    if has_added:
        script.expect("queue.publish").reply(ids=[], added=3)
    script.expect("jobset.seal").reject("version_mismatch")
    script.fails("version_mismatch", "unknown" if is_created or has_added else "not_done")


def test_jobs_that_another_run_has_added_are_skipped(sdk):
    script = Submit(sdk, ROWS)
    script.expect("jobset.open").reply(**script.state(created=True))
    publish = script.expect("queue.publish")
    publish.reject("version_mismatch")
    script.expect("jobset.open").reply(
        **script.state(added=3, checksum=publish.fields["jobset_checksum"]))
    script.expect("jobset.seal", added=3).reply(**script.state(state="running"))
    script.returns(created=True)


@pytest.mark.parametrize("is_keyed, code", [(False, "invalid"), (True, "forbidden")])
def test_a_rejected_publish_ends_the_submit(sdk, is_keyed, code):
    script = keyed(sdk)
    script.expect("jobset.open").reply(**script.state(keyed=is_keyed))
    script.expect("queue.publish").reject(code)
    script.fails(code, "not_done")


@pytest.mark.parametrize("is_sealed", [False, True])
def test_after_invalid_a_keyed_submit_checks_for_a_seal(sdk, is_sealed):
    script = keyed(sdk)
    script.expect("jobset.open").reply(**script.state(keyed=True))
    script.expect("queue.publish").reject("invalid")
    if is_sealed:
        sealed = script.state(state="running", added=4, digest=DIGEST)
        script.expect("jobset.open").reply(**sealed)
        script.expect("jobset.seal", added=4, digest=None).reply(**sealed)
        script.returns(state="running")
    else:
        script.expect("jobset.open").reply(**script.state(keyed=True))
        script.fails("invalid", "not_done")


@pytest.mark.parametrize("added", [5, 2], ids=["more", "fewer"])
def test_a_keyed_seal_is_repeated_unless_jobs_were_lost(sdk, added):
    script = keyed(sdk)
    script.expect("jobset.open").reply(**script.state(keyed=True))
    script.expect("queue.publish").reply(ids=[], added=3)
    script.expect("jobset.seal", added=3).reject("version_mismatch")
    script.expect("jobset.open").reply(**script.state(keyed=True, added=added))
    if added > 3:
        script.expect("jobset.seal", added=added, digest=DIGEST).reject("forbidden")
    script.fails("forbidden" if added > 3 else "version_mismatch", "unknown")


@pytest.mark.parametrize("added, verify, code", [
    (0, True, "invalid"), (2, True, "version_mismatch"), (2, False, "invalid"),
    (3, True, "version_mismatch"), (3, False, None), (4, True, "version_mismatch"),
    (4, False, None)])
def test_a_set_that_is_sealed_with_another_digest_gets_no_job(sdk, added, verify, code):
    """`invalid` means that the list continues the set's jobs."""
    script = keyed(sdk, verify=verify)
    sealed = script.state(state="running", added=added, checksum=min(added, 1), digest=1)
    script.expect("jobset.open").reply(**sealed)
    if code:
        script.fails(code, "not_done")
    else:
        script.expect("jobset.seal", added=added, digest=None).reply(**sealed)
        script.returns(state="running")


@pytest.mark.parametrize("count, code", [(3, None), (2, "invalid")])
def test_a_sealed_set_with_other_keys_is_compared_by_its_checksum(sdk, count, code):
    earlier = Submit(sdk, ROWS[:count])
    earlier.expect("jobset.open").reply(**earlier.state())
    (publish := earlier.expect("queue.publish")).reject("forbidden")
    script = keyed(sdk)
    sealed = script.state(state="running", added=count, digest=1,
                          checksum=publish.fields["jobset_checksum"])
    script.expect("jobset.open").reply(**sealed)
    if code:
        script.fails(code, "not_done")
    else:
        script.expect("jobset.seal", added=3).reply(**sealed)
        script.returns(state="running")


def test_a_set_that_was_created_again_gets_no_job(sdk):
    script = Submit(sdk, ROWS)
    script.expect("jobset.open").forward()
    publish = script.expect("queue.publish")
    sdk.admin("queue.drop", topic=script.key["topic"])
    sdk.admin("jobset.open", **script.key)
    publish.forward()
    script.fails("not_found", "unknown")


def test_the_checksum_keeps_its_released_format(sdk):
    """See "The checksum of `submit`" in docs/internals/sdk-formats.md."""
    script = Submit(sdk, [7, "ab", b"\xff"])
    script.expect("jobset.open").reply(**script.state())
    script.expect("queue.publish", jobset_checksum=CHECKSUMS[sdk.driver.name]).reject("forbidden")
    script.fails("forbidden", "not_done")
