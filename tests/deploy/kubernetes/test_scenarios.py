"""The chart on real Kubernetes, with real kubelets.

The scenarios mostly wait, so several run at once, each in its own namespace. The longest ones
come first. A failure names the directory with the logs."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import images
import pytest
import yaml
from harness.paths import BUILD, DATA, ROOT, TESTS
from kube import CHART, WAIT_SECONDS, Kubernetes, Release, eventually, find_obstacle

pytestmark = pytest.mark.slow

RELEASED = ROOT / "build/released-5f2c1a3f"
RELEASED_CHART = RELEASED / "docker/kubernetes/rukun"
VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
AT_ONCE = int(os.environ.get("RUKUN_TEST_WORKERS", 4))
WAIT = ("--wait", "--timeout", f"{WAIT_SECONDS}s")
SCENARIOS = {}


def scenario(function):
    """A name with "release" also gets the image of 0.8.0, and one with "ipv6" an IPv6 cluster."""
    SCENARIOS[function.__name__] = function
    return function


def secure(release, has_token=True):
    """Returns the values for TLS. The certificate has the names that cert-manager would get."""
    request = release.kubernetes.run(
        "helm", "template", "rukun", CHART, "-n", release.namespace, "-s", "templates/others.yaml",
        "--set", "tls.issuer=own,adminTokenSecret=admin").stdout
    release.create_certificate(yaml.safe_load(request)["spec"]["dnsNames"])
    if not has_token:
        return {"tls": {"secret": "rukun-tls"}, "settings": {"tls-client-auth": "required"}}
    release.client["RUKUN_TOKEN"] = release.new_admin_token()
    return {"tls": {"secret": "rukun-tls"}, "adminTokenSecret": "rukun-admin"}


def start_load(release):
    if "RUKUN_TOKEN" in release.client:
        created = release.cli("token", "create", "application", "--role", "admin")
        release.client["RUKUN_TOKEN"] = created.strip()
    release.start_load()


def install(release, replicas=None, **values):
    release.helm(**values, **({} if replicas is None else {"replicas": replicas}))
    release.settle(replicas or 3)
    start_load(release)


def resize(release, replicas, with_helm=False):
    """Scales the release, and checks that the remaining pods do not restart."""
    staying = min(replicas, len(release.pods()))
    before = release.containers(staying)
    if with_helm:
        release.helm(replicas=replicas)
    else:
        release.scale(replicas)
    release.settle(replicas)
    assert release.containers(staying) == before


def rotate_admin_token(release):
    token = release.new_admin_token()
    # A change to a pod makes the kubelet refresh its volumes now, instead of within 90 s.
    release.kubectl("annotate", "pods", "--all", "--overwrite", f"refresh={secrets.token_hex(4)}")

    def is_mounted():
        for pod in release.pods():
            assert release.execute(pod, "cat", "/etc/rukun/token/token").stdout == token
    eventually(is_mounted)


def lose_volume(release, number, replicas):
    before = release.numbers()
    release.lose_volumes(number)
    release.settle(replicas)
    assert release.numbers()[f"rukun-{number}"] > max(before.values())


def succeeds(release, job):
    has_succeeded, output = release.run_job(job)
    assert has_succeeded, output


def fails(release, job, cause):
    has_succeeded, output = release.run_job(job)
    assert not has_succeeded and cause in output, output


@scenario
def life_of_a_release(release):
    release.helm(chart=RELEASED_CHART, backup={"enabled": True}, **secure(release))
    release.settle(3)
    assert release.info()["version"] == "0.8.0"
    start_load(release)
    members = release.numbers()

    release.helm(*WAIT, image={"tag": VERSION}, podSecurityContext={"runAsUser": 1000})
    release.settle(3)
    assert release.info()["version"] == VERSION and release.numbers() == members

    resize(release, 5)
    resize(release, 3, with_helm=True)
    lose_volume(release, 1, 3)
    rotate_admin_token(release)
    release.settle(3)
    resize(release, 1, with_helm=True)

    saved = release.acknowledged()
    succeeds(release, "backup")
    release.await_writes()
    release.finish_load()
    release.stop()
    succeeds(release, "restore")
    release.scale(3)
    release.settle(3)
    restored = release.drain()
    assert restored == list(range(len(restored)))
    assert len(saved) <= len(restored) < len(release.acknowledged())


@scenario
def ipv6_and_client_certificates(release):
    install(release, **secure(release, has_token=False))
    release.kubectl("rollout", "restart", "statefulset", "rukun")
    release.settle(3)
    lose_volume(release, 1, 3)
    resize(release, 5)
    resize(release, 3)
    release.finish_load()


@scenario
def released_image_with_this_chart(release):
    """`--reuse-values` keeps the image tag. The upgrade also scales down."""
    release.helm(chart=RELEASED_CHART, replicas=5)
    release.settle(5)
    start_load(release)
    assert f"--set image.tag={VERSION}" in release.helm(replicas=3)
    release.settle(3)
    assert release.info()["version"] == "0.8.0"
    release.finish_load()


@scenario
def the_upgrade_page_works_for_a_default_release(release: Release) -> None:
    release.follow(f"helm install rukun {RELEASED_CHART} --set settings.insecure=true "
                   "--set settings.tokens=optional")
    release.settle(3)
    start_load(release)
    page = (ROOT / "docs/operations/upgrades.md").read_text()
    commands = page.split("## On Kubernetes")[1].split("```")[1]
    with pytest.raises(AssertionError, match="settings.tokens: unknown rukund setting"):
        release.follow(commands)
    output = release.follow(commands.replace(
        "--set", "--set settings.tokens=null --set settings.auth-mode=optional --set"))
    assert "older than this chart" not in output
    release.settle(3)
    assert release.info()["version"] == VERSION
    release.finish_load()


@scenario
def install_waits_with_backups_and_restores(release):
    release.kubectl("create", "quota", "memory", "--hard=requests.memory=20Gi,limits.memory=40Gi")
    release.helm(*WAIT, "--wait-for-jobs", backup={"enabled": True}, nodeSelector={"pool": "ssd"},
                 tolerations=[{"key": "ssd", "operator": "Exists"}])
    release.settle(3)
    release.cli("cache", "put", "kept", "1")
    succeeds(release, "backup")
    release.cli("cache", "put", "kept", "2")

    def assert_rejected(cause):
        fails(release, "restore", cause)
        assert len(release.get("persistentvolumeclaims")["items"]) == 4

    assert_rejected("the cluster is not stopped")
    release.stop()
    release.helm(restore={"file": "absent"})
    assert_rejected("absent does not exist")
    volume = release.get("persistentvolumeclaims/rukun-backup")["spec"]["volumeName"]
    (release.kubernetes.directory / "volumes" / volume / "corrupt").write_text("no backup")
    release.helm(restore={"file": "corrupt"})
    assert_rejected("/backup/corrupt")

    release.helm(restore={"file": ""})
    succeeds(release, "restore")
    release.scale(3)
    release.settle(3)
    assert release.cli("cache", "get", "kept").strip() == "1"
    assert {pod["spec"]["nodeName"] for pod in release.get("pods")["items"]} == {"node5"}


@scenario
def backups_survive_a_typo_and_a_lost_claim(release):
    release.helm(*WAIT, replicas=1, backup={"enabled": True, "deadlineSeconds": 5})
    release.cli("cache", "put", "kept", "1")
    release.stop()
    release.helm(replicas=0, adminTokenSecret="mistyped")
    assert release.run_job("backup")[0] is False
    release.helm(replicas=1, adminTokenSecret="", backup={"deadlineSeconds": WAIT_SECONDS})
    release.settle(1)
    succeeds(release, "backup")

    release.stop()
    release.kubectl("delete", "pvc", "data-rukun-0")
    release.helm(replicas=0, podSecurityContext={"runAsUser": 1000})
    succeeds(release, "restore")

    # Only the pods of the other jobs keep the backup's claim in use.
    jobs = [job["metadata"]["name"] for job in release.get("jobs", "apis/batch/v1")["items"]]
    release.kubectl("delete", "job", *(job for job in jobs if not job.startswith("restore")))
    release.kubectl("delete", "pvc", "rukun-backup", f"--timeout={WAIT_SECONDS}s")
    fails(release, "restore", "the claim rukun-backup is missing")
    release.scale(1)
    release.settle(1)
    release.kubectl("delete", "pod", "rukun-0")
    release.scale(2)
    release.settle(2)
    assert release.cli("cache", "get", "kept").strip() == "1"


@scenario
def a_changed_user_without_fs_group_gets_the_remedy(release):
    release.helm(*WAIT, "--wait-for-jobs", replicas=1, storage={"class": "no-fs-group"},
                 backup={"enabled": True, "class": "no-fs-group"})
    succeeds(release, "backup")
    release.helm(podSecurityContext={"runAsUser": 1000})

    def has_reported():
        assert 'owner=7400 user=1000 command="chown -R 1000' in release.log("rukun-0")
    eventually(has_reported)
    release.stop()
    fails(release, "restore", "belongs to user 7400, but this pod runs as user 1000")


@scenario
def helm_upgrade_after_kubectl_scale(release):
    install(release)
    resize(release, 5)
    release.helm(settings={"log-level": "info"})
    release.settle(5)

    before = release.containers(5)
    release.kubectl("delete", "statefulset", "rukun", "--cascade=orphan")
    release.helm(storage={"size": "15Gi"})
    release.settle(5)
    assert release.containers(5) == before

    resize(release, 3, with_helm=True)
    release.finish_load()


@scenario
def helm_scales_to_one_and_back(release):
    install(release)
    resize(release, 1, with_helm=True)
    resize(release, 3, with_helm=True)
    release.finish_load()


@scenario
def scale_down_while_a_pod_is_unscheduled(release):
    install(release, 5, antiAffinity="required")
    with release.cordoned("rukun-4"):
        release.kubectl("delete", "pod", "rukun-4")
        resize(release, 3, with_helm=True)
    # Its volume still has the data of a member. After a minute, the others forget that member.
    time.sleep(65)
    resize(release, 5)
    release.finish_load()


@scenario
def scale_down_after_the_secret_is_rotated(release):
    install(release, 5, backup={"enabled": True}, **secure(release))
    rotate_admin_token(release)
    resize(release, 3)
    succeeds(release, "backup")
    resize(release, 1)
    release.finish_load()


@scenario
def no_pod_stops_or_leaves_without_a_majority(release):
    release.helm()
    release.settle(3)

    def assert_waits(message):
        def has_been_rejected():
            assert release.log("rukun-2").count(message) >= 2
        eventually(has_been_rejected, 80)
        release.cli("cache", "put", "during", "1")
        assert {node["role"] for node in release.info()["nodes"]} == {"voter"}
        assert len(release.numbers()) == 3

    def has_restarted():
        assert len(release.logs("rukun-2")) == 2

    with release.frozen("rukun-1"):
        release.kubectl("delete", "pod", "rukun-2", "--wait=false")
        assert_waits("do not stop node rukun-2")
    eventually(has_restarted)
    release.settle(3)
    with release.frozen("rukun-1"):
        release.scale(2)
        assert_waits("cannot remove node rukun-2")
    release.settle(2)


@scenario
def pods_that_are_deleted_together_stop_in_turn(release: Release) -> None:
    install(release)
    with release.delayed_shutdown():
        release.kubectl("delete", "pod", "rukun-1", "rukun-2", "--wait=false")
        time.sleep(15)  # Both pods check the cluster while all nodes are up.

    def are_replaced() -> None:
        assert [len(release.logs(f"rukun-{i}")) for i in range(3)] == [1, 2, 2]
    eventually(are_replaced)
    release.settle(3)

    def downtime(pod: str) -> tuple[str, str]:
        """Each line of a container's log starts with its time."""
        old, new = release.logs(pod)
        return old.splitlines()[-1].split()[0], new.split()[0]
    (_, first_is_back), (second_stops, _) = sorted(map(downtime, ("rukun-1", "rukun-2")))
    assert first_is_back < second_stops
    for pod in "rukun-0", "rukun-1", "rukun-2":
        metrics = release.kubectl("exec", pod, "--", "curl", "-fs", "localhost:7400/metrics")
        assert not re.search(r"^rukun_lock_losses_total [1-9]", metrics, re.MULTILINE)
    release.finish_load()


