"""Each setting, when it is misspelled, empty or repeated, takes effect or stops the node.

The settings come from `rukund --print-config`, which prints the settings table.
"""

import pathlib
import re
import subprocess

import pytest

from harness.ports import free_ports
from harness.rukun_cluster import RUKUND, Cluster
from harness.waiting import SLOW

Result = subprocess.CompletedProcess[str]


def rukund(*arguments: object, **variables: str) -> Result:
    return subprocess.run([RUKUND, *map(str, arguments)], env=variables, capture_output=True,
                          text=True, timeout=20 * SLOW, check=False)


DEFAULTS = dict(re.findall(r"^;([a-z-]+) = ?(.*)$", rukund("--print-config").stdout, re.M))
assert len(DEFAULTS) > 40


def variable(name: str, prefix: str = "RUKUND_") -> str:
    return prefix + name.upper().replace("-", "_")


def check(directory: pathlib.Path, file: str, *flags: object, **variables: str) -> Result:
    path = directory / "rukund.conf"
    path.write_text(file)
    return rukund("--check-config", "--config", path, *flags, **variables)


def assert_rejected(done: Result, *parts: str) -> None:
    assert done.returncode == 2 and all(part in done.stderr for part in parts), (parts, done)


def test_a_misspelled_setting_is_rejected(tmp_path: pathlib.Path) -> None:
    for name, value in DEFAULTS.items():
        typo = name + "x"
        assert_rejected(check(tmp_path, f"{typo} = {value}"), typo, "did you mean")
        assert_rejected(check(tmp_path, "", f"--{typo}={value}"), typo, "did you mean")
        for wrong in variable(typo), variable(name + "-port"):
            assert_rejected(check(tmp_path, "", **{wrong: value}), wrong, "unknown setting")


def test_the_prefix_of_the_clients_is_rejected(tmp_path: pathlib.Path) -> None:
    for name in DEFAULTS.keys() - {"cluster"} | {"config"}:
        wrong = variable(name, "RUKUN_")
        assert_rejected(check(tmp_path, "", **{wrong: "1"}), wrong, variable(name))


def test_the_variables_of_clients_and_kubernetes_are_accepted(tmp_path: pathlib.Path) -> None:
    names = ["ENDPOINTS", "CLUSTER", "TOKEN", "TOKEN_FILE", "CA", "CERT", "KEY", "RUKUND", "LOCK"]
    variables = {f"RUKUN_{name}": "x" for name in names}
    for service in "RUKUN", "RUKUND", "RUKUND_NODES", "RUKUND_HTTP":
        variables |= {f"{service}_{name}": value for name, value in {
            "SERVICE_HOST": "10.0.0.1", "SERVICE_PORT": "7400", "SERVICE_PORT_RPC": "7500",
            "PORT": "tcp://10.0.0.1:7400", "PORT_7400_TCP": "tcp://10.0.0.1:7400",
            "PORT_7400_TCP_PROTO": "tcp", "PORT_7400_TCP_PORT": "7400",
            "PORT_53_UDP_ADDR": "10.0.0.1"}.items()}
    done = check(tmp_path, "", **variables)
    assert (done.returncode, done.stderr) == (0, "")


def test_an_empty_variable_hides_no_value_of_the_file(tmp_path: pathlib.Path) -> None:
    for name, value in DEFAULTS.items():
        for empty in "", '""':
            done = check(tmp_path, f"{name} = {value or 'x'}", **{variable(name): empty})
            if name == "sqs":
                assert re.search(r"^sqs = \W*; environment$", done.stdout, re.M), done
            else:
                assert_rejected(done, name)
                assert re.search("is empty and would hide|must be", done.stderr), done


def test_an_empty_variable_is_accepted_where_that_is_the_default(tmp_path: pathlib.Path) -> None:
    for name, value in DEFAULTS.items():
        done = check(tmp_path, f"{name} = {value}", **{variable(name): ""})
        assert (done.returncode == 0) == (value in ("", '""')), (name, done)


def test_a_repeated_setting_is_rejected(tmp_path: pathlib.Path) -> None:
    for name, value in DEFAULTS.items():
        file = f"{name} = {value}\n{variable(name, '')} = {value}\n"
        assert_rejected(check(tmp_path, file), f"line 2: {name}: is set twice")
        variables = {variable(name): value, f"RUKUND_{name}": value}
        assert_rejected(check(tmp_path, "", **variables), f"{name}: is set twice")
    assert_rejected(check(tmp_path, "", "--config", "/dev/null"), "--config is given twice")


def test_the_last_flag_counts(tmp_path: pathlib.Path) -> None:
    done = check(tmp_path, "", "--groups=3", "--groups=5", RUKUND_CONFIG="/missing")
    assert "groups = 5 ; flag" in done.stdout


EIGHT = ",".join(f"n{number}=127.0.0.1:{number}" for number in range(1, 9))


@pytest.mark.parametrize("flags, variables, error", [
    ([], {"RUKUND_PEERS": ""}, "RUKUND_PEERS is empty"),
    (["--peers", EIGHT], {}, "at most 7 nodes"),
    (["--insecure", "--peer=0.0.0.0:{peer}", "--name=n2"], {}, "peers is not set"),
    (["--insecure", "--peer=0.0.0.0:{peer}"], {"RUKUND_CLUSTER": "shop"}, "peers is not set"),
])
def test_unusable_peers_stop_a_node_without_data(
        tmp_path: pathlib.Path, flags: list[str], variables: dict[str, str], error: str) -> None:
    ports = dict(zip(("http", "rpc", "peer"), free_ports(3)))
    addresses = [f"--{name}=127.0.0.1:{port}" for name, port in ports.items()]
    flags = [flag.format(**ports) for flag in flags]
    for _ in range(2):  # the first attempt must leave nothing that counts as data
        done = rukund("--data", tmp_path, "--disk-reserve-bytes=0", *addresses, *flags, **variables)
        assert done.returncode != 0 and error in done.stderr, done


def test_a_node_with_data_starts_with_any_peers() -> None:
    with Cluster(size=1) as cluster:
        cluster.wait_ready()
        node = cluster["n1"]
        node.stop()
        node.extra = ["--peers", EIGHT.replace("127.0.0.1:1,", f"{node.peer},")]
        node.start()
        cluster.wait_ready()
        assert node.post("/cache/put", {"key": "k", "value": 1}).status == 200
