"""`./dev` from up to down, with a stand-in for rukund that answers what dev asks."""

import os
import pathlib
import signal
import socket
import subprocess
import textwrap

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]

STAND_IN = textwrap.dedent("""\
    #!/usr/bin/python3
    import http.server, json, os, signal, sys
    options = dict(zip(sys.argv[1::2], sys.argv[2::2]))
    if os.path.exists(options["--data"] + "/refuse"):
        sys.exit("this data folder belongs to another disk")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps({"role": "leader", "term": 7, "groups": [{"role": "leader"}]})
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body.encode())
        def log_message(self, *_):
            pass
    host, port = options["--http"].split(":")
    http.server.HTTPServer((host, int(port)), Handler).serve_forever()
""")


class Dev:
    def __init__(self, folder):
        self.run_dir = folder / "run"
        program = folder / "build/server/rukund/rukund"
        program.parent.mkdir(parents=True)
        program.write_text(STAND_IN)
        program.chmod(0o755)
        self.environment = os.environ | {
            "RUKUN_BUILD": str(folder / "build"), "RUKUN_RUN_DIR": str(self.run_dir),
            "RUKUN_SKIP_BUILD": "1", "RUKUN_SKIP_PACKAGES": "1"}

    def __call__(self, *arguments, status=0):
        done = subprocess.run([ROOT / "dev", *arguments], env=self.environment, text=True,
                              capture_output=True, timeout=60)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def lines(self, name):
        return (self.run_dir / name).read_text().split()


@pytest.fixture
def dev(tmp_path):
    dev = Dev(tmp_path)
    yield dev
    dev("down", "--wipe")


def is_alive(pid):
    """A process that ended and that nobody has waited for yet is not."""
    try:
        stat = pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False
    return stat.rpartition(")")[2].split()[0] != "Z"


def test_up_is_idempotent_and_mends(dev):
    dev("up", "--ports", "auto")
    pids, http = dev.lines("pids"), dev.lines("http")
    assert len(set(pids)) == len(set(http)) == len(dev.lines("rpc")) == 3
    assert "leader of group 0 in term 7" in dev("status")

    dev("up")
    assert dev.lines("pids") == pids and dev.lines("http") == http

    os.kill(int(pids[1]), signal.SIGKILL)
    assert "n2   down" in dev("status", status=1)
    dev("up")
    assert dev.lines("pids")[0] == pids[0] and dev.lines("pids")[1] != pids[1]
    assert dev.lines("http") == http


def test_env_names_the_endpoints(dev):
    dev("up", "--ports", "auto")
    done = subprocess.run(["bash", "-c", 'eval "$(./dev env)"; echo "$RUKUN_ENDPOINTS"'],
                          cwd=ROOT, env=dev.environment, text=True, capture_output=True)
    assert done.stdout.strip() == ",".join(dev.lines("rpc"))


def test_the_sqs_listener_is_on(dev, tmp_path):
    dev("up", "--ports", "auto")
    address, key = dev.lines("sqs")[0], dev.run_dir / "sqs.key"
    arguments = pathlib.Path(f"/proc/{dev.lines('pids')[0]}/cmdline").read_text()
    assert f"--sqs\0{address}\0--sqs-key-file\0{key}\0" in arguments
    assert len(key.read_text()) == 64 and key.stat().st_mode & 0o077 == 0
    assert f"sqs {address}" in dev("status")

    dev.environment |= {"HOME": str(tmp_path), "AWS_PROFILE": "", "AWS_ACCESS_KEY_ID": ""}
    text = dev("env")
    assert f"AWS_ENDPOINT_URL_SQS='http://{address}'" in text and "AWS_ACCESS_KEY_ID" in text
    dev.environment["AWS_PROFILE"] = "work"
    assert "AWS_ACCESS_KEY_ID" not in dev("env")

    # The ports file of an older checkout has three columns.
    http, secret = dev.lines("http"), key.read_text()
    dev("down")
    ports = dev.run_dir / "ports"
    ports.write_text("".join(" ".join(line.split()[:3]) + "\n"
                             for line in ports.read_text().splitlines()))
    dev("up")
    assert dev.lines("http") == http and len(set(dev.lines("sqs"))) == 3
    assert key.read_text() == secret


def test_down_keeps_data_and_ports_until_wiped(dev):
    dev("up", "--ports", "auto")
    pids, http = dev.lines("pids"), dev.lines("http")
    dev("down")
    assert not any(is_alive(pid) for pid in pids)
    assert not (dev.run_dir / "pids").exists()
    assert "other ports" in dev("up", "--ports", "fixed", status=1)
    dev("up")
    assert dev.lines("http") == http
    dev("down", "--wipe")
    assert not (dev.run_dir / "data").exists()
    dev("down")


