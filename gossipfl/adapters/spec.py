"""The options of clusters whose model is trained by another framework."""

import sys
from collections.abc import Set
from typing import TYPE_CHECKING, Final

from attrs import evolve, frozen

from gossipfl.adapters.context import NodeContext, Settings, parse_settings
from gossipfl.common.options import flag_of
from gossipfl.common.toml import setting
from gossipfl.tasks.conflicts import explained, refuse
from gossipfl.tasks.spec import FROM_APP, ClusterSpec

if TYPE_CHECKING:  # `--help` loads this file
    from gossipfl.cluster.foreign import ForeignManifest

APPS: Final = ("flower", "numpy_client", "sklearn", "torch")
NAME: Final = "PKG.MODULE:NAME"
# The options of models and clusters that also apply to apps.
SHARED: Final = {"seed", "scheme", "keep_ratio", "trust", "start", "secure_aggregation"}
# The arrays of all nodes are alike, so the operator asks the app for those of the first.
ONLY_NODE: Final[dict[str, bool | int | float | str]] = {"partition-id": 0, "num-partitions": 1}


@frozen(kw_only=True)
class AppSpec:
    """An app, which has a model and data of its own."""

    flower: str | None = setting(None, "Flower ClientApp to run.", metavar="PKG.MODULE:APP")
    numpy_client: str | None = setting(None, "Flower NumPyClient to run.", metavar=NAME)
    sklearn: str | None = setting(None, "Function that returns an EstimatorTask.", metavar=NAME)
    torch: str | None = setting(None, "Function that returns a ModuleTask.", metavar=NAME)
    arrays: str | None = setting(
        None,
        "Class of a torch module, or function that returns the model or its arrays. Needed if "
        "gossipfl finds no model in the app.",
        metavar=NAME,
    )
    run_config: tuple[str, ...] = setting(
        (), "Setting of the app, KEY=VALUE, instead of the one in its pyproject.toml; repeatable."
    )
    node_config: tuple[str, ...] = setting(
        (), "Setting of the app on this node, KEY=VALUE; repeatable."
    )
    correction: bool = setting(
        True, "Use control variates, which correct for differences between the nodes' data."
    )
    given: frozenset[str] = frozenset()

    @property
    def named(self) -> list[tuple[str, str]]:
        """The option and the object of each app that is named."""
        return [(key, app) for key in APPS if (app := getattr(self, key)) is not None]

    @property
    def settings(self) -> Settings:
        """The values of --run-config. Raises ConfigError."""
        return parse_settings("--run-config", self.run_config)

    def protect(self, cluster: ClusterSpec) -> ClusterSpec:
        """These options, with secure aggregation if the app has Flower's. Raises ConfigError."""
        if not self.named:
            return cluster
        from gossipfl.adapters.project import find_masking

        is_masked = bool(find_masking(self.named[0][1]))
        return evolve(cluster, secure_aggregation=True) if is_masked else cluster

    def manifest(
        self, name: str, seed: int, cluster: ClusterSpec, given: Set[str]
    ) -> "ForeignManifest | None":
        """The agreement for the app, or None if no app is named.

        given: names of the options that were given to describe a model, its data or its cluster.
        Raises ConfigError.
        """
        if not self.named:
            for option in sorted(self.given):
                flag = flag_of(option) if self.correction else "--no-correction"
                refuse("built-in model", "app options", flag)
            return None
        (framework, app), *others = self.named
        for other, _ in others:
            refuse("app", "other app", flag_of(other))
        for option in sorted(given - SHARED):
            refuse("app", "model options", flag_of(option))
        if cluster.start not in (None, FROM_APP):
            refuse("app", "model start")
        from gossipfl.adapters.first_weights import WeightSearch, starting_with
        from gossipfl.cluster.arrays import sum_statistics
        from gossipfl.cluster.foreign import ForeignManifest

        is_summed = self.protect(cluster).secure_aggregation
        context = NodeContext(
            node_id=0,
            node_config=ONLY_NODE | parse_settings("--node-config", self.node_config),
            run_config=self.settings,
        )
        framework = framework.replace("_", "-")
        search = WeightSearch(
            framework=framework,
            source=app,
            context=context,
            seed=seed,
            arrays=self.arrays,
            may_train=not is_summed,
            say=_note,
        )
        named, specs = search.find(trained=cluster.start is not None)
        with explained():
            manifest = ForeignManifest(
                cluster=name,
                framework=framework,
                arrays=sum_statistics(specs) if is_summed else specs,
                has_frozen=any(spec.is_frozen for spec in specs),
                corrected=self.correction,
                seed=seed,
                secure_aggregation=is_summed,
                **cluster.agreed(),
            )
        return starting_with(manifest, named)

    def notes(self) -> list[str]:
        """`differences`, and what replaces the app's secure aggregation. Raises ConfigError."""
        if not self.named:
            return []
        from gossipfl.adapters.project import describe_masking

        return [*filter(None, (describe_masking(self.named[0][1]), *self.differences()))]

    def differences(self) -> list[str]:
        """What the app's server would do, and nodes do not. Raises ConfigError."""
        from gossipfl.adapters.project import read_server

        return [*read_server(self.named[0][1], self.settings).differences()]

    def plan_swarm(self, rounds: int | None) -> tuple[int | None, list[str]]:
        """The rounds of a swarm with this --rounds, and flags for its nodes. Raises ConfigError."""
        from gossipfl.adapters.project import plan_trainings

        planned = plan_trainings(self.named[0][1], self.settings, rounds)
        if planned is None:
            return rounds, ["--rounds", "0"]
        # With --rounds, a node would exit before the swarm has its results.
        return planned, ["--run-config", f"num_rounds={planned}"] if rounds else []

    def node_flags(self) -> tuple[str, ...]:
        """The options of `gossipfl node` that run this app."""
        pairs = [*self.named, *(("run_config", each) for each in self.run_config)]
        pairs += [("node_config", each) for each in self.node_config]
        return tuple(word for key, value in pairs for word in (flag_of(key), value))


def _note(sentence: str) -> None:
    sys.stderr.write(f"note: {sentence}\n")
