"""The scripts follow arguments.def and topic_settings.def. Each test builds them from a changed
copy of those tables."""
import contextlib
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from harness.redis_server import Redis
from api.redis.script_bench import HISTORY, ROOT, Connection, Topics, embedded, script
from api.redis.test_batch_script import BODY, Batched, batch_script

SETTINGS = "core/api/topic_settings.def"
LAYOUT = "server/redis/lua/arguments.def"
RULES = "core/policy/finished_sets.def"
SOURCES = (SETTINGS, RULES, "core/base/status.def")


@pytest.fixture
def connection(redis: Redis) -> Iterator[Connection]:
    with contextlib.closing(Connection(redis.port)) as opened:
        yield opened


def changed(root: pathlib.Path, path: str, old: str, new: str) -> pathlib.Path:
    """Returns the directory of the scripts in a copy of the sources with one change."""
    lua = root / "server/redis/lua"
    shutil.copytree(ROOT / "server/redis/lua", lua)
    shutil.copytree(ROOT / "server/redis/bundler", lua.parent / "bundler")
    for source in SOURCES:
        (root / source).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / source, root / source)
    text = (root / path).read_text()
    assert text.count(old) == 1
    (root / path).write_text(text.replace(old, new))
    return lua


def took_general_path(connection: Connection) -> bool:
    """Since the last call. Only the general scripts read the timers that are due."""
    commands = connection("INFO", "commandstats")
    connection("CONFIG", "RESETSTAT")
    return b"cmdstat_zrangebyscore" in commands


@pytest.mark.parametrize("name", ["RK_MSG_TENAN", "RK_MSG_DEBOUNCES", "RK_EBOGUS",
                                  "RK_ONLY(a, 0, 'MSG', 'BODY BOGUS')",
                                  "RK_FLAGS_BUT(RK_TAKE_KEYED, RK_TAKE_BOGUS)"])
def test_an_unknown_name_fails_the_build(tmp_path: pathlib.Path, capfd: pytest.CaptureFixture[str],
                                         name: str) -> None:
    (tmp_path / "bad.lua").write_text(f"local a\nreturn {name}\n")
    with pytest.raises(subprocess.CalledProcessError):
        embedded(tmp_path / "bad.lua")
    assert re.search(r"bad\.lua:2: .*unknown name", capfd.readouterr().err)


@pytest.mark.parametrize("path, old, new, message", [
    (LAYOUT, "(MSG, 0,", "(MSG, 0, RK_FIRST, RK_TRIAL = RK_FIRST,", "cannot share"),
    (LAYOUT, "(ORIGIN, RK_MSG_END", "(ORIGIN, RK_BOGUS_END", "unknown name RK_BOGUS_END"),
    (SETTINGS, "visibility_ms, DURATION, 30000", "visibility_ms, DURATION, RK_DAY_MS", "a number"),
    (RULES, "NAMES, 50, 0, 0", "NAMES, 50, 1, 0", "cannot follow")])
def test_a_mistake_in_a_table_fails_the_build(
        tmp_path: pathlib.Path, capfd: pytest.CaptureFixture[str], path: str, old: str, new: str,
        message: str) -> None:
    lua = changed(tmp_path, path, old, new)
    line = (ROOT / path).read_text().partition(old)[0].count("\n") + 1
    with pytest.raises(subprocess.CalledProcessError):
        script("clock.lua", lua=lua)
    assert re.search(f"{path}:{line}: .*{message}", capfd.readouterr().err)


@pytest.mark.full
@pytest.mark.parametrize("op, last_name, position", [
    ("publish", "RK_ARG_FINGERPRINT", 13), ("publish", "RK_ENTER_OBJECTS_MAX", 29),
    ("publish", "RK_MSG_DEBOUNCE", 42), ("consume", "RK_CONSUME_NODE", 20),
    ("ack", "RK_SETTLE_VALUE", 21), ("deliver", "RK_ARG_FINGERPRINT", 13),
    ("deliver", "RK_ENTER_OBJECTS_MAX", 29), ("deliver", "RK_MSG_DEBOUNCE", 42),
    ("deliver", "RK_ORIGIN_KIND RK_OR_0", 46)])
def test_a_new_argument_takes_the_general_path_if_it_is_set(
        tmp_path: pathlib.Path, connection: Connection, op: str, last_name: str,
        position: int) -> None:
    lua = changed(tmp_path, LAYOUT, f"{last_name})", f"{last_name}, RK_TRIAL)")

    class Trial(Batched):
        TEXT = batch_script(lua)
        value = ""

        def execute(self, keys: list[str], args: list[Any]) -> Any:
            return super().execute(keys, [*args[:position], self.value, *args[position:]])

    usual, trial = Topics(connection), Trial(connection)
    trial.texts["queue_deliver.lua"] = script("queue_deliver.lua", lua=lua)
    usual.publish("t", *[BODY] * 4)
    for seq, trial.value in enumerate(["", "0"], 1):
        delivery = usual.take("t")
        took_general_path(connection)
        if op == "consume":
            assert trial.consume("t", flags="d")
        elif op == "ack":
            assert trial.settle("ack", "t", delivery) == 0
        else:
            origins = [("source", HISTORY, seq, 0)] if op == "deliver" else None
            assert trial.publish("t", BODY, origins=origins)
        assert took_general_path(connection) == (trial.value != "")


def test_a_new_flag_of_consume_takes_the_general_path(connection: Connection) -> None:
    topics = Batched(connection)
    topics.publish("t", BODY, BODY)
    took_general_path(connection)
    assert topics.consume("t", flags="gd") and not took_general_path(connection)
    assert topics.consume("t", flags="gdx") and took_general_path(connection)


@pytest.mark.full
def test_a_new_setting_needs_only_its_row(tmp_path: pathlib.Path, connection: Connection) -> None:
    row = ('X(TRIAL, trial, COUNT_LIMIT, 7, RANGE(0, 9), SINCE(99, 99), '
           'CLI(OWN, "--trial", "trial"), "Trial", "A trial.")')
    lua = changed(tmp_path, SETTINGS, "    X(VISIBILITY_MS,", f"    {row} \\\n    X(VISIBILITY_MS,")
    old, new = Topics(connection), Topics(connection)
    new.texts |= {name: script(name, lua=lua)
                  for name in ("queue_admin.lua", "queue_read.lua", "queue_import.lua")}
    first = Topics.INFO.index("visibility_ms")
    new.INFO = [*Topics.INFO[:first], "trial", *Topics.INFO[first:]]
    old.configure("plain")
    old.configure("extended", rate_max=5)
    for topic in ("plain", "extended"):
        assert new.info(topic) == {**old.info(topic), "trial": 7}
    new.configure("plain", trial=7)
    new.admin("drop", "plain")
    assert connection("HMGET", "q:{plain}:info", "extended", "trial") == [None, None]
    for topic in ("plain", "extended"):
        new.configure(topic, trial=0)
        assert new.info(topic)["trial"] == 0
        new.admin("drop", topic)
        new.configure(topic)
        assert (new.info(topic)["trial"], new.info(topic)["rate_max"]) == (7, 0)
    new.run("topic", "imported", "imported", 9, HISTORY, "trial", 3)
    assert new.info("imported")["trial"] == 3
