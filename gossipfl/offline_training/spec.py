"""The options of single-machine training, for `gossipfl train` and `gossipfl.train`."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import evolve, frozen

from gossipfl.common.options import SHARE, Within, options_of, part
from gossipfl.common.toml import setting
from gossipfl.config import FORMAT_KEYS
from gossipfl.data.format import FileFormat
from gossipfl.learning.training_fields import TrainingFields
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.registry import check_sensitivity, has_plain_outputs
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.spec import ModelSpec

if TYPE_CHECKING:  # `--help` loads this file
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.data.preprocessing.arrays import Arrays
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.data.signals.choice import Wanted
    from gossipfl.offline_training.run import TrainingLength
    from gossipfl.tasks.manifests import Show


@frozen(kw_only=True)
class TrainSpec(ModelSpec):
    """A model, and how long it is trained."""

    epochs: int | None = setting(None, "Number of passes over all rows.  [default: 50]", Within(1))
    rounds: int | None = setting(
        None, "Number of rounds with --local-steps each, instead of --epochs.", Within(1)
    )
    validation: float = setting(
        0.1,
        "Share of the rows for validation. They select the best model and the time to stop.",
        SHARE,
    )
    patience: int = setting(
        10,
        "Number of epochs or rounds without improvement before training stops; 0 disables it.",
        Within(0),
    )
    models: int | None = setting(
        None,
        "Size of the ensemble: number of models that are trained from different random numbers and "
        "combined to one.  [default: 4 for tables of up to 20,000 rows, unless you choose the "
        "layers or --rounds]",
        Within(1),
    )
    start: Path | None = setting(
        None, "Model file whose training is continued. It defines the layers, columns and scales."
    )
    test: Path | None = setting(None, "File with test rows.")
    output: Path | None = setting(None, "Model file to write.")
    sensitivity: Sensitivity = part(Sensitivity)

    @property
    def wanted_extractor(self) -> "Wanted":
        """An ensemble needs the default's hidden layer."""
        return (self.front_end or "none") if (self.models or 1) > 1 else super().wanted_extractor

    def choices(self) -> "Choices":
        """A local column stays only in models from which `without_local_columns` can remove it."""
        is_plain = not (self.model or self.standardise or self.task or self.horizon)
        is_plain &= (self.window, self.basis, self.quantise) == (1, "identity", "none")
        return evolve(super().choices(), keeps_local=is_plain)

    def begin(
        self,
        data: "Path | Arrays",
        show: "Show | None" = None,
        tell: Callable[[str], None] = lambda _: None,
    ) -> "tuple[Manifest, FileFormat]":
        """The model's manifest, and the format of the files. Raises ConfigError and DataError.

        tell: gets what the test of history has found.
        """
        from gossipfl.exports.model_files import read_model_file
        from gossipfl.offline_training.history_choice import TimesSeen, choose_history, read_series
        from gossipfl.tasks.manifests import DEFAULT_CLUSTER, continued_manifest, make_manifest

        if self.start is None:
            seen = TimesSeen(show)
            manifest = make_manifest("baseline", self, like=data, show=seen)
            if self.history is None and seen.has_times and isinstance(data, Path):
                read_logs = partial(read_series, data, self.format)
                choice = choose_history(manifest, read_logs, self.format)
                manifest = choice.manifest
                for note in choice.notes:
                    tell(note)
            return manifest, self.format
        start = read_model_file(self.start)
        given = self.given & options_of(ModelSpec).keys() - {*FORMAT_KEYS}
        manifest = continued_manifest(start.manifest.cluster, start, self, DEFAULT_CLUSTER, given)
        return manifest, self.format.after(start.known)

    def plan(self, manifest: "Manifest") -> "TrainingLength":
        """How the model of this manifest is trained. Raises ConfigError."""
        from gossipfl.answers.combined import can_combine
        from gossipfl.offline_training.run import TrainingLength

        if (self.models or 1) > 1 and not can_combine(manifest):
            refuse("models", "deep model")
        check_sensitivity(self.sensitivity, manifest.schema)
        own = self.rounds or self.hidden or self.model or self.start
        is_default = not (own or self.models) and can_combine(manifest)
        is_ensemble = is_default and manifest.schema.is_tabular
        # The rows of a window are as correlated as extracted features, so steps learn slowly.
        is_correlated = manifest.schema.has_features or _is_window_regression(manifest)
        is_head = is_correlated and manifest.is_least_squares
        # One ridge regression would ignore the settings of steps.
        steps = self.chosen(options_of(TrainingFields).keys() - {"class_weights"})
        solves = steps == {"optimizer": "ridge"} or (is_head and not steps)
        is_wide = _is_wide_regression(manifest) or _is_window_regression(manifest)
        return TrainingLength(
            is_solved=solves and not (self.epochs or self.rounds or self.start),
            epochs=self.epochs,
            rounds=self.rounds,
            patience=self.patience,
            validation=self.validation,
            models=None if is_ensemble else self.models or 1,
            tries_line=is_ensemble or (is_default and is_wide),
            refits_small=is_default,
            sensitivity=self.sensitivity,
        )


def _is_window_regression(manifest: "Manifest") -> bool:
    """Whether values are predicted from the windows of a log."""
    schema = manifest.schema
    return schema.has_log_windows and has_plain_outputs(schema) and not schema.classes


def _is_wide_regression(manifest: "Manifest") -> bool:
    """Whether values are predicted from a table that has too many inputs for pieces."""
    from gossipfl.tasks.manifests import PIECED

    schema = manifest.schema
    is_table = len(schema.shape) == 1 and not schema.has_features
    has_values = has_plain_outputs(schema) and not schema.classes
    return is_table and has_values and schema.inputs - schema.history_width > PIECED
