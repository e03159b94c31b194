"""What the tool says of itself: --help, the manual page, completions. All of its own tables."""

import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from harness.rukun_cluster import BUILD
from api.cli.shell import TOOL, command_names

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))
ENVIRONMENT = os.environ | {"PATH": f"{TOOL.parent}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8"}


def run(*words, code=0, **options):
    done = subprocess.run(
        words, capture_output=True, text=True, timeout=60, env=ENVIRONMENT, check=False, **options
    )
    assert done.returncode == code, (words, done)
    return done.stdout if code == 0 else done.stderr


SINGLE = ("call", "migrate", "completion", "man", "top", "doctor", "bench", "audit")


def commands():
    """Area, verb and the rest of each line of the overview, but for commands of one word."""
    groups = run("rukun", "--help").split("\n\nglobal options:")[0].split("\n\n")[2:]
    lines = [line for group in groups for line in group.split("\n")[1:]]
    found = [line.split() for line in lines if not line.startswith(" " * 9)]
    return [words for words in found if words[0] not in SINGLE]


def options_of(text):
    return re.findall(r"^  (-\S+)", text, re.MULTILINE)


def all_options():
    with open(f"{ROOT}/clients/cli/options.def") as file:
        return re.findall(r'^CLI_OPTION\(\w+, "(\S+)"', file.read(), re.MULTILINE)


@pytest.mark.full
def test_each_verb_has_help():
    for area, verb, *_ in commands():
        text = run("rukun", area, verb, "--help")
        assert text == run("rukun", "help", area, verb) == run("rukun", area, verb, "x", "-h")
        assert text.startswith(f"usage: rukun {area} {verb}")
        own = options_of(text.split("\nglobal options:")[0])
        assert {"--endpoints", "-o", "--help"} <= set(options_of(text)) - set(own)
        assert f"  {area} {verb}" in run("rukun", area, "--help")
    assert len(commands()) > 30


def test_help_fits_100_columns():
    for name in ["", *command_names()]:
        assert max(map(len, run("rukun", *name.split(), "--help").splitlines())) <= 100, name


def test_aliases(shell):
    key = shell.name()
    assert shell.say("rukun", "cache", "incr", key, "2") == "2"
    assert shell.say("rukun", "cluster", "info", "--output", "json").startswith("{")
    manual = run("rukun", "man", "--markdown")
    assert "Alias: `cache incr`." in manual


@pytest.mark.parametrize("line", [
    "lock force-release l", "queue status 1", "cluster status", "cluster transfer-leader n1",
    "top --interval 1s", "bench --callers 1", "bench --for 1s", "queue configure q --bytes-max 1MB",
    "queue consume q --visibility-timeout 1s", "token rotate t --overlap 1s",
    "snapshot restore f --data-dir d", "certs list --folder d"])
def test_a_removed_name_is_rejected_and_has_an_upgrade_step(line):
    assert "rukun: unknown " in run("rukun", *line.split(), code=64)
    name = next((word for word in line.split() if word.startswith("--")),
                " ".join(line.split()[:2]))
    assert f"`{name}`" in pathlib.Path(ROOT, "CHANGELOG.md").read_text()


def test_help_of_other_commands():
    for words in (("call",), ("migrate",), ("completion",), ("help", "man")):
        assert "usage: rukun " in run("rukun", *words, *(() if "help" in words else ["--help"]))
    assert 'unknown command "lock steal"' in run("rukun", "lock", "steal", "--help", code=64)
    assert run("rukun", "cache", "put", code=64) == "usage: rukun cache put KEY [VALUE]\n"


def test_a_command_keeps_its_own_help(shell):
    done = shell.run("rukun", "lock", "run", shell.name(), "--", "printf", "%s", "--help")
    assert (done.returncode, done.stdout) == (0, "--help")


def test_slips_are_named():
    assert "did you mean --publish-id?" in run("rukun", "queue", "list", "--publishid=1", code=64)
    assert "did you mean queue publish?" in run("rukun", "queue", "pubish", "t", code=64)
    assert "see rukun --help" in run("rukun", "house", "build", code=64)


def test_words_of_other_tools_are_known():
    for typed, meant in {"backup": "snapshot save", "backup verify": "snapshot verify",
                         "queue push": "queue publish", "cache set": "cache put",
                         "cache del": "cache delete", "lock ls": "lock list"}.items():
        assert f"did you mean {meant}?" in run("rukun", *typed.split(), "x", code=64)
    assert run("rukun", "version") == run("rukun", "-V") == run("rukun", "--version")


def test_flags_are_true_or_false(shell):
    name = shell.name()
    held = ("rukun", "lock", "run", name, "--shared", "--", "rukun", "lock", "run", name)
    for word, code in {"--shared": 0, "--shared=true": 0, "--shared=false": 75}.items():
        assert shell.run(*held, word, "--wait", "0", "--", "true").returncode == code, word
    done = shell.run("rukun", "lock", "run", name, "--shared=perhaps", "--", "true")
    assert done.returncode == 64 and "--shared: expected true or false" in done.stderr


# --- the manual page


