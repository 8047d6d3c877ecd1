"""The weights of the pretrained network: from a folder, from the user's cache, or from the hub.

This is the only module of `data/` that opens a connection. Each use checks the pinned hash.
"""

import hashlib
import json
import os
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.common.files import read_start, write_private
from gossipfl.errors import ConfigError, StateError

MODEL: Final = "timm/mobilenetv3_small_100.lamb_in1k"
REVISION: Final = "76b303ec28c466e9df37f4745dfb7aef20ab87ae"
FILE: Final = "model.safetensors"
WEIGHTS_SHA256: Final = "46d2c063b18125884c48937afa4c49e18128869e52e8db96df48bf0a4d7ff697"
WEIGHTS_BYTES: Final = 10_241_912
HUB: Final = "https://huggingface.co"
FOLDER_VARIABLE: Final = "GOSSIPFL_WEIGHTS"
OFFLINE_VARIABLE: Final = "HF_HUB_OFFLINE"
# These say where a device finds the weights without a download.
VARIABLES: Final = (FOLDER_VARIABLE, OFFLINE_VARIABLE, "HF_HOME", "HF_HUB_CACHE")
REQUESTS_MAX: Final = 20
PARTIAL_CONTENT: Final = 206
SILENCE_MAX_S: Final = 30
DOWNLOAD_MAX_S: Final = 1800  # enough for 50 kbit/s
PROGRESS_STEPS: Final = 5


def load_weights() -> dict[str, Float32Array]:
    """The tensors by their names in timm. Raises ConfigError if they cannot be had."""
    return _tensors(weights_file())


def weights_file() -> bytes:
    """The content of the pinned file. With a named folder, nothing is ever downloaded."""
    if folder := os.environ.get(FOLDER_VARIABLE):
        return _from_folder(Path(folder))
    path = _cached_path()
    for copy in (path, *_hub_copies()):
        if _is_pinned(content := _read_if_present(copy)):
            return content
    if os.environ.get(OFFLINE_VARIABLE, "").upper() in ("1", "ON", "YES", "TRUE"):
        raise ConfigError(
            f"{OFFLINE_VARIABLE} forbids the download of the network for pictures. Unset it, or "
            f"{_by_hand()}"
        )
    content = _download(path and path.with_suffix(".part"))
    try:
        if path is None:
            raise StateError("this user has no home folder")
        path.parent.mkdir(parents=True, exist_ok=True)
        write_private(path, content)
    except (OSError, StateError) as error:
        _say(f"Each start downloads the weights again ({error}). Set XDG_CACHE_HOME to keep them.")
    return content


def _address(hub: str) -> str:
    return f"{hub.rstrip('/')}/{MODEL}/resolve/{REVISION}/{FILE}"


def _is_pinned(content: bytes) -> bool:
    return hashlib.sha256(content).hexdigest() == WEIGHTS_SHA256


def _cached_path() -> Path | None:
    try:
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    except RuntimeError:
        return None
    return cache / "gossipfl" / "weights" / WEIGHTS_SHA256[:16] / FILE


def _from_folder(folder: Path) -> bytes:
    path = folder / FILE
    remedy = f"save {_address(HUB)} there"
    if not os.path.isfile(path):
        raise ConfigError(f"{FOLDER_VARIABLE} names {folder}, which has no {FILE}: {remedy}")
    content = read_start(path, WEIGHTS_BYTES + 1, ConfigError)
    if not _is_pinned(content):
        raise ConfigError(f"{path} is damaged or belongs to another network: {remedy}")
    return content


def _hub_copies() -> list[Path]:
    """Where the hub's own clients keep the file. Later revisions can have the same content."""
    variables = os.environ
    cache = variables.get("XDG_CACHE_HOME") or "~/.cache"
    home = variables.get("HF_HOME") or f"{cache}/huggingface"
    hub = variables.get("HF_HUB_CACHE") or variables.get("HUGGINGFACE_HUB_CACHE") or f"{home}/hub"
    model = Path(os.path.expanduser(hub), f"models--{MODEL.replace('/', '--')}")
    copies = [model / "blobs" / WEIGHTS_SHA256]
    with suppress(OSError):
        copies += model.glob(f"snapshots/*/{FILE}")
    return copies


