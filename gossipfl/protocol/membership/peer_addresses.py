"""One entry of the address book."""

from attrs import define


@define
class PeerAddresses:
    """The addresses of one peer, and when to dial it next.

    instance: the peer's instance id; None until the first handshake.
    observed: addresses that this node found itself or that the user gave. reported: addresses from
        other members' records.
    fixed: given by the user, so it is never removed.
    due_s: when to dial it next.
    failures: successive dials without a link. unanswered: dials since the peer last answered.
    turn: which address is tried first. busy: a dial is running.
    foreign: addresses where another peer answered.
    fault: why the last dial gave no link.
    has_lost_link: its link has ended, and it has answered no dial since.
    """

    instance: str | None
    observed: tuple[str, ...]
    reported: tuple[str, ...]
    fixed: bool
    due_s: float
    failures: int = 0
    unanswered: int = 0
    turn: int = 0
    busy: bool = False
    foreign: frozenset[str] = frozenset()
    fault: str = ""
    has_lost_link: bool = False

    @property
    def addresses(self) -> tuple[str, ...]:
        """All addresses, the observed ones first, because they are on one of this node's
        networks.
        """
        return self.observed + tuple(each for each in self.reported if each not in self.observed)

    @property
    def is_only_reported(self) -> bool:
        """Whether the peer is known only from other members."""
        return not self.observed

    def replace_addresses(self, addresses: tuple[str, ...], *, reported: bool) -> bool:
        """Replace the observed or the reported addresses. Returns whether they have changed."""
        before = self.reported if reported else self.observed
        if reported:
            self.reported = addresses
        else:
            self.observed = addresses
        return before != addresses
