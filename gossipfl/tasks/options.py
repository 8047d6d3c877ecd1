"""The base class of a task's own options, and what these can name in place of a data file."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from attrs import frozen

if TYPE_CHECKING:  # `--help` loads the options of all tasks
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.common.arrays import Vector
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.data.windows import Windowing
    from gossipfl.learning.learner import Learner


class Interaction(Protocol):
    """A user's code with which nodes make their own examples. Its methods raise ConfigError.

    context: an `adapters.context.NodeContext`, which the code gets.
    """

    @property
    def rounds(self) -> int:
        """The usual number of rounds of a simulation."""

    @property
    def code(self) -> str:
        """Its name and source code, by which results of earlier runs are known again."""

    def manifest(
        self, name: str, spec: Any, cluster: Any, context: Any, *, may_act: bool
    ) -> "Manifest":
        """That of a `ModelSpec` and a `ClusterSpec`.  may_act: whether nothing real can move."""

    def close(self) -> None:
        """Release what its learners and judges have opened."""

    def learner(self, manifest: "Manifest", context: Any, seed: int) -> "Learner":
        """The learner of a simulated node."""

    def judge(self, manifest: "Manifest", context: Any) -> "Callable[[Vector | None, int], float]":
        """What gives a model's score on that node for a random seed, and leaves the node as is.

        None instead of a model stands for the best of random and some constant actions.
        """


@frozen(kw_only=True)
class TaskOptions:
    """A task with options has a subclass named `Options` in the file `options.py` of its folder.

    Its fields are flags of all commands that make a model, and keywords of their functions. The
    first one selects the task.
    """

    @property
    def interaction(self) -> Interaction | None:
        """What the selected task learns from, if it has no data file."""
        return None

    def choices(self, default: "Choices") -> "Choices":
        """The user's choices about a file, with those that these options make."""
        return default

    def windowing(self, default: "Windowing") -> "Windowing":
        """How rows become examples, if this task is selected."""
        return default
