"""Headless Chromium, spoken to over a pipe in its DevTools protocol: no driver, no port.

with Browser() as browser:
    page = browser.open("http://127.0.0.1:7401/ui")
    page.click("Topics")
    page.wait("document.title.startsWith('Topics')")
"""

from __future__ import annotations

import base64
import itertools
import json
import os
import pathlib
import select
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Any

CHROMIUM = shutil.which("chromium")

# It reaches nothing but this machine, and asks its maker for nothing.
FLAGS = [
    "--headless=new",
    "--no-sandbox",
    "--remote-debugging-pipe",
    "--no-first-run",
    "--disable-gpu",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-extensions",
    "--disable-dev-shm-usage",
    "--no-default-browser-check",
    "--disable-domain-reliability",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
]

# Finds what a person would: a button, link, field or cell by what it says.
FIND = """(text, selector) => [...(document.querySelector("dialog") ?? document)
  .querySelectorAll(selector)]
  .find(node => [node.textContent.trim(), node.getAttribute("aria-label"), node.placeholder]
    .some(said => said && (said === text || said.replace(/ …$/, "") === text)))"""


class Browser:
    def __init__(self, *flags: str) -> None:
        assert CHROMIUM is not None
        self.folder = tempfile.mkdtemp(prefix="rukun-browser-")
        to_browser, self.write_fd = os.pipe()
        self.read_fd, from_browser = os.pipe()

        def descriptors() -> None:
            # It reads 3 and writes 4; high numbers first, so that neither is overwritten.
            reads, writes = os.dup(to_browser), os.dup(from_browser)
            os.dup2(reads, 3)
            os.dup2(writes, 4)

        self.process = subprocess.Popen(
            [CHROMIUM, *FLAGS, *flags, f"--user-data-dir={self.folder}", "about:blank"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            close_fds=False,
            preexec_fn=descriptors,
            start_new_session=True,
        )
        os.close(to_browser)
        os.close(from_browser)
        self.numbers = itertools.count(1)
        self.rest = b""
        self.events: list[dict[str, Any]] = []

    def send(self, method: str, session: str | None = None, **params: Any) -> Any:
        """The result of one command; events that come meanwhile are kept."""
        number = next(self.numbers)
        message = {"id": number, "method": method, "params": params}
        if session is not None:
            message["sessionId"] = session
        os.write(self.write_fd, json.dumps(message).encode() + b"\0")
        end = time.monotonic() + 60
        while True:
            while b"\0" in self.rest:
                text, self.rest = self.rest.split(b"\0", 1)
                answer = json.loads(text)
                if answer.get("id") == number:
                    assert "error" not in answer, f"{method}: {answer['error']}"
                    return answer["result"]
                self.events.append(answer)
            left = end - time.monotonic()
            assert (
                left > 0 and select.select([self.read_fd], [], [], left)[0]
            ), f"no answer to {method}"
            data = os.read(self.read_fd, 1 << 20)
            assert data, "the browser ended"
            self.rest += data

    def open(self, url: str, until: str = "main h1") -> Page:
        target = self.send("Target.createTarget", url="about:blank")["targetId"]
        session = self.send("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        page = Page(self, session)
        for domain in ("Page", "Runtime", "Log"):
            page.send(f"{domain}.enable")
        page.size(1280, 900)
        page.send("Page.navigate", url=url)
        page.wait("document.readyState === 'complete' && document.querySelector('" + until + "')")
        return page

    def close(self) -> None:
        os.close(self.write_fd)
        os.close(self.read_fd)
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def __enter__(self) -> Browser:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Page:
    def __init__(self, browser: Browser, session: str) -> None:
        self.browser = browser
        self.session = session

    def send(self, method: str, **params: Any) -> Any:
        return self.browser.send(method, self.session, **params)

    def run(self, script: str) -> Any:
        """The value of an expression in the page."""
        answer = self.send(
            "Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def wait(self, condition: str, timeout: float = 20) -> Any:
        end = time.monotonic() + timeout * float(os.environ.get("RUKUN_SLOW", "1"))
        while not (
            value := self.run(
                f"(() => {{ const value = {condition}; return value instanceof Node || value; }})()"
            )
        ):
            assert (
                time.monotonic() < end
            ), f"not within {timeout} s: {condition}\n{self.text()[:3000]}"
            time.sleep(0.05)
        return value

    def text(self) -> str:
        return str(self.run("document.body.innerText"))

    def find(self, text: str, selector: str = "a, button, input, textarea, summary") -> str:
        """An expression for the element that says so, once it is there."""
        found = f"({FIND})({json.dumps(text)}, {json.dumps(selector)})"
        self.wait(found)
        return found

    def click(self, text: str, selector: str = "a, button, input[type=checkbox], summary") -> None:
        """With the mouse, where the element is: what lies behind something else is not reached."""
        found = self.find(text, selector)
        place = self.run(
            f"(node => {{ node.scrollIntoView({{block: 'center'}});"
            f" const box = node.getBoundingClientRect();"
            f" return [box.x + box.width / 2, box.y + box.height / 2]; }})({found})"
        )
        for kind in ("mousePressed", "mouseReleased"):
            self.send(
                "Input.dispatchMouseEvent",
                type=kind,
                x=place[0],
                y=place[1],
                button="left",
                clickCount=1,
            )

    def type(self, text: str, into: str | None = None) -> None:
        """Instead of what stands in the field."""
        if into is not None:
            self.run(f"(node => {{ node.focus(); node.select(); }})({self.field(into)})")
        self.send("Input.insertText", text=text)

    def field(self, label: str) -> str:
        """By its label."""
        found = (
            f"[...document.querySelectorAll('label')]"
            f".find(label => label.firstChild.data === {json.dumps(label)})"
            "?.querySelector('input, textarea')"
        )
        self.wait(found)
        return found

    def key(self, key: str) -> None:
        extra = {
            "Enter": {"text": "\r", "windowsVirtualKeyCode": 13},
            "Tab": {"windowsVirtualKeyCode": 9},
            "Escape": {"windowsVirtualKeyCode": 27},
        }.get(key, {"text": key})
        self.send("Input.dispatchKeyEvent", type="keyDown", key=key, **extra)
        self.send("Input.dispatchKeyEvent", type="keyUp", key=key)

    def size(self, width: int, height: int) -> None:
        self.send(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=width < 600,
        )

    def theme(self, name: str) -> None:
        self.send(
            "Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": name}]
        )

    def shoot(self, file: pathlib.Path) -> None:
        image = self.send("Page.captureScreenshot", format="png")["data"]
        file.write_bytes(base64.b64decode(image))

    def troubles(self) -> list[str]:
        """Errors of scripts, and what the security policy refused."""
        out = []
        for event in self.browser.events:
            if event["method"] == "Runtime.exceptionThrown":
                details = event["params"]["exceptionDetails"]
                out.append(details.get("exception", {}).get("description", details["text"]))
            if event["method"] == "Log.entryAdded" and event["params"]["entry"]["source"] in (
                "security",
                "javascript",
            ):
                out.append(event["params"]["entry"]["text"])
        return out
