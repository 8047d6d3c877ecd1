"""Churn in a swarm: a node's process is suspended while the node is offline."""

from collections.abc import Sequence
from pathlib import Path

from attrs import frozen

from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.churn import Churn, OnOff, Presence, Trace
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.studies.traces import read_trace
from gossipfl.lab.swarm.evaluation import View
from gossipfl.lab.swarm.member import Member


@frozen
class ChurnPlan:
    """churn: its times are in rounds, as in a simulation whose rounds take one second.

    interval_s: the real seconds of a round.
    seed: the random seed. A simulation with the same one has the same absences.
    """

    churn: Churn
    interval_s: float
    seed: int


def plan_churn(share_or_trace: float | Path, nodes: int, interval_s: float, seed: int) -> ChurnPlan:
    """The plan for the value of --churn. Raises ConfigError and DataError."""
    if not isinstance(share_or_trace, Path):
        return ChurnPlan(OnOff(share=share_or_trace), interval_s, seed)
    switches = read_trace(share_or_trace, nodes).switches
    trace = Trace((time_s / interval_s, node, is_online) for time_s, node, is_online in switches)
    return ChurnPlan(trace, interval_s, seed)


class Absences:
    """Takes the members of a swarm offline, and back online."""

    def __init__(self, members: Sequence[Member], plan: ChurnPlan | None) -> None:
        self._members = members
        self._plan = plan
        self._engine = Engine()
        self._presence = Presence(len(members))
        self._last_views: dict[str, View] = {}
        if plan is not None:
            plan.churn.start(self._engine, self._presence, stream(plan.seed, "churn"))

    def with_absent(self, online: Sequence[View]) -> list[View]:
        """The views of all nodes. As in a simulation, an offline node counts with its last one."""
        self._last_views |= {view.status.name: view for view in online}
        names = {view.status.name for view in online}
        present = (x.name for x in self._members if x.name in names or x.is_away)
        return [self._last_views[name] for name in present]

    def follow(self, time_s: float) -> None:
        """Suspend and resume processes. Call it between two requests for their views."""
        if self._plan is None:
            return
        self._engine.run_until(time_s / self._plan.interval_s)
        for node, member in enumerate(self._members):
            if member.answers and member.name in self._last_views:
                member.set_away(not self._presence.is_online(node))

    @property
    def are_all_gone(self) -> bool:
        """Whether all nodes are offline, and none will return."""
        trace = self._plan and self._plan.churn
        if not isinstance(trace, Trace) or any(self._presence.online):
            return False
        return all(time <= self._engine.now_s for time, _, _ in trace.switches)

    def end(self) -> None:
        """Resume all processes, which then can be asked and stopped."""
        for member in self._members:
            member.set_away(False)