@scenario
def a_hung_node_restarts_without_the_grace_period(release: Release) -> None:
    release.helm(livenessProbe={"initialDelaySeconds": 10})
    release.settle(3)
    grace_seconds = release.pods()["rukun-1"]["spec"]["terminationGracePeriodSeconds"]
    release.signal("rukun-1", "STOP")

    def has_restarted() -> None:
        assert [restarts for _, restarts in release.containers(3)] == [0, 1, 0]
    eventually(has_restarted, grace_seconds)
    release.settle(3)


@scenario
def the_first_commands_of_the_page_work(release: Release) -> None:
    page = (ROOT / "docs/operations/kubernetes.md").read_text()
    output = release.follow(page.split("```")[1])
    assert len(re.findall(r"rukun-\d .*voter", output)) == 3, output

    def doctor_works_without_a_majority() -> None:
        done = release.execute("rukun-0", "rukun", "doctor", check=False)
        assert "the endpoint rukun:7500 is unreachable" in done.stdout, done.stdout
        assert "no quorum" in done.stdout and done.returncode == 1, done.stdout
    with release.frozen("rukun-1"), release.frozen("rukun-2"):
        eventually(doctor_works_without_a_majority, 60)


@scenario
def the_commands_in_the_notes_work(release: Release) -> None:
    notes = release.helm(replicas=1).split("\nNOTES:\n")[1]
    assert "no errors found" in release.follow(notes)
    # The Service routes to no pod just after the installation, and while no pod is ready.
    release.kubectl("patch", "service", "rukun", "-p", '{"spec": {"selector": {"no": "pod"}}}')

    def works_without_the_service() -> None:
        assert "the endpoint rukun:7500 is unreachable" in release.follow(notes)
    eventually(works_without_the_service, 60)
    assert "voter" in release.execute("rukun-0", "rukun", "cluster", "info").stdout


