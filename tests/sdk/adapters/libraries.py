"""Makes the real libraries that the adapters and applications use importable."""

import fcntl
import hashlib
import os
import subprocess
import sys

from harness.paths import BUILD, ROOT, TESTS

PACKAGES = ["django", "django-redis", "redis", "cachelib", "flask-caching", "limits", "hiredis",
            "pydantic", "opentelemetry-sdk", "fastapi", "httpx"]
PINS = TESTS / "support/pins/pip.txt"


def install() -> str:
    """Installs the libraries into the build directory, once for each set of pins."""
    digest = hashlib.sha256(PINS.read_bytes() + repr(PACKAGES).encode()).hexdigest()[:12]
    target = BUILD / f"tests/sdk/adapter-libraries-{digest}"
    target.mkdir(parents=True, exist_ok=True)
    with open(target / "installed", "a") as installed:
        fcntl.flock(installed, fcntl.LOCK_EX)
        if os.fstat(installed.fileno()).st_size == 0:
            subprocess.run([sys.executable, "-m", "pip", "-q", "install", "--no-compile",
                            "--upgrade", "--target", target, *PACKAGES], check=True,
                           env=os.environ | {"PIP_CONSTRAINT": PINS.as_uri()})
            print(*PACKAGES, file=installed)
    return str(target)


def add_to_path() -> None:
    sys.path[:0] = [install(), str(ROOT / "bindings/python/django-rukun")]
