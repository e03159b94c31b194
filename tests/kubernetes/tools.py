"""Finds or installs Helm and the Kubernetes programs, and builds the images without Docker."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest
from harness.paths import ROOT

PACKAGES = {
    "kubernetes-server=1.34": ["kube-apiserver", "kube-controller-manager", "kube-scheduler"],
    "kubernetes-node=1.34": ["kube-proxy"], "kubernetes-client=1.34": ["kubectl"],
    "kubernetes-helm=4": ["helm"], "etcd": ["etcd"], "coredns": ["coredns"]}
# What the chart's scripts and the tests run in a pod. All of it is in the real image.
IMAGE_PROGRAMS = "sh cat curl date grep id ls mv rm sed sleep stat sync tail test tr xargs".split()


def find():
    """Returns the directory with the programs."""
    given = os.environ.get("RUKUN_KUBERNETES_TOOLS")
    prefix = pathlib.Path(given).resolve() if given else ROOT / "build/kubernetes-tools"

    def missing():
        return [name for names in PACKAGES.values() for name in names
                if not (prefix / "bin" / name).exists()]

    if missing() and not given and shutil.which("micromamba"):
        subprocess.run(["micromamba", "install" if (prefix / "conda-meta").exists() else "create",
                        "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge",
                        "--file", ROOT / "tests/pins/conda.txt"], check=True, timeout=900)
    if missing():
        problem = (f"{prefix}/bin lacks {', '.join(missing())}; install micromamba, or set "
                   "RUKUN_KUBERNETES_TOOLS to a prefix with conda-forge's " + ", ".join(PACKAGES))
        (pytest.fail if given else pytest.skip)(problem)
    return prefix / "bin"


def build_image(root, programs):
    """Copies the programs and their libraries into a root file system."""
    libraries = subprocess.check_output(["ldd", *programs], text=True)
    files = {f"/usr/bin/{os.path.basename(path)}": path for path in programs}
    files |= {path: path for path in re.findall(r"(/\S+) \(0x", libraries)}
    for target, source in files.items():
        (root / target[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, root / target[1:])


def build_images(directory, builds):
    """`builds` maps each image tag to a CMake build directory."""
    build_image(directory / "base", [f"/usr/bin/{name}" for name in IMAGE_PROGRAMS])
    for tag, build in builds.items():
        build_image(directory / tag, [build / "server/rukund/rukund", build / "clients/cli/rukun"])
