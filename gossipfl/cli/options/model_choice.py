"""The options that select a trained model; see `gossipfl.node.model_loading`."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import click
from attrs import frozen

from gossipfl.common.options import switch
from gossipfl.common.toml import setting
from gossipfl.config import NodeConfig

if TYPE_CHECKING:
    from gossipfl.answers.trained import UsableModel
    from gossipfl.data.format import FileFormat


@frozen(kw_only=True)
class ModelChoice:
    """A model file, or a model of the node on this device."""

    model: Path | None = setting(
        None,
        "Model file, from `gossipfl train`. Default: the model of the node on this device.",
        flag="--model",
    )
    state: Path = setting(NodeConfig().state, "State directory of the node whose model to use.")
    task: str | None = setting(
        None, "Name of the task whose model to use, if the cluster has several. Default: the first."
    )
    machine: str | None = setting(
        None,
        "Machine whose answers and thresholds to use, if the node has several. With live "
        "sensors, it also selects the sensors whose names contain it.",
    )
    best: bool = switch(
        "Use the shared model with the best result on the node's validation rows, not the newest."
    )

    @property
    def directory(self) -> Path:
        """`state`, or the seed's directory on a computer without a node."""
        from gossipfl.cli.options.local_state import find_state
        from gossipfl.runtime.state.home import SEED

        return self.state if self.model else find_state(self.state, [SEED])

    def find(self, **form: bool) -> "UsableModel":
        """The model. Raises StateError and ConfigError."""
        from gossipfl.node.model_loading import find_model

        def warn(doubts: Iterable[str]) -> None:
            for doubt in doubts:
                click.echo(f"gossipfl: warning: {doubt}", err=True)

        return find_model(
            self.model,
            self.directory,
            task=self.task,
            machine=self.machine,
            best=self.best,
            warn=warn,
            **form,
        )

    def format_of(self, given: "FileFormat", note: Callable[[str], None]) -> "FileFormat":
        """The options for files, beside the node's saved settings. Raises ConfigError."""
        from gossipfl.data.readers.device_formats import beside_node
        from gossipfl.node.saved_settings.device_files import saved_machines

        machines = saved_machines(self.state) if self.model is None else ()
        found = beside_node(given, machines, self.machine)
        if found is not given:
            note(f"files are read with the saved settings of the node in {self.state}")
        return found


@frozen(kw_only=True)
class ModelForm(ModelChoice):
    """The same, and the form in which it is used."""

    shared: bool = switch(
        "Use the shared model instead of the device's own model. It is better for readings from "
        "other devices."
    )
    int8: bool = switch(
        "Run the model in 8-bit integers. It must have been trained with --quantise int8."
    )

    def find(self, **form: bool) -> "UsableModel":
        return super().find(int8=self.int8, shared=self.shared, **form)

    def prepared(self) -> "UsableModel":
        """The model, with the compiled code that runs it."""
        from gossipfl.runtime.kernels import prepare_model

        found = self.find()
        if not self.int8:
            prepare_model(found.manifest)
        return found
