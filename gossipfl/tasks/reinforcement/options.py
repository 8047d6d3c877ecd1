"""The option of reinforcement learning."""

from typing import TYPE_CHECKING, Any

from attrs import frozen

from gossipfl.common.options import Within
from gossipfl.common.toml import setting
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.options import Interaction, TaskOptions

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.choices import Choices


@frozen(kw_only=True)
class Options(TaskOptions):
    """See `TaskOptions`."""

    environment: Any = setting(
        None,
        "Reinforcement learning, for `simulate` and `cluster create`: a Gymnasium environment with "
        "discrete actions, as an id such as CartPole-v1 or as package.module:function. Training "
        "tries random actions in it.",
        metavar="ID|FUNCTION",
        parse=lambda given: given,
    )
    discount: float | None = setting(
        None,
        "Discount factor (gamma) of --environment: the weight of a reward that comes one step "
        "later.  [default: 0.99, or lower if episodes terminate within 100 steps]",
        Within(0, 1, open_low=True, open_high=True),
    )

    @property
    def interaction(self) -> Interaction | None:
        if not self.environment:
            return None
        from gossipfl.tasks.reinforcement.task import Practice

        return Practice(self.environment, self.discount or 0.0)

    def choices(self, default: "Choices") -> "Choices":
        if self.environment:
            refuse("environment", "data file")
        return default
