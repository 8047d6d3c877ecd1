"""The demonstration `thermostats`: ten homes learn when people will change their setpoint.

The model predicts the setpoint one hour ahead. A cold home needs about an hour to get warm, so an
automation can start heating in time.
"""

import math
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.homes import Home, make_homes, write_history
from gossipfl.data.datasets.homes.download import CLIMATE, OUTDOOR, PEOPLE
from gossipfl.data.readers.homeassistant.exports import read_export
from gossipfl.data.readers.homeassistant.signals import wanted_signals
from gossipfl.data.readers.homeassistant.table import make_table, write_table
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.lab.swarm.alone import answer_alone
from gossipfl.lab.swarm.demo import VALIDATION, ProvenRun, join, run_proven
from gossipfl.lab.swarm.evaluation import Measure, View, train_alone
from gossipfl.lab.swarm.page import SwarmPage
from gossipfl.lab.swarm.run import Convergence
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.learning.models.layers import GRU
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.settings import TrainingSettings
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.reading import propose_schema, read

HOMES: Final = 10
WEEKS: Final = 2
LATER_WEEKS: Final = 2
HOURS: Final = 12
ROUNDS_MIN: Final = 180
ROUNDS_MAX: Final = 200
INTERVAL_S: Final = 0.15
VIEW: Final = 4
LOOK_ROUNDS: Final = 5
ROW_S: Final = 3600.0
SETPOINT: Final = "setpoint"


@frozen
class Tables:
    """The hourly data of one home: the weeks for training, and later weeks that no node gets."""

    history: Path
    later: Path


def make_tables(
    directory: Path, homes: int, weeks: int, later_weeks: int, seed: int
) -> list[Tables]:
    """Create histories in Home Assistant's format, and convert them to tables as their owners
    would.
    """
    directory.mkdir(parents=True, exist_ok=True)
    made = make_homes(homes, weeks + later_weeks, seed)
    return [_make_tables(directory, home, weeks, seed + i) for i, home in enumerate(made)]


def _make_tables(directory: Path, home: Home, weeks: int, seed: int) -> Tables:
    history = directory / f"{home.name}-history.csv"
    with history.open("w", encoding="utf-8") as file:
        write_history(home, file, seed)
    signals = wanted_signals(CLIMATE, [f"outdoor={OUTDOOR}", f"people={PEOPLE}"])
    table = make_table(read_export(history, signals), ROW_S)
    border = int(weeks * 7 * 86_400 / ROW_S)
    found = Tables(directory / f"{home.name}.csv", directory / f"{home.name}-later.csv")
    for path, rows in ((found.history, slice(border)), (found.later, slice(border, None))):
        with path.open("w", encoding="utf-8") as file:
            write_table(table.take(rows), file)
    return found


def _degrees(score: float | None) -> str:
    return "-" if score is None else f"{-score:.2f} °C off"


class LaterWeeks:
    """Evaluates each home's model on later weeks of the same home, in degrees."""

    measure = Measure("later weeks", "own error", _degrees)

    def __init__(self, manifest: Manifest, later: Mapping[str, Path]) -> None:
        """later: files by the name of the home's node."""
        self._manifest = manifest
        self._rows = {name: read(path, schema=manifest.schema) for name, path in later.items()}

    def score_view(self, view: View) -> float:
        """The negative error, because higher scores are better."""
        model = TrainedModel(self._manifest, view.average, view.scale)
        return -self.error(view.status.name, model)

    def error(self, name: str, model: UsableModel) -> float:
        """The root mean square error, as in `gossipfl evaluate`."""
        rows = self._rows[name]
        return _rms(model.outputs(rows.features) - rows.targets)

    def error_alone(self, name: str, shared: TrainedModel, earlier: Dataset) -> float:
        """The error of the home's lone twin, which learns from these rows."""
        rows = self._rows[name]
        outputs = answer_alone(shared, earlier, rows.features)
        assert outputs is not None
        return _rms(outputs - rows.targets)

    def error_of_staying(self, name: str) -> float:
        """The error of the prediction that the setpoint does not change."""
        rows = self._rows[name]
        schema = self._manifest.schema
        latest = schema.row_names.index(SETPOINT) - schema.width  # at the end of each window
        return _rms(rows.features[:, latest, None] - rows.targets)


