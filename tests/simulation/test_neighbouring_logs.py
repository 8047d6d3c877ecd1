"""Whole nodes on two logs that differ in one unit of each batch, from the first definition on.

The second life gets the noised values of the first. It must then send the same messages at the same
times. What went into each mechanism may differ only by what one unit adds.
"""

import importlib
import pkgutil
import time
from functools import partial

import numpy as np
import pytest
import trio
from attrs import frozen

from gossipfl.cluster import privacy
from gossipfl.cluster.privacy import learner
from gossipfl.operator import first_node
from gossipfl.transports.secure import SecureLink
from tests.chance import seeded
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_lessons import call, only_calls
from tests.simulation.test_local_secrecy import remove_chance
from tests.simulation.test_private import run_in_order, without_signatures

DAY_S = 86_400
HEADER = "time", "flow", "pressure", "fall", "valve", "power"
# Of the first batch, and of both.
EARLY_UNITS = 400
UNITS = 560
INTERVAL_S = 0.1
BATCH_S = 30
READING_S = 8
MODULES = [
    importlib.import_module(module.name)
    for package in (privacy, first_node)
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}.")
]


def with_cells(**cells):
    return lambda row, _: row | cells


# Each gets a row, and one that the first batch spends. A line without any cell would be no row.
CHANGES = {
    "a blank": with_cells(flow="", pressure="", valve="", power=""),
    "a rare text": with_cells(pressure="3 bar", flow="leak", valve="stuck", fall=1, alarm=1),
    "a new class": with_cells(power="burst"),
    "a code": with_cells(flow=-9999, power=-9999),
    "an extreme": with_cells(flow=3e9, pressure=-1e6, power=1e7),
    "a copy": lambda row, spent: spent | {"time": row["time"]},
}


