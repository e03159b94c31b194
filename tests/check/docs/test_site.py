"""The site that `./dev docs` builds: its links, its search and the references of the SDKs."""

import functools
import html
import http.server
import json
import re
import subprocess
import sys
import threading
import urllib.parse

import pytest
from harness.browser import CHROMIUM, Browser
from harness.paths import ROOT
from harness.tutorial import LANGUAGES, SETUPS

SITE = ROOT / "build/site"
sys.path.insert(0, str(ROOT / "docs/site"))
import pages  # noqa: E402


@pytest.fixture(scope="module")
def site():
    subprocess.run([ROOT / "dev", "docs"], check=True)
    return {path: path.read_text() for path in SITE.rglob("*.html") if path.name != "404.html"}


def anchors(text):
    return set(re.findall(r' id="([^"]+)"', text))


def test_every_link_and_asset_is_in_the_site(site):
    known = {path: anchors(text) for path, text in site.items()}
    broken = set()
    for path, text in site.items():
        assert not re.search(r'<(script|link|img)[^>]* (src|href)="(https?:)?//', text), path
        for link in set(re.findall(r' (?:href|src)="(?![a-z]+:)([^"]+)"', text)):
            name, _, anchor = urllib.parse.unquote(html.unescape(link)).partition("#")
            target = (path.parent / name).resolve() if name else path
            if not target.exists() or anchor and anchor not in known.get(target, ()):
                broken.add(f"{path.relative_to(SITE)}: {link}")
    assert not broken


def test_no_markdown_is_left_unrendered(site):
    for path, text in site.items():
        prose = re.sub(r"(?s)<(pre|code|script)\b.*?</\1>", "", text)
        assert not re.search(r"sequenceDiagram|stateDiagram|flowchart T", text), path
        assert not re.search(r"```|\|-{2,}|\]\([\w./#-]+\)", prose), path
        assert not re.search(r"(?m)^(1?\d\.|-) [A-Z]", prose), path
        assert not re.search(r"<code>[^<]*\\\|", text), path


def test_the_search_index_has_every_page(site):
    index = json.loads((SITE / "search/search_index.json").read_text())
    indexed = {SITE / entry["location"].partition("#")[0] for entry in index["docs"]}
    assert indexed == set(site)


def test_the_c_reference_has_every_function(site):
    headers = "".join(path.read_text() for path in (ROOT / "clients/c/include").rglob("*.h"))
    functions = set(re.findall(r"^RUKUN_API [^(;]*?(\w+)\(", headers, re.MULTILINE))
    assert len(functions) > 100 and functions <= anchors(site[SITE / "reference/c.html"])


def test_the_go_reference_has_every_function(site):
    sources = "".join(path.read_text() for path in (ROOT / "clients/go").glob("*.go")
                      if not path.name.endswith("_test.go"))
    functions = re.findall(r"^func (?:\(\w+ \*?([A-Z]\w*)\) )?([A-Z]\w*)", sources, re.MULTILINE)
    names = {(receiver + name).lower() for receiver, name in functions}
    assert len(names) > 100 and names <= anchors(site[SITE / "reference/go.html"])


@pytest.mark.parametrize("page, anchor, text", [
    ("python", "rukun.client.Client.lock", "Durations|wait"),
    ("python", "rukun._connection.base_client.BaseClient.call", "Any operation by its name"),
    ("python", "rukun.worker.Worker", "handler"),
    ("go", "cachefill", "one caller in the cluster runs compute"),
    ("go", "nodereset", "Reset restarts the node without data"),
    ("typescript", "clientlock", "Keeps trying unreachable endpoints"),
    ("lua", "queuepublish", "Puts a message into the topic"),
    ("lua", "schedulepause", "until resume"),
    ("c", "rukun_lock_opts", "RUKUN_EDEADLOCK: waiting would close a cycle")])
def test_the_references_have_signatures_and_comments(site, page, anchor, text):
    reference = site[SITE / f"reference/{page}.html"]
    assert anchor in anchors(reference) and re.search(text, reference)


def test_a_block_stays_in_its_list_item():
    written = "Steps:\n1. Run:\n\n   ```sh\n   - a\n     b\n   ```\n2. Check:\n   - one\n     two\n"
    converted = "Steps:\n\n1. Run:\n\n    ```sh\n    - a\n      b\n    ```\n\n2. Check:\n" \
        "    - one\n        two\n"
    assert pages.convert(written, "page.md", lambda path: path) == converted


def test_a_pipe_is_unescaped_only_in_the_code_of_a_table():
    written = "| `a\\|b` | c \\| d | `e` |\n\nRun `grep 'a\\|b'`.\n"
    converted = "| `a|b` | c \\| d | `e` |\n\nRun `grep 'a\\|b'`.\n"
    assert pages.convert(written, "page.md", lambda path: path) == converted


def test_a_wrapped_number_starts_no_list():
    written = "The port is\n7400. It is the default.\n"
    assert pages.convert(written, "page.md", lambda path: path) == written


def test_the_tutorial_has_tabs(site):
    page = site[SITE / "tutorial.html"]
    labels = re.findall(r'<label for="__tabbed_\w+">(.*?)</label>', page)
    assert labels == SETUPS + LANGUAGES * 6 + SETUPS * 3
    assert page.count('class="tabbed-set') == 10


@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed")
def test_one_click_selects_a_language_in_every_chapter(site):
    with Browser() as browser:
        page = browser.open((SITE / "tutorial.html").as_uri())
        page.run("document.querySelector('label[for=__tabbed_2_5]').click()")
        checked = page.run("[...document.querySelectorAll('.tabbed-set > input:checked')]"
                           ".map(input => input.labels[0].textContent)")
        assert checked == ["Docker"] + ["Lua"] * 6 + ["Docker"] * 3


@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed")
def test_a_search_in_the_browser_finds_the_page(site):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=SITE)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, Browser() as browser:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            page = browser.open(f"http://127.0.0.1:{server.server_port}/index.html?q=stampede")
            result = '.md-search-result a[href*="concepts/caches"]'
            page.wait(f"document.querySelector('{result}') !== null", 600)
        finally:
            server.shutdown()