def _rms(errors: Float32Array) -> float:
    return math.sqrt(np.square(errors, dtype=np.float64).mean())


@frozen(kw_only=True)
class ThermostatsReport(ProvenRun):
    """Errors in degrees per home, for the setpoint one hour ahead, in weeks that no model was
    trained on.

    stays: of the prediction that the setpoint does not change.
    lone: of each home's lone twin.
    mesh: of the model with which each home's node answers.
    pooled: of one model that is trained on all histories.
    """

    stays: tuple[float, ...]
    lone: tuple[float, ...]
    mesh: tuple[float, ...]
    pooled: tuple[float, ...]


def make_manifest(like: Path, seed: int) -> Manifest:
    """A small recurrent layer that reads half a day of hourly values.

    Each home has its own input statistics and its own last layer, because homes have different
    temperatures. Homes with a schedule differ from others, so each home also fine-tunes the model.
    """
    proposal = propose_schema(
        like,
        (SETPOINT,),
        Windowing(length=HOURS, horizon=1),
        Choices(predict="value", clock=("day", "week")),
    )
    targets = proposal.examples.dataset.targets.astype(np.float32)
    schema = attrs.evolve(proposal.schema, target_scale=measure_scale(targets))
    return Manifest(
        cluster="homes",
        schema=schema,
        standardise=f"local:channel:{schema.width}",
        layers=(GRU(16),),
        keep_ratio=0.1,
        seed=seed,
        personal=Personalisation(private=("head",), fine_tune=60),
        training=TrainingSettings(
            optimizer="adamw", learning_rate=0.01, weight_decay=0.1, batch_size=32, local_steps=10
        ),
    )


def run_thermostats(
    directory: Path,
    seed: int,
    homes: int = HOMES,
    rounds: int = ROUNDS_MAX,
    page: SwarmPage | None = None,
) -> ThermostatsReport:
    """Run the demonstration in an empty directory. Progress goes to standard error."""
    tables = make_tables(directory / "homes", homes, WEEKS, LATER_WEEKS, seed)
    manifest = make_manifest(tables[0].history, seed)
    warm_kernels(manifest=manifest)
    swarm = Swarm(directory, manifest, from_files([each.history for each in tables]))
    swarm.link_by_mdns(view=VIEW)
    names = [member.name for member in swarm.members]
    judge = LaterWeeks(
        manifest, {name: each.later for name, each in zip(names, tables, strict=True)}
    )
    convergence = Convergence(min(ROUNDS_MIN, rounds), rounds)
    title = f"{homes} homes, no server"
    run, models = run_proven(swarm, judge, convergence, INTERVAL_S, seed, title, page)
    # Only now, after all nodes have stopped, this process reads their training data.
    own = [read(each.history, schema=manifest.schema) for each in tables]
    # Two weeks are little data, so a model overfits. Therefore its best one is kept.
    pooled = train_alone(
        manifest, join(own), run.rounds * len(own), seed, VALIDATION, look_rounds=LOOK_ROUNDS
    )
    shared = models[0].as_shared()
    return ThermostatsReport(
        stays=tuple(judge.error_of_staying(name) for name in names),
        lone=tuple(
            judge.error_alone(name, shared, rows) for name, rows in zip(names, own, strict=True)
        ),
        mesh=tuple(judge.error(name, model) for name, model in zip(names, models, strict=True)),
        pooled=tuple(judge.error(name, pooled) for name in names),
        **attrs.asdict(run, recurse=False),
    )
