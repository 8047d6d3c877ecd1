"""Puts the uv of constraints.txt at FOLDER/bin/uv.

`scripts/find-python` runs this with any Python from 3.6 on, so it uses nothing newer.
"""

import hashlib
import io
import os
import platform
import re
import subprocess
import sys
import zipfile
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import urljoin
from urllib.request import urlopen

CONSTRAINTS = Path(__file__).parents[1] / "constraints.txt"
TIMEOUT_S = 30


def install_with_pip(version: str, folder: Path) -> bool:
    """It knows the user's index and proxy. With a target, it also runs in a system's Python."""
    options = "--quiet", "--disable-pip-version-check", "--only-binary", ":all:", "--upgrade"
    command = [sys.executable, "-m", "pip", "install", *options, "--target", str(folder)]
    return subprocess.call([*command, f"uv=={version}"]) == 0


def download(version: str, folder: Path) -> None:
    """For Linux, where distributions omit pip, or have one that is too old for uv's wheels."""
    page = os.environ.get("PIP_INDEX_URL", "https://pypi.org/simple").rstrip("/") + "/uv/"
    name = rf"uv-{re.escape(version)}-py3-none-manylinux\w+_{platform.machine()}\b[\w.]*\.whl"
    link = re.search(rf'href="([^"]*{name})#sha256=(\w+)"', read(page).decode())
    if sys.platform != "linux" or link is None:
        sys.exit(f"found no uv {version} for this computer")
    wheel = read(urljoin(page, link[1]))
    if hashlib.sha256(wheel).hexdigest() != link[2]:
        sys.exit("the download of uv is damaged")
    part = folder / "bin/uv.part"
    part.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(io.BytesIO(wheel)) as archive:
        part.write_bytes(archive.read(f"uv-{version}.data/scripts/uv"))
    part.chmod(0o755)
    part.replace(part.with_name("uv"))


def read(url: str) -> bytes:
    try:
        with urlopen(url, timeout=TIMEOUT_S) as response:
            return bytes(response.read())
    except OSError as error:
        sys.exit(f"cannot reach the package index: {error}")


def main() -> None:
    folder = Path(sys.argv[1])
    (version,) = re.findall(r"(?m)^uv==(\S+)", CONSTRAINTS.read_text("utf-8"))
    if not (find_spec("pip") and install_with_pip(version, folder)):
        download(version, folder)


if __name__ == "__main__":
    main()
