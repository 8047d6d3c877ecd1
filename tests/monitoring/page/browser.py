"""A headless Chromium, controlled through its DevTools protocol over two pipes."""

import fcntl
import json
import os
import shutil
import subprocess
import tempfile
from base64 import b64decode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import trio

PROGRAM: Final = shutil.which("chromium") or shutil.which("google-chrome")
_FLAGS: Final = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--remote-debugging-pipe",
)
_COMPLAINTS: Final = ("Runtime.exceptionThrown", "Log.entryAdded", "Runtime.consoleAPICalled")
_START_S: Final = 180.0
_ANSWER_S: Final = 180.0


class Tab:
    """One page of the browser."""

    def __init__(self, commands: trio.lowlevel.FdStream, answers: trio.lowlevel.FdStream) -> None:
        self._commands = commands
        self._answers = answers
        self._received = b""
        self._number = 0
        self._session: str | None = None
        # Texts of errors and console messages.
        self.complaints: list[str] = []

    async def call(self, method: str, **parameters: object) -> dict[str, Any]:
        """Sends a command, and returns its result."""
        self._number += 1
        command = {"id": self._number, "method": method, "params": parameters}
        if self._session:
            command["sessionId"] = self._session
        await self._commands.send_all(json.dumps(command).encode() + b"\0")
        with trio.fail_after(_ANSWER_S):
            while (answer := await self._receive()).get("id") != self._number:
                self._note(answer)
        assert "error" not in answer, answer
        return dict(answer["result"])

    async def _receive(self) -> dict[str, Any]:
        while b"\0" not in self._received:
            part = await self._answers.receive_some()
            assert part, "the browser has ended"
            self._received += part
        line, _, self._received = self._received.partition(b"\0")
        return dict(json.loads(line))

    def _note(self, event: dict[str, Any]) -> None:
        if event["method"] in _COMPLAINTS:
            self.complaints.append(json.dumps(event["params"]))

    async def attach(self) -> None:
        target = await self.call("Target.createTarget", url="about:blank")
        found = await self.call("Target.attachToTarget", targetId=target["targetId"], flatten=True)
        self._session = found["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            await self.call(f"{domain}.enable")

    async def resize(self, width: int, height: int, *, is_dark: bool = False) -> None:
        await self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=width < 600,
        )
        scheme = {"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}
        await self.call("Emulation.setEmulatedMedia", features=[scheme])

    async def open(self, url: str) -> None:
        """Opens a page, and waits until it has shown devices."""
        await self.call("Page.navigate", url=url)
        await self.wait("document.querySelector('#rows tr')")

    async def run(self, script: str) -> Any:
        """The value of an expression in the page."""
        answer = await self.call(
            "Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    async def wait(self, condition: str) -> None:
        """Waits until an expression is true."""
        await self.run(
            "new Promise((done) => { const look = () => "
            f"({condition}) ? done() : setTimeout(look, 10); look(); }})"
        )

    async def find_small_controls(self) -> list[str]:
        """The visible buttons and fields that a finger would miss."""
        found: list[str] = await self.run(
            "[...document.querySelectorAll('button, select, input, summary, .action')]"
            ".filter((x) => x.checkVisibility() && Math.min(x.offsetWidth, x.offsetHeight) < 44)"
            ".map((x) => x.outerHTML)"
        )
        return found

    async def press(self, key: str, code: int) -> None:
        for kind in ("keyDown", "keyUp"):
            text = "\r" if key == "Enter" and kind == "keyDown" else None
            await self.call(
                "Input.dispatchKeyEvent",
                type=kind,
                key=key,
                code=key,
                windowsVirtualKeyCode=code,
                **({"text": text} if text else {}),
            )

    async def draw(self, path: Path) -> None:
        """Writes a picture of the page.  path: ends with .png or .webp."""
        answer = await self.call("Page.captureScreenshot", format=path.suffix[1:])
        await trio.Path(path).write_bytes(b64decode(answer["data"]))


@asynccontextmanager
async def open_browser() -> AsyncIterator[Tab]:
    """A new browser without a history, and a tab in it."""
    assert PROGRAM is not None
    (their_input, commands), (answers, their_output) = _pipe(), _pipe()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        flags = [*_FLAGS, f"--user-data-dir={profile}"]
        if os.geteuid() == 0:  # Chromium's sandbox does not work for root
            flags.append("--no-sandbox")
        # Chromium reads commands from file descriptor 3, and answers on 4.
        script = f'exec "$0" "$@" 3<&{their_input} 4>&{their_output}'
        process = await trio.lowlevel.open_process(
            ["bash", "-c", script, PROGRAM, *flags],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            pass_fds=(their_input, their_output),
        )
        os.close(their_input)
        os.close(their_output)
        async with trio.lowlevel.FdStream(commands) as sent, trio.lowlevel.FdStream(answers) as got:
            tab = Tab(sent, got)
            try:
                with trio.fail_after(_START_S):
                    await tab.attach()
                yield tab
            finally:
                process.terminate()
                with trio.CancelScope(shield=True):
                    await process.wait()


def _pipe() -> tuple[int, int]:
    """Both ends, with numbers that the shell does not need."""
    ends = os.pipe()
    moved = [fcntl.fcntl(each, fcntl.F_DUPFD_CLOEXEC, 10) for each in ends]
    for each in ends:
        os.close(each)
    return moved[0], moved[1]
