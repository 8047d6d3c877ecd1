"""What a seed has in the place of data: its coordinator, and the settings for it."""

from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossipfl.config import SHARED_KEYS, NodeConfig, load_beside
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.runtime.state.home import SEED

if TYPE_CHECKING:
    from gossipfl.cluster.agreement import Agreement
    from gossipfl.jobs.job import Job
    from gossipfl.jobs.opening import JobOpener

STATE: Final = SEED
# Settings of NodeConfig that apply to a seed; `interval_s`: between exchanges with other seeds.
NODE_KEYS: Final = (
    *SHARED_KEYS,
    *("listen_web", "advertise", "page", "page_password_file", "lateness_interval_s", "rounds"),
    "scheme",
)


def load_settings(
    path: Path | None, flags: dict[str, Any]
) -> tuple[NodeConfig, CoordinatorSettings]:
    """Read a TOML file, then apply flags. Raises ConfigError with file, key and remedy."""
    return load_beside(CoordinatorSettings, NODE_KEYS, {"state": str(STATE)}, path, flags)


def coordinator_opener(settings: CoordinatorSettings) -> "JobOpener":
    """The opener that gives a seed its coordinator instead of data."""

    def open_coordinator(config: NodeConfig, manifest: "Agreement", _: bytes, __: object) -> "Job":
        # The engine loads faster and smaller after `run_device` has prepared the process.
        import numpy as np

        from gossipfl.jobs.job import Job
        from gossipfl.protocol.coordinator.coordinator import Coordinator
        from gossipfl.tasks.conflicts import check

        if settings.rule != "mean":
            check({"robust rule", *manifest.protection.features})
        settings.check_trust(manifest.trust)
        rng = np.random.default_rng(config.seed)
        return Job(manifest, coordinator=Coordinator(settings, manifest.parameters, rng))

    return open_coordinator
