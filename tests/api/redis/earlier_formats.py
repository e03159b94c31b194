"""Writes earlier Redis formats with the scripts of 0.7.0, the last ones that could."""
import functools
import pathlib
import subprocess
import tempfile

from api.redis.script_bench import ROOT, Topics

RELEASE = "c88505ea"
#: The feature flags with which a node wrote each format.
FEATURES = {1: "w", 2: "pw", 7: "tsikjpw"}


@functools.cache
def sources():
    """The directory is deleted when the process exits."""
    directory = tempfile.TemporaryDirectory()
    archive = subprocess.check_output(
        ["git", "archive", RELEASE, "server/redis", "core", "cmake"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", directory.name], input=archive, check=True)
    return directory


def writer(connection, version):
    topics = Topics(connection, lua=pathlib.Path(sources().name, "server/redis/lua"))
    topics.features, topics.fingerprint, topics.jobset_hashes = FEATURES[version], (), ()
    topics.selection, topics.LATER_FIELDS = (), {"tenant": ""}
    return topics