@frozen
class Case:
    """source: "log", "undated" or "calls"."""

    per: str
    source: str
    has_classes: bool

    @property
    def unit_s(self):
        return DAY_S if self.per == "day" else 600

    def draw(self, rng, low):
        """The rows of each unit. Later ones lack the higher flows."""
        units = []
        for unit in range(UNITS):
            start_s = NOW_S - NOW_S % DAY_S + (unit - EARLY_UNITS) * self.unit_s
            count = rng.integers(1, 5) if self.per == "day" else 1
            flows = rng.uniform(low, low + (8 if unit < EARLY_UNITS else 3), count)
            units.append([self._row(rng, start_s + 3600 * at, x) for at, x in enumerate(flows)])
        return units

    def _row(self, rng, time_s, flow):
        power = round(float(20 + 3 * flow + rng.normal()), 2)
        return {
            "time": f"{np.datetime64(time_s, 's')}Z",
            "flow": round(float(flow), 3),
            "pressure": round(float(rng.uniform(1, 5)), 2),
            "fall": 0,
            "valve": str(rng.choice(["on", "off"])),
            "power": ("low", "high")[power > 32] if self.has_classes else power,
        }

    def replace(self, units, place, change):
        """A blank day has no rows, and another day can have any number."""
        spent = units[EARLY_UNITS // 2][0]
        rows = [CHANGES[change](row, spent) for row in units[place]]
        if self.per == "day":
            later = [row | {"time": row["time"].replace(":00:", ":30:")} for row in rows]
            rows = [] if change == "a blank" else sorted(rows + later, key=lambda x: x["time"])
        return [*units[:place], rows, *units[place + 1 :]]

    def append(self, path, units):
        header = HEADER[self.source == "undated" :]
        lines = [] if path.exists() else [header]
        lines += [[str(row[name]) for name in header] for rows in units for row in rows]
        with path.open("a") as file:
            file.writelines(",".join(line) + "\n" for line in lines)
        return str(path)


async def teach(machine, units):
    lessons = []
    for row in (row for rows in units for row in rows):
        readings = {name: row[name] for name in row if name not in ("time", "power")}
        lessons.append(
            {"time": row["time"], "readings": readings, "value": row["power"] or "unknown"}
        )
    for start in range(0, len(lessons), 1000):
        await call(machine, "learn", lessons[start : start + 1000])


class HeldNoise:
    """Notes the result of each mechanism. With `former` notes, it returns their results instead."""

    def __init__(self, patch, former=None):
        self.notes = []
        self._former = former
        self._is_inside = False
        for module in MODULES:
            for name in {"blurred", "frequent_words"} & vars(module).keys():
                patch.setattr(module, name, partial(self._hold, getattr(module, name), module))

    def _hold(self, mechanism, module, exact, *more, **options):
        if self._is_inside:  # the number of counted words is a secret
            return mechanism(exact, *more, **options)
        self._is_inside = True
        result = mechanism(exact, *more, **options)
        self._is_inside = False
        exact = exact.copy() if isinstance(exact, np.ndarray) else np.zeros(0)
        terms = module.__name__, exact.shape, [x for x in more if isinstance(x, float)]
        if self._former is not None:
            former_terms, former_exact, result = self._former[len(self.notes)]
            assert terms == former_terms
            assert np.linalg.norm(exact - former_exact) <= 2 + 1e-6, terms
        self.notes.append((terms, exact, result))
        return result.copy()


async def live(folder, patch, case, own, others):
    folder.mkdir()
    patch.setenv("HOME", str(folder))
    cluster = Drafted(folder, patch)
    has_calls = case.source == "calls"
    data = case.append(folder / "first.csv", own[:EARLY_UNITS])
    settings = only_calls(cluster, "first") if has_calls else {"data": data}
    terms = "epsilon=8,alone" + (",per=day" if case.per == "day" else "")
    first = cluster.found_by(
        "first", target="power", privacy=terms, interval_s=INTERVAL_S, **settings
    )
    data = case.append(folder / "other.csv", others[:EARLY_UNITS])
    cluster.admit("other", data=data, interval_s=INTERVAL_S)

    def set_clock(units):
        patch.setattr(time, "time", lambda: float(NOW_S + units * case.unit_s))

    async with cluster.open():
        viewer = cluster.watch()
        if has_calls:
            await teach(first, own[:EARLY_UNITS])
        await trio.sleep(READING_S)
        set_clock(1)
        await trio.sleep(BATCH_S)
        set_clock(UNITS - EARLY_UNITS)
        if has_calls:
            await teach(first, own[EARLY_UNITS:])
        else:
            case.append(folder / "first.csv", own[EARLY_UNITS:])
        await trio.sleep(READING_S)
        set_clock(UNITS - EARLY_UNITS + 30)
        await trio.sleep(BATCH_S)
        assert await viewer.offers()
        assert first.agent.context.privacy.book.account.count_batches() >= 2


def observe(folder, case, own, others, former=None):
    """The messages with their times, and the notes of `HeldNoise`."""
    sent = []
    distilled = []
    put = SecureLink.put
    distil = learner.distil

    def noting_put(link, frame):
        sent.append((trio.current_time(), without_signatures(frame)))
        return put(link, frame)

    def noting_distil(*arguments):
        distilled.append(distil(*arguments))
        return distilled[-1]

    with pytest.MonkeyPatch.context() as patch, seeded("all lives"):
        noise = HeldNoise(patch, former)
        patch.setattr(SecureLink, "put", noting_put)
        patch.setattr(learner, "distil", noting_distil)
        run_in_order(partial(live, folder, patch, case, own, others))
    assert case.has_classes or any(rows is not None for rows in distilled)
    return sent, noise.notes


@pytest.mark.long
@pytest.mark.parametrize(
    ("per", "source", "has_classes"),
    [
        ("row", "log", False),
        ("row", "undated", True),
        ("row", "calls", False),
        ("day", "log", False),
        pytest.param("day", "calls", True, marks=pytest.mark.soak),
    ],
)
def test_neighbouring_logs_give_equal_messages_at_equal_times(
    tmp_path, monkeypatch, per, source, has_classes
):
    remove_chance(monkeypatch)
    # Local work would shift the random bytes of signatures, and so the digests of summaries.
    monkeypatch.setattr("gossipfl.protocol.security.xeddsa.randombytes", bytes)
    rng = np.random.default_rng()  # seeded by the name of the test
    case = Case(per, source, has_classes)
    own = case.draw(rng, 0)
    others = case.draw(rng, 2)
    expected, notes = observe(tmp_path / "plain", case, own, others)
    changes = [*CHANGES]
    if source != "calls":  # a model refuses texts for numbers, and a refused call is no row
        rng.shuffle(changes)
    earlier = 0, *rng.integers(EARLY_UNITS, size=2)
    later = *rng.integers(EARLY_UNITS, UNITS, size=2), UNITS - 1
    for life in range(3):
        log = case.replace(own, earlier[life], changes[life])
        log = case.replace(log, later[life], changes[life + 3])
        sent, _ = observe(tmp_path / str(life), case, log, others, notes)
        for message, wanted in zip(sent, expected, strict=True):
            assert message == wanted, changes[life::3]
