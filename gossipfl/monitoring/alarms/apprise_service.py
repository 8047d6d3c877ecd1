"""Sends messages with Apprise, which knows about a hundred notification services.

Apprise blocks, and needs about as much memory as a node. So each attempt has a process of its own,
which runs this module. It gets the address on standard input, where other users cannot see it.
"""

import json
import logging
import os
import re
import subprocess
import sys
from collections.abc import Mapping
from contextlib import redirect_stdout, suppress
from functools import cache
from importlib.util import find_spec
from typing import Any, Final
from urllib.parse import unquote

import trio

from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.services import split

# Seconds for one attempt, with the start of Python on a small device.
RUN_S: Final = 90.0
REASON_MAX: Final = 300
# -P: no module is taken from the present folder.
_COMMAND: Final = (sys.executable, "-P", "-m", __name__)
_WARNINGS: Final = ("began", "named", "quiet", "reminder", "group")
_TYPES: Final = dict.fromkeys(_WARNINGS, "warning") | {"ended": "success"}
_REFUSED: Final = (
    "Apprise does not accept this address: compare it with https://appriseit.com/services"
)
# Without pictures, which each phone would load from Apprise's site.
_ASSET: Final[dict[str, Any]] = {
    "app_id": "gossipfl",
    "app_desc": "gossipfl",
    "image_url_mask": "",
    "image_url_logo": "",
    "async_mode": False,
}
# One process at a time, also with many addresses.
_TURN: Final = trio.lowlevel.RunVar[trio.Lock]("apprise")


class AppriseService:
    """name: the scheme. Even the host of such an address can be a token."""

    def __init__(self, url: str) -> None:
        """Raises ConfigError if Apprise is missing or refuses the address."""
        self._url = url
        self.name = f"{url.partition('://')[0].lower()}://"
        if find_spec("apprise") is None:
            raise ConfigError(
                f"{self.name} needs the package Apprise: pip install 'gossipfl[apprise]'. A "
                "webhook needs none: write https://HOST/PATH"
            )
        if reason := _check(url):
            raise ConfigError(f"{self.name}: {reason}")

    async def send(self, message: Mapping[str, Any]) -> str:
        title, body = split(message)
        kind = _TYPES.get(message["event"].rpartition(".")[2], "info")
        order = {"url": self._url, "notify": {"title": title, "body": body, "notify_type": kind}}
        _TURN.set(turn := _TURN.get(trio.Lock()))
        try:
            async with turn:
                with trio.fail_after(RUN_S):
                    done = await trio.run_process(
                        _COMMAND,
                        stdin=json.dumps(order).encode(),
                        capture_stdout=True,
                        stderr=subprocess.DEVNULL,  # a traceback can contain the address
                        check=False,
                    )
        except trio.TooSlowError:
            return f"no answer within {RUN_S:g} s"
        except OSError as error:
            return f"Apprise cannot be started ({error.strerror})"
        return _reason_of(done)


@cache
def _check(url: str) -> str:
    """Why Apprise refuses the address. Empty also if it cannot be asked now."""
    with suppress(OSError, subprocess.TimeoutExpired):
        order = json.dumps({"url": url}).encode()
        done = subprocess.run(
            _COMMAND, input=order, capture_output=True, timeout=RUN_S, check=False
        )
        return _reason_of(done)
    return ""


def _reason_of(done: subprocess.CompletedProcess[bytes]) -> str:
    if done.returncode:
        return f"Apprise ended with status {done.returncode}: pip install --upgrade apprise"
    return done.stdout.decode(errors="replace").strip()


def without_secrets(text: str, url: str) -> str:
    """One line of Apprise's log, without any word of the address but its scheme."""
    rest = re.sub(r"[?&][a-z]{1,8}=", " ", url.partition("://")[2])  # names such as "to" stay
    for word in sorted({*re.findall(r"[^\W_]+", f"{rest} {unquote(rest)}")}, key=len, reverse=True):
        # Short words also occur inside harmless ones, and long ones inside "bot123456".
        pattern = word if len(word) > 5 else rf"(?<![^\W_]){word}(?![^\W_])"
        text = re.sub(pattern, "…", text, flags=re.IGNORECASE)
    text = re.sub(r"…(\S*…)?", "…", " ".join(text.split()))
    return "".join(filter(str.isprintable, text))[:REASON_MAX].rstrip(".")


