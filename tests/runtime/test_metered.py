"""The bound of --bytes-per-day, where the bytes leave."""

import sys
from contextlib import suppress
from types import SimpleNamespace

import numpy as np
import pytest
import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.errors import Unreachable
from gossipfl.runtime.budget.daily_limit import DailyLimit
from gossipfl.runtime.observer import Observer
from gossipfl.transports.base import HEADER_BYTES, PREFIX_BYTES
from gossipfl.transports.tcp import TcpTransport
from tests.transports.memory import MemoryNetwork
from tests.transports.test_mdns_search import searching

LIMIT = 100_000
linux = pytest.mark.skipif(sys.platform != "linux", reason="needs TCP_INFO and socket filters")


def start(state, transport, wall_clock=trio.current_time) -> DailyLimit:
    environment = SimpleNamespace(
        transport=transport, discovery=None, observer=Observer(), wall_clock=wall_clock
    )
    return DailyLimit(NodeConfig(state=state, bytes_per_day=LIMIT), environment, 100)


async def echo(link) -> None:
    while True:
        await link.send(await link.receive())


async def test_no_24_hours_exceed_the_limit_through_floods_and_crashes(
    autojump_clock, nursery, tmp_path
):
    rng = np.random.default_rng(0)
    network = MemoryNetwork(rng)
    await nursery.start(network.transport("peer").serve, echo)
    sent = []
    while trio.current_time() < 5 * DAY_S:
        with suppress(Unreachable):
            link = await start(tmp_path, network.transport("node")).transport.dial("peer")
            for size in rng.integers(1, 1400, rng.integers(150)):
                await link.send(bytes(int(size)))
                sent.append((trio.current_time(), size + PREFIX_BYTES + HEADER_BYTES))
        await trio.sleep(rng.exponential(2000))
    days = [sum(size for at_s, size in sent if 0 <= at_s - from_s <= DAY_S) for from_s, _ in sent]
    assert 0.9 * LIMIT < max(days) <= LIMIT
    assert sum(size for _, size in sent) > 3 * LIMIT


async def test_a_clock_that_is_set_back_costs_at_most_a_day(autojump_clock, tmp_path):
    start(tmp_path, None, lambda: 1e9).budget.spend(LIMIT)
    budget = start(tmp_path, None).budget
    assert not budget.has_room(1)
    await trio.sleep(DAY_S + 3600)
    assert budget.sent == 0


async def test_the_repeated_packets_of_a_dial_that_times_out_count(autojump_clock, tmp_path):
    async def dial(_):
        async with trio.open_nursery() as nursery:  # as for TCP, so it ends with a group
            nursery.start_soon(trio.sleep_forever)

    limit = start(tmp_path, SimpleNamespace(dial=dial))
    limit.budget.open()
    for _ in range(3):
        with trio.move_on_after(5):
            await limit.transport.dial("seed")
    assert limit.budget.sent >= 3 * 5 * 60
    with pytest.raises(Unreachable, match="is not dialled"), trio.fail_after(1):
        await limit.transport.dial("seed")


@pytest.mark.parametrize("is_asked", [False, True])
async def test_mdns_searches_and_answers_all_day(autojump_clock, tmp_path, is_asked):
    budget = start(tmp_path, None).budget
    budget.open()
    sent: list[tuple[float, int]] = []

    def pay(size: int, is_query: bool) -> bool:
        is_paid = budget.pay_discovery(size, is_query)
        if is_paid:
            sent.append((trio.current_time(), size))
        return is_paid

    async with searching(pay):
        for _ in range(24 * 60):
            await trio.sleep(60)
            if is_asked:
                pay(190, False)  # an answer
    part_s = DAY_S / 6
    for part in range(6):
        sizes = [size for at_s, size in sent if (at_s - 60) // part_s == part]
        assert 0 < sum(sizes) < LIMIT / 6 / 8


@linux
async def test_acknowledgements_count(nursery, tmp_path):
    async def flood(link):
        for _ in range(50):
            await link.send(bytes(60_000))
        await link.receive()

    address = await nursery.start(TcpTransport("127.0.0.1:0").serve, flood)
    limit = start(tmp_path, TcpTransport())
    async with await limit.transport.dial(address) as link:
        before = limit.budget.sent
        for _ in range(50):
            await link.receive()
    assert link.traffic.sent_bytes == 0
    assert limit.budget.sent > before


@linux
async def test_a_node_without_bytes_does_not_even_refuse_a_dial(nursery, tmp_path):
    limit = start(tmp_path, TcpTransport("127.0.0.1:0"))
    limit.budget.spend(LIMIT)
    address = await nursery.start(limit.transport.serve, echo)
    with pytest.raises(trio.TooSlowError), trio.fail_after(0.3):
        await TcpTransport().dial(address)
