"""Shows a node a directory in place of its cgroup. This needs a mount namespace."""

from harness import mounts
from harness.rukun_cluster import wait_until

# The entry in /proc/self/cgroup, the end of that in mountinfo, the file, and its text for no limit.
V1 = "4:memory:/", "cgroup cgroup rw,memory", "memory.limit_in_bytes", 9223372036854771712
V2 = "0::/", "cgroup2 cgroup2 rw", "memory.max", "max"
SUBSTITUTE = 'for f in cgroup mountinfo; do mount --bind "$0/$f" /proc/$$/$f; done; exec "$@"'


def share(limit):
    return limit // 100 * 90


class Cgroup:
    def __init__(self, directory, node, version):
        mounts.need_mounts()
        entry, mount, name, self.unlimited = version
        self.node, self.file = node, directory / name
        (directory / "cgroup").write_text(f"{entry}\n")
        (directory / "mountinfo").write_text(f"40 30 0:33 / {directory} rw - {mount}\n")
        node.prefix = ["unshare", "--mount", "sh", "-ec", SUBSTITUTE, str(directory)]

    def write(self, limit):
        draft = self.file.with_name("draft")
        draft.write_text(f"{limit}\n")
        draft.rename(self.file)

    def resize(self, limit, expected=None):
        self.write(limit)
        expected = expected or share(limit)
        wait_until(lambda: self.node.metric("rukun_memory_bound_bytes") == expected, 60,
                   f"the limit is {expected}")
