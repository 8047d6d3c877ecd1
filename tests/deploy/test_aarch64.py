"""All kernels compile for a Raspberry Pi."""

import subprocess
import sys

import pytest

from scripts.machine_code import kernels
from scripts.wheel import ROOT, check_kernel


@pytest.mark.long
def test_a_device_with_aarch64_can_load_each_kernel(tmp_path):
    command = [sys.executable, ROOT / "scripts/machine_code.py", "aarch64", tmp_path]
    subprocess.run(command, check=True)
    names = kernels()
    assert "layers.pooled.pooled_slopes" in names
    for name in names:
        check_kernel(name, (tmp_path / f"aarch64/{name}.kernel").read_bytes(), "aarch64")
