"""In a protected cluster, nothing of a local definition reaches a message or its time."""

from functools import partial
from types import SimpleNamespace

import pytest
import trio
from nacl.public import SealedBox

from gossipfl.common import files
from gossipfl.jobs.answering.examiner import RowExaminer
from gossipfl.monitoring.own_page import read_profile
from gossipfl.runtime.environment import run_inline
from gossipfl.transports.secure import SecureLink
from tests.chance import seeded
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import Log, call, without_mode
from tests.simulation.test_private import run_in_order, without_signatures

LOG = Log(0, 10, rows=200, bend=1, has_modes=True, has_classes=True, has_codes=False, seed=1)
LIFE_S = 60
# The two halves of a life at the default pace.
SETTLING_S = 3000
RESTING_S = 600
LOCAL_WORK_S = 0.37


def with_shift(row):
    """Another local column, which tells nothing."""
    return without_mode(row) | {"shift": "day" if row["pressure"] > 3 else "night"}


def lessons(word, count):
    """Of a class that the cluster lacks."""
    readings = [{"flow": 30.0 + place, "pressure": 9.0} for place in range(count)]
    return [{"readings": each, "value": word} for each in readings]


async def with_slow_local_work(function, *arguments):
    if getattr(function, "__module__", "").startswith("gossipfl.jobs.local"):
        await trio.sleep(LOCAL_WORK_S)
    return await run_inline(function, *arguments)


def report_ranges(examiner, _, *, has_company, report=RowExaminer.report):
    report(
        examiner, [SimpleNamespace(subject="flow above 9", is_class=False)], has_company=has_company
    )


def remove_chance(monkeypatch):
    """That which the seed of a test does not reach, or which local work would shift."""
    write = files._write_whole
    seal = SealedBox.encrypt
    sealed = {}

    def write_whole(*arguments, **options):
        with seeded("names of temporary files"):
            return write(*arguments, **options)

    def seal_once(box, content):
        return sealed.setdefault((bytes(box), content), seal(box, content))

    monkeypatch.setattr(files, "_write_whole", write_whole)
    monkeypatch.setattr(SealedBox, "encrypt", seal_once)


async def live(folder, monkeypatch, protection, interval_s, change, word):
    """Returns the inputs and classes with which the device answers at the end.

    With the word "jammed", it also believes that it has learnt ranges, and its profile is read.
    """
    folder.mkdir()
    monkeypatch.setenv("HOME", str(folder))
    cluster = Drafted(folder, monkeypatch)
    data = LOG.write(folder / "first.csv", rows=600, salt=1, change=without_mode)
    cluster.found_by("first", data=data, target="power", interval_s=interval_s, **protection)
    data = LOG.write(folder / "other.csv", salt=2, change=without_mode)
    cluster.admit("other", data=data, interval_s=interval_s)
    data = LOG.write(folder / "device.csv", change=change)
    device = cluster.admit("device", data=data, interval_s=interval_s)
    async with cluster.open():
        cluster.watch()
        await trio.sleep(LIFE_S / 2 if interval_s else SETTLING_S)
        assert device.status()["pace"]["interval_s"] == (interval_s or 320)
        await call(device, "learn", lessons(word, 20))
        if word == "jammed":
            monkeypatch.setattr(RowExaminer, "report", report_ranges)
            assert await read_profile(device.agent.jobs[0].answering)
        await trio.sleep(LIFE_S / 2 if interval_s else RESTING_S)
        if word == "jammed":
            assert device.status()["gain"]["ranges_from_others_count"] == 1
        schema = device.agent.jobs[0].answering.model().manifest.schema
        return {*schema.row_columns, *schema.classes}


@pytest.mark.parametrize("interval_s", [2.0, pytest.param(None, marks=pytest.mark.soak)])
@pytest.mark.parametrize("protection", [{"privacy": "epsilon=3"}, {"secure_aggregation": True}])
def test_other_local_columns_classes_and_fits_give_equal_messages_at_equal_times(
    tmp_path, monkeypatch, protection, interval_s
):
    sent = []
    put = SecureLink.put

    def noting(link, frame):
        sent[-1].append((trio.current_time(), without_signatures(frame)))
        return put(link, frame)

    def run(name, change, word):
        sent.append([])
        main = partial(live, tmp_path / name, monkeypatch, protection, interval_s, change, word)
        with seeded("both"):
            return run_in_order(main)

    remove_chance(monkeypatch)
    monkeypatch.setattr(SecureLink, "put", noting)
    assert {"mode", "flooded"} <= run("a", lambda row: row, "flooded")
    monkeypatch.setattr("tests.simulation.drafted.run_inline", with_slow_local_work)
    assert {"shift", "jammed"} <= run("b", with_shift, "jammed")
    first, second = sent
    assert len(first) > 100
    for one, other in zip(first, second, strict=True):
        assert one == other
