"""Finds or installs Helm and the Kubernetes programs."""

import os
import pathlib
import shutil
import subprocess

import pytest
from harness.paths import ROOT

PACKAGES = {
    "kubernetes-server=1.34": ["kube-apiserver", "kube-controller-manager", "kube-scheduler"],
    "kubernetes-node=1.34": ["kubelet", "kube-proxy"], "kubernetes-client=1.34": ["kubectl"],
    "kubernetes-helm=4": ["helm"], "etcd": ["etcd"], "coredns": ["coredns"],
    "cni-plugins": ["../lib/cni/bridge"]}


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
                        "--file", ROOT / "tests/support/pins/conda.txt"], check=True, timeout=900)
    if missing():
        problem = (f"{prefix}/bin lacks {', '.join(missing())}; install micromamba, or set "
                   "RUKUN_KUBERNETES_TOOLS to a prefix with conda-forge's " + ", ".join(PACKAGES))
        (pytest.fail if given else pytest.skip)(problem)
    return prefix / "bin"
