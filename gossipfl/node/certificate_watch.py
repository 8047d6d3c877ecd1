"""Publishes a renewed certificate of this node, and warns of one that ends."""

import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.fleet.states import judge_certificate
from gossipfl.gossip.links.membership import MembershipService
from gossipfl.runtime.context import Context


class CertificateWatch:
    def __init__(self, context: Context, membership: MembershipService) -> None:
        self._context = context
        self._membership = membership
        self._shown = context.credentials.signed_certificate

    async def run(self) -> None:
        """Run until cancelled."""
        credentials = self._context.credentials
        while True:
            self._warn()
            with trio.move_on_after(DAY_S):
                while True:
                    if self._shown != credentials.signed_certificate:
                        self._shown = credentials.signed_certificate
                        self._membership.show_certificate(self._shown)
                    await credentials.changed.wait()

    def _warn(self) -> None:
        context = self._context
        until_s = context.credentials.certificate.not_after_s
        state = judge_certificate(until_s, context.environment.wall_clock())
        if state is not None and not context.credentials.is_revoked:
            context.observer.emit("certificate.ending", problem=state.problem, advice=state.advice)
