"""The leader delivers no job to a consume that waits on a frozen member."""

import concurrent.futures
import time

import pytest
from harness.rukun_cluster import SLOW, Cluster, wait_until


@pytest.mark.full
@pytest.mark.embedded("with Redis, each node takes the jobs of its own consumers")
def test_a_frozen_member_takes_no_job_until_it_returns():
    with Cluster(3, ["--groups", "1"]) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        leader = cluster.wait_ready().leader(1)
        follower = next(node for node in cluster if node is not leader)
        waiting = pool.submit(follower.post, "/queue/consume", {"topic": "t", "wait_ms": 60000},
                              timeout=90)
        wait_until(lambda: follower.metric("rukun_forwarded_requests_total") > 0)
        follower.pause()
        time.sleep(5 * SLOW)  # after which a revoked token must not change anything
        assert leader.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
        job = leader.post("/queue/consume", {"topic": "t"})
        follower.resume()
        assert job.status == 200 and job["message"] == 1
        assert leader.post("/queue/publish", {"topic": "t", "data": 2}).status == 200
        assert waiting.result()["message"] == 2
