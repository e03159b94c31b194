"""A temporary PostgreSQL server from Debian's package, reachable only through its own socket."""

import glob
import os
import pathlib
import shutil
import subprocess
import tempfile
import uuid


class Postgres:
    def __init__(self):
        found = sorted(glob.glob("/usr/lib/postgresql/*/bin/initdb"))
        assert found, "PostgreSQL is missing: apt-get install postgresql"
        self._programs = pathlib.Path(found[-1]).parent
        self._user = "postgres" if os.getuid() == 0 else None  # it does not run as root
        self._directory = tempfile.mkdtemp(prefix="rukun-pg-")
        if self._user:
            shutil.chown(self._directory, self._user)
        self._run("initdb", "-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", "--no-sync")
        self.start()

    def _run(self, program, *arguments):
        done = subprocess.run([self._programs / program, *arguments], cwd=self._directory,
                              user=self._user, capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self):
        self._run("pg_ctl", "-D", "data", "-l", "log", "-o",
                  f"-c listen_addresses= -c fsync=off -p 5432 -k {self._directory}", "start")

    def crash(self):
        self._run("pg_ctl", "-D", "data", "-m", "immediate", "stop")

    def create_database(self):
        """Returns the URL of a new, empty database."""
        name = f"db_{uuid.uuid4().hex}"
        self._run("createdb", "-h", self._directory, "-p", "5432", "-U", "test", name)
        return f"postgresql://test@/{name}?host={self._directory}&port=5432"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if os.path.exists(f"{self._directory}/data/postmaster.pid"):
            self.crash()
        shutil.rmtree(self._directory)