@scenario
def a_failed_probe_with_a_client_certificate_gives_the_reason(release: Release) -> None:
    """One pod of three cannot bootstrap the cluster."""
    release.kubectl("create", "quota", "pods", "--hard=pods=1")
    release.helm(**secure(release, has_token=False))

    def has_reported() -> None:
        events = release.events("Unhealthy")
        assert re.search(r'Readiness probe failed: .*"state":"\w', events, re.S), events
        assert "error: 503" in events and '"used"' not in events, events
    eventually(has_reported, 90)
    release.kubectl("delete", "quota", "pods")
    release.settle(3)


@scenario
def empty_pods_do_not_bootstrap_a_second_cluster(release):
    release.helm(replicas=1)
    release.settle(1)
    release.cli("cache", "put", "kept", "42")
    resize(release, 3)
    release.stop()
    release.kubectl("delete", "pvc", "data-rukun-0")
    release.scale(3)
    release.settle(3)
    assert release.cli("cache", "get", "kept").strip() == "42"

    resize(release, 5)
    release.stop()
    release.kubectl("delete", "pvc", *(f"data-rukun-{i}" for i in range(3)))
    earlier = {f"rukun-{i}": len(release.log(f"rukun-{i}")) for i in range(3)}
    release.scale(5)

    def are_rejected():
        for pod, size in earlier.items():
            assert "a different data directory" in release.log(pod)[size:]
    eventually(are_rejected)
    assert not any("joined cluster" in release.log(pod)[size:] for pod, size in earlier.items())


