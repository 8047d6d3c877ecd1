"""Unpacks the repository's own archives with each supported Python."""

import io
import tarfile
from pathlib import Path


def extract(content: bytes, folder: Path) -> None:
    """Only for trusted archives: Python before 3.11.4, as in Debian 12, has no filters."""
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)
        archive.extractall(folder)
