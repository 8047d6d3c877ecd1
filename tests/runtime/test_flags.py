"""A flag ends the blocks that name it."""

import pytest
import trio

from gossipfl.runtime.flags import Flag, until_set


@pytest.mark.parametrize(("set_s", "end_s"), [(3, 3), (20, 10)])
async def test_a_block_ends_with_its_first_flag(autojump_clock, nursery, set_s, end_s):
    first, second = Flag(), Flag()

    async def set_later():
        await trio.sleep(set_s)
        second.set()

    nursery.start_soon(set_later)
    with until_set(first, second):
        await trio.sleep(10)
    assert trio.current_time() == end_s
    assert not first.scopes
    await second.wait()
    with until_set(first, second):
        await trio.sleep(10)
    assert trio.current_time() == set_s