SQS_CLIENT = """
import boto3, os, sys
def queue(i):
    url = f"https://rukun-{i}.rukun-nodes.{sys.argv[1]}.svc:7700"
    sqs = boto3.resource("sqs", "us-east-1", endpoint_url=url, verify=os.environ["RUKUN_CA"])
    return sqs.create_queue(QueueName="orders")
queue(0).send_message(MessageBody="hello")
(message,) = queue(1).receive_messages(WaitTimeSeconds=10)
message.delete()
print(message.body, queue(2).attributes["ApproximateNumberOfMessagesNotVisible"])
"""


@scenario
def every_pod_serves_sqs_with_the_same_access_key(release):
    release.set_secret("rukun-sqs", key=secrets.token_hex(32))
    release.helm(sqs={"enabled": True, "keySecret": "rukun-sqs"}, fullnameOverride="rukun",
                 serviceAccount={"name": "own", "automount": False}, service={"port": 80},
                 ingress={"enabled": True, "hosts": [{"host": "rukun.example.com"}]},
                 **secure(release))
    release.settle(3)

    def names_resolve():  # DNS may have cached that a pod did not exist yet.
        for i in range(3):
            release.kubernetes.run("getent", "hosts",
                                   f"rukun-{i}.rukun-nodes.{release.namespace}.svc")
    eventually(names_resolve)
    script = release.cli("token", "aws-credentials") + 'exec "$@"'
    done = release.kubernetes.run(
        "sh", "-c", script, "sh", sys.executable, "-c", SQS_CLIENT, release.namespace,
        variables=release.client | {"AWS_EC2_METADATA_DISABLED": "true"})
    assert done.stdout == "hello 0\n"


