"""Reaches the devices of a cluster from one command: through `gossipfl watch`, or as a viewer."""

import time
from collections.abc import Awaitable, Callable, Collection
from functools import partial
from typing import Any

import click
import trio
from attrs import evolve

from gossipfl.cli.support.delivering import (
    EVERYTHING,
    await_receipts,
    catch_up,
    deliver,
    news_of_release,
    print_disputes,
)
from gossipfl.cli.support.visiting import visit
from gossipfl.cli.support.watching import ask_viewer, watch_state
from gossipfl.cluster.draft import Definition, Step
from gossipfl.cluster.offer import sign_targets
from gossipfl.node.settings import given_config
from gossipfl.operator.definitions.released_settings import present_release
from gossipfl.operator.definitions.summed_ranges import states_of
from gossipfl.operator.directory import VIEWER, Operator
from gossipfl.operator.places import cluster_flag
from gossipfl.operator.releases.grouping import current_groups
from gossipfl.operator.viewer import steering
from gossipfl.operator.viewer.offers import Standing
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.groups.ranges import next_call
from gossipfl.protocol.wire.releases import GROUPS
from gossipfl.runtime.service import wait_for_any
from gossipfl.runtime.status_socket import read_answer

# Seconds that devices get to receive a definition and to switch to its model.
DELIVERY_S = 20.0
LOOK_S = 0.25
ATTEMPTS = 3


class Devices:
    """flags: settings of the viewer, such as `peer`. Raises ConfigError."""

    def __init__(self, operator: Operator, flags: dict[str, Any]) -> None:
        self._operator = operator
        self._flags = flags
        self._config = given_config(None, {**flags, "state": str(watch_state(operator))})
        # A backup can be older than all devices.
        is_restored = bool(operator.ledger.numbers_from)
        self._has_devices = is_restored or any(VIEWER not in e.roles for e in operator.members)
        self._offers: dict[str, bytes] = {}
        # Also a definition that needs no offers must first find the devices that it will reach.
        searching = {**flags, "mdns": self._config.mdns}
        may_lag = operator.ledger.has_copies or present_release(operator) is not None
        self._answered = catch_up(operator, searching) if may_lag else set()

    @property
    def step(self) -> Step:
        """The weight of a definition, by how sure it is that no later one is unknown here."""
        if not self._operator.ledger.has_copies:
            return Step.DECIDED
        devices = self._operator.devices
        answered = self._answered | {each.serial for each in devices if each.name in self._offers}
        if self._operator.is_majority(answered):
            return Step.DECIDED
        witnesses = self._operator.witnesses
        has_answer = answered & witnesses if witnesses else answered
        return Step.MINORITY if has_answer else Step.UNINFORMED

    def offers(self, targets: Collection[str] = ()) -> dict[str, bytes]:
        """The offers of the devices that answer, by name.

        The directory then has what other holders of the key have signed.
        targets: columns whose texts the devices have to send plainly, because they become classes.
        """
        signed = sign_targets(self._operator.authority, targets) if targets else b""
        arguments = {"targets": signed.hex()} if targets else {}
        for left in reversed(range(ATTEMPTS)):
            if (answer := ask_viewer(self._config.state, "offers", **arguments)) is None:
                ask = partial(Viewer.offers, targets=signed)
                self._offers = self._visit(ask, settles=True) if self._has_devices else {}
                break
            self._offers = {name: bytes.fromhex(text) for name, text in answer["offers"].items()}
            if not left or not self._lacks_sums():
                break
            time.sleep(steering.LOOK_S)
        return self._offers

    def _lacks_sums(self) -> bool:
        """A running viewer may not have the groups yet, or have answered before their sums."""
        groups = current_groups(self._operator).groups
        states = (states_of(each, self._offers) for each in groups)
        return any(not each or next_call(each) for each in states)

    def deliver(self, definition: Definition) -> list[Standing]:
        """Send the operator's newest definition. Returns what the devices say about it."""

        def is_done(found: list[Standing]) -> bool:
            using = {e.name for e in found if e.number >= definition.number and e.is_used}
            return using >= {*self._offers, *(each.name for each in found)}

        async def send(viewer: Viewer) -> list[Standing]:
            for _ in range(round(DELIVERY_S / LOOK_S)):
                if is_done(viewer.standings()):
                    break
                await trio.sleep(LOOK_S)
            return viewer.standings()

        if self._operator.settle_dispute():
            click.echo(
                "Two holders of the signing key had defined at once, and one definition had lost. "
                "This command ends the warning about it."
            )
        print_disputes(self._operator)
        until_s = time.monotonic() + DELIVERY_S
        # Each viewer finds the file in the cluster's directory.
        while (answer := ask_viewer(self._config.state, "standings")) is not None:
            found = read_answer(list[Standing], answer.get("standings"))
            if is_done(found) or time.monotonic() > until_s:
                return found
            time.sleep(LOOK_S)
        return self._visit(send, settles=not self._offers) if self._has_devices else []

    def deliver_release(self, subject: int) -> None:
        """Call it after `deliver`, because only protected devices take groups or a course."""
        flags = {**self._flags, "mdns": self._config.mdns}
        name = self._operator.manifest.first_releases[subject]
        title = "The list of groups" if subject == GROUPS else "The training run"
        if not deliver(self._operator, flags, evolve(news_of_release(subject), name=title)):
            command = f"gossipfl release {name}{cluster_flag(self._operator.path)}"
            click.echo(f"{title} has reached no device yet. `{command}` tries again.")

    async def _find_devices(self, viewer: Viewer) -> None:
        """Returns when all admitted devices have answered, or when no further one is found."""
        names = {each.name for each in self._operator.devices}

        async def find_all() -> None:
            while not names <= {each.name for each in viewer.standings()}:  # noqa: ASYNC110
                await trio.sleep(LOOK_S)

        await wait_for_any(viewer.settle, find_all)

    def _visit[T](self, use: Callable[[Viewer], Awaitable[T]], *, settles: bool) -> T:
        """settles: whether to search for devices first, because none is known to answer."""

        async def settled(viewer: Viewer, holder: steering.OperatorSteering) -> T:
            if settles:
                await self._find_devices(viewer)
                await await_receipts(holder.receipts, EVERYTHING, (), 0.0)
            return await use(viewer)

        return visit(self._operator, self._flags, settled)
