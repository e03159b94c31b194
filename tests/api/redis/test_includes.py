"""The build assembles each script from the includes that its files declare, and rejects names that
none of them defines."""
import pathlib
import re
import subprocess
import sys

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


@pytest.mark.parametrize("source, expected", [
    ("return {'LIMIT', \"a LIMIT b\", [[ LIMIT ]], [=[]] LIMIT ]=], LIMIT}",
     ["LIMIT", "a LIMIT b", " LIMIT ", "]] LIMIT ", 100]),
    ("return {'a -- b', 'RK_OK', '`', [[\n  two  spaces\n--- @bogus\n]]}",
     ["a -- b", "RK_OK", "`", "  two  spaces\n--- @bogus\n"]),
    ("--it's RK_BOGUS\n--[==[ ]]\nreturn 1 ]==] return --[[ 2, ]] LIMIT", 100),
    ("local t = {LIMIT = 1, [LIMIT] = 2; RK_OK = 3}\nreturn {t.LIMIT, t[100], t.RK_OK}", [1, 2, 3]),
    ("local t = {}\nfunction t:LIMIT() return self.n end\nt.n = LIMIT\nreturn t:LIMIT()", 100),
    ("local function f(LIMIT) return LIMIT end\nreturn {f(1), LIMIT}", [1, 100]),
    ("do local LIMIT = LIMIT + 1 return LIMIT end", 101),
    ("local n = 0\nfor LIMIT = 1, LIMIT do n = n + LIMIT end\nreturn n", 5050),
    ("repeat local LIMIT = 1 until LIMIT == 1 or error('outer')\nreturn LIMIT", 100),
    ("local n\nLIMIT, n = LIMIT + 1, 0\nreturn LIMIT", 101),
    ("local SUM = 1\n    + 2 local a = 1; local function f() return SUM + a end return f()", 4),
    ("return LIMIT..LIMIT", "100100"),
    ("local function f() return 1 end\nlocal t = {f = function() return 2 end}\n"
     "return {f(), t.f(), 'f()'}", [1, 2, "f()"]),
    ("local t = {a = 1}\nreturn {t[ [[a]] ], 0x10, 1e+2, 2. * 2}", [1, 16, 100, 4])])
def test_only_the_uses_of_a_name_are_rewritten(tmp_path: pathlib.Path, redis: Redis, source: str,
                                               expected: object) -> None:
    source = f"--- @lazy\nlocal LIMIT = 100\n{source}\n"
    assert redis("EVAL", source, 0) == expected
    assert redis("EVAL", assembled(tmp_path, main=source), 0) == expected


def test_a_constant_takes_no_upvalue(tmp_path: pathlib.Path, redis: Redis) -> None:
    constants = "".join(f"local N{n} = {n}\n" for n in range(70))
    total = " + ".join(f"N{n}" for n in range(70))
    source = f"--- @lazy\n{constants}local function f() return {total} end\nreturn f()\n"
    assert redis("EVAL", assembled(tmp_path, main=source), 0) == sum(range(70))


def test_the_build_depends_on_includes_tables_and_the_bundler(tmp_path: pathlib.Path) -> None:
    subprocess.run([sys.executable, "-B", LUA.parent / "bundler", "operations/queue_batch.lua",
                    "--embed", "batch", tmp_path / "batch"], check=True)
    inputs = {pathlib.Path(path).name for path in (tmp_path / "batch.d").read_text().split()}
    assert {"queue_batch.lua", "ack.lua", "clock.lua", "status.def", "lazy.py"} <= inputs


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
    ({"main": "+a\nreturn helpr(1)\n", "a": "local function helper() end\n"},
     "main.lua:2: undefined name helpr"),
    ({"main": "--[[\n]] return [[\n]] .. suffix\n"}, "main.lua:3: undefined name suffix"),
    ({"main": "count = 1\n"}, "main.lua:1: undefined name count"),
    ({"main": "function global() end\n"}, "main.lua:1: undefined name global"),
    ({"main": "+a\n+b\n", "a": "local a = 1\n", "b": "local b = {key = a}\n"},
     "b.lua:1: undefined name a"),
    ({"main": "+a\nreturn inner\n", "a": "do\n    local inner\nend\n"},
     "main.lua:2: undefined name inner"),
    ({"main": "local function unused() return late end\nlocal late\n"},
     "main.lua:1: undefined name late"),
    ({"main": "local own = own\n"}, "main.lua:1: undefined name own"),
    ({"main": "for at = 1, 2 do end\nreturn at\n"}, "main.lua:2: undefined name at"),
    ({"main": "local function f(n) end\nreturn n\n"}, "main.lua:2: undefined name n"),
    ({"main": "if KEYS then local a\nelse return a end\n"}, "main.lua:2: undefined name a"),
    ({"main": "local t = {size = 1}\nreturn t[size]\n"}, "main.lua:2: undefined name size"),
    ({"main": "+a\nreturn later().x\n", "a": "\nlocal other, later\n"},
     "main.lua:2: the script includes no file that defines the module later"),
    ({"main": "--- @lazy\nlocal a = 1\nlocal a = a\n"},
     "main.lua:3: a lazy script declares a twice"),
    ({"main": "--- @lazy\nlocal a, m\nfunction m()\n    local t, a = {}, a\n    return t\nend\n"},
     "main.lua:4: a lazy script declares a twice, or hides it in a module"),
    ({"main": "--- @lazy\nlocal m\nfunction m()\n    return {}\nend\n"},
     "main.lua:3: the module m must end by returning its table"),
    ({"main": "--- @lazy\nlocal key = 'a'\nlocal function f() return key end\nreturn f()\n"},
     "main.lua:3: a lazy script reserves the name key"),
    ({"main": "--- @lazy\nfor lazy = 1, 2 do end\n"},
     "main.lua:2: a lazy script reserves the name lazy"),
    ({"main": "if KEYS then\nreturn 1\n"},
     "main.lua:2: expected end, but found the end of the file"),
    ({"main": "\nreturn 'open\n"}, "main.lua:2: expected an expression, but found '"),
    ({"main": "local a\na += 1\n"}, "main.lua:2: expected = or arguments, but found +"),
    ({"main": "local f = type; (f)(1)\n"}, "main.lua:1: expected a statement that starts with"),
    ({"main": "\n+a\n"}, "main.lua:2: the file a.lua does not exist"),
    ({"main": "+a\n", "a": "+main\n"}, "a.lua:1: main.lua includes itself"),
    ({"main": '--- @inclde "a.lua"\n'}, "main.lua:1: invalid declaration")])
def test_a_mistake_fails_the_build(tmp_path: pathlib.Path, capfd: pytest.CaptureFixture[str],
                                   files: dict[str, str], message: str) -> None:
    with pytest.raises(subprocess.CalledProcessError):
        assembled(tmp_path, **files)
    assert capfd.readouterr().err.replace(f"{tmp_path}/", "").startswith(message)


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
