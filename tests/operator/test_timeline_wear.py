"""The viewer stores a large timeline less often."""

from unittest.mock import Mock

import pytest
import trio

from gossipfl.operator.viewer.viewer import Viewer


@pytest.mark.parametrize(("size", "writes"), [(10_000, 144), (350_000, 12)])
async def test_the_writes_of_a_day(autojump_clock, size, writes):
    viewer = Mock()
    viewer.timeline.encode.return_value = bytes(size)
    with trio.move_on_after(86_401):
        await Viewer._keep_regularly(viewer)
    assert viewer.context.journal.put.call_count == writes