@scenario
def redis_engine(release):
    release.kubernetes.run("redis-server", "--daemonize", "yes", "--protected-mode", "no",
                           "--appendonly", "yes", "--appendfsync", "always",
                           "--dir", release.directory)
    install(release, settings={"engine": "redis", "redis-url": "redis://10.244.0.1:6379"})
    lose_volume(release, 1, 3)
    resize(release, 1)
    release.finish_load()


@pytest.fixture(scope="module")
def outcomes(request, programs):
    """Starts the selected scenarios, and maps their names to futures."""
    if obstacle := find_obstacle():
        pytest.skip(f"this machine cannot run Kubernetes: {obstacle}")
    names = [item.callspec.params["name"] for item in request.session.items
             if item.originalname == "test_scenario"]
    builds = {VERSION: (ROOT, BUILD)}
    if any("release" in name for name in names):
        build = "import builds; builds.build_release('5f2c1a3f')"
        subprocess.run([sys.executable, "-B", "-c", build], cwd=TESTS / "compat/released",
                       check=True)
        builds["0.8.0"] = RELEASED, RELEASED / "build/release"
    directory = pathlib.Path(tempfile.mkdtemp(prefix="rukun-kubernetes-", dir=DATA))
    images.write_archive(directory / "images.tar", builds)
    clusters, lock = {}, threading.Lock()

    def run(name):
        version = 6 if name.startswith("ipv6") else 4
        state = directory / f"ipv{version}"
        with lock:
            if version not in clusters:
                state.mkdir()
                clusters[version] = Kubernetes(state, programs, directory / "images.tar", version)
        try:
            with contextlib.closing(Release(clusters[version], name.replace("_", "-"))) as release:
                SCENARIOS[name](release)
                release.note("passed")
        except Exception as error:
            error.add_note(f"the logs are in {state}/logs and {state}/releases")
            raise

    pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
    futures = {name: pool.submit(run, name) for name in names}
    yield futures
    pool.shutdown(wait=False, cancel_futures=True)
    for cluster in clusters.values():
        cluster.close()
    if all(future.done() and not future.cancelled() and not future.exception()
           for future in futures.values()):
        shutil.rmtree(directory)


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(outcomes, name):
    outcomes[name].result()
