"""Results for times teach before any model exists."""

import time

import pytest
import trio

from gossipfl.common.addresses import parse_data
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_lessons import ask, call, kept, schema_of

PULSES = {"rest": 65, "walk": 95}
RUN = 150
ROW_S = 10


@pytest.fixture
def cluster(tmp_path, monkeypatch, autojump_clock):
    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    monkeypatch.setattr(time, "time", lambda: NOW_S + autojump_clock.current_time())
    return cluster


class Band:
    """A device whose sensors lack the target."""

    def __init__(self, make, name, rng, **settings):
        data, self._inbox = with_inbox(parse_data("python://"))
        self.machine = make(name, data=data, row_s=ROW_S, interval_s=10.0, **settings)
        self._rng = rng

    async def wear(self, activity, value=None, rows=30):
        """Record rows, and name them. Returns the request."""
        since_s = time.time()
        for _ in range(rows):
            pulse, motion = self._rng.normal((PULSES.get(activity, RUN), 3), 2)
            self._inbox.put({"pulse": pulse, "motion": motion}, {})
            await trio.sleep(ROW_S)
        stretch = {"since": since_s + 2 * ROW_S, "until": time.time() - 2 * ROW_S}
        reply = await call(self.machine, "learn", {"value": value or activity, **stretch})
        assert rows - 5 <= reply.get("rows", 0) <= rows - 3, reply
        return stretch

    async def answers(self, key="class"):
        replies = [await ask(self.machine, {"pulse": x, "motion": 3}) for x in PULSES.values()]
        return [reply.get(key, reply) for reply in replies]


def first_band(cluster, rng):
    return Band(cluster.found_by, "a", rng, target="activity")


async def test_a_first_device_defines_its_model_from_them(autojump_clock, cluster, rng):
    band = first_band(cluster, rng)
    async with cluster.open():
        wrong = await band.wear("rest", "nap")
        assert (await call(band.machine, "learn", {"withdraw": True, **wrong}))["withdrawn"] == 1
        await band.wear("rest")
        assert (await call(band.machine, "learn", {"value": 3, **wrong}))["field"] == "value"
        never = {"value": "rest", "since": NOW_S - 900, "until": NOW_S - 600}
        assert "no usable readings" in (await call(band.machine, "learn", never))["error"]
        await band.wear("walk")
        await until(lambda: schema_of(band.machine), within_s=30)
        await trio.sleep(60)
        assert schema_of(band.machine).classes == ("rest", "walk")
        assert 50 <= len(kept(band.machine)) <= 54
        assert await band.answers() == ["rest", "walk"]
        told = len(band.machine.found("definition.impossible"))
        for activity in PULSES:
            await band.wear(activity)
        assert band.machine.found("definition.impossible")[told:] == []


async def test_a_protected_first_device_answers_before_it_has_the_rows_for_a_shared_model(
    autojump_clock, cluster, rng
):
    band = Band(cluster.found_by, "a", rng, target="activity", secure_aggregation=True)
    async with cluster.open():
        await band.wear("rest")
        await band.wear("walk", rows=20)
        await trio.sleep(2 * ROW_S)
        assert await band.answers() == ["rest", "walk"]
        assert (await ask(band.machine, {"unknown": 1}, id="refused"))["status"] == 422
        assert (await call(band.machine, "learn", {"id": "refused", "value": "rest"}))[
            "status"
        ] == 404
        assert "The shared model waits" in band.machine.status()["definition"]["next"]


async def test_their_numbers_are_values(autojump_clock, cluster, rng):
    band = first_band(cluster, rng)
    async with cluster.open():
        await band.wear("rest", 1)
        await band.wear("walk", 2)
        await until(lambda: schema_of(band.machine), within_s=30)
        assert not schema_of(band.machine).classes


async def test_those_of_a_member_teach_alone_and_after_the_definition(autojump_clock, cluster, rng):
    first = first_band(cluster, rng)
    band = Band(cluster.admit, "b", rng)
    async with cluster.open():
        for activity in PULSES:
            await band.wear(activity)
        await trio.sleep(30)
        assert not schema_of(band.machine)
        assert await band.answers() == ["rest", "walk"]
        for activity in PULSES:
            await first.wear(activity)
        await until(lambda: schema_of(band.machine), within_s=60)
        await trio.sleep(10)
        assert 50 <= len(kept(band.machine)) <= 54


@pytest.mark.parametrize("is_early", [True, False], ids=["before the definition", "after it"])
async def test_they_add_a_class(autojump_clock, cluster, rng, is_early):
    first = first_band(cluster, rng)
    band = Band(cluster.admit, "b", rng)
    async with cluster.open():
        for activity in ["rest", "run"] if is_early else ["rest", "rest"]:
            await band.wear(activity)
        for activity in PULSES:
            await first.wear(activity)
        await until(lambda: schema_of(band.machine), within_s=60)
        if not is_early:
            await band.wear("run")
        await until(lambda: "run" in schema_of(band.machine).classes, within_s=600, every_s=10)
        await trio.sleep(100)
        assert (await ask(band.machine, {"pulse": RUN, "motion": 3}))["class"] == "run"
        assert not band.machine.status()["unknown_classes"]


async def test_a_log_with_an_empty_target_gets_them(autojump_clock, cluster, rng, tmp_path):
    lines = ["time,pulse,activity"]
    for row in range(60):
        pulse = rng.normal(PULSES["rest" if row < 30 else "walk"], 2)
        lines.append(f"{time_text(NOW_S - 3600 + 60 * row)},{pulse:.1f},")
    (tmp_path / "log.csv").write_text("\n".join([*lines, ""]))
    a = cluster.found_by("a", data=str(tmp_path / "log.csv"), target="activity")
    async with cluster.open():
        results = [
            {"value": "rest", "since": NOW_S - 3600, "until": NOW_S - 1830},
            {"value": "walk", "since": NOW_S - 1800, "until": NOW_S},
        ]
        assert [reply.get("rows") for reply in await call(a, "learn", results)] == [30, 30]
        await until(lambda: schema_of(a), within_s=30)
        await trio.sleep(60)
        assert (await ask(a, {"pulse": 95}))["class"] == "walk"
