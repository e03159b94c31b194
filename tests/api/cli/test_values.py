"""What people type and save is what is stored: JSON, texts, files, lines."""

import base64
import json

import pytest
from api.cli.shell import finish

# Typed, and what comes back.
TYPED = [
    *("6063e25", "1.10", "12345e6", "3.20", "1E5", "-0", "18446744073709551615", "0.1", "-5"),
    *('"1.10"', "true", "null", '{"price":1.10,"n":[2.50,1e3]}', '"a\\u0000b"', '"6063e25"'),
    *((text, json.dumps(text)) for text in ("hello", "10.0.0.1", "0005747", "81e2045", "1.2.3")),
    *((text, json.dumps(text)) for text in ("20000000000000000000", "nullable", "2024-01-02", "")),
    *((' { "a" : 1.0 ,\n "b": "x y" } ', '{"a":1.0,"b":"x y"}'), ("ü", '"ü"'), ("-", '"-"')),
]
# What begins as JSON and is none, and what is said of it.
BROKEN = {
    '{"to":"ada",}': "line 1, column 13",
    "{'to':'ada'}": "line 1, column 2",
    "[1,2": "line 1, column 4",
    '{"to":"ada"\n "n":1}': "line 2, column 4",
    '"ada': "line 1",
    "[INFO] started": "line 1, column 5",
    '{"wei":20000000000000000000}': "20000000000000000000 is an integer that does not fit in 64",
    "{“to”:1}": "line 1",
    '{"a":1} {"a":2}': "line 1, column 9",
    "[" * 100 + "]" * 100: "deeper than",
}


@pytest.mark.parametrize("typed", TYPED)
def test_what_is_typed_comes_back(shell, typed):
    text, back = typed if isinstance(typed, tuple) else (typed, typed)
    key = shell.name()
    shell.say("rukun", "cache", "put", key, "--", text)
    assert shell.say("rukun", "cache", "get", key) == back


@pytest.mark.parametrize("text", BROKEN)
def test_broken_json_is_refused_unless_it_is_a_text(shell, text):
    topic = shell.name()
    done = shell.run("rukun", "queue", "publish", topic, text)
    assert (done.returncode, done.stdout) == (64, "")
    assert BROKEN[text] in done.stderr and "--text" in done.stderr
    shell.say("rukun", "queue", "publish", topic, "--text", text)
    assert json.loads(shell.say("rukun", "queue", "consume", topic).split("\t")[1]) == text


def test_messages_as_json(shell):
    topic = shell.name()
    shell.say("rukun", "queue", "publish", topic, '{"a":1.10}')
    shell.say("rukun", "queue", "publish", topic, "--raw", "a\tb\nc")
    shell.call("queue.publish", topic=topic, data=1, headers={"n\"ame": "value"})
    text = shell.say("rukun", "queue", "consume", topic, "--limit", "3", "-o", "json")
    lines = [json.loads(line) for line in text.split("\n")]
    assert [line["attempt"] for line in lines] == [1, 1, 1] and '"message":{"a":1.10}' in text
    assert base64.b64decode(lines[1]["message_base64"]) == b"a\tb\nc"
    assert lines[2]["headers"] == {"n\"ame": "value"} and "headers" not in lines[0]
    shell.say("rukun", "queue", "ack", *(line["id"] for line in lines))


def test_texts_stay_texts(shell):
    key = shell.name()
    for text in ("1.10", "true", '{"a":1}', " x ", '"quoted"'):
        shell.say("rukun", "cache", "put", key, "--text", text)
        assert json.loads(shell.say("rukun", "cache", "get", key)) == text
        assert shell.say("rukun", "cache", "get", key, "--text") == text


def test_a_worker_gets_texts_as_texts(shell):
    topic = shell.name()
    for text in ('"quoted"\n', "1.10"):
        shell.say("rukun", "queue", "publish", topic, "--text", text)
    shell.say("rukun", "queue", "publish", topic, '{"n":1.10}')
    shell.say("rukun", "queue", "publish", topic, "--raw", "")
    words = ["rukun", "queue", "run", topic, "--limit", "4", "--text", "--", "cat"]
    done = shell.run(*words, text="not this")
    assert done.stdout == '"quoted"\n1.10{"n":1.10}'


def test_numbers_beyond_64_bits_are_refused(shell):
    key = shell.name()
    for words in (
        ["cache", "add", key, "9223372036854775808"],
        ["lock", "list", "--limit", "9" * 20],
    ):
        done = shell.run("rukun", *words)
        assert done.returncode == 64 and "integer" in done.stderr


def test_a_token_does_not_live_for_no_time(shell):
    done = shell.run("rukun", "token", "create", shell.name(), "--role", "app", "--expires", "0d")
    assert (done.returncode, done.stdout) == (64, "") and "minimum is 1ms" in done.stderr


