"""The frameworks' own tests on Rukun, and the same on Redis. The docs have the counts."""

import pathlib
import re
import shutil
import subprocess

import pytest
from places import HERE, ROOT, VERSIONS

pytestmark = pytest.mark.slow

# A node that is down is no reason to leave the address that was given: the client finds the
# others by itself, so kombu has nothing to switch.
LEFT_OUT = ["test_failover_switches_to_alternate_url"]

# It takes minutes, and wants answers within a second meanwhile.
SLOW = "test_revoked_by_headers_complex_canvas"

CELERY_FILES = ["canvas", "group_chains", "tasks", "inspect", "worker"]
CELERY_SHARDS = 6  # The tests mostly sleep, so that many can run at once.
# These read the Redis backend's own keys and pub/sub channels.
REDIS_INTERNALS = ["test_task_redis_result_backend", "test_redis_subscribed_channels_leak",
                   "test_chord_on_error"]
# It publishes a property that has no JSON form, which only AMQP transports ignore.
AMQP_ONLY = "test_chord_header_id_duplicated_on_rabbitmq_msg_duplication"
# It resets its flag after it has sent the task, and fails if the worker was faster.
RACY = "test_replaced_task_nesting_level_0"


def begin(folder, environment, *command, cwd):
    """Both runs of a suite go on side by side: they wait more than they compute."""
    log = open(pathlib.Path(environment["NOTES"]).with_name(f"log-{environment['KIND']}"), "w+")
    return subprocess.Popen([folder / "environment/bin/python", *command], cwd=cwd, text=True,
                            env=environment, stdout=log, stderr=subprocess.STDOUT), log


def end(running):
    process, log = running
    process.wait(3000)
    log.seek(0)
    return log.read()


def counts(said):
    """Passed, failed, skipped."""
    found = {name: int(number) for number, name in re.findall(
        r"(\d+) (passed|failed|error|skipped|xfailed|xpassed)", said.splitlines()[-1])}
    return (found.get("passed", 0) + found.get("xpassed", 0),
            found.get("failed", 0) + found.get("error", 0),
            found.get("skipped", 0) + found.get("xfailed", 0))


def on_the_page(suite, rukun, redis):
    """The page tells what is seen here."""
    row = f"| {suite} | {rukun[0]} of {sum(rukun[:2])} | {redis[0]} of {sum(redis[:2])} |"
    assert row in (ROOT / "docs/reference/adapter-differences.md").read_text(), row


def test_django(folder, environment, redis):
    tests = folder / f"django-{VERSIONS['django']}/tests"
    (tests / "cache_shared").mkdir(exist_ok=True)
    (tests / "cache_shared/__init__.py").touch()
    shutil.copy(HERE / "django_suite.py", tests / "cache_shared/tests.py")
    found = []
    for backend, location, error in (
            ("django_rukun.RukunCache", environment["RUKUN_ENDPOINTS"], "rukun.NotConvertible"),
            ("django.core.cache.backends.redis.RedisCache", f"redis://127.0.0.1:{redis}",
             "redis.ResponseError")):
        said = end(begin(folder, environment | {
            "KIND": error, "BACKEND": backend, "LOCATION": location, "TYPE_ERROR": error},
            "runtests.py", "cache", "cache_shared", "-k", "SharedCacheTests", "--parallel=1",
            cwd=tests))
        ran = int(re.search(r"Ran (\d+) tests", said).group(1))
        kinds = {name: int(number) for name, number in re.findall(
            r"(failures|errors|skipped)=(\d+)", re.findall(r"(?m)^(?:OK|FAILED).*", said)[-1])}
        failed = kinds.get("failures", 0) + kinds.get("errors", 0)
        found.append((ran - failed - kinds.get("skipped", 0), failed, kinds.get("skipped", 0)))
        assert failed == 0, said[-5000:]
    on_the_page(f"Django {VERSIONS['django']}, caches", *found)


