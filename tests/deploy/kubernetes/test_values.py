"""Values either give settings that rukund accepts, or fail to render with the cause."""

import itertools
import re
import runpy
import subprocess
from typing import Any, Callable

import pytest
import yaml
from harness.paths import BUILD, ROOT

pytestmark = pytest.mark.slow

FOLDER = ROOT / "docker/kubernetes"
SECURED = "tls: {secret: own}, adminTokenSecret: admin"


def of_kind(documents, kind):
    (found,) = [one for one in documents if one["kind"] == kind]
    return found


def backup_job(documents):
    (found,) = [one for one in documents
                if (one["kind"], one["metadata"]["name"]) == ("CronJob", "rukun-backup")]
    return found


def container(documents):
    return of_kind(documents, "StatefulSet")["spec"]["template"]["spec"]["containers"][0]


def check_config(variables):
    return subprocess.run([BUILD / "server/rukund/rukund", "--check-config"], env=variables,
                          text=True, capture_output=True)


def settings_of(documents):
    """The settings that rukund reads from the pod's variables."""
    lines = [line for line in container(documents)["env"] if "value" in line]
    variables = {line["name"]: line["value"] for line in lines}
    assert len(variables) == len(lines), "a variable is set twice"
    if any(line["name"] == "RUKUND_REDIS_URL" for line in container(documents)["env"]):
        variables.setdefault("RUKUND_REDIS_URL", "redis://127.0.0.1:6379")  # from its Secret
    done = check_config(variables)
    assert (done.returncode, done.stderr) == (0, "")
    return dict(re.findall(r"^([a-z-]+) *= *(\S*)", done.stdout, re.M))


def test_the_table_of_settings_is_current():
    generate = runpy.run_path(str(FOLDER / "generate"))
    assert (FOLDER / "rukun/files/settings.yaml").read_text() == generate["settings"](), \
        "run docker/kubernetes/generate"
    known = re.findall(r"^([a-z-]+) *=", check_config({}).stdout, re.M)
    assert list(yaml.safe_load(generate["settings"]())) == known


def test_the_sqs_port(render):
    assert "7700" not in str(render("{}"))
    documents = render(f"{{{SECURED}, backup: {{enabled: true}}, "
                       "sqs: {enabled: true, keySecret: keys, url: 'https://sqs.example.com'}}")
    settings = settings_of(documents)
    assert (settings["sqs"], settings["advertise-sqs"]) == ("[::]:7700", "https://sqs.example.com")
    pod = of_kind(documents, "StatefulSet")["spec"]["template"]["spec"]
    (volume,) = [one for one in pod["volumes"] if one.get("secret", {}).get("secretName") == "keys"]
    (mount,) = [one for one in container(documents)["volumeMounts"]
                if one["name"] == volume["name"]]
    assert settings["sqs-key-file"] == mount["mountPath"] + "/key"
    assert {"name": "sqs", "containerPort": 7700} in container(documents)["ports"]
    assert any({"name": "sqs", "port": 7700, "targetPort": "sqs"} in one["spec"]["ports"]
               for one in documents if one["kind"] == "Service")
    assert "/etc/rukun/sqs" not in str(backup_job(documents))


def test_the_documented_values(render):
    page = (ROOT / "docs/operations/kubernetes.md").read_text()
    blocks = re.findall(r"```yaml\n(.*?)```", page, re.S)
    assert blocks
    for block in blocks:
        settings_of(render(block))


@pytest.mark.parametrize("name, typed, meant", [
    ("min-fencing-token", "228114529517569", "228114529517569"),
    ("max-connections", "1000000", "1000000"),
    ("memory-bytes", "1073741824", "1073741824"),
    ("memory-bytes", "1.5 GiB", "1610612736"),
    ("snapshot-verify-seconds", "1h30m", "5400"),
    ("tls", "off", "off"),
    ("forward", "false", "off"),
    ("insecure", "yes", "on"),
    ("log_format", "json", "json"),
    ("cluster", "2024", "2024"),
    ("groups", "null", "9"),
])
def test_a_setting_arrives_as_meant(render, name, typed, meant):
    settings = settings_of(render(f"settings: {{{name}: {typed}}}"))
    assert settings[name.replace("_", "-")] == meant


def test_wrong_names_and_words_of_settings(template):
    assert template("settings: {max-strangers: null}").returncode == 0  # as in the upgrade guide
    for line, cause in (("max-strangers: 7", "unknown rukund setting"),
                        ("tls-clients: named", "unknown rukund setting"),
                        ("tls-client-auth: named", "one of optional, required"),
                        ("admin-token-file: /x", "the chart sets this")):
        assert cause in template(f"settings: {{{line}}}").stderr


