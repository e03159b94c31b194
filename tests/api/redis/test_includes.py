"""The build assembles each script from the includes that its files declare, and rejects names that
none of them defines."""
import pathlib
import re
import subprocess

import pytest
from api.redis.script_bench import LUA, embedded
from harness.paths import BUILD
from harness.redis_server import Redis

SANDBOX = "redis KEYS ARGV bit cmsgpack struct".split()


def assembled(directory: pathlib.Path, **files: str) -> str:
    """Assembles main.lua. `+name` on a line of its own includes that file."""
    for name, text in files.items():
        text = re.sub(r"^\+(\w+)$", rf'--- @include "{directory}/\1.lua"', text, flags=re.MULTILINE)
        (directory / f"{name}.lua").write_text(text)
    return embedded(directory / "main.lua")


def test_a_file_follows_its_includes_and_appears_once(tmp_path: pathlib.Path) -> None:
    assert assembled(tmp_path, main="+b\n+c\nreturn a + b + c\n", a="local a = 1\n",
                     b="+a\nlocal b = a\n", c="+a\nlocal c = a\n") == (
        "local a=1\nlocal b=a\nlocal c=a\nreturn a+b+c\n")


def test_spaces_stay_where_they_matter(tmp_path: pathlib.Path, redis: Redis) -> None:
    source = r"""return {'a, b = (c)', "it's , .. x", 'x\' , y', 1 .. 2, 'n' .. .5, 3 - -1}"""
    script = assembled(tmp_path, main=source + "\n")
    assert len(script) < len(source)
    assert redis("EVAL", script, 0) == ["a, b = (c)", "it's , .. x", "x' , y", "12", "n0.5", 4]


def test_a_script_has_only_the_functions_that_it_reaches(tmp_path: pathlib.Path) -> None:
    library = ("local function leaf() return 1 end\n"
               "local function find() return 2 end\n"
               "local function unused()\n    return find() .. unused()\nend\n"
               "local function used()\n    return 'a'..leaf() -- not unused\nend\n")
    script = assembled(tmp_path, main="+a\nreturn used():find('a')\n", a=library)
    assert re.findall(r"function (\w+)", script) == ["leaf", "used"]


LAZY = """--- @lazy
local LIMIT = 2 ^ 3 -- a constant
local count, module, unset = 0, nil
local function add(by) count = count + by return count end
local function twice(by)
    return add(add(by))
end
local function passed(n) return n .. ' add(1)' end
local function hidden() return 'outer' end
local function shadows()
    local function hidden() return 'inner' end
    return hidden()
end
function module()
    local parts = {}
    module = function() return parts end
    local base = LIMIT
    local function own(n) return twice(n) + base end
    function parts.sum(n)
        return own(n)
    end
    return parts
end
local apply = passed
return {module().sum(1), twice(1), -LIMIT ^ 2, apply(count), shadows()..hidden(),
    type(module().other), type(unset)}
"""


def test_deferred_functions_behave_like_the_source(tmp_path: pathlib.Path, redis: Redis) -> None:
    script = assembled(tmp_path, main=LAZY)
    assert not re.search(r"function (twice|own|parts\.sum)\(", script)
    expected = redis("EVAL", LAZY, 0)
    assert expected == [10, 6, -64, "6 add(1)", "innerouter", "nil", "nil"]
    assert [redis("EVAL", script, 0) for _ in range(2)] == [expected] * 2


def test_nested_choices_share_their_includes(tmp_path: pathlib.Path, redis: Redis) -> None:
    def choice(name):
        return f'--- @choice {name} "{tmp_path}/{name}.lua"\n'

    script = assembled(
        tmp_path, main=choice("both") + "return script('both', KEYS, ARGV, redis)\n",
        both=f"+shared\n{choice('a')}{choice('b')}return script(ARGV[1], KEYS, ARGV, redis)\n",
        shared="--- @lazy\nlocal function named(name) return 'shared ' .. name end\n",
        a="+shared\nlocal function main() return named('a') end\nreturn main()\n",
        b="+shared\nlocal function main() return named('b') end\nreturn main()\n")
    assert script.count("'shared '") == 1 and "function main" not in script
    assert [redis("EVAL", script, 0, name) for name in "ab"] == ["shared a", "shared b"]


def test_no_script_is_much_larger_than_the_others() -> None:
    """Redis can store a script in the query buffer of a larger one that it has just received."""
    assert max(path.stat().st_size for path in BUILD.glob("server/redis/lua_*.lua")) < 192 * 1024


def test_a_topic_script_creates_few_functions_before_its_work(redis: Redis) -> None:
    """Also checks that each script stays within Lua's 60 upvalues, which only Redis reports."""
    for path in BUILD.glob("server/redis/lua_*.lua"):
        redis("SCRIPT", "LOAD", path.read_text())
    script = (BUILD / "server/redis/lua_jobsets.lua").read_text()
    assert script.count("made=function") > 200
    assert len(re.findall(r"^(local )?function \w+\(", script, re.MULTILINE)) < 30


@pytest.mark.parametrize("files, message", [
    ({"main": "+a\nreturn helpr(1)\n", "a": "local function helper() end\n"}, "define: helpr"),
    ({"main": "return 'a' .. suffix\n"}, "define: suffix"),
    ({"main": "count = 1\n"}, "define: count"),
    ({"main": "+a\n+b\n", "a": "local a = 1\n", "b": "local b = {key = a}\n"}, "define: a"),
    ({"main": "+a\nreturn inner\n", "a": "do\n    local inner\nend\n"}, "define: inner"),
    ({"main": "+a\nreturn later().x\n", "a": "\nlocal other, later\n"}, "the module later"),
    ({"main": "--- @lazy\nlocal a = 1\nlocal a = a\n"}, "declares a twice"),
    ({"main": "--- @lazy\nlocal a, m\nfunction m()\n    local t, a = {}, a\n    return t\nend\n"},
     "hides it in a module"),
    ({"main": "+a\n"}, "does not exist"),
    ({"main": "+a\n", "a": "+main\n"}, "includes itself"),
    ({"main": '--- @inclde "a.lua"\n'}, "invalid declaration")])
def test_a_mistake_fails_the_build(tmp_path: pathlib.Path, capfd: pytest.CaptureFixture[str],
                                   files: dict[str, str], message: str) -> None:
    with pytest.raises(subprocess.CalledProcessError):
        assembled(tmp_path, **files)
    assert message in " ".join(capfd.readouterr().err.split())


@pytest.mark.full
def test_every_name_is_in_scope(tmp_path: pathlib.Path) -> None:
    """Of every file that no other one includes."""
    sources = {str(path.relative_to(LUA)): path.read_text() for path in LUA.rglob("*.lua")}
    included = set(re.findall(r'^--- @.* "(.*)"$', "".join(sources.values()), re.MULTILINE))
    scripts = sorted(set(sources) - included)
    assert len(scripts) > 25
    for name in scripts:
        (tmp_path / name.replace("/", "_")).write_text(embedded(name))
    done = subprocess.run(["luacheck", tmp_path, "--no-config", "--std", "lua51", "--only", "11",
                           "--read-globals", *SANDBOX], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
