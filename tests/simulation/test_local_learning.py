"""Whatever its cluster lacks, a device answers as early and as well as it would alone."""

from contextlib import nullcontext
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.operator.invitations.book import Book
from gossipfl.protocol.invitations.text import write_invitation
from tests.simulation.cluster import SEED, until
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import CLUSTERS, Log, call, first_answer_s
from tests.simulation.test_joining import DAY_S, Site

# The inviting device is off, so the device has no cluster at all.
UNADMITTED = "unadmitted"
KINDS = [*CLUSTERS, UNADMITTED]
FACTOR = 20
LEARNING_S = 240
# Links and statistics take seconds, and so does the random pause before a first round.
LATER_S = 8
ERROR_RATIO_MAX = 1.25
# Of wrong classes. With fewer, a few rows would decide the ratio.
WRONG_SHARE_MIN = 0.08


@pytest.mark.parametrize("kind", KINDS)
async def test_no_cluster_delays_or_spoils_the_answers_of_a_device(
    kind, tmp_path, monkeypatch, autojump_clock, sized
):
    """With `-s`, it prints the ratio of the errors."""
    for draw in range(sized(1, 5)):
        folder = tmp_path / str(draw)
        folder.mkdir()
        monkeypatch.setenv("HOME", str(folder))
        (folder / "empty.csv").write_text("time,flow,pressure,power\n")
        log = Log.draw(SEED + 100 * draw + KINDS.index(kind))
        own = {"data": log.write(folder / "device.csv"), "interval_s": None}
        if kind == UNADMITTED:
            cluster = Site(folder, monkeypatch)
            device = cluster.newcomer(target="power", **own)
            joining = cluster.joining(device, cluster.invite())
        else:
            cluster = Drafted(folder, monkeypatch)
            CLUSTERS[kind](cluster, log, folder)
            device = cluster.admit("device", **own)
            joining = nullcontext()
        data = log.write(folder / "lone.csv")
        lone = cluster.found_by("lone", data=data, target="power", interval_s=None)
        first_s = {}

        async def note(machine, log=log, first_s=first_s):
            first_s[machine] = await first_answer_s(machine, log, LEARNING_S)

        async with cluster.open(), joining:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(note, device)
                nursery.start_soon(note, lone)
                await trio.sleep(LEARNING_S)
            assert first_s[device] <= first_s[lone] + LATER_S, log
            errors = [log.error(await call(x, "predict", log.requests())) for x in (device, lone)]
        least = WRONG_SHARE_MIN if log.has_classes else 0
        ratio = max(errors[0], least) / max(errors[1], least)
        print(f"{kind}: {ratio:.2f} of {errors[1]:.2f}, after {first_s[device]:g} s; {log}")
        assert ratio <= ERROR_RATIO_MAX, log


async def test_both_devices_keep_their_answers_through_an_admission_and_growth(
    tmp_path, monkeypatch, autojump_clock
):
    """The newcomer has a further column, and far larger values. Rounds have their usual pace."""
    small = Log(0, 10, 300, bend=0, has_modes=False, has_classes=False, has_codes=False, seed=1)
    large = evolve(small, has_modes=True, seed=2)
    site = Site(tmp_path, monkeypatch)
    first = site.found_by("first", target="power", data=small.write(tmp_path / "a.csv"))
    first.config = evolve(first.config, interval_s=None)
    site.machines.clear()
    invitation = Book(site.operator).issue(1, DAY_S, ["first:7411"])[1]
    data = large.write(tmp_path / "b.csv", law=lambda power: 2000 - FACTOR * power)
    device = site.newcomer(target="power", data=data)
    async with site.open(), site.joining(device, Path(write_invitation(invitation))):
        site.start(first)
        await until(lambda: first.found("round"), within_s=10)
        for _ in range(12):
            await trio.sleep(2)
            assert small.error(await call(first, "predict", small.requests(50))) < 2
            answers = await call(device, "predict", large.requests(50))
            assert large.error([{"value": (2000 - x["value"]) / FACTOR} for x in answers]) < 2
        assert len(device.found("definition.used")) > 1