@pytest.mark.parametrize("name", ["disk-reserve-bytes", "redis-lock-grace-ms",
                                  "snapshot-verify-seconds", "groups"])
def test_the_chart_and_rukund_accept_the_same_numbers(template, name):
    for text in ("0", "5", "65", "-1", "1.5", "5x", "", "2Gi", "64 MB", "2TiB", "1500ms", "2 min",
                 "1h30m", "30m1h", "2d", "1w"):
        variable = "RUKUND_" + name.upper().replace("-", "_")
        is_valid = check_config({variable: text}).returncode == 0
        done = template(yaml.safe_dump({"settings": {name: text}}))
        assert (done.returncode == 0) == is_valid, (text, done.stderr)


def test_the_redis_url_can_come_from_a_secret(template: Callable[[str], Any]) -> None:
    done = template("{redisUrlSecret: store, settings: {engine: redis}}")
    assert done.returncode == 0, done.stderr
    variables = container(filter(None, yaml.safe_load_all(done.stdout)))["env"]
    assert [line.get("valueFrom") for line in variables if line["name"] == "RUKUND_REDIS_URL"] == [
        {"secretKeyRef": {"name": "store", "key": "url"}}]


@pytest.mark.parametrize("url", [
    "redis://fd00::1:6379", "redis://u:p@fd00::1/0", "redis+cluster://a:1,fd00::1:1,b:1",
    "redis://[fd00::1]:6379", "redis://u:p@r:6379/0?prefix=a:b:",
    "redis+sentinel://:p@[::1]:1,a:1,[fd00:0::1]/m"])
def test_the_chart_and_rukund_accept_the_same_redis_addresses(template, url):
    is_valid = check_config({"RUKUND_ENGINE": "redis", "RUKUND_REDIS_URL": url}).returncode == 0
    done = template(yaml.safe_dump({"settings": {"engine": "redis", "redis-url": url}}))
    assert (done.returncode == 0) == is_valid, done.stderr


def test_every_combination_of_security_values(template):
    accepted = 0
    for tls, token, mode, clients, insecure in itertools.product(
            ({}, {"secret": "own"}), ("", "admin"), ("auto", "off", "prefer", "require"),
            ("optional", "required"), ({}, {"insecure": True}, {"insecure": False})):
        values = {"tls": tls, "adminTokenSecret": token,
                  "serviceMonitor": {"enabled": True, "tokenSecret": token},
                  "settings": {"tls": mode, "tls-client-auth": clients, **insecure}}
        done = template(yaml.safe_dump(values), is_open=False)
        if done.returncode != 0:
            assert re.search(r"set (tls\.secret|adminTokenSecret)", done.stderr), values
            continue
        accepted += 1
        documents = [one for one in yaml.safe_load_all(done.stdout) if one]
        settings_of(documents)
        is_tls = bool(tls) and mode in ("auto", "require")
        probe = container(documents)["readinessProbe"]
        (scrape,) = of_kind(documents, "ServiceMonitor")["spec"]["endpoints"]
        assert (scrape.get("scheme") == "https") == is_tls, values
        if is_tls and clients == "required":
            assert "exec" in probe and "keySecret" in scrape["tlsConfig"], values
        else:
            assert (probe["httpGet"]["scheme"] == "HTTPS") == is_tls, values
    assert accepted == 34


@pytest.mark.parametrize("values, cause", [
    ("tls: {issuer: own}", "adminTokenSecret"),
    ("settings: {max-conections: 200}", "max-conections"),
    ("settings: {log-level: verbose}", "log-level.*debug, info"),
    ("autoscaling: {enabled: true}", "add no capacity"),
    ("ingress: {enabled: true}", "ingress.hosts"),
    ("settings: {forward: maybe}", "forward"),
    ("settings: {http: ':80'}", "settings.http"),
    ("settings: {data: /tmp/node}", "settings.data"),
    ("settings: {data: /var/lib/rukun/..}", "settings.data"),
    ("settings: {memory-bytes: 1MiB}", "memory-bytes"),
    ("settings: {heartbeat-ms: 1s}", "heartbeat-ms"),
    ("settings: {tokens: required}", "adminTokenSecret"),
    ("settings: {sqs: ':7700'}", "sqs.enabled"),
    (f"{{{SECURED}, sqs: {{enabled: true}}}}", "sqs.keySecret"),
    ("settings: {engine: redis}", "redis-url"),
    ("redisUrlSecret: r", "engine"),
    ("{redisUrlSecret: r, settings: {engine: redis, redis-url: 'redis://r'}}", "remove one"),
    ("settings: {redis-url: 'redis://r'}", "engine"),
    ("{settings: {engine: redis, redis-url: 'redis://r'}, backup: {enabled: true}}", "backup"),
    (f"{{{SECURED}, settings: {{tls-crl: /revoked.pem}}}}", "tls-crl"),
    (f"{{{SECURED}, serviceMonitor: {{enabled: true}}, settings: {{public-metrics: false}}}}",
     "public-metrics"),
])
def test_a_mistake_is_named(template, values, cause):
    done = template(values)
    assert done.returncode != 0 and re.search(cause, done.stderr), done.stderr


