"""Whatever its cluster lacks, a device answers as early and as well as it would alone."""

from contextlib import nullcontext

import pytest
import trio

from tests.simulation.cluster import SEED
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import CLUSTERS, Log, call, first_answer_s
from tests.simulation.test_joining import Site

# The inviting device is off, so the device has no cluster at all.
UNADMITTED = "unadmitted"
KINDS = [*CLUSTERS, UNADMITTED]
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
        own = {"data": log.write(folder / "device.csv"), "interval_s": 5.0}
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
        lone = cluster.found_by("lone", data=data, target="power", interval_s=5.0)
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
