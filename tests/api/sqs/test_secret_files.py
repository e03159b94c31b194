"""A running node follows its admin token file and its SQS key file."""

import concurrent.futures
import os
import subprocess

import pytest

from harness.migration import RUKUN
from harness.rukun_cluster import RUKUND, RpcError, wait_until
from harness.signing import KEY, OTHER_KEY, ROOT_TOKEN, Signed, make_token, native, pair_of, start

NEW_TOKEN = "root." + "n3w0" * 16
UNKNOWN = "InvalidClientTokenId"


class Volume:
    """A mounted Kubernetes Secret: each file links into a directory that is swapped."""

    def __init__(self, folder):
        self.folder, self.files, self.count = folder, {}, 0
        self.update(token=ROOT_TOKEN, key=KEY)
        for name in self.files:
            (folder / name).symlink_to(f"..data/{name}")

    def update(self, **files):
        """None leaves a file out."""
        self.files |= files
        self.count += 1
        version = self.folder / f"..{self.count}"
        version.mkdir()
        for name, text in self.files.items():
            if text is not None:
                (version / name).write_text(text)
        (self.folder / "..new").symlink_to(version.name)
        (self.folder / "..new").rename(self.folder / "..data")


@pytest.fixture
def volume(tmp_path):
    return Volume(tmp_path)


@pytest.fixture
def node(fresh, volume):
    return start(fresh(size=1, flags=["--admin-token-file", str(volume.folder / "token"),
                                      "--sqs-key-file", str(volume.folder / "key")]))["n1"]


def status(node, token):
    return native(node, "token.list", as_token=token).status


def wait_logged(node, text, count=1):
    wait_until(lambda: node.log_text().count(text) == count, what=f"{count} times {text}")


def start_long_poll(pool, node, client, queue="jobs"):
    url = client("CreateQueue", QueueName=queue)["QueueUrl"]
    poll = pool.submit(client, "ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)
    wait_until(lambda: native(node, "queue.consumers", topic=queue)["consumers"], what="the poll")
    return poll


def test_a_new_admin_token_ends_what_the_old_one_authorized(node, volume):
    old_pair = Signed(node, pair_of(node))
    with node.connect(token=ROOT_TOKEN) as rpc, concurrent.futures.ThreadPoolExecutor() as pool:
        poll = start_long_poll(pool, node, old_pair)
        volume.update(token=ROOT_TOKEN + "\n")
        wait_logged(node, "reloaded the admin token file")
        rpc.call("token.list")
        assert not poll.done()

        volume.update(token=NEW_TOKEN)
        assert status(node, NEW_TOKEN) == 200  # without waiting for the next check
        assert poll.result().code == old_pair.code == UNKNOWN
        with pytest.raises((RpcError, ConnectionError)):
            rpc.call("token.list")
    assert status(node, ROOT_TOKEN) == 401
    assert Signed(node, pair_of(node, NEW_TOKEN)).code == "ok"


def test_a_key_that_leaves_the_file_ends_its_access_keys(node, volume):
    token = make_token(node, "worker")
    old = Signed(node, pair_of(node, token))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = start_long_poll(pool, node, Signed(node, pair_of(node)))
        volume.update(key=f"{OTHER_KEY}\n{KEY}\n")
        wait_logged(node, "reloaded the SQS key file")
        new = Signed(node, pair_of(node, token))
        assert new.pair != old.pair and new.code == old.code == "ok" and not poll.done()
        other = start_long_poll(pool, node, old, "other")

        volume.update(key=OTHER_KEY)
        assert poll.result().code == other.result().code == UNKNOWN
    assert "not in this node's --sqs-key-file" in old("ListQueues").text
    assert new.code == "ok" and native(node, "queue.list", as_token=token).status == 200


@pytest.mark.full
def test_an_unusable_file_keeps_the_previous_secret(node, volume):
    client = Signed(node, pair_of(node))
    for count, text in enumerate([None, "", "too short"], 1):
        volume.update(token=text, key=text)
        wait_logged(node, "keeping the previous secret", 2 * count)
        assert status(node, ROOT_TOKEN) == 200 and client.code == "ok"
    (volume.folder / "token").write_text(NEW_TOKEN)  # in place
    wait_logged(node, "reloaded the admin token file")
    assert status(node, ROOT_TOKEN) == 401 and client.code == UNKNOWN
    assert node.log_text().count("keeping the previous secret") == 6
    assert "too short" not in node.log_text()


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_backups_after_a_replacement_that_the_node_cannot_use(node, volume, tmp_path):
    """The procedure in docs/operations/troubleshooting.md."""
    def save():
        return subprocess.run(
            [RUKUN, "snapshot", "save", tmp_path / "backup"], capture_output=True, text=True,
            env=os.environ | {"RUKUN_ENDPOINTS": node.rpc, "RUKUN_RUKUND": str(RUKUND),
                              "RUKUN_TOKEN": NEW_TOKEN}, check=False)

    volume.update(token=f"{NEW_TOKEN}\n{ROOT_TOKEN}\n")
    failed = save()
    assert failed.returncode != 0 and "invalid token" in failed.stderr
    assert "must contain exactly one token" in node.log_text()
    volume.update(token=NEW_TOKEN)
    assert save().returncode == 0
    assert "reloaded the admin token file" in node.log_text()
