"""A virtual environment with current AWS clients, and the sources of their tests, from PyPI."""

import pathlib
import subprocess
import tarfile

import pytest

from harness.rukun_cluster import BUILD

SOURCES = {"moto": "5.2.7", "kombu": "5.7.0"}
PACKAGES = ["pytest", "pytest-rerunfailures", "freezegun", "boto3", "pycurl", "celery==5.7.0",
            "django==5.2.20", "django-tasks==0.12.0",
            *(f"{name}=={version}" for name, version in SOURCES.items())]


@pytest.fixture(scope="session")
def programs():
    return pathlib.Path(__file__).resolve().parent / "programs"


@pytest.fixture(scope="session")
def downloads():
    """Kept in the build directory between runs."""
    directory = BUILD / "sqs-external"
    marker = directory / "installed"
    if not marker.exists() or marker.read_text().split() != PACKAGES:
        subprocess.run(["/usr/bin/python3", "-m", "venv", directory / "environment"], check=True)
        pip = [directory / "environment/bin/python", "-m", "pip", "-q"]
        subprocess.run([*pip, "install", *PACKAGES], check=True)
        subprocess.run([*pip, "download", "--no-deps", "--no-binary", ",".join(SOURCES), "-d",
                        directory, *PACKAGES[-len(SOURCES):]], check=True)
        marker.write_text(" ".join(PACKAGES))
    return directory


@pytest.fixture(scope="session")
def python(downloads):
    return downloads / "environment/bin/python"


@pytest.fixture
def unpack(downloads, tmp_path):
    """unpack(package, directory, ...) extracts those directories, and returns the source root."""
    def extract(package, *wanted):
        root = f"{package}-{SOURCES[package]}"
        prefixes = tuple(f"{root}/{path}" for path in wanted)
        with tarfile.open(downloads / f"{root}.tar.gz") as archive:
            archive.extractall(tmp_path, (one for one in archive if one.name.startswith(prefixes)))
        return tmp_path / root

    return extract
