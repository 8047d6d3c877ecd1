"""Runs simulations as tasks of a Ray cluster.

Ray sends cases to its machines in its own format, which only members of the cluster can use. The
results are the same lines of JSON as from processes. All machines need the same version of
gossipfl.
"""

import os
from collections.abc import Sequence
from typing import Any, Final

from gossipfl.errors import ConfigError, StateError
from gossipfl.lab.studies.case_messages import run_case
from gossipfl.lab.studies.extras import load_extra
from gossipfl.lab.studies.study import Case

CRASHED: Final = "a simulation's task ended early: {}; see Ray's log, or use fewer --workers"
JOIN_FIRST: Final = (
    "simulations start on a machine of the cluster: run `ray start --address=HOST:PORT` here, with "
    "the address of its head, then take --ray auto"
)

Task = Any  # Ray's generator of references to what the task yields


class RayCluster:
    """An `Engine` that uses the cores of a Ray cluster.

    address: "auto" for the cluster to which this machine belongs, HOST:PORT of a cluster's head, or
        "local" for a cluster that runs only within the `with` block.
    Raises ConfigError if Ray or the cluster is missing.
    """

    def __init__(self, address: str) -> None:
        if address.startswith("ray://"):
            # Ray Client does not support tasks that yield, which simulations use to report their
            # progress.
            raise ConfigError(f"--ray {address}: {JOIN_FIRST}")
        # Do not send usage statistics for a cluster that is started here.
        os.environ.setdefault("RAY_USAGE_STATS_ENABLED", "0")
        self._ray = load_extra("ray", "ray")
        self._address = address

    def __enter__(self) -> RayCluster:
        started = {"include_dashboard": False} if self._address == "local" else {}
        try:
            self._ray.init(address=self._address, log_to_driver=False, **started)
        except (ConnectionError, ValueError, RuntimeError) as error:
            reason = str(error).splitlines()[0][:200]
            advice = f"; {JOIN_FIRST}" if ":" in self._address else ""
            raise ConfigError(f"no Ray cluster at {self._address}: {reason}{advice}") from None
        self._run = self._ray.remote(num_cpus=1, max_retries=0)(run_case)
        return self

    def __exit__(self, *_: object) -> None:
        self._ray.shutdown()

    @property
    def cores(self) -> int:
        """Of all its machines."""
        return max(1, int(self._ray.cluster_resources().get("CPU", 1)))

    def start(self, case: Case) -> Task:
        """Start a task. Ray does not repeat it after a failure, because its messages would
        arrive twice.
        """
        return self._run.remote(case)

    def wait(self, handles: Sequence[Task]) -> Sequence[Task]:
        ready, _ = self._ray.wait(list(handles), num_returns=1, fetch_local=False)
        return list(ready)

    def receive(self, handle: Task) -> bytes:
        try:
            message: bytes = self._ray.get(next(handle))
        except (self._ray.exceptions.RayError, StopIteration) as error:
            raise StateError(CRASHED.format(type(error).__name__)) from None
        return message

    def stop(self, handle: Task, *, has_ended: bool = False) -> None:
        # Ray can abort this process if it cancels a task at the moment at which that returns.
        if not has_ended:
            self._ray.cancel(handle)
