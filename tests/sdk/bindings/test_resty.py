"""rukun.resty in nginx with its Lua module, against a real cluster."""

import os
import pathlib
import re
import secrets
import shutil
import socket
import subprocess
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.authority import Authority
from harness.paths import BUILD, ROOT
from harness.rukun_cluster import SPREAD, Cluster, free_ports, wait_until

pytestmark = pytest.mark.full

HERE = pathlib.Path(__file__).resolve().parent
MODULES = pathlib.Path("/usr/lib/nginx/modules")

SETTINGS = """
load_module {modules}/ndk_http_module.so;
load_module {modules}/ngx_http_lua_module.so;
{user}
daemon off;
worker_processes 2;
pid {folder}/pid;
error_log {folder}/error.log notice;
events {{ worker_connections 256; }}
http {{
    access_log off;
    client_body_temp_path {folder}/body;
    proxy_temp_path {folder}/proxy;
    fastcgi_temp_path {folder}/fastcgi;
    uwsgi_temp_path {folder}/uwsgi;
    scgi_temp_path {folder}/scgi;
    lua_ssl_trusted_certificate {authority};
    lua_package_path "{layer}/?.lua;{here}/?.lua;/usr/share/lua/5.1/?.lua;;";
    init_by_lua_block {{
        package.loaded.preloaded = require("rukun.resty").new({{ endpoints = "{nodes}" }})
    }}
    server {{
        listen 127.0.0.1:{port};
        {example}
        location / {{ content_by_lua_block {{ require("resty_pages")("{nodes}") }} }}
    }}
}}
"""