OBJECT = '{\r\n  "to": "Zoë",\r\n  "n": 1.50\r\n}\r\n'
SAVED = {
    "utf-8": OBJECT.encode(),
    "utf-8 with a mark": OBJECT.encode("utf-8-sig"),
    "utf-16": OBJECT.encode("utf-16"),
    "utf-16 the other way": b"\xfe\xff" + OBJECT.encode("utf-16-be"),
}


@pytest.mark.parametrize("how", SAVED)
def test_files_as_people_save_them(shell, tmp_path, how):
    path, key = tmp_path / "order.json", shell.name()
    path.write_bytes(SAVED[how])
    shell.say("rukun", "cache", "put", key, "--file", path)
    assert shell.say("rukun", "cache", "get", key) == '{"to":"Zoë","n":1.50}'
    with path.open() as file:
        shell.start("rukun", "cache", "put", key + "-", stdin=file).communicate()
    assert shell.say("rukun", "cache", "get", key + "-") == '{"to":"Zoë","n":1.50}'


def test_files_that_cannot_be_read_are_named(shell, tmp_path):
    path = tmp_path / "order"
    for data, code, says in (
        ('{"to":"Zoë"}'.encode("latin-1"), 64, "line 1 is not valid UTF-8"),
        ("Ada\nZoë".encode("cp1252"), 64, "line 2 is not valid UTF-8"),
        ("{}".encode("utf-32"), 64, "save it as UTF-8"),
        ("{}".encode("utf-16-le"), 64, "save it as UTF-8"),
        (b"\xff\xfe\x00\xd8{\x00", 64, "UTF-16"),
    ):
        path.write_bytes(data)
        done = shell.run("rukun", "cache", "put", "x", "--file", path)
        assert (done.returncode, str(path) in done.stderr) == (code, True), done
        assert says in done.stderr
    for name in (tmp_path, tmp_path / "none"):
        done = shell.run("rukun", "cache", "put", "x", "--file", name)
        assert (done.returncode, str(name) in done.stderr) == (1, True), done


def test_a_file_that_is_called_json_is_json(shell, tmp_path):
    path, key = tmp_path / "order.JSON", shell.name()
    for text in ('// exported today\n{"n":1}\n', "```json\n{}\n```\n", "", "order"):
        path.write_text(text)
        done = shell.run("rukun", "cache", "put", key, "--file", path)
        assert (done.returncode, str(path) in done.stderr) == (64, True), done
    shell.say("rukun", "cache", "put", key, "--text", "--file", path)
    lines = path.rename(tmp_path / "order.jsonl")
    lines.write_text('{"n":1}\n# {"n":2}\n')
    done = shell.run("rukun", "queue", "publish", key, "--lines", "--file", lines)
    assert done.returncode == 64 and f"{lines}, line 2" in done.stderr


def test_one_value_is_meant(shell, tmp_path):
    path, key = tmp_path / "value", shell.name()
    path.write_text("1")
    for words in (["2", "--file", path], ["2", "--raw", "--text"]):
        for area in (["cache", "put"], ["queue", "publish"], ["queue", "publish", "--lines"]):
            done = shell.run("rukun", *area, key, *words)
            assert (done.returncode, done.stdout) == (64, ""), done


def test_bytes_stay_bytes(shell, tmp_path):
    path, key = tmp_path / "bytes", shell.name()
    path.write_bytes(b"\xff\xfe\x00\r\n{")
    shell.say("rukun", "cache", "put", key, "--raw", "--file", path)
    answer = shell.call("cache.get", key=key)
    assert answer["value_base64"] == "//4ADQp7"


def test_tables_show_digits(shell):
    topic = shell.name()
    shell.say("rukun", "queue", "publish", topic, '{"a":[1.10,"x 1.10"],"b":0.1}')
    assert '{"a":[1.10,"x 1.10"],"b":0.1}' in shell.say("rukun", "queue", "peek", topic)
    shell.say("rukun", "cache", "put", topic, "6063e25")
    line = shell.say("rukun", "call", "cache.get", json.dumps({"key": topic})).split("\n")
    assert ["value", "6063e25"] in [words.split() for words in line]


# --- JSON Lines


def take_all(shell, topic):
    lines = shell.say("rukun", "queue", "consume", topic, "--limit", "1000").split("\n")
    return [line.split("\t")[1] for line in lines]


