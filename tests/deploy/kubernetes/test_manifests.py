"""The objects that the chart renders."""

import re
import subprocess

import pytest
import yaml
from harness.paths import ROOT

pytestmark = pytest.mark.slow

BACKUP = {"backup": {"enabled": True}}
ISSUED = {"tls": {"issuer": "own"}, "adminTokenSecret": "admin"}


def by_name(documents):
    return {(one["kind"], one["metadata"]["name"]): one for one in documents}


def test_plain_manifests_are_the_chart_with_two_secrets(render):
    text = (ROOT / "docker/kubernetes/rukun.yaml").read_text()
    values = {"tls": {"secret": "rukun-tls"}, "adminTokenSecret": "rukun-admin"}
    assert by_name(yaml.safe_load_all(text)) == by_name(render(values)), \
        "run docker/kubernetes/generate"


def pod_templates(documents):
    """The pod template of the StatefulSet, followed by those of the jobs and their pods."""
    found = by_name(documents)
    jobs = [one["spec"].get("jobTemplate", one) for one in documents
            if one["kind"] in ("Job", "CronJob")]
    pods = [yaml.safe_load(one["data"]["pod.yaml"]) for one in documents
            if "pod.yaml" in one.get("data", {})]
    return [one["spec"]["template"] for one in (found["StatefulSet", "rukun"], *jobs)] + pods


