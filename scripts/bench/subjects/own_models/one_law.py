"""Measures what own models cost devices that follow one law, beside the shared model with offsets.

Run it as scripts/bench/own-models [FOLDER] [--quick]. The tables and their partition are those of
scripts/bench/tables. Each node predicts its own test rows, in one division of each table.
"""

import tempfile
from pathlib import Path

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.lab.simulation.experiment import run
from gossipfl.lab.simulation.measurement import Candidate
from gossipfl.learning.report import judge_outputs
from scripts.bench.common.figures import Figures, make_parser, progress
from scripts.bench.subjects.tables.accuracy import QUICK, prepare_nodes
from scripts.bench.subjects.tables.splits import FEW_ROWS, Task, read_tasks, write_simulated


def points_gained(task: Task, train: Path) -> float:
    """The accuracy or R squared of own models, minus that of the shared model with offsets."""
    experiment, rows = prepare_nodes(task, train)
    nodes: list[Candidate] = []
    run(experiment, rows, finish=nodes.extend)
    manifest = experiment.manifest
    test = rows.test

    def score(models: list[TrainedModel]) -> float:
        outputs = np.array([model.outputs(test.features) for model in models])
        for_own_rows = outputs[task.tested, np.arange(len(test))]
        return max(0.0, judge_outputs(manifest.model().loss, for_own_rows, test).score)

    own = []
    with_offsets = []
    for node in nodes:
        shared = TrainedModel(manifest, node.replica.average, node.member.scale)
        own.append(node.member.answering(shared, experiment.rounds).model)
        with_offsets.append(shared.with_own(node.member.adapt(shared.parameters)))
    return 100 * (score(own) - score(with_offsets))


def main() -> None:
    parser = make_parser(__doc__, f"only the first {QUICK} tables")
    parser.add_argument(
        "folder", type=Path, nargs="?", metavar="FOLDER", help="tables with a column `target`"
    )
    arguments = parser.parse_args()
    with_all = []
    with_few = []
    with tempfile.TemporaryDirectory() as folder:
        if arguments.folder is None:
            write_simulated(Path(folder))
        paths = sorted((arguments.folder or Path(folder)).glob("*.csv*"))
        if not paths:
            parser.error(f"{arguments.folder} has no .csv file")
        for path in paths[: QUICK if arguments.quick else None]:
            progress(path.name)
            (task,) = read_tasks(path, Path(folder), 1)
            with_all.append(points_gained(task, task.train))
            with_few.append(points_gained(task, task.few))
            print(f"{path.name}: {with_all[-1]:+.1f}; with {FEW_ROWS} rows {with_few[-1]:+.1f}")
    figures = Figures()
    figures.add("over-offsets", float(np.mean(with_all)), "points", ">=", -0.5)
    figures.add("over-offsets-with-few-rows", float(np.mean(with_few)), "points", ">=", -0.5)
    figures.finish()