def explain(error: BaseException | None, url: str) -> str:
    """What has caused an error, or "". No text of the server is used: it can repeat the login."""
    import smtplib
    import ssl

    chain: list[BaseException] = []
    while error is not None and error not in chain:
        chain.append(error)
        error = error.__cause__ or error.__context__
    for each in chain:
        if isinstance(each, smtplib.SMTPAuthenticationError):
            return (
                f"the server refuses the login (status {each.smtp_code}): check user and password, "
                "and write their signs as %40 for @, %26 for &, and so on"
            )
        if isinstance(each, smtplib.SMTPRecipientsRefused):
            return "the server refuses the recipient: check to=, and whether it needs a login"
        if isinstance(each, smtplib.SMTPSenderRefused):
            return f"the server refuses the sender (status {each.smtp_code}): check from="
        if isinstance(each, smtplib.SMTPResponseException):
            return f"the server answers with status {each.smtp_code}"
        if isinstance(each, smtplib.SMTPNotSupportedError):
            return "the server offers no TLS or no login: check the port and mode="
        if isinstance(each, ssl.SSLCertVerificationError):
            return (
                f"the server's certificate is refused ({without_secrets(each.verify_message, url)})"
                ": to trust your own authority, name its file in REQUESTS_CA_BUNDLE"
            )
    # The last one is what the system has said.
    if chain and isinstance(chain[-1], ssl.SSLError):
        return "TLS has failed: check that the server uses it on this port"
    if chain and isinstance(chain[-1], TimeoutError):
        return "the server does not answer in time"
    return (chain[-1].strerror or "") if chain and isinstance(chain[-1], OSError) else ""


def keep_semicolons(url: str) -> str:
    """Apprise cuts a value of the query at `;`, also if no further name follows."""
    head, mark, query = url.partition("?")
    return head + mark + re.sub(r";(?![a-z_]+=)", "%3B", query)


class _Warnings(logging.Handler):
    """error: the last one that Apprise was handling. It calls most of them a connection error."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.texts: list[str] = []
        self.error: BaseException | None = None

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(record.getMessage())
        self.error = sys.exception() or self.error


def _carry_out(order: Mapping[str, Any]) -> str:
    """Runs in the other process. Without `notify`, it only checks the address."""
    import apprise

    if authorities := os.environ.get("REQUESTS_CA_BUNDLE"):
        os.environ["SSL_CERT_FILE"] = authorities  # e-mail reads only this one
    url = keep_semicolons(order["url"])
    warnings = _Warnings()
    logging.getLogger("apprise").addHandler(warnings)
    asset = apprise.AppriseAsset(**_ASSET)
    # `Apprise.add` would split a text at commas and blanks, which passwords can have.
    service = apprise.Apprise.instantiate(url, asset=asset)
    services = apprise.Apprise()
    if service is None or not services.add(service):
        said = without_secrets(warnings.texts[0], url) if warnings.texts else ""
        if "~From~" in said:
            return "the address names no sender: add from=NAME@DOMAIN after its ?"
        return f"{_REFUSED} ({said})" if said else _REFUSED
    # As plain text, Apprise escapes it for services that expect HTML or Markdown.
    if "notify" not in order or services.notify(**order["notify"], body_format="text"):
        return ""
    said = without_secrets(" ".join(warnings.texts), url)
    return explain(warnings.error, url) or said or "Apprise could not send it"


if __name__ == "__main__":
    with redirect_stdout(sys.stderr):
        answer = _carry_out(json.load(sys.stdin))
    sys.stdout.buffer.write(answer.encode())