def test_kombu(folder, environment, redis):
    sources = folder / f"kombu-{VERSIONS['kombu']}"
    shutil.copy(HERE / "kombu_suite.py", sources / "t/integration/test_shared.py")
    running = [begin(folder, environment | {"KIND": kind, "BROKER": f"{kind}://{place}"},
                     "-m", "pytest", "-q", "-c", "/dev/null", "--rootdir=.",
                     "t/integration/test_shared.py", "-k",
                     " and ".join(f"not {name}" for name in LEFT_OUT), cwd=sources)
               for kind, place in (("rukun", environment["RUKUN_ENDPOINTS"]),
                                   ("redis", f"127.0.0.1:{redis}"))]
    rukun, other = map(end, running)
    assert counts(rukun)[1] == 0, rukun[-5000:]
    on_the_page(f"kombu {VERSIONS['kombu']}, integration", counts(rukun), counts(other))


def test_limits(folder, environment, redis, tmp_path):
    """The tests that take a storage. limits_suite.py reruns those that measure time."""
    shutil.copytree(folder / f"limits-{VERSIONS['limits']}/tests", tmp_path / "tests")
    said = [end(begin(
        folder, environment | {"KIND": url.split(":")[0], "STORAGE": url}, "-m", "pytest", "-q",
        "-c", "/dev/null", "--rootdir=.", "--noconftest", "-p", "limits_suite",
        "tests/test_strategy.py", "tests/test_storage.py::TestConcreteStorages",
        "tests/integration/test_concurrency.py::TestConcurrency", cwd=tmp_path))
        for url in (f"rukun://{environment['RUKUN_ENDPOINTS']}/suite",
                    f"redis://127.0.0.1:{redis}")]
    assert counts(said[0])[1] == 0, said[0][-5000:]
    on_the_page(f"limits {VERSIONS['limits']}, storages", *map(counts, said))


def names(said, *verdicts):
    """Of tests that ended so; one that ran again counts as it ended."""
    ended = dict(re.findall(r"^(t/\S+::\S+(?: [^A-Z].*?)?) +(PASSED|FAILED|ERROR|XFAIL)",
                            said, re.M))
    return {name for name, verdict in ended.items() if verdict in verdicts}


@pytest.mark.parametrize("shard", range(CELERY_SHARDS))
def test_celery(folder, environment, redis, results, tmp_path, shard):
    """Each system is the broker and the result backend. No test fails on Rukun alone."""
    # Many tests use Redis as a scratchpad, and skip unless the backend's name starts with "redis".
    (tmp_path / "sitecustomize.py").write_text(
        "import kombu_rukun\nfrom celery.app.backends import BACKEND_ALIASES\n"
        "BACKEND_ALIASES['redis-like'] = BACKEND_ALIASES['rukun']\n")
    cluster = f"rukun://{environment['RUKUN_ENDPOINTS']}/suite{shard}"
    running = [begin(folder, environment | {
        "KIND": kind, "TEST_BROKER": broker, "TEST_BACKEND": backend, "REDIS_HOST": "127.0.0.1",
        "REDIS_PORT": str(port), "PATH": f"{folder}/environment/bin:{environment['PATH']}",
        "PYTHONPATH": f"{tmp_path}:{environment['PYTHONPATH']}"},
        "-m", "pytest", "-v", "-p", "celery.contrib.pytest", "-p", "celery_waits",
        "-p", "shards", f"--shard={shard}/{CELERY_SHARDS}",
        *(f"t/integration/test_{name}.py" for name in CELERY_FILES),
        "-k", " and ".join(f"not {name}" for name in (SLOW, AMQP_ONLY, RACY, *REDIS_INTERNALS)),
        cwd=folder / f"celery-{VERSIONS['celery']}")
        for kind, broker, backend, port in (
            ("rukun", cluster, f"redis-like+{cluster}", results),
            ("redis", *[f"redis://127.0.0.1:{redis}"] * 2, redis))]
    rukun, other = map(end, running)
    print(counts(rukun), counts(other))
    failed_on_redis = names(other, "FAILED", "ERROR", "XFAIL")
    assert names(rukun, "PASSED") and names(rukun, "FAILED", "ERROR") <= failed_on_redis, \
        rukun[-5000:]
