"""Runs a viewer with the signing key for the time of one command."""

from collections.abc import Awaitable, Callable
from typing import Any

import click
import trio

from gossipfl.cli.support.watching import watch_state
from gossipfl.kernels.toolchain.executable import decline
from gossipfl.node.settings import given_config
from gossipfl.operator.directory import Operator
from gossipfl.operator.viewer.opening import ViewerDevice, admit_itself, run_viewer
from gossipfl.operator.viewer.steering import OperatorSteering
from gossipfl.operator.viewer.viewer import Viewer


def visit[T](
    operator: Operator,
    flags: dict[str, Any],
    use: Callable[[Viewer, OperatorSteering], Awaitable[T]],
) -> T:
    """The result of `use`. The directory then has all that the viewer has learnt.

    flags: settings of the viewer, such as `peer`. Raises ConfigError, StateError or Untrusted.
    """
    config = given_config(None, {**flags, "state": str(watch_state(operator))})
    results: list[T] = []

    async def run(viewer: Viewer, steering: OperatorSteering | None) -> None:
        assert steering is not None
        result = await use(viewer, steering)
        await steering.receipts()
        results.append(result)

    decline("a viewer does not train")
    admit_itself(config.state, operator)
    trio.run(run_viewer, ViewerDevice(config, operator), operator, run)
    if not results:  # Ctrl-C
        raise click.Abort
    return results[0]
