"""Whole nodes with `--privacy epsilon=3,per=day`."""

from datetime import UTC, datetime

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cluster.privacy.learner import PrivateLearner
from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.common.time_units import DAY_S
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.operator.releases import grouping
from gossipfl.operator.releases.publishing import release_course
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_batches import CONTINUAL, batches
from tests.simulation.test_lessons import teach
from tests.simulation.test_rehearsal import restart

DAYS = attrs.evolve(CONTINUAL, privacy=parse_privacy("epsilon=3,alone,per=day"))
ROWS = attrs.evolve(CONTINUAL, privacy=parse_privacy("epsilon=3,alone"))
TODAY = int(NOW_S // DAY_S)
HISTORY = range(-900, -800)


class Homes(Drafted):
    """Its calendar can skip days. Noise spares the counts of days.

    begun: the days of the rows of each batch that has begun or resumed, counted from TODAY.
    """

    def __init__(self, folder, monkeypatch, manifest=DAYS):
        super().__init__(folder, monkeypatch, manifest)
        self.day = 0
        self.begun = []
        begin = PrivateLearner.begin_batch

        def record(learner, budget, noise, train, units=None):
            self.begun.append(sorted((units.of_rows - TODAY).tolist()) if units else [])
            begin(learner, budget, noise, train, units)

        monkeypatch.setattr(PrivateLearner, "begin_batch", record)
        monkeypatch.setattr("gossipfl.cluster.privacy.batches.days.blurred", lambda x, *_: x)
        monkeypatch.setattr(
            "gossipfl.jobs.private.day_batches.DayBatches._clock",
            lambda _: NOW_S + self.day * DAY_S,
        )

    def home(self, name, days, rows=2, **settings):
        self.write(name, days, rows)
        return self.admit(
            name,
            data=str(self.folder / f"{name}.csv"),
            interval_s=0.2,
            folder_interval_s=0.1,
            **settings,
        )

    def write(self, name, days, rows=2, start_s=0):
        path = self.folder / f"{name}.csv"
        lines = [] if path.exists() else ["time,x,y,side\n"]
        for day in days:
            rng = np.random.default_rng([TODAY + day, start_s])
            for place, (x, y) in enumerate(rng.normal(size=(rows, 2))):
                time_s = (TODAY + day) * DAY_S + start_s + place * DAY_S // rows
                moment = datetime.fromtimestamp(time_s, UTC)
                side = "left" if x < 0 else "right"
                lines.append(f"{moment:%Y-%m-%d %H:%M:%S},{x:.3f},{y:.3f},{side}\n")
        with path.open("a") as file:
            file.writelines(lines)


@pytest.fixture
def homes(tmp_path, monkeypatch):
    return Homes(tmp_path, monkeypatch)


def twice(days):
    return sorted([*days, *days])


async def uses(device, days):
    await until(lambda: batches(device).get("used_rows") == days, within_s=600)


async def test_a_history_and_then_each_30_ended_days_are_learnt_once(homes, autojump_clock):
    home = homes.home("a", [*HISTORY, 0])
    async with homes.open():
        await until(lambda: homes.begun, within_s=10)
        homes.write("a", [-850, -5], start_s=60)
        await restart(homes, home)
        await until(lambda: homes.begun[1:], within_s=10)
        await uses(home, 100)
        assert homes.begun == [twice(HISTORY)] * 2, "a resumed batch takes no late row"
        assert batches(home)["until"] == "30 more days have ended"
        assert batches(home)["first_day"] == f"{datetime.fromtimestamp(NOW_S, UTC):%Y-%m-%d}"
        homes.write("a", [7, 29, 30])
        homes.day = 29
        await until(lambda: home.found("data.arrived"), within_s=200)
        assert batches(home)["missing_days"] == 1
        homes.day = 30
        await uses(home, 130)
        assert homes.begun[2:] == [twice([0, 7, 29])]
        assert home.agent.report_status().privacy.spending() == "epsilon 3 of 3 spent on each day"
        assert home.agent.model.mixer.replica.samples == 130


async def test_days_without_rows_make_a_batch_like_any_other(homes, autojump_clock):
    devices = homes.home("a", range(30), rows=24), homes.home("b", [40])
    async with homes.open():
        await trio.sleep(10)
        assert [x.agent.model.mixer.replica.samples for x in devices] == [1, 1]
        homes.day = 30
        for device in devices:
            await uses(device, 30)
        assert sorted(map(len, homes.begun)) == [0, 720]
        assert devices[0].status()["privacy"] == devices[1].status()["privacy"]


async def test_a_lesson_counts_by_its_time_or_else_by_its_arrival(homes, autojump_clock):
    home = homes.home("a", [5])
    lesson = {"value": "left", "readings": {"x": -1.0, "y": 2.0}}
    async with homes.open():
        await trio.sleep(5)
        await teach(home, [lesson, {**lesson, "time": NOW_S - 3 * DAY_S}])
        await teach(home, [{**lesson, "time": NOW_S - 9 * DAY_S}])
        await trio.sleep(5)
        homes.day = 30
        await until(lambda: homes.begun, within_s=600)
        await restart(homes, home)
        await until(lambda: homes.begun[1:], within_s=600)
    assert homes.begun == [[-9, -3, 0, 5, 5]] * 2


async def test_a_lesson_that_is_taught_again_is_learnt_once(homes, autojump_clock):
    home = homes.home("a", [5])
    async with homes.open():
        for _ in range(3):
            await trio.sleep(5)
            await teach(home, [{"value": "left", "readings": {"x": -1.2345678, "y": 2.7182818}}])
        homes.day = 30
        await until(lambda: homes.begun, within_s=600)
    assert homes.begun == [[0, 5, 5]]


async def test_a_group_sums_days_and_no_rows(tmp_path, monkeypatch, autojump_clock):
    homes = Homes(tmp_path, monkeypatch, attrs.evolve(DAYS, secure_aggregation=True))
    devices = [homes.home(name, HISTORY, rows) for name, rows in zip("abc", (1, 2, 5), strict=True)]
    async with homes.open():
        await trio.sleep(5)
        groups = grouping.release_groups(homes.operator, grouping.plan_groups(homes.operator))
        await devices[0].agent.take_release(groups)
        await until(lambda: all(x.status()["privacy"]["steps"] > 2 for x in devices), within_s=99)
        assert max(x.agent.model.mixer.replica.samples for x in devices) == 300


async def test_spent_rows_spend_their_days_and_the_way_back_needs_consent(
    tmp_path, monkeypatch, autojump_clock
):
    homes = Homes(tmp_path, monkeypatch, ROWS)
    home = homes.home("a", HISTORY)
    async with homes.open():
        await until(lambda: homes.begun, within_s=10)
        await home.device.take_definition(homes.sign(1, DAYS))
        await until(lambda: batches(home).get("missing_days") == 32, within_s=60)
        homes.write("a", [0, 1, 2])
        await until(lambda: home.found("data.arrived"), within_s=200)
        homes.day = 32
        await until(lambda: homes.begun[1:], within_s=600)
        assert homes.begun[1:] == [[2, 2]]
        await home.device.take_definition(homes.sign(2, ROWS))
        await trio.sleep(10)
        assert "--allow-downgrade" in str(home.status())
        assert not home.job_of(ROWS)


async def test_days_stay_spent_when_the_owner_accepts_rows(homes, autojump_clock):
    home = homes.home("a", HISTORY)
    async with homes.open():
        await until(lambda: homes.begun, within_s=10)
        await home.device.take_definition(homes.sign(1, ROWS))
        await trio.sleep(5)
        await restart(homes, home, allow_downgrade=True)
        await until(lambda: home.job_of(ROWS), within_s=30)
        await trio.sleep(10)
        assert home.agent.context.privacy.book.account.count_batches() == 1
        assert batches(home)["waiting_rows"] == 0


async def test_a_ledger_in_memory_is_in_doubt_when_privacy_arrives_later(
    tmp_path, monkeypatch, autojump_clock
):
    """A read-only card has the former definition again after each reboot."""
    homes = Homes(tmp_path, monkeypatch, attrs.evolve(ROWS, privacy=Privacy(), continual=False))
    home = homes.home("a", HISTORY)
    async with homes.open():
        await trio.sleep(2)
        monkeypatch.setattr("gossipfl.runtime.state.privacy_ledger.needs_warning", lambda _: True)
        await restart(homes, home)
        await trio.sleep(2)
        await home.device.take_definition(homes.sign(1, ROWS))
        await trio.sleep(10)
        assert not homes.begun
        assert batches(home)["earlier_rows"] == pytest.approx(180, abs=5)


async def test_two_tasks_share_the_budget_of_each_day(homes, autojump_clock):
    schema = Schema(columns=("x",), target="y", values=1, independent=True)
    second = attrs.evolve(DAYS, schema=schema, standardise="none")
    home = homes.home("a", range(30))
    async with homes.open():
        await trio.sleep(5)
        await home.device.take_definition(homes.sign(1, DAYS, second))
        await trio.sleep(20)
        homes.day = 30
        await until(lambda: homes.begun[1:], within_s=600)
        assert homes.begun == [twice(range(30))] * 2
        assert home.agent.context.privacy.book.account.epsilon == pytest.approx(3, abs=1e-3)


def test_a_file_without_dates_and_a_training_run_are_refused(homes):
    with pytest.raises(DataError, match=r"a\.csv has no dates"):
        homes.start(homes.admit("a", "x", "y"))
    with pytest.raises(ConfigError, match="per=day"):
        release_course(homes.operator)


def test_a_counter_as_large_as_unix_times_is_refused(homes):
    home = homes.home("a", HISTORY)
    path = homes.folder / "a.csv"
    header, *rows = (line.partition(",")[2] for line in path.read_text().splitlines(True))
    counted = (f"{1_700_000_000 + 10**6 * place},{row}" for place, row in enumerate(rows))
    path.write_text(f"millis,{header}{''.join(counted)}")
    with pytest.raises(DataError, match=r"a\.csv has no dates"):
        homes.start(home)


def test_an_owner_can_require_days(tmp_path, monkeypatch):
    homes = Homes(tmp_path, monkeypatch, ROWS)
    with pytest.raises(ConfigError, match="define --privacy epsilon=3,per=day"):
        homes.start(homes.home("a", HISTORY, require=["privacy-per-day"]))


@pytest.mark.parametrize(
    ("manifest", "rows", "notes"), [(ROWS, 288, 1), (ROWS, 20, 0), (DAYS, 288, 0)]
)
async def test_a_node_says_once_what_rows_minutes_apart_leave_open(
    tmp_path, monkeypatch, autojump_clock, manifest, rows, notes
):
    homes = Homes(tmp_path, monkeypatch, manifest)
    home = homes.home("a", [-2, -1], rows)
    async with homes.open():
        await trio.sleep(5)
        await restart(homes, home)
        await trio.sleep(5)
    assert len(home.found("privacy.close_rows")) == notes
