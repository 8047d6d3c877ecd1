"""What a node shows while it waits for an admission."""

from attrs import define

from gossipfl.fleet.states import State
from gossipfl.fleet.view import Condition


@define(eq=False)
class JoinWait:
    """has_cluster: False until the first admission. Otherwise the device runs in its present one.

    awaited: such as "waiting for the inviting device".  failure: why it has not joined, or "".
    """

    has_cluster: bool
    awaited: str = ""
    failure: str = ""

    @property
    def text(self) -> str:
        return "it has failed to join" if self.failure else self.awaited

    @property
    def problem(self) -> State | None:
        if not self.failure:
            return None
        place = "as the member that it is" if self.has_cluster else "without a cluster"
        problem = f"It cannot join: {self.failure.rstrip('.')}."
        return State(Condition.TROUBLED, problem, f"It continues {place}.")

    def explain(self, state: State) -> State:
        """The state of the device with this wait. Its other problems come first."""
        if state.problem:
            return state
        return self.problem or State(state.condition, advice=f"It is {self.awaited}.")
