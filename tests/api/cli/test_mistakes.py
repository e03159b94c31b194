"""Ordinary mistakes: the error names the value that was given and a remedy that works."""

import subprocess

import pytest


def run(*words, cwd=None):
    done = subprocess.run(words, capture_output=True, text=True, timeout=30, cwd=cwd)
    assert done.returncode != 0, done.stdout
    return done.stderr


@pytest.mark.parametrize("option, hint", [
    ("--token", "set RUKUN_TOKEN"), ("--cacert", "set RUKUN_CA"), ("--ca", "set RUKUN_CA"),
    ("--cert", "set RUKUN_CERT"), ("--key", "set RUKUN_KEY"), ("--json", "use -o json"),
    ("--server", "use --endpoints")])
def test_options_of_other_tools_point_to_the_equivalent(option, hint):
    assert f"unknown option {option}; {hint}" in run("rukun", "lock", "list", option, "x")


def test_the_value_of_an_unknown_option_is_not_printed():
    assert "hunter2" not in run("rukun", "lock", "list", "--token=hunter2")


def test_a_priority_is_reported_as_given():
    text = run("rukun", "queue", "publish", "t", "1", "--priority", "12")
    assert "invalid value for --priority: expected 0 to 9" in text


def test_a_command_without_the_separator():
    assert "put -- before the command" in run("rukun", "lock", "run", "name", "echo", "hi")


def test_an_unquoted_value():
    text = run("rukun", "cache", "put", "key", "two", "words")
    assert "too many arguments" in text and "usage: rukun cache put" in text


def test_file_errors_are_words(tmp_path):
    text = run("rukund", "verify", "missing", cwd=tmp_path)
    assert "missing: cannot be opened: no such file or directory" in text
    assert "is a directory" in run("rukund", "verify", str(tmp_path))


@pytest.mark.parametrize("flag, meant", [("--data-dir", "data"), ("--memory", "memory-bytes"),
                                         ("--election-timeout", "election-timeout-ms")])
def test_a_setting_with_a_word_too_many_or_too_few(flag, meant):
    assert f'did you mean "{meant}"?' in run("rukund", "--check-config", flag, "1")