class Nginx:
    def __init__(self, folder, cluster, authority):
        self.folder = folder
        self.port = free_ports(1)[0]
        shutil.copy(HERE / "resty.lua", folder / "resty_pages.lua")
        shutil.copy(HERE / "job_features.lua", folder)
        shutil.copy(HERE / "resty_features.lua", folder)
        shutil.copy(HERE / "resty_endings.lua", folder)
        nodes = ",".join(node.http for node in cluster)
        guide = (ROOT / "docs/clients/openresty.md").read_text()
        module, example = re.findall(r"^```\w+\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)
        (folder / "my_rukun.lua").write_text(re.sub(r'10\.0\.0\.1[^"]*', nodes, module))
        (folder / "nginx.conf").write_text(SETTINGS.format(
            modules=MODULES, folder=folder, here=folder, layer=BUILD / "bindings/lua",
            port=self.port, authority=authority.ca, nodes=nodes, example=example,
            user="user root;" if os.getuid() == 0 else ""))
        self.process = subprocess.Popen(["nginx", "-p", folder, "-c", folder / "nginx.conf"],
                                        stderr=subprocess.DEVNULL)
        wait_until(self.is_up, what="nginx")

    def is_up(self):
        try:
            self.get("nothing")
        except urllib.error.HTTPError:
            return True
        except OSError:
            return False

    def get(self, path):
        url = f"http://127.0.0.1:{self.port}/{path}"
        with urllib.request.urlopen(url, timeout=40) as answer:
            return answer.read().decode()

    def log(self):
        return (self.folder / "error.log").read_text()


@pytest.fixture(scope="module")
def cluster():
    with Cluster(flags=SPREAD) as nodes:
        yield nodes.wait_ready()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def nginx(cluster, authority, tmp_path_factory):
    if not (MODULES / "ngx_http_lua_module.so").exists() or shutil.which("nginx") is None:
        pytest.skip("nginx with libnginx-mod-http-lua is not installed")
    started = Nginx(tmp_path_factory.mktemp("nginx"), cluster, authority)
    yield started
    started.process.terminate()
    started.process.wait(20)


@pytest.mark.parametrize("page", ["locks", "queues", "caches", "jobs"])
def test_page(nginx, page):
    try:
        assert nginx.get(page) == "done\n"
    except urllib.error.HTTPError:
        pytest.fail(nginx.log()[-2000:])


def test_the_list_of_reads_matches_the_operations_table():
    source = (ROOT / "bindings/lua/rukun/resty_calls.lua").read_text()
    listed = set(re.search(r"for operation in \(\[\[(.*?)\]\]", source, re.DOTALL)[1].split())
    table = (ROOT / "clients/typescript/src/generated/api.ts").read_text()
    reads = set(re.findall(r'"([\w.]+)": \{\s+effect: "read"', table))
    assert listed == reads | {"queue.consumers"}  # its effect is "leader", but it changes nothing


def test_the_example_in_the_guide(nginx):
    assert nginx.get("report").startswith("queued ")


def misdirected(cluster):
    lines = "".join(node.get("/metrics").body.decode() for node in cluster).splitlines()
    return sum(float(line.split()[-1]) for line in lines if 'code="not_leader"' in line)


def test_takes_go_to_the_leader(nginx, cluster):
    before = misdirected(cluster)
    assert nginx.get("limits") == "done\n"
    assert misdirected(cluster) - before < 10


def test_calls_go_to_the_leader(nginx, cluster):
    before = misdirected(cluster)
    for _ in range(40):
        nginx.get("count?name=known")
    # Each of the two workers has to learn it once.
    assert misdirected(cluster) - before <= 2


def test_tls_and_whom_it_trusts(nginx, authority):
    shown = authority.node("n1")
    with Cluster(1, flags=shown.flags, start=False) as cluster:
        cluster.start()
        address = f"https://{cluster['n1'].http}"
        assert nginx.get(f"through?nodes={address}&called=n1").split()[0] == "1"
        with pytest.raises(urllib.error.HTTPError):
            nginx.get(f"through?nodes={address}&called=n2")
    assert "host mismatch" in nginx.log() or "certificate" in nginx.log()


def lose_first_answer(listener, node):
    """Passes one request on, and ends its connection where the answer is due."""
    with listener.accept()[0] as client:
        request = client.recv(65536)
        host, port = node.http.split(":")
        with socket.create_connection((host, int(port))) as way:
            way.sendall(request.replace(b"Rukun-Forward: off\r\n", b""))
            assert way.recv(65536).startswith(b"HTTP/1.1 200")


def test_a_call_whose_answer_was_lost_is_not_done_twice(nginx, cluster):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=lose_first_answer, args=(listener, cluster["n1"]))
        thread.start()
        loser = "127.0.0.1:%d" % listener.getsockname()[1]
        assert nginx.get(f"through?nodes={cluster['n2'].http},{loser}").split()[0] == "1"
        thread.join(20)
        assert not thread.is_alive()


def test_each_call_is_done_once_while_nodes_die(nginx, cluster):
    counted = []

    def count():
        for _ in range(40):
            counted.append(int(nginx.get("count?name=once").split()[0]))
    threads = [threading.Thread(target=count) for _ in range(4)]
    for thread in threads:
        thread.start()
    for node in list(cluster):
        wait_until(lambda have=len(counted): len(counted) > have or len(counted) == 160)
        node.kill()
        node.start()
        cluster.wait_ready()
    for thread in threads:
        thread.join(60)
    assert sorted(counted) == list(range(1, 161))


def test_a_client_follows_a_replaced_cluster_with_a_new_token(nginx, tmp_path):
    file = tmp_path / "token"

    def start():
        node.extra = ["--admin-token-file", file]
        file.write_text(token := f"root.{secrets.token_hex(32)}")
        node.start()
        return {"Authorization": f"Bearer {token}"}

    with Cluster(1, start=False) as cluster, ThreadPoolExecutor(1) as pool:
        node = cluster["n1"]
        headers = start()
        cluster.wait_ready()
        page = pool.submit(nginx.get, f"connection?nodes={node.http}&file={file}")
        wait_until(lambda: node.post("/queue/stats", {"topic": "beat"},
                                     headers=headers).status == 200)
        node.kill()
        node.wipe()
        start()
        assert page.result() == "done\n", nginx.log()
