"""A binary file among the days of a folder is named and left out."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.data.schema_inference.opening import open_file

NOISE = np.random.default_rng(0).bytes(3000)


def write_days(days: int, header: str = "time,a,y") -> Path:
    folder = Path("days")
    folder.mkdir()
    rng = np.random.default_rng(0)
    for day in range(days):
        rows = enumerate(rng.normal(size=60), 60 * day)
        lines = (f"{1_700_000_000 + 1440 * row},{a:.2f},{2 * a + row % 3:.2f}\n" for row, a in rows)
        (folder / f"{day + 1:02}.csv").write_text(f"{header}\n{''.join(lines)}")
    return folder


@pytest.mark.parametrize("days", [3, 12])
@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("00.csv", NOISE),
        ("02a.csv", b"\x89PNG\r\n"),
        ("99.parquet", b"PAR1" + NOISE),
        ("01.npz", NOISE),
    ],
    ids=["first", "picture", "last", "arrays"],
)
def test_the_other_days_are_read(ok, days, name, content):
    (write_days(days) / name).write_bytes(content)
    assert len(open_file(Path("days"))) == 60 * days
    assert f"left out days/{name}" in ok("data", "show", "days")


def test_a_folder_with_nothing_else_is_refused(refused):
    (write_days(0) / "01.csv").write_bytes(NOISE)
    for path in "days", "days/01.csv":
        assert "days/01.csv: binary data" in refused("data", "show", path)


def test_a_heading_that_begins_like_parquet_is_text(ok):
    assert open_file(write_days(2, "PAR1,a,y")).names == ("PAR1", "a", "y")


@pytest.mark.long
@pytest.mark.parametrize(
    "command",
    [
        "train days --target y --epochs 1 --models 1 --output model.gfl",
        "cluster create home --like days --target y",
        "simulate 3 --data days --target y --rounds 2 --partition by-group",
        "compare days --target y",
        "doctor --data days --no-mdns --listen 127.0.0.1:0",
    ],
)
def test_commands_name_it_and_go_on(run, command):
    (write_days(3) / "02a.csv").write_bytes(NOISE)
    status, *printed = run(*command.split())
    assert status == 0
    assert "left out days/02a.csv" in "".join(printed)
