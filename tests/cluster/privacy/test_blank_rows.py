"""A row that cannot teach keeps its place, so no count and no side depends on its contents."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.batches.budget import USABLE_SHARE, estimate_usable
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.sources.folder import Folder


def read(folder, schema, odd):
    """Rows 51 and 101 have these cells. The second arrives by itself."""
    folder.mkdir()
    lines = [f"{row},1,2,{row % 2}\n" for row in range(160)]
    for row in 51, 101:
        lines[row] = f"{row},{odd}\n"
    source = Folder(folder, schema)
    readings = Readings(0.2, 100, b"seed", blind=True, is_supervised=True)
    for part in ["a,b,c,y\n", *lines[:101]], lines[101:102], lines[102:]:
        with (folder / "log.csv").open("a") as file:
            file.writelines(part)
        readings.add(source.read("log.csv"), "log.csv")
    return readings


@pytest.mark.parametrize("odd", ["1,2,", "1,2,leak", ",,1"])
@pytest.mark.parametrize(
    "form",
    [{}, {"classes": ("0", "1")}, {"windowing": Windowing(length=2, stride=2)}],
    ids=["values", "classes", "windows"],
)
def test_an_unusable_row_moves_no_other(tmp_path, form, odd):
    schema = Schema(columns=("a", "b", "c"), target="y", independent=True, **form)
    usual = read(tmp_path / "usual", schema, "1,2,1")
    other = read(tmp_path / "other", schema, odd)
    for first, second in zip(usual.with_blanks(), other.with_blanks(), strict=True):
        assert first.features[:, 0].tolist() == second.features[:, 0].tolist()
    assert all(np.isin(rows.targets, (0, 1)).all() for rows in other.kept())


def test_only_many_blank_rows_shrink_a_batch(rng):
    cost = USABLE_SHARE * Privacy(epsilon=3).budget
    assert {estimate_usable(995, 1000, cost, rng.bytes) for _ in range(100)} == {1000}
    sizes = [estimate_usable(200, 1000, cost, rng.bytes) for _ in range(400)]
    assert np.mean(sizes) == pytest.approx(200, abs=3)
    assert np.std(sizes) == pytest.approx(cost**-0.5, rel=0.15)
