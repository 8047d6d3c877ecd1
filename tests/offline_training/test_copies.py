"""Copies of a file's rows neither teach nor judge."""

import numpy as np
import pytest

import gossipfl


@pytest.mark.filterwarnings("ignore")
def test_a_table_with_copies_gives_the_model_of_its_rows(tmp_path):
    rng = np.random.default_rng(0)
    readings = rng.normal(size=(120, 6)).round(2)
    states = np.where(readings[:, 0] + rng.normal(0, 1.2, 120) > 0, "worn", "ok")
    lines = "".join(",".join(row) + "\n" for row in np.c_[readings, states])
    models = []
    for count in 1, 3:
        path = tmp_path / f"{count}.csv"
        path.write_text("a,b,c,d,e,f,state\n" + lines * count)
        models.append(gossipfl.train(path, target="state"))
    once, thrice = (model.validation for model in models)
    assert thrice.samples == once.samples
