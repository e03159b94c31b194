"""Makes container images from the binaries of a build, without Docker or a registry."""

import hashlib
import io
import json
import pathlib
import re
import subprocess
import tarfile
from typing import Any

#: What the chart's scripts and the tests run in a pod. All of it is in the real image.
PROGRAMS = "sh cat curl date grep id ls mv rm sed sleep stat sync tail test tr xargs".split()
#: The chart's default, and the name on the Kubernetes page.
NAMES = ("rukun", "registry.example.org/rukun")
ACCOUNTS = {"etc/passwd": b"rukun:x:7400:7400::/var/lib/rukun:/bin/sh\n",
            "etc/group": b"rukun:x:7400:\n"}


def archive(files: dict[str, bytes]) -> bytes:
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    return output.getvalue()


def with_libraries(programs: list[pathlib.Path]) -> dict[str, bytes]:
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs], text=True))
    return ({f"usr/bin/{path.name}": path.read_bytes() for path in programs}
            | {path[1:]: pathlib.Path(path).read_bytes() for path in sorted(set(libraries))})


def settings_of(dockerfile: pathlib.Path) -> dict[str, Any]:
    """The settings of the Dockerfile's last stage, in the form of an image's configuration."""
    stage = dockerfile.read_text().replace("\\\n", " ").rpartition("\nFROM ")[2]
    found = dict(re.findall(r"^([A-Z]+) (.*)", stage, re.M))
    return {"User": found["USER"], "WorkingDir": found["WORKDIR"], "Volumes": {found["VOLUME"]: {}},
            "Env": ["PATH=/usr/sbin:/usr/bin", *found["ENV"].split()],
            "StopSignal": found["STOPSIGNAL"], "Entrypoint": json.loads(found["ENTRYPOINT"])}


def write_archive(path: pathlib.Path, builds: dict[str, tuple[pathlib.Path, pathlib.Path]]) -> None:
    """Writes the format of `docker save`. `builds` maps each tag to its source and its build."""
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    blobs: dict[str, bytes] = {}

    def store(content: bytes) -> str:
        digest = hashlib.sha256(content).hexdigest()
        blobs[digest] = content
        return digest

    def image(names: list[str], settings: dict[str, Any], *layers: str) -> dict[str, Any]:
        config = {"architecture": architecture, "os": "linux", "config": settings,
                  "rootfs": {"type": "layers", "diff_ids": [f"sha256:{one}" for one in layers]}}
        return {"RepoTags": names, "Config": store(json.dumps(config).encode()), "Layers": layers}

    base = store(archive(with_libraries([pathlib.Path("/usr/bin", name) for name in PROGRAMS])
                         | ACCOUNTS))
    manifest = [image(["pause:1"], {"Entrypoint": ["/usr/bin/sleep", "infinity"]}, base)]
    for tag, (source, build) in builds.items():
        files = with_libraries([build / "server/rukund/rukund", build / "clients/cli/rukun"])
        manifest.append(image([f"{name}:{tag}" for name in NAMES],
                              settings_of(source / "docker/Dockerfile"), base,
                              store(archive(files))))
    path.write_bytes(archive(blobs | {"manifest.json": json.dumps(manifest).encode()}))
