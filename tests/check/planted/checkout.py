"""Copies the checkout, so that a tool can change the sources."""

import filecmp
import pathlib
import shutil
import subprocess


def update_copy(root: pathlib.Path, copy: pathlib.Path) -> None:
    """Leaves unchanged files alone, so that the build stays incremental."""
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others",
                                     "--exclude-standard"], cwd=root, text=True).split("\0")
    names = [name for name in names if (root / name).is_file()]
    copy.mkdir(parents=True, exist_ok=True)
    listing = copy / "copied.txt"
    for name in set(listing.read_text().splitlines() if listing.exists() else []) - set(names):
        (copy / name).unlink(missing_ok=True)
    listing.write_text("\n".join(names))
    for name in names:
        if not (copy / name).exists() or not filecmp.cmp(root / name, copy / name, shallow=False):
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, copy / name)