def test_every_pod_gets_the_values_for_pods(render):
    fields = {"imagePullSecrets": [{"name": "registry"}], "nodeSelector": {"pool": "ssd"},
              "tolerations": [{"key": "ssd", "operator": "Exists"}], "priorityClassName": "high"}
    affinity = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1}]}
    pods = pod_templates(render({
        **BACKUP, **fields, "affinity": {"nodeAffinity": affinity},
        "podAnnotations": {"team": "a"}, "podLabels": {"tier": "b"},
        "image": {"repository": "own/rukun", "tag": "7"},
        "podSecurityContext": {"runAsUser": None, "fsGroup": 5},
        "securityContext": {"readOnlyRootFilesystem": False}}))
    assert len(pods) == 5
    for pod in pods:
        spec, (container,) = pod["spec"], pod["spec"]["containers"]
        assert {name: spec[name] for name in fields} == fields
        assert spec["affinity"]["nodeAffinity"] == affinity
        assert pod["metadata"]["annotations"]["team"] == "a"
        assert pod["metadata"]["labels"]["tier"] == "b"
        security = spec["securityContext"]
        assert "runAsUser" not in security and security["runAsNonRoot"] and security["fsGroup"] == 5
        assert container["securityContext"] == {
            "readOnlyRootFilesystem": False, "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]}}
        assert container["image"] == "own/rukun:7"
    assert ["podAntiAffinity" in pod["spec"]["affinity"] for pod in pods] == [True] + [False] * 4


def test_a_restore_creates_the_claim_that_the_statefulset_would(render):
    found = by_name(render({**BACKUP, "storage": {"size": "3Gi", "class": "fast"}}))
    claim = yaml.safe_load(found["ConfigMap", "rukun-restore"]["data"]["claim.yaml"])
    nodes = found["StatefulSet", "rukun"]["spec"]
    assert claim["metadata"] == {"name": "data-rukun-0", "labels": nodes["selector"]["matchLabels"]}
    assert claim["spec"] == nodes["volumeClaimTemplates"][0]["spec"] == {
        "accessModes": ["ReadWriteOnce"], "storageClassName": "fast",
        "resources": {"requests": {"storage": "3Gi"}}}


def test_jobs_have_the_limits_of_the_nodes(render):
    limits, requests = {"memory": "4Gi"}, {"cpu": 1}
    _, *jobs = pod_templates(render({**BACKUP, "resources": {"limits": limits},
                                     "jobResources": {"requests": requests}}))
    assert [job["spec"]["containers"][0]["resources"] for job in jobs] == \
        [{"limits": limits, "requests": requests}] * 4


@pytest.mark.parametrize("image", [{"repository": "own/rukun@sha256:abc"},
                                   {"name": "own/rukun@sha256", "tag": "abc"}])
def test_an_image_with_a_digest(render, image):
    (pod,) = pod_templates(render({"image": image}))
    assert pod["spec"]["containers"][0]["image"] == "own/rukun@sha256:abc"


def test_the_service_names_https_if_the_nodes_require_it(render):
    assert [by_name(render(values))["Service", "rukun"]["spec"]["ports"][0].get("appProtocol")
            for values in ({}, ISSUED)] == [None, "https"]


def test_the_values_of_helm_create_are_accepted(programs, render, tmp_path):
    subprocess.run([programs / "helm", "create", tmp_path / "new"], check=True)
    values = yaml.safe_load((tmp_path / "new/values.yaml").read_text())
    values["ingress"]["enabled"] = values["httpRoute"]["enabled"] = True
    found = by_name(render(values))
    assert found["StatefulSet", "rukun"]["spec"]["replicas"] == values["replicaCount"]
    port = values["service"]["port"]
    assert found["Service", "rukun"]["spec"]["ports"][0]["port"] == port
    (path,) = found["Ingress", "rukun"]["spec"]["rules"][0]["http"]["paths"]
    assert path["backend"] == {"service": {"name": "rukun", "port": {"number": port}}}
    (rule,) = found["HTTPRoute", "rukun"]["spec"]["rules"]
    assert rule == values["httpRoute"]["rules"][0] | {
        "backendRefs": [{"name": "rukun", "port": port}]}


def test_probes_and_volumes(render):
    volume, mount = {"name": "own", "emptyDir": {}}, {"name": "own", "mountPath": "/own"}
    (pod,) = pod_templates(render({
        "volumes": [volume], "volumeMounts": [mount], "readinessProbe": {"periodSeconds": 9},
        "livenessProbe": {"tcpSocket": {"port": "rpc"}}}))
    (container,) = pod["spec"]["containers"]
    assert volume in pod["spec"]["volumes"] and mount in container["volumeMounts"]
    ready, live = container["readinessProbe"], container["livenessProbe"]
    assert (ready["periodSeconds"], ready["httpGet"]["path"]) == (9, "/readyz")
    assert "tcpSocket" in live and "httpGet" not in live
    start = container["startupProbe"]
    assert start["tcpSocket"] == live["tcpSocket"] and "httpGet" not in start
    assert start["periodSeconds"] * start["failureThreshold"] == 3600


@pytest.mark.parametrize("values, name", [({"fullnameOverride": "locks"}, "locks"),
                                          ({"nameOverride": "locks"}, "shop-locks")])
def test_an_overridden_name_is_used_everywhere(render, values, name):
    documents = render({**BACKUP, **ISSUED, **values}, release="shop")
    assert all(one["metadata"]["name"].startswith(name) for one in documents)
    text = re.sub(r"instance\W+shop", "", str(documents)).replace(name, "")
    assert "shop" not in text


def test_an_existing_service_account(render):
    documents = render({"serviceAccount": {"create": False, "name": "own"}})
    assert "ServiceAccount" not in [one["kind"] for one in documents]
    assert by_name(documents)["RoleBinding", "rukun"]["subjects"][0]["name"] == "own"
    assert pod_templates(documents)[0]["spec"]["serviceAccountName"] == "own"


def test_services_select_the_nodes_and_no_job(render):
    documents = render({**BACKUP, "podLabels": {"app.kubernetes.io/name": "rukun",
                                                "app.kubernetes.io/instance": "rukun"}})
    labels = [pod["metadata"]["labels"].items() for pod in pod_templates(documents)]
    for one in documents:
        if one["kind"] in ("Service", "PodDisruptionBudget"):
            selector = one["spec"]["selector"].get("matchLabels", one["spec"]["selector"])
            assert [selector.items() <= own for own in labels] == [True] + [False] * 4


def test_the_pod_template_does_not_depend_on_the_replica_count(render):
    first, *others = (pod_templates(render({"replicas": count})) for count in (0, 1, 2, 3, 7))
    assert all(other == first for other in others)


def test_the_certificate_has_the_full_names(render):
    found = by_name(render({**ISSUED, "clusterDomain": "example.internal"}, namespace="prod"))
    assert {"rukun", "rukun.prod", "rukun.prod.svc", "rukun.prod.svc.example.internal",
            "*.rukun-nodes.prod.svc", "*.rukun-nodes.prod.svc.example.internal"} <= \
        set(found["Certificate", "rukun"]["spec"]["dnsNames"])
