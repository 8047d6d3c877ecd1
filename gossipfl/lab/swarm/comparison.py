"""Simulations of other algorithms on the rows of a swarm."""

import json
import math
from functools import reduce
from statistics import fmean
from typing import Final

import numpy as np
from attrs import asdict, evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import joined_rows, split_validation
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.churn import OnOff
from gossipfl.lab.simulation.experiment import TOPOLOGY, Experiment, start
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.studies.live import run_shown
from gossipfl.lab.studies.processes import local_engine
from gossipfl.lab.studies.run_history import History, history_of
from gossipfl.lab.studies.study import Case, Study
from gossipfl.lab.swarm.absences import ChurnPlan
from gossipfl.lab.swarm.own_classes import OwnClasses
from gossipfl.lab.swarm.parts import Parts
from gossipfl.lab.swarm.record import Result
from gossipfl.lab.swarm.work import Work

EVALUATIONS: Final = 30


@frozen
class Baselines:
    """experiment, rows: the swarm as a simulation.  names: the algorithms to simulate."""

    experiment: Experiment
    rows: Rows
    names: tuple[str, ...]

    @classmethod
    def of(
        cls,
        work: Work,
        names: str,
        topology: str,
        group_size: int | None,
        plan: ChurnPlan,
        own: OwnClasses,
    ) -> Baselines:
        """Raises ConfigError if one cannot run.

        names: with commas between them.  own: the swarm's classes, which "gossip" also uses.
        """
        manifest = work.manifest
        if work.parts is None or not isinstance(manifest, Manifest):
            raise ConfigError(
                "--baseline needs --data, because an app keeps its rows to itself: "
                "compare it with a second run, such as one --with-seed"
            )
        experiment = Experiment(
            manifest=manifest,
            nodes=len(work.sources),
            codec=own.codec,
            selection=own.selection,
            rule=own.rule,
            partition="by-group",
            topology=TOPOLOGY if manifest.has_groups else topology,
            group_size=group_size,
            churn=plan.churn,
            seed=plan.seed,
        )
        rows = _rows(work.parts, manifest, plan.seed)
        chosen = tuple(dict.fromkeys(map(str.strip, names.split(","))))
        for name in chosen:  # a mistake must not cost the swarm's run
            start(evolve(experiment, algorithm=name), rows)
        return cls(experiment, rows, chosen)

    def run(self, swarm: Result) -> Study:
        """Simulate the baselines for as long as the swarm has run, counted in its rounds."""
        churn = self.experiment.churn
        if isinstance(churn, OnOff):  # an offline node makes no rounds
            rounds = max(1, round(fmean(swarm.rounds) / (1 - churn.share)))
        else:
            rounds = max(1, *swarm.rounds)
        every = math.ceil(rounds / EVALUATIONS)
        experiment = evolve(self.experiment, rounds=rounds, evaluate_every=every)
        cases = [
            Case(evolve(experiment, algorithm=name), self.rows, name=f"{name} (simulated)")
            for name in self.names
        ]
        return run_shown(cases, local_engine(), None, None, logs=True)


def beside(swarm: History, baselines: Study | None) -> dict[str, History]:
    """All runs by name. The nodes of a swarm have no validation rows in common."""
    found = {"swarm": swarm}
    for name, (result,) in baselines.by_setting.items() if baselines else ():
        found[name] = history_of(result, with_validation=False)
    return found


def as_json(swarm: Result, baselines: Study | None) -> str:
    """The swarm's result, with the runs of `gossipfl simulate --json` under "baselines"."""
    if baselines is None:
        return swarm.as_json()
    runs = {result.experiment.algorithm: result.plain() for result in baselines.results}
    return json.dumps(asdict(swarm) | {"baselines": runs}, indent=1)


def _rows(parts: Parts, manifest: Manifest, seed: int) -> Rows:
    """Each node's part is a group, without as many rows as a real node keeps for validation.

    If no part is large enough for that, the test rows stand in for validation rows.
    """
    schema = manifest.schema
    rng = np.random.default_rng(seed)
    own = (
        part.with_features(schema.features_of(part.features), parts.test.columns)
        for part in parts.shares.parts
    )
    share = NodeConfig().validation
    train, held = zip(*(split_validation(each, share, rng) for each in own), strict=True)
    validation = [each for each in held if each is not None] or [parts.test]
    return Rows(
        train=reduce(joined_rows, train),
        validation=reduce(joined_rows, validation),
        test=parts.test,
        groups=np.repeat(np.arange(len(train)), list(map(len, train))),
    )
