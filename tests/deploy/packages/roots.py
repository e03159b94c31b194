"""Bare roots of Debian, in which is tried what people do on a new machine; and machines with
systemd made of them, in namespaces of their own."""

import os
import pathlib
import re
import shutil
import subprocess
import time

from harness.paths import ROOT
from harness.pods import holder, within

SUITES = ["bookworm", "trixie"]
DIST = ROOT / "dist"
JOBS = ROOT / "tests/deploy/packages/jobs"

# What was compiled in a root is there for the next one, where this machine has ccache.
ENTER = """
if [ -d "$2" ]; then mkdir -p "$1/root/.cache/ccache"; mount --bind "$2" "$1/root/.cache/ccache"; fi
mount -t proc proc "$1/proc"
export HOME=/root CCACHE_DIR=/root/.cache/ccache DEBIAN_FRONTEND=noninteractive
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
exec chroot "$1" /bin/bash -ec "$3"
"""

# Process 1 finds only its own control groups, devices and network.
BOOT = """
mkdir -p "$2"
echo $$ >"$2/cgroup.procs"
exec unshare --mount --pid --fork --kill-child --uts --ipc --cgroup sh -ec '
    mount --bind "$0" "$0"
    cd "$0"
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    for name in null zero full random urandom tty; do
        touch "dev/$name"
        mount --bind "/dev/$name" "dev/$name"
    done
    mkdir dev/shm dev/pts
    mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    pivot_root . mnt
    umount -l /mnt
    exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd
' "$1"
"""


def run(*command, check=True, **options):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True,
                          timeout=1500, **options)
    assert not check or done.returncode == 0, \
        f"{command}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def artifact(pattern):
    found = list(DIST.glob(pattern))
    assert len(found) == 1, f"dist/ has {len(found)} files named {pattern}; run ./dev release"
    return found[0]


def examples(page, language):
    return re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.DOTALL)


def documented(page, words):
    """The one shell block of the page that has these words."""
    (block,) = [block for block in examples(page, "sh") if words in block]
    return block


def interpreters():
    """By version: those that the wheels are for and this machine has, also pyenv's."""
    found = {}
    for minor in range(9, 16):
        name = f"python3.{minor}"
        others = pathlib.Path.home().glob(f".pyenv/versions/3.{minor}.*/bin/{name}")
        for path in (f"/usr/bin/{name}", *sorted(others)):
            if pathlib.Path(path).exists():
                found.setdefault(f"3.{minor}", path)
    return found


def place_sources(folder):
    """What git knows of the tree, so that nothing else is needed and nothing is left in it."""
    for name in run("git", "ls-files", cwd=ROOT).splitlines():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / name, folder / name, follow_symlinks=False)


class Root:
    def __init__(self, path, suite):
        self.path = path
        self.suite = suite

    @classmethod
    def new(cls, path, suite):
        """The smallest Debian, which reaches packages as this machine does."""
        mirror = [os.environ["DEBIAN_MIRROR"]] if "DEBIAN_MIRROR" in os.environ else []
        run("debootstrap", "--variant=minbase", suite, path, *mirror)
        shutil.copy("/etc/resolv.conf", path / "etc/resolv.conf")
        (path / "etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\nforce-confold\n")
        shutil.copytree("/etc/apt/apt.conf.d", path / "etc/apt/apt.conf.d", dirs_exist_ok=True)
        return cls(path, suite)

    def copy(self, path):
        run("cp", "-a", "--reflink=auto", self.path, path)
        return Root(path, self.suite)

    def run(self, script, *, own_network=True):
        """What the script starts ends with it."""
        cache = run("ccache", "--get-config", "cache_dir").strip() if shutil.which("ccache") \
            else ""
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("RUKUN_", "TMPDIR", "PIP_CONSTRAINT"))}
        return run("unshare", "--mount", "--pid", "--fork", "--kill-child",
                   *(["--net"] if own_network else []), "sh", "-ec", ENTER, "sh", self.path, cache,
                   script, env=environment)

    def install(self, *packages):
        self.run("apt-get update && apt-get install -y --no-install-recommends "
                 + " ".join(packages), own_network=False)


class Network:
    """A bridge, and who is on it without being a machine."""

    def __init__(self, address):
        self.process = holder()
        for words in ("link add machines type bridge", f"address add {address}/24 dev machines",
                      "link set machines up", "link set lo up"):
            run(*within(self.process, "ip", *words.split()))

    def close(self):
        self.process.kill()
        self.process.wait()


class Machine:
    """A root whose first process is systemd."""

    def __init__(self, network, root, number, address):
        self.group = pathlib.Path(unified()) / f"rukun-test-{os.getpid()}-{number}"
        self.net = holder()
        link = f"machine{number}"
        run(*within(network.process, "ip", "link", "add", link, "type", "veth", "peer", "name",
                    "eth0", "netns", self.net.pid))
        run(*within(network.process, "ip", "link", "set", link, "master", "machines", "up"))
        run(*within(self.net, "ip", "address", "add", f"{address}/24", "dev", "eth0"))
        run(*within(self.net, "ip", "link", "set", "eth0", "up"))
        self.process = subprocess.Popen(
            within(self.net, "sh", "-ec", BOOT, "sh", root.path, self.group),
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.wait("systemctl is-system-running | grep -Eq 'running|degraded'")

    def first(self):
        """Process 1 of the machine, as this one numbers it."""
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        return children.read_text().split()[0]

    def enter(self, *command):
        """The command line that runs a command on the machine, with a clean environment."""
        return ["nsenter", f"--target={self.first()}", "--mount", "--uts", "--ipc", "--net",
                "--pid", "--cgroup", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *command]

    def run(self, script, check=True):
        return run(*self.enter("sh", "-ec", script), check=check)

    def write(self, path, text):
        run(*self.enter("tee", path), input=text)

    def wait(self, script, seconds=60):
        end = time.monotonic() + seconds
        while True:
            try:
                return self.run(script)
            except (AssertionError, IndexError) as problem:
                if self.process.poll() is not None:
                    raise AssertionError("systemd ended") from problem
                if time.monotonic() > end:
                    log = self.run("journalctl -n 40 --no-pager", check=False)
                    raise AssertionError(f"not within {seconds} s: {script}\n{log}") from problem
            time.sleep(0.1)

    def close(self):
        self.process.kill()
        self.process.wait()
        self.net.kill()
        self.net.wait()
        folders = sorted(self.group.rglob("*/"), key=lambda path: -len(path.parts))
        for folder in [*folders, self.group]:
            end = time.monotonic() + 20
            while folder.exists():
                try:
                    folder.rmdir()
                except OSError:  # its processes are ending
                    if time.monotonic() > end:
                        raise
                    time.sleep(0.05)


def unified():
    """Where the control groups of version 2 are."""
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        _, folder, kind, *_ = line.split()
        if kind == "cgroup2":
            return folder
    raise AssertionError("no control groups of version 2 are mounted")
