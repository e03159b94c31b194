"""`docker compose` where only the older docker-compose is installed: the plugin from the package of
Debian 13, unpacked beside the tests and not installed."""

import os
import subprocess

SOURCES = """\
Types: deb
URIs: {mirror}
Suites: trixie
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
"""


def has_plugin():
    return subprocess.run(["docker", "compose", "version"], capture_output=True).returncode == 0


def unpack(folder):
    """Makes the plugin known to `docker` by DOCKER_CONFIG. False where there is no such package."""
    for name in ("lists/partial", "cache/archives/partial", "sources", "cli-plugins"):
        (folder / name).mkdir(parents=True)
    mirror = os.environ.get("DEBIAN_MIRROR", "http://deb.debian.org/debian")
    (folder / "sources/trixie.sources").write_text(SOURCES.format(mirror=mirror))
    apt = ["apt-get", "-q", "-o", f"Dir::State::Lists={folder}/lists",
           "-o", f"Dir::Cache={folder}/cache", "-o", "Dir::Etc::SourceList=/dev/null",
           "-o", f"Dir::Etc::SourceParts={folder}/sources"]
    for words in (["update"], ["download", "docker-compose"]):
        if subprocess.run([*apt, *words], cwd=folder, capture_output=True).returncode != 0:
            return False
    (package,) = folder.glob("docker-compose_*.deb")
    subprocess.run(["dpkg-deb", "-x", package, folder / "package"], check=True)
    (program,) = (folder / "package").rglob("cli-plugins/docker-compose")
    (folder / "cli-plugins/docker-compose").symlink_to(program)
    os.environ["DOCKER_CONFIG"] = str(folder)
    return has_plugin()