@pytest.mark.skipif(not shutil.which("groff"), reason="no groff")
def test_the_manual_page_is_well_formed(tmp_path):
    page = tmp_path / "rukun.1"
    page.write_text(run("rukun", "man"))
    done = subprocess.run(
        ["groff", "-man", "-ww", "-Tutf8", page], capture_output=True, text=True, check=True
    )
    assert done.stderr == ""
    text = re.sub("\x1b\\[[0-9;]*m|.\b", "", done.stdout)
    for area, verb, *_ in commands():
        assert re.search(rf"^ +rukun {area} {verb}$", text, re.MULTILINE)
    for option in all_options():
        assert re.search(rf"^ +{re.escape(option)}\b", text, re.MULTILINE), option


def test_the_reference_of_the_site_is_complete():
    text = run("rukun", "man", "--markdown")
    assert [option for option in all_options() if not re.search(rf"\| `{option}[ `]", text)] == []
    sources = "".join(path.read_text()
                      for path in pathlib.Path(ROOT, "clients/cli").rglob("*.[ch]"))
    variables = re.findall(r'[gs]etenv\("(RUKUN_\w+)"', sources)
    codes = re.findall(r"EXIT_\w+ = (\d+)", sources)
    assert [term for term in variables + codes if f"| `{term}` |" not in text] == []


# --- completions

BASH = r"""
source <(rukun completion bash)
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
_rukun 2>&1
printf '%s\n' "${COMPREPLY[@]}"
"""


def complete(*words, **options):
    """What bash offers for the last word."""
    return run("bash", "-c", BASH, "bash", "rukun", *words, **options).split()


@pytest.mark.full
def test_bash_completes(tmp_path):
    assert complete("l") == ["lock", "limit"]
    assert complete("queue", "peek", "t", "--state", "") == ["ready", "delayed", "in_flight"]
    assert complete("queue", "p") == ["publish", "peek", "plan", "pause", "purge"]
    assert complete("completion", "") == ["bash", "zsh", "fish"]
    assert complete("queue", "publish", "t", "--f") == ["--file"]
    assert complete("-o", "json", "--quiet", "cache", "pu") == ["put", "put-many"]
    assert complete("cluster", "info", "-o", "") == ["json", "table"]
    assert complete("lock", "run", "--wait", "") == []
    for word in SINGLE:
        assert set(options_of(run("rukun", word, "--help"))) <= set(complete(word, "-"))
    for area, verb, *_ in commands():
        assert verb in complete(area, "")
        shown = set(options_of(run("rukun", area, verb, "--help")))
        assert set(complete(area, verb, "-")) == shown
    (tmp_path / "mails.jsonl").write_text("")
    assert complete("queue", "publish", "t", "--file", "m", cwd=tmp_path) == ["mails.jsonl"]
    assert "bash" in complete("lock", "run", "a", "--", "bas")
    assert complete("lock", "run", "a", "--", "cat", "m", cwd=tmp_path) == ["mails.jsonl"]


@pytest.mark.parametrize(
    "shell_words", [("bash", "-n"), ("zsh", "-n"), ("fish", "--no-execute")], ids=lambda w: w[0]
)
def test_completions_are_well_formed(shell_words, tmp_path):
    name = shell_words[0]
    if not shutil.which(name):
        pytest.skip(f"no {name}")
    script = tmp_path / "script"
    script.write_text(run("rukun", "completion", name))
    assert run(*shell_words, script) == ""
    if name == "fish":
        text = run("fish", "--no-config", "-c", f"source {script}; complete -C 'rukun queue pub'")
        assert text == "publish\tpublish a message to a topic\n"
    assert "bash, zsh and fish" in run("rukun", "completion", "tcsh", code=64)


def test_all_is_installed(tmp_path):
    run("cmake", "--install", BUILD, "--prefix", tmp_path)
    files = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()}
    assert {
        "bin/rukun",
        "share/man/man1/rukun.1",
        "share/bash-completion/completions/rukun",
        "share/zsh/site-functions/_rukun",
        "share/fish/vendor_completions.d/rukun.fish",
    } <= files
    assert (tmp_path / "share/man/man1/rukun.1").read_text() == run("rukun", "man")


# --- durations


@pytest.mark.parametrize("text", ["5x", "1h30", "-5s", "30m1h", "", "5 5"])
def test_what_is_no_duration_is_refused(text):
    said = run("rukun", "lock", "run", "a", f"--wait={text}", "--", "true", code=64)
    assert "invalid value for --wait: expected a duration" in said


def test_durations_as_people_type_them(shell):
    topic = shell.name()
    for text in ("1h30m", "90", "2 min", "1.5h"):
        shell.say("rukun", "queue", "publish", topic, "2", "--delay", text)
    states = [message["state"] for message in shell.call("queue.peek", topic=topic)["messages"]]
    assert states == ["delayed"] * 4
    words = ["rukun", "queue", "consume", topic, "--limit", "9"]
    assert shell.run(*words, "--wait", "0").returncode == 75
    began = time.monotonic()
    shell.say("rukun", "queue", "publish", topic, "1", "--delay", "0m 0.3s")
    assert shell.say(*words, "--wait", "1m").endswith("\t1")
    assert time.monotonic() - began > 0.25