@pytest.mark.parametrize("values, cause", [
    ("replicas: 9", "replicas"),
    ("replica: 5", "replica"),
    ("replicaCount: 9", "replicaCount"),
    ("service: {port: 7500}", "port"),
    ("tls: {secrets: own}", "secrets"),
    ("tls: off", "tls"),
    ("antiAffinity: hard", "antiAffinity"),
    ("storage: {size: 10GB}", "size"),
    ("image: {tag: 1.10}", "tag"),
    ("backup: {keep: 0}", "keep"),
    ("backup: {schedule: daily}", "schedule"),
    ("serviceMonitor: {enable: true}", "enable"),
    ("settings: {tls: {secret: own}}", "settings.tls"),
])
def test_the_schema_names_a_mistake(template, values, cause):
    done = template(values)
    assert done.returncode != 0 and re.search(cause, done.stderr), done.stderr


def run_backup(render, volume, keep, names, capacity=99):
    """Returns the job's exit code and the older files that remain. `capacity` counts files."""
    job = backup_job(render({"backup": {"enabled": True, "keep": keep}}))["spec"]["jobTemplate"]
    *shell, script = job["spec"]["template"]["spec"]["containers"][0]["command"]
    for name in names:
        (volume / name).touch()
    cli = f"""rukun() {{
        [ $2 = verify ] || [ $(ls {volume} | wc -l) -lt {capacity} ] ||
            {{ echo "$3.part: No space left on device" >&2; return 1; }}
        touch "$3"
    }}\n"""
    code = subprocess.run([*shell, cli + script.replace("/backup/", f"{volume}/")]).returncode
    return code, sorted(path.name for path in volume.glob("rukun-2020*"))


GOOD = [f"rukun-2020010{day}T031700Z" for day in (1, 2, 3)]


def test_failed_backups_do_not_displace_good_ones(render, tmp_path):
    invalid = [f"rukun-2020010{day}T031700Z.invalid" for day in (4, 5)]
    names = [*GOOD[:2], *invalid, "rukun-20200106T031700Z.part"]
    assert run_backup(render, tmp_path, 2, names) == (0, [GOOD[1], invalid[1]])


@pytest.mark.parametrize("keep, code, remaining", [(1, 0, []), (3, 0, GOOD[1:]), (4, 1, GOOD)])
def test_a_full_backup_volume(render, tmp_path, keep, code, remaining):
    assert run_backup(render, tmp_path, keep, GOOD, capacity=3) == (code, remaining)


def test_a_full_backup_volume_keeps_its_only_backup(render, tmp_path):
    assert run_backup(render, tmp_path, 1, GOOD[:1], capacity=1) == (1, GOOD[:1])


def test_names_of_releases_and_namespaces(template, render):
    settings_of(render({}, release="r" * 52, namespace="n" * 63))
    binding = of_kind(render({}, namespace="2024"), "RoleBinding")
    assert binding["subjects"][0]["namespace"] == "2024"
    for release, values in (("1st", "{}"), ("a.b", "{}"), ("no", "{}"),
                            ("r" * 46, "backup: {enabled: true}")):
        assert "release name" in template(values, release=release).stderr


@pytest.mark.parametrize("release", ["rukun", "locks"])
def test_the_node_down_alert_has_the_job_of_the_chart(render, release):
    """The Prometheus operator takes the job from the service's label that jobLabel names."""
    documents = render({"serviceMonitor": {"enabled": True}}, release=release)
    monitor = of_kind(documents, "ServiceMonitor")["spec"]
    wanted = monitor["selector"]["matchLabels"].items()
    (service,) = [one["metadata"] for one in documents if one["kind"] == "Service"
                  and wanted <= one["metadata"]["labels"].items()]
    job = service["labels"].get(monitor.get("jobLabel"), service["name"])
    (group,) = yaml.safe_load((ROOT / "docs/monitoring/alerts.yml").read_text())["groups"]
    (rule,) = [one for one in group["rules"] if one["alert"] == "RukunNodeDown"]
    assert f'up{{job="{job}"}}' in rule["expr"]