def _read_if_present(path: Path | None) -> bytes:
    if path is None or not (os.path.isfile(path) and os.access(path, os.R_OK)):
        return b""
    return read_start(path, WEIGHTS_BYTES + 1, ConfigError)


def _by_hand() -> str:
    return (
        f"save {_address(HUB)} in a folder of this device and set {FOLDER_VARIABLE} to that folder"
    )


class _Download:
    """The bytes that have arrived. A file keeps them, so that the next start continues."""

    def __init__(self, hub: str, part: Path | None) -> None:
        self._hub = hub
        self._part = part
        self._deadline_s = time.monotonic() + DOWNLOAD_MAX_S
        self.content = bytearray(_read_if_present(part)[: WEIGHTS_BYTES - 1])

    def fetch_rest(self) -> str:
        """Makes one request. Returns why it has failed, or "" if its answer has ended."""
        # Imported here, because a device downloads once.
        from http.client import HTTPException
        from urllib.error import HTTPError
        from urllib.request import Request, urlopen

        headers = {"User-Agent": "gossipfl"}
        if self.content:
            headers["Range"] = f"bytes={len(self.content)}-"
        try:
            request = Request(_address(self._hub), headers=headers)
            with urlopen(request, timeout=SILENCE_MAX_S) as response:
                if response.status != PARTIAL_CONTENT:  # a mirror can ignore the range
                    self.content.clear()
                self._receive(response)
        except HTTPError as error:
            error.close()
            return f"HTTP status {error.code}"
        except HTTPException:  # its text would be the server's
            return "no valid answer"
        except (OSError, ValueError) as error:
            return str(getattr(error, "reason", error))
        finally:
            self._keep()
        return ""

    def _receive(self, response: Any) -> None:
        """Reads at most one byte more than the pinned file has."""
        content = self.content
        shown = len(content) * PROGRESS_STEPS // WEIGHTS_BYTES
        while part := response.read1(min(2**16, WEIGHTS_BYTES + 1 - len(content))):
            if time.monotonic() > self._deadline_s:
                raise TimeoutError(f"not complete after {DOWNLOAD_MAX_S // 60} minutes")
            content += part
            if (step := len(content) * PROGRESS_STEPS // WEIGHTS_BYTES) > shown:
                shown = step
                _say(f"  {100 * step // PROGRESS_STEPS} %")
                self._keep()

    def _keep(self) -> None:
        """Stores an unfinished download, and removes a finished one, right or wrong."""
        if self._part is None:
            return
        with suppress(OSError, StateError):
            if 0 < len(self.content) < WEIGHTS_BYTES:
                self._part.parent.mkdir(parents=True, exist_ok=True)
                write_private(self._part, bytes(self.content))
            else:
                self._part.unlink(missing_ok=True)


def _download(part: Path | None) -> bytes:
    """Continues for as long as each request gets further.  part: the file for what has arrived."""
    hub = os.environ.get("HF_ENDPOINT") or HUB
    # The hash protects the content, so a mirror in the local network may use plain HTTP.
    if not hub.startswith(("https://", "http://")) or "@" in hub:
        raise ConfigError("HF_ENDPOINT has to be an address such as https://HOST, without a user")
    _say(f"Downloading the network for pictures once, {WEIGHTS_BYTES / 1e6:.0f} MB from {hub}")
    download = _Download(hub, part)
    for _ in range(REQUESTS_MAX):
        start = len(download.content)
        reason = download.fetch_rest()
        content = bytes(download.content)
        if _is_pinned(content):
            return content
        if len(content) < WEIGHTS_BYTES:
            reason = reason or "the answer is too short"
            can_continue = len(content) > start
        else:
            reason = "the answer has another SHA-256 hash"
            can_continue = start > 0  # the earlier bytes can have been the wrong ones
            download.content.clear()
        if not can_continue:
            break
    raise ConfigError(
        f"cannot download the network for pictures from {hub} ({reason}). Try again, or "
        f"{_by_hand()}"
    )


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def _tensors(content: bytes) -> dict[str, Float32Array]:
    """Views into a safetensors file. Its hash is pinned, so the header needs no validation."""
    start = 8 + int.from_bytes(content[:8], "little")
    body = memoryview(content)[start:]
    return {
        name: np.frombuffer(body[slice(*entry["data_offsets"])], "<f4").reshape(entry["shape"])
        for name, entry in json.loads(content[8:start]).items()
        if entry.get("dtype") == "F32"
    }
