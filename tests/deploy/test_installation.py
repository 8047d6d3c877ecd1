"""The commands of docs/guides/installation.md, with the wheel for all processors."""

import hashlib
import os
import re
import shutil
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossipfl.kernels.toolchain.levels import LEVELS
from scripts.release import ROOT
from tests.deploy.guides import (
    AARCH64,
    READINGS,
    commands_of,
    copy_clone,
    mentioned,
    needs_clone,
    needs_system,
    offer_python,
    shell,
)
from tests.equipment.mosquitto import free_port
from tests.loopback.agreement import agree_to_the_bit

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), needs_clone]
PAGE = "installation.md"
DOCTOR = "doctor --no-mdns --listen 127.0.0.1:0"
OWN_ENVIRONMENT = "python3.14 -m venv .venv", ". .venv/bin/activate"
# An emulated Raspberry Pi, without the checkout and the Numba that this system has for other tests.
ON_AARCH64 = str(ROOT / "scripts/lab/aarch64"), "env", "-u", "PYTHONPATH"


@pytest.fixture(scope="module")
def clone(tmp_path_factory) -> Path:
    clone = copy_clone(tmp_path_factory.mktemp("installation"))
    build, _, _ = commands_of(f"{PAGE}#on-a-device")
    shell(clone, build)
    return clone


@pytest.fixture
def wheel(clone) -> Path:
    (found,) = clone.glob("dist/gossipfl-*.whl")
    return found


def test_the_wheel_has_machine_code_for_all_processors(wheel):
    with zipfile.ZipFile(wheel) as archive:
        kernels = [Path(name) for name in archive.namelist() if name.endswith(".kernel")]
    assert {path.parent.name for path in kernels} == {level.name for level in LEVELS}


def test_a_clone_is_installed_with_extras_and_trains(tmp_path):
    shell(
        copy_clone(tmp_path),
        *commands_of(f"{PAGE}#on-your-computer"),
        mentioned(PAGE, "pip install '.[opcua,plot]'"),
        f"cd .. && export HOME={tmp_path}",
        "python -c 'import asyncua, matplotlib'",
        f"gossipfl train --data {READINGS} --target activity --output my.model",
    )


def test_many_devices_install_from_a_web_server(clone, wheel, tmp_path):
    port = free_port()
    serve = mentioned(PAGE, "python3 -m http.server --directory dist")
    checksum = shell(clone, mentioned(PAGE, "sha256sum dist/*.whl")).split()[0]
    assert checksum == hashlib.sha256(wheel.read_bytes()).hexdigest()
    (install,) = commands_of(f"{PAGE}#many-devices")
    install = install.replace("desktop.local:8000", f"127.0.0.1:{port}")
    install = install.replace("gossipfl-...whl#sha256=...", f"{wheel.name}#sha256={checksum}")
    found = shell(
        clone,
        f"{serve} --bind 127.0.0.1 {port} &",
        'trap "kill $!" EXIT',
        f"wait_for bash -c ': < /dev/tcp/127.0.0.1/{port}'",
        f"cd {tmp_path}",
        install,
        f"HOME={tmp_path} gossipfl/bin/gossipfl {DOCTOR}",
    )
    assert "which the package has" in found


def test_the_downloads_for_a_device_do_not_depend_on_the_computer(tmp_path):
    """pip evaluates markers for the computer that runs it, so it must not see any."""
    clone = copy_clone(tmp_path)
    download, _ = commands_of(f"{PAGE}#devices-without-internet")
    assert "--no-deps" in download
    assert not set(download) & set("\\*&$")  # PowerShell reads them in another way
    printed = shell(clone, "mkdir dist", *OWN_ENVIRONMENT, download)
    assert re.search(
        r"https://\S+/cpython-3\.14\.\S+-aarch64-unknown-linux-gnu\S+\.tar\.gz", printed
    )
    assert ";" not in (clone / "dist/requirements.txt").read_text()
    names = {path.name.partition("-")[0] for path in clone.glob("dist/*.whl")}
    assert {"jeepney", "numpy"} <= names
    assert not {"pywin32", "psutil", "numba", "llvmlite"} & names


@pytest.fixture
def home_on_aarch64() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="home-", dir=AARCH64) as folder:
        yield Path(folder)


def seen_on_aarch64(path: str | os.PathLike[str]) -> str:
    return os.fspath(path).replace(str(AARCH64), "")


@needs_system(AARCH64)
async def test_a_raspberry_pi_without_internet_installs_the_wheel_and_learns_without_numba(
    wheel, home_on_aarch64
):
    (home_on_aarch64 / "dist").mkdir()
    shutil.copy(wheel, home_on_aarch64 / "dist")
    download, install = commands_of(f"{PAGE}#devices-without-internet")
    for name in "pyproject.toml", "constraints.txt":
        shutil.copy(ROOT / name, home_on_aarch64)
    shell(home_on_aarch64, *OWN_ENVIRONMENT, download)
    offer_python(home_on_aarch64 / "dist", "/usr/bin/python3.14")
    home = seen_on_aarch64(home_on_aarch64)
    found = shell(
        home_on_aarch64,
        f"cd {home} && export HOME={home}",
        install,
        ". gossipfl/bin/activate",
        "! python -c 'import numba' && ! python -c 'import llvmlite'",
        f"gossipfl {DOCTOR}",
        inside=ON_AARCH64,
    )
    assert "aarch64" in found
    assert "which the package has" in found
    program = *ON_AARCH64, f"{home}/gossipfl/bin/gossipfl"
    await agree_to_the_bit(home_on_aarch64, program, seen_on_aarch64)
