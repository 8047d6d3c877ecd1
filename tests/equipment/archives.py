"""Unpacks the repository's own archives."""

import io
import tarfile
from pathlib import Path


def extract(content: bytes, folder: Path) -> None:
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        archive.extractall(folder, filter="tar")
