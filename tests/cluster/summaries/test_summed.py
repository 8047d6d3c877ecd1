"""A group rehearses a range that only one member of another group, or of its former one, had."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.summaries.summed import SummedSummaries
from gossipfl.data.schema import Schema
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from tests.learning.rehearsal.rows import log_of, summaries_of

LAWS = {
    "peak": lambda flow: 70 - 10 * np.abs(flow - 6),
    "square": lambda flow: flow**2,
}


@pytest.mark.parametrize("is_regrouped", [False, True])
@pytest.mark.parametrize("founder", [0, 1], ids=["wide scale", "calm scale"])
@pytest.mark.parametrize(
    ("law", "inputs"), [("peak", 2), ("peak", 3), ("square", 2), ("square", 6)]
)
def test_the_high_flows_of_one_member_are_rehearsed(law, inputs, founder, is_regrouped):
    rng = np.random.default_rng(0)

    def pump(high):
        features = rng.uniform(0, [high] + [5] * (inputs - 1), (400, inputs))
        return log_of(features, np.float32(rng.normal(LAWS[law](features[:, :1]))))

    def scale_of(numbers):
        return [*zip(numbers.mean(0).tolist(), numbers.std(0).tolist(), strict=True)]

    def describe(group):
        return summed.describe(sum(summed.add_up(summaries_of(x, rng), rng) for x in group))

    pumps = [*map(pump, (10, 5, 5, 5))]
    schema = Schema(
        columns=pumps[0].columns,
        target="power",
        input_scale=scale_of(pumps[founder].features),
        target_scale=scale_of(pumps[founder].targets),
    )
    summed = SummedSummaries(Manifest(cluster="pumps", schema=schema))
    entry = describe(pumps[:3])
    own = describe(pumps[1:])
    if is_regrouped:
        entry = SummaryCodec(schema).encode(summed.merge([own, entry]))
    rows = summed.rehearsal(own, summed.choose(own, [entry]), None).rows
    flows = rows.features[:, 0]
    is_high = (flows > 7) & (flows < 10)
    errors = rows.targets[:, 0] - LAWS[law](flows)
    # For the peak, cells by the value alone give at most 0.13, and errors from 7.
    assert is_high.mean() > 0.18
    assert np.sqrt(np.mean(errors[is_high] ** 2)) < 6
