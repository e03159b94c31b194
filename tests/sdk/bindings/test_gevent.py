"""Under gevent a call rests its greenlet, and the others go on."""

import os
import subprocess
import sys
import textwrap

import pytest
from harness.paths import BUILD

pytest.importorskip("gevent", reason="gevent (Debian package python3-gevent) is not installed")

BEGIN = """
from gevent import monkey; monkey.patch_all()
import os, threading, time
import gevent, rukun
client = rukun.Client()
name = str(time.time_ns())
queue, cache = client.queue(name), client.cache(name, near=True)
"""


def run(cluster, text):
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(
        [str(BUILD / "bindings/python"), os.environ.get("PYTHONPATH", "")]),
                       RUKUN_ENDPOINTS=",".join(node.rpc for node in cluster))
    done = subprocess.run([sys.executable, "-B", "-c", BEGIN + textwrap.dedent(text)],
                          env=environment, text=True, capture_output=True, timeout=120, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (0, "done\n", "")


@pytest.mark.full
def test_waits_beside_each_other(cluster):
    """They would wait for each other for ever, if one held up the thread."""
    run(cluster, """
        held = client.lock("many").acquire()
        def hold():
            with client.lock("many") as lock:
                return lock.fence
        greenlets = [gevent.spawn(hold) for _ in range(300)]
        taken = gevent.spawn(lambda: [job.data for job in queue.take(wait=None)])
        gevent.sleep(0)
        assert queue.publish_many([1, 2])
        assert taken.get() == [1]
        held.release()
        gevent.joinall(greenlets, raise_error=True)
        assert len({greenlet.value for greenlet in greenlets}) == 300
        print("done")
        """)


def test_all_calls_do_as_ever(cluster):
    run(cluster, """
        def refused(error, function, *arguments, **options):
            try:
                function(*arguments, **options)
            except error:
                return True
        version = cache.put("k", {"a": 1})
        assert cache.get("k") == cache.get("k") == {"a": 1} and cache.entry("k").version == version
        assert cache.get("none") is None and cache.delete("k") is True and not cache.delete("k")
        assert cache.add("n", 2) == 2 and cache.get_many(["n", "k"]) == {"n": 2}
        assert refused(rukun.VersionMismatch, cache.put, "k", 1, if_version=5)
        assert cache.memoize(ttl=60, name="square")(lambda n: n * n)(3) == 9
        for settle in ("ack", "release", "nack", "reject"):
            queue.publish(settle, delay=0)
            (job,) = queue.take(wait=30)
            assert job.data == settle and job.extend(30) is None
            getattr(job, settle)(*([0] if settle == "nack" else []))
            queue.purge()
        lock = client.lock("a", shared=True, lease=60).acquire()
        lock.extend(30)
        assert refused(rukun.LockHeld, client.lock("a", wait=0).acquire)
        lock.upgrade(wait=5)
        lock.release()
        with client.locks("a", "b"), client.election("e").campaign("me", wait=5):
            assert client.election("e").leader().value == "me"
        assert len(client.cluster()["nodes"]) == 3
        client.close()
        assert refused(rukun.Closed, cache.put, "k", 1)
        print("done")
        """)


def test_a_greenlet_that_is_ended_keeps_nothing(cluster):
    run(cluster, """
        def hold():
            client.lock("ended").acquire().release()
        for number in range(30):
            with client.lock("ended"):
                waiting = [gevent.spawn(hold) for _ in range(3)]
                gevent.sleep(0.001 * (number % 5))
            gevent.killall(waiting[:2])
            waiting[2].get()
        taking = [gevent.spawn(queue.take, wait=None) for _ in range(5)]
        gevent.sleep(0.05)
        queue.publish("kept")
        gevent.killall(taking)
        found = [job for greenlet in taking if isinstance(greenlet.value, list)
                 for job in greenlet.value] or queue.take(wait=30)
        assert [job.data for job in found] == ["kept"]
        found[0].ack()
        try:
            with gevent.Timeout(0.1):
                queue.take(wait=None)
        except gevent.Timeout:
            print("done")
        """)


def test_what_a_thread_has_elsewhere_a_greenlet_has(cluster):
    run(cluster, """
        def other():
            try:
                client.lock("own", reentrant=True, wait=0).acquire()
            except rukun.LockHeld:
                return "held"
        with client.lock("own", reentrant=True), client.lock("own", reentrant=True):
            assert gevent.spawn(other).get() == "held"
        with rukun.deadline(0.001):
            gevent.spawn(cache.put, "k", 1).get()
        lost = gevent.event.Event()
        lock = client.lock("short", max_hold=0.2, on_lost=lambda lock: lost.set()).acquire()
        assert lost.wait(30)
        jobs, stop = [], threading.Event()
        def handle(job):
            jobs.append(job.data)
            gevent.sleep(0.01)
            if len(jobs) == 20:
                stop.set()
        queue.publish_many(range(20))
        queue.run(handle, concurrency=5, stop=stop)
        assert sorted(jobs) == list(range(20))
        print("done")
        """)


@pytest.mark.slow
def test_a_blocking_handler_keeps_its_job_and_finishes_after_sigterm(cluster):
    run(cluster, """
        import signal
        queue.publish("blocks")

        def handle(job):
            os.kill(os.getpid(), signal.SIGTERM)
            monkey.get_original("time", "sleep")(5)
            assert queue.job(job.id)["failures"] == 0
        queue.run(handle, visibility=2)
        assert queue.stats()["acked"] == queue.stats()["delivered"] == 1
        print("done")
        """)


def test_a_lock_lost_before_its_greenlet_resumes(cluster):
    run(cluster, """
        block = monkey.get_original("time", "sleep")
        take = rukun._rukun.completions_take
        def take_and_stall(queue):
            rukun._rukun.completions_take = take
            gevent.spawn(block, 1)
            return take(queue)
        rukun._rukun.completions_take = take_and_stall
        try:
            client.lock(name, lease=1).acquire()
        except rukun.LockLost:
            print("done")
        """)