LINES = '[1.10]\r\n\r\n"two"\r\nthree and a half\r\n[4]'
# Not all of it is JSON, so the file is not called so.
READ = ["[1.10]", '"two"', '"three and a half"', "[4]"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_each_line_is_a_message(shell, tmp_path, encoding):
    path, topic = tmp_path / "mail", shell.name()
    path.write_bytes(LINES.encode(encoding))
    ids = shell.say("rukun", "queue", "publish", topic, "--lines", "--file", path).split("\n")
    assert len(set(ids)) == 4
    assert take_all(shell, topic) == READ


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_concatenated_files_each_have_a_byte_order_mark(shell, tmp_path, encoding):
    path, topic = tmp_path / "joined", shell.name()
    path.write_bytes(b"".join(text.encode(encoding) for text in ('{"n":1}\n', "\n", '{"n":2}')))
    shell.say("rukun", "queue", "publish", topic, "--lines", "--file", path)
    assert take_all(shell, topic) == ['{"n":1}', '{"n":2}']


@pytest.mark.parametrize("text, line", [('orders\n {"n":1}', 1), ('{"n":1}\n"a"\nn":2}', 3)])
def test_text_among_objects_is_rejected(shell, text, line):
    publish = ("rukun", "queue", "publish", topic := shell.name(), "--lines")
    for done in shell.run(*publish, text), shell.run(*publish, text=text + "\n"):
        assert (done.returncode, done.stdout) == (64, "")
        assert f"line {line} is not JSON" in done.stderr
    shell.say(*publish, "--text", text)
    assert [json.loads(value) for value in take_all(shell, topic)] == text.split("\n")


def test_lines_of_old_spreadsheets(shell, tmp_path):
    path, topic = tmp_path / "mail", shell.name()
    path.write_bytes(LINES.replace("\r\n", "\r").encode())
    shell.say("rukun", "queue", "publish", topic, "--lines", "--file", path)
    assert take_all(shell, topic) == READ


def test_lines_of_a_pipe_go_out_as_they_come(shell):
    topic = shell.name()
    process = shell.start("rukun", "queue", "publish", topic, "--lines", stdin=-1)
    for number in range(3):
        process.stdin.write(f'{{"n":{number}}}\n')
        process.stdin.flush()
        line = shell.say("rukun", "queue", "consume", topic, "--wait", "10s")
        assert line.endswith(f'\t{{"n":{number}}}')
    process.stdin.write('"last"')
    code, out, err = finish(process)
    assert (code, out.count("\n"), err) == (0, 4, "")
    assert take_all(shell, topic) == ['"last"']


def test_a_broken_line_of_a_file_stops_all(shell, tmp_path):
    path, topic = tmp_path / "mail.jsonl", shell.name()
    path.write_text("".join(f"{n}\n" for n in range(2500)) + '\n{"n":}\n')
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "--file", path)
    assert (done.returncode, done.stdout) == (64, "")
    assert f"{path}, line 2502: column 6: " in done.stderr
    assert shell.run("rukun", "queue", "info", topic).returncode == 1  # there is no such topic
    path.write_text(path.read_text().replace("}", "2}"))
    shell.say("rukun", "queue", "publish", topic, "--lines", "--quiet", "--file", path)
    assert shell.call("queue.info", topic=topic)["ready"] == 2501
    assert take_all(shell, topic) == [str(n) for n in range(1000)]


def test_a_list_over_several_lines_is_named(shell):
    done = shell.run("rukun", "queue", "publish", shell.name(), "--lines", text="[\r\n 1\r\n]")
    assert (done.returncode, done.stdout) == (64, "") and "one JSON value per line" in done.stderr


def test_lines_are_read_in_pieces(shell, tmp_path):
    """None ends where a line does, or a character."""
    path, topic = tmp_path / "mail.jsonl", shell.name()
    lines = [json.dumps("ü" * (size * 997 % 20000), ensure_ascii=False) for size in range(40)]
    path.write_text("\n".join(lines))
    shell.say("rukun", "queue", "publish", topic, "--lines", "--quiet", "--file", path)
    assert take_all(shell, topic) == lines
    path.write_bytes("\n".join(lines).encode() + b'\n"\xff"\n')
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "--file", path)
    assert done.returncode == 64 and f"{path}, line 41: not valid UTF-8" in done.stderr


def test_lines_and_other_options(shell):
    topic = shell.name()
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "--text", text="1\n2\n")
    assert (done.returncode, done.stdout.count("\n")) == (0, 2)
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "-o", "json", "3\n4")
    assert [list(json.loads(line)) for line in done.stdout.splitlines()] == [["id"], ["id"]]
    assert take_all(shell, topic) == ['"1"', '"2"', "3", "4"]
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "--publish-id", "a", "5")
    assert done.returncode == 64 and "--publish-id" in done.stderr


def test_put_many_advises_no_option_that_it_lacks(shell):
    done = shell.run("rukun", "cache", "put-many", '{"a": }')
    assert done.returncode != 0 and "JSON" in done.stderr and "--text" not in done.stderr


def test_any_number_of_tags_is_invalidated(shell):
    cache = "--cache", shell.name()
    assert shell.run("rukun", "cache", "put", "k", "1", "--ttl", "1h", "--tag", "t299",
                     *cache).returncode == 0
    tags = [f"--tag=t{number}" for number in range(300)]
    assert shell.run("rukun", "cache", "invalidate", *tags, *cache).returncode == 0
    assert "absent" in shell.run("rukun", "cache", "delete", "k", *cache).stdout
