"""The promise of protocol/groups/promise.py, with whole nodes and random events.

A witness notes what goes into each share, before the masks. It does not use the rule.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from collections import defaultdict
from itertools import combinations

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cluster.privacy import learner as private_steps
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.data.dataset import joined_rows
from gossipfl.data.sampling.origin import Arrival
from gossipfl.gossip.groups import service
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.groups import census
from gossipfl.protocol.groups.seat import Seat
from tests.simulation.cluster import SEED, SteadyCluster, open_records
from tests.simulation.grouped import SECURE
from tests.simulation.readings import clouds
from tests.simulation.test_private import PRIVATE

MANIFESTS = {
    "plain": attrs.evolve(SECURE, training=attrs.evolve(SECURE.training, schedule="cosine:200")),
    "private": attrs.evolve(PRIVATE, secure_aggregation=True),
}
ENOUGH = 10


class Witness:
    """updates: for each call, the number of rows and the learning rate behind each share.
    editions: for each call, the number of rows in the statistics of each device.
    columns: for each call, the summed readings of the second input, or None if they are noise.
    wiped: the devices that have lost their state.
    deaf: the one that gets no totals after its share of statistics.
    """

    def __init__(self, patch):
        self.updates, self.editions = defaultdict(dict), defaultdict(dict)
        self.wiped, self._sizes, self._used = set(), {}, [0, 0.0]
        self._keys, self._sent, self._versions = {}, b"", {}
        self.columns, self.devices = defaultdict(dict), {}
        for owner, name, note in (
            (Seat, "__init__", self._note_seat),
            (census.Census, "masked", lambda _, x, *__: setattr(self, "_sent", x.numbers)),
            (Seat, "share_statistics", self._note_statistics),
            (Seat, "train", self._note_update),
            (Trainer, "fit", lambda _, x, *__: self._note(x.samples, x.step_size)),
            (private_steps, "add_clipped", lambda _, *x: self._note(len(x[2][0]), 0.0)),
            (Privacy, "rate", lambda rate, *_: self._note(self._used[0], rate)),
        ):
            patch.setattr(owner, name, followed_by(getattr(owner, name), note))
        self.deaf, receive = None, Seat.receive
        patch.setattr(Seat, "receive", lambda *x: None if self._is_lost(*x) else receive(*x))

    def _is_lost(self, seat, call, _):
        return self._keys[seat] == self.deaf and seat.census.numbers and getattr(call, "totals", 0)

    def _note(self, rows, rate):
        self._used = [rows, rate]

    def _note_seat(self, _, seat, terms, keys, own, *__):
        self._keys[seat] = own

    def _note_update(self, _, seat, *__):
        self._sizes[seat.session.digest] = seat.size
        self.updates[seat.session.digest][seat.place], self._used = tuple(self._used), [0, 0.0]

    def _note_statistics(self, share, seat, *_):
        call, key = (seat.census.group, seat.census.edition, share.tag), self._keys[seat]
        # A known limit: a device that was wiped cannot repeat its number of rows in another group.
        has_forgotten = key in self.wiped and seat.census.edition == 1
        rows = int.from_bytes(seat.census.numbers[:8], "little")
        self._sizes[call], self.editions[call][key] = seat.size, None if has_forgotten else rows
        if seat.terms.inputs:
            squares = int.from_bytes(self._sent[-census.SQUARES[0] :], "little", signed=True)
            own = self.devices[key].running.training.inputs.machines.values()
            now = {x for each in own for x in each.readings.train.features[:, 1].tolist()} - {0}
            # A seat can repeat numbers that it has made earlier. The dead sensor's 0 adds nothing.
            then = self._versions.setdefault((key, seat.census.numbers), frozenset(now))
            self.columns[call][key] = None if squares < 0 else then
            if squares < 0 and seat.census.repeats:  # the same limit after missed totals
                self.editions[call][key] = None

    def sums(self, shares):
        return [each for call, each in shares.items() if len(each) == self._sizes[call]]

    def breaches(self):
        for parts in self.sums(self.updates):
            rows, rates = zip(*parts.values(), strict=True)
            if any(rows) and min(rows) < ENOUGH:
                yield f"an update from these rows: {rows}"
            elif len(set(rates)) > 1:
                yield f"an update at these rates: {rates}"
        for one, other in combinations(self.sums(self.editions), 2):
            both = [key for key in one if one[key] and other.get(key)]
            new = [abs(one[key] - other[key]) for key in both]
            if any(new) and sum(each >= ENOUGH for each in new) < min(3, len(new)):
                yield f"statistics that differ by these rows: {new}"
        plain = [each for each in self.sums(self.columns) if None not in each.values()]
        for one, other in combinations([{}, *plain], 2):
            new = [
                len(x ^ one.get(key, set())) for key, x in other.items() if key in one or not one
            ]
            if sum(map(bool, new)) == 1 < len(new):
                yield f"a column that differs by these readings: {new}"


def followed_by(function, note):
    def both(*arguments):
        result = function(*arguments)
        note(result, *arguments)
        return result

    return both


class Life:
    """Six devices, and what can happen to them."""

    def __init__(self, path, kind, seed, witness):
        self._rng = rng = np.random.default_rng([SEED, seed])
        counts = rng.permutation([3, *rng.integers(ENOUGH, 60, 5)])
        readings = [clouds(rng, each) for each in counts]
        self.cluster = SteadyCluster(path, readings, manifest=MANIFESTS[kind], seed=seed)
        self._witness, self._devices, self._number = witness, self.cluster.devices, 0
        self._files, self._dead = 0, []
        witness.devices = {each.key.public: each for each in self._devices}
        for device in self._devices if kind == "private" else ():
            self._spend(device)

    def _spend(self, device):
        """As in another cluster."""
        cost = device.manifest.privacy.budget / STEPS
        open_records(device).book.enter("other", cost * (STEPS - int(self._rng.integers(4, 16))))

    def _any(self):
        return self._devices[self._rng.integers(len(self._devices))]

    async def _add(self, device, count, *, has_labels=True):
        rows, self._files = clouds(self._rng, count), self._files + 1
        if device in self._dead:
            rows.features[:, 1] = 0
        if has_labels:
            device.readings = joined_rows(device.readings, rows)  # a restart reads them again
        else:
            rows = attrs.evolve(rows, targets=np.zeros((count, 0), np.float32))
        await device.running.training.inputs.add(Arrival(rows), f"{self._files}.csv")

    async def rows_for_one(self):
        await self._add(self._any(), int(self._rng.integers(2, 30)))

    async def rows_for_all(self):
        for device in self._devices:
            await self._add(device, int(self._rng.integers(20, 40)))

    async def dead_sensors(self):
        alive = self._any()
        self._dead = [each for each in self._devices if each is not alive]
        await self.rows_for_all()
        self._dead = []

    async def few_labels(self):
        await self._add(self._any(), 2)
        for device in self._devices:
            await self._add(device, 40, has_labels=False)

    async def absence(self):
        await self.cluster.cut_power(device := self._any())
        await trio.sleep(self._rng.uniform(0, 5))
        await self.cluster.start(device)

    async def reset(self, device=None, meanwhile=trio.lowlevel.checkpoint):
        await self.cluster.stop(device := device or self._any())
        self.cluster.wipe(device)
        self._witness.wiped.add(device.key.public)
        await meanwhile()
        await self.cluster.start(device)

    async def regrouping(self):
        self._number, every = self._number + 1, self._devices
        groups = [every[:3], every[3:]] if self._number % 2 else [every]
        await every[0].running.take_release(
            self.cluster.grouping(self._number, *groups, consent=every)
        )

    async def regrouping_after_missed_totals(self):
        await trio.sleep(3)
        self._witness.deaf = self._any().key.public
        await self.rows_for_all()
        await trio.sleep(3)
        await self.regrouping()
        await trio.sleep(0.5)
        self._witness.deaf = None

    async def regrouping_after_reset(self):
        """The device misses the totals of its former group, which would make its rows old."""
        await self._add(device := self._devices[self._rng.integers(1, 6)], 5)
        await self.reset(device, self.regrouping)

    async def first_breach(self, only=None):
        """only: the name of the one event to try, once all devices have rows."""
        events = [self.rows_for_one, self.rows_for_all, self.few_labels, self.absence, self.reset]
        events += [self.rows_for_all, self.few_labels, self.regrouping, self.regrouping]
        if self._devices[0].manifest.pools_statistics:
            events += [self.dead_sensors, self.regrouping_after_reset]
            events += [self.regrouping_after_missed_totals]
        events = [self.rows_for_all, getattr(self, only)] if only else self._rng.permutation(events)
        async with self.cluster.open():
            await self.cluster.start()
            for event in (self.regrouping, *events):
                await event()
                await trio.sleep(self._rng.uniform(6, 12))
                if breach := next(self._witness.breaches(), None):
                    return breach
        return None


@pytest.mark.parametrize("kind", MANIFESTS)
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(each, marks=pytest.mark.soak) for each in range(1, 12))]
)
async def test_no_sum_or_difference_is_that_of_one_device(
    autojump_clock, tmp_path, monkeypatch, kind, seed
):
    witness = Witness(monkeypatch)
    assert await Life(tmp_path, kind, seed, witness).first_breach() is None
    assert sum(any(rows for rows, _ in each.values()) for each in witness.sums(witness.updates)) > 2
    assert len(witness.sums(witness.editions)) > 1


def count_all_rows(patch):
    patch.setattr(TrainingData, "_count_summed", lambda data: (data.seen, 0))


def share_without_rows(patch):
    for module in ("protocol.groups.seat", "gossip.groups.rounds"):
        patch.setattr(f"gossipfl.{module}.has_enough", lambda _: True)
    patch.setattr(private_steps, "COUNT_MIN", 0)  # each step checks it again


def keep_own_rounds(patch):
    patch.setattr(Trainer, "rounds", property(lambda _: 0, lambda *_: None))


def make_own_steps(patch):
    patch.setattr(private_steps.PrivateLearner, "align", lambda *_: None)


def regroup_with_new_rows(patch):
    contributing = census.Census.contributing
    patch.setattr(
        census.Census, "contributing", lambda x, *y: contributing(attrs.evolve(x, added=b""), *y)
    )


@pytest.mark.parametrize(
    ("kind", "omission", "breach"),
    [
        ("plain", count_all_rows, "statistics"),
        ("plain", regroup_with_new_rows, "statistics"),
        ("plain", keep_own_rounds, "an update at these rates"),
        ("private", share_without_rows, "an update from these rows"),
        ("private", make_own_steps, "an update"),
    ],
)
async def test_the_witness_finds_a_breach_without_any_part_of_the_rule(
    autojump_clock, tmp_path, monkeypatch, kind, omission, breach
):
    omission(monkeypatch)
    for seed in range(12):
        with monkeypatch.context() as patch:
            found = await Life(tmp_path / str(seed), kind, seed, Witness(patch)).first_breach()
        if found:
            break
    assert (found or "").startswith(breach)


def add_constants(patch):
    patch.setattr(census, "find_blank", lambda _, x: np.zeros(x.shape[1], bool))


def ignore_missed_totals(patch):
    restore = service.restore_census
    patch.setattr(service, "restore_census", lambda x, y: restore(x and (*x[:4], b"", *x[5:]), y))


def ignore_that_others_repeat(patch):
    patch.setattr(census.Census, "repeats", False)


@pytest.mark.parametrize("has_rule", [False, True])
@pytest.mark.parametrize(
    ("event", "omission"),
    [
        ("dead_sensors", add_constants),
        ("regrouping_after_missed_totals", ignore_missed_totals),
        ("regrouping_after_reset", ignore_that_others_repeat),
    ],
)
async def test_only_noise_hides_the_column_of_one_device(
    autojump_clock, tmp_path, monkeypatch, event, omission, has_rule
):
    if not has_rule:
        omission(monkeypatch)
    witness = Witness(monkeypatch)
    await Life(tmp_path, "plain", 0, witness).first_breach(event)
    assert any(each.startswith("a column") for each in witness.breaches()) != has_rule
