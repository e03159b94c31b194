"""Django's cache and task backends, in the project of django_project/."""

import concurrent.futures
import os
import re
import shutil
import subprocess
import uuid

import pytest
from harness.authority import Authority
from places import HERE, ROOT
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.slow


@pytest.fixture(scope="session")
def django_6(tmp_path_factory):
    """An interpreter with Django 6, which needs a newer Python than the other frameworks."""
    candidates = [os.environ.get("RUKUN_DJANGO_6_PYTHON", ""), "python3.12", "python3.13"]
    for python in filter(None, map(shutil.which, candidates)):
        environment = tmp_path_factory.mktemp("django-6")
        if subprocess.run([python, "-m", "venv", environment]).returncode == 0:
            subprocess.run([environment / "bin/pip", "-q", "install", "django~=6.1.0"], check=True)
            return environment / "bin/python"
    pytest.skip("no Python 3.12 or later; set RUKUN_DJANGO_6_PYTHON")


def run(python, environment, script, scenario):
    done = subprocess.run(
        [python, "-B", script, scenario], cwd=HERE / "django_project", text=True, timeout=500,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", env=environment | {
            "DJANGO_SETTINGS_MODULE": "project_settings", "NAMESPACE": uuid.uuid4().hex,
            "PYTHONDONTWRITEBYTECODE": "1"})
    assert done.returncode == 0, done.stdout[-5000:]


@pytest.mark.parametrize("scenario", ["keys", "large_values", "async_methods", "outage"])
def test_cache(folder, environment, scenario):
    run(folder / "environment/bin/python", environment, "cache_scenarios.py", scenario)


@pytest.mark.parametrize("scenario", ["results", "order", "graceful_stop", "lost_workers",
                                      "unknown_task", "lost_or_full_results", "wrong_options",
                                      "child_processes", "embedded_worker", "suspects"])
def test_tasks_with_the_backport(folder, environment, scenario):
    run(folder / "environment/bin/python", environment, "task_scenarios.py", scenario)


@pytest.mark.parametrize("scenario", ["results", "order"])
def test_tasks_with_django_6(django_6, environment, scenario):
    run(django_6, environment, "task_scenarios.py", scenario)


@pytest.mark.parametrize("scenario", ["on_commit", "redrive", "default_failures", "rollbacks",
                                      "waits_for_the_commit", "late_commit", "crashed_producer",
                                      "outage_at_the_commit", "in_a_test_case", "shutdown",
                                      "without_autocommit"])
def test_the_life_of_a_task(folder, environment, scenario):
    run(folder / "environment/bin/python", environment, HERE / "django_transactions.py", scenario)


def test_the_example_in_the_docs(folder, environment, tmp_path):
    page = (ROOT / "docs/clients/django.md").read_text()
    page = page.replace("10.0.0.1,10.0.0.2,10.0.0.3", environment["RUKUN_ENDPOINTS"])
    page = page.replace("from django.tasks", "from django_tasks")
    blocks = dict(re.findall(r"^```python\n# (.*?)\n(.*?)^```", page, re.DOTALL | re.MULTILINE))
    for name in "settings.py", "emails.py":
        (tmp_path / name).write_text(blocks[name])
    script = f"""
import django, django.core.management
django.setup()
{blocks["In a view"]}
django.core.management.call_command("rukun_worker", "--burst")
print(send_welcome.get_result(result.id).return_value)"""
    lines = subprocess.check_output(
        [folder / "environment/bin/python", "-B", "-c", script], cwd=tmp_path, text=True,
        env=environment | {"DJANGO_SETTINGS_MODULE": "settings"}, timeout=200).splitlines()
    assert (lines[0], lines[-1]) == ("READY", "sent to ada@example.org")


def test_the_worker_survives_an_outage(folder, environment, tmp_path):
    """The node restarts while one task runs and another queue is idle."""
    notes = tmp_path / "notes"

    def has(text, path=notes):
        wait_until(lambda: path.exists() and text in path.read_text(), 120, text)

    with Cluster(1) as nodes, concurrent.futures.ThreadPoolExecutor() as pool:
        node = nodes.wait_ready().nodes[0]
        scenario = pool.submit(run, folder / "environment/bin/python", environment | {
            "RUKUN_ENDPOINTS": node.rpc}, "task_scenarios.py", "outage")
        has("waiting 1")
        node.kill()
        with notes.open("a") as file:
            file.write("go\n")
        has("cannot update task", tmp_path / "notes.log")
        node.start()
        scenario.result()


def test_tasks_with_tls_and_an_app_token(folder, environment, tmp_path):
    authority, token = Authority(tmp_path / "ca"), "root." + "s" * 40
    (tmp_path / "token").write_text(token)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "token")]
    with Cluster(1, flags=flags, start=False) as secure:
        secure.start()
        python = folder / "environment/bin/python"
        environment |= {"RUKUN_ENDPOINTS": f"tls://{secure['n1'].rpc}",
                        "RUKUN_CA": str(authority.ca), "RUKUN_TOKEN": token}
        environment["RUKUN_TOKEN"] = subprocess.check_output([python, "-B", "-c", """if True:
            import rukun
            client = rukun.Client(deadline=60)
            client.call("token.create", name="admin", role="admin")
            print(client.call("token.create", name="shop", role="app")["token"])
            """], env=environment, text=True).strip()
        run(python, environment, "task_scenarios.py", "results")