def test_a_taken_port_names_its_holder(dev):
    dev("up", "--ports", "auto")
    port = dev.lines("http")[2].split(":")[1]
    dev("down")
    with socket.create_server(("127.0.0.1", int(port))):
        text = dev("up", status=1)
    assert f"port {port} for n3 is in use by" in text and f"pid {os.getpid()}" in text
    assert not (dev.run_dir / "pids").exists()


def test_a_node_that_ends_shows_its_log(dev):
    dev("up", "--ports", "auto")
    dev("down")
    (dev.run_dir / "data/n2/refuse").touch()
    text = dev("up", status=1)
    assert "belongs to another disk" in text and "n2 exited" in text


def test_a_strange_pid_is_left_alone(dev):
    dev("up", "--ports", "auto")
    dev("down")
    with subprocess.Popen(["sleep", "60"]) as stranger:
        (dev.run_dir / "pids").write_text(f"{stranger.pid}\n" * 3)
        dev("down")
        assert stranger.poll() is None
        stranger.kill()


APT = """#!/bin/sh
echo "$(basename $0) $*" >>"$APT_LOG"
case "$(basename $0) $*" in
"apt-get install --simulate"*) [ -z "$APT_LACKS" ] || { echo "E: Unable to locate package $APT_LACKS"; exit 100; } ;;
"apt-cache policy cmake") printf '  Candidate: %s\\n' "$APT_CMAKE" ;;
"apt-cache show $APT_KNOWS") echo "Version: 1" ;;
esac
"""


@pytest.mark.parametrize("known, chosen", [("libllhttp-dev", "libllhttp-dev"),
                                           ("other", "node-llhttp")])
def test_an_alternative_package_is_chosen_by_what_apt_knows(dev, tmp_path, known, chosen):
    (tmp_path / "apt-cache").write_text(APT)
    (tmp_path / "apt-cache").chmod(0o755)
    dev.environment |= {"PATH": f"{tmp_path}:{os.environ['PATH']}", "APT_KNOWS": known,
                        "APT_LOG": str(tmp_path / "apt.log")}
    assert [name for name in dev("packages", "build").split() if "llhttp" in name] == [chosen]


@pytest.mark.parametrize("lacks, cmake, says", [
    ("swig", "3.31.6-2", "locate package swig"),
    ("", "3.22.1-1ubuntu1", "this system offers 3.22.1"),
])
def test_nothing_is_installed_that_cannot_be_enough(dev, tmp_path, lacks, cmake, says):
    """Debian releases differ in what their packages are called and how new they are."""
    for name in ("apt-get", "apt-cache", "dpkg-query", "sudo"):
        program = tmp_path / "bin" / name
        program.parent.mkdir(exist_ok=True)
        program.write_text('#!/bin/sh\nexec "$@"\n' if name == "sudo" else APT)
        program.chmod(0o755)
    log = tmp_path / "apt.log"
    dev.environment |= {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "APT_LOG": str(log),
                        "APT_LACKS": lacks, "APT_CMAKE": cmake, "RUKUN_SKIP_PACKAGES": ""}
    text = dev("up", "--ports", "auto", status=1)
    assert says in text and "nothing was installed" in text
    assert "apt-get install --simulate" in log.read_text()
    assert "apt-get install -y" not in log.read_text()
    dev.environment["RUKUN_SKIP_PACKAGES"] = "1"


def test_a_package_that_another_provides_is_not_installed(dev, tmp_path):
    others = "".join(f"installed {name} \n" for name in dev("packages", "build").split()[4:])
    first, provided, versioned, removed = dev("packages", "build").split()[:4]
    (tmp_path / "status").write_text(
        f"{others}installed {first} {versioned} (= 1.0), {provided}\nconfig-files old {removed}\n")
    for name, text in (("dpkg-query", f"cat {tmp_path}/status"), ("apt-get", "exit 1"),
                       ("sudo", "exit 1")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    dev.environment |= {"PATH": f"{tmp_path}:{os.environ['PATH']}", "RUKUN_SKIP_PACKAGES": ""}
    assert f"missing packages: {removed}\n" in dev("up", "--ports", "auto", status=1)


def test_wrong_use_is_refused(dev):
    assert "unknown command: upp" in dev("upp", status=1)
    assert "unknown option --port" in dev("up", "--port", "1", status=1)
    assert "needs a whole number of minutes" in dev("test", "--nightly", "faults", status=1)
    assert "unknown step nonsense" in dev("test", "nonsense", status=1)
