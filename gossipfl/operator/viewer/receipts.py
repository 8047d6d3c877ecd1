"""What the members have confirmed to a viewer of all that it knows."""

from attrs import Factory, evolve, frozen

from gossipfl.fleet.releases import HeldRelease
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.jobs.topics.certificates import CertificateTopic
from gossipfl.operator.viewer.delivery import Delivery


@frozen
class Receipt:
    """The answer of one linked member.

    is_equal: it has the viewer's revocations, admissions and definition, and nothing newer.
    releases: the subjects whose newest release it has.
    has_told_releases: it has no release that the viewer lacks.
    held: its newest release of a model.
    """

    serial: int
    has_revocations: bool
    has_admissions: bool
    is_equal: bool
    releases: list[int] = Factory(list)
    has_told_releases: bool = False
    held: HeldRelease | None = None


@frozen
class Receipts:
    """is_dialling: whether the viewer can still find further members soon."""

    members: list[Receipt]
    is_dialling: bool


def read_receipt(
    certificates: CertificateTopic,
    delivery: Delivery,
    neighbour: Neighbour,
    held: HeldRelease | None,
) -> Receipt:
    ours = certificates.summary()
    theirs = certificates.summary_of(neighbour)
    return Receipt(
        serial=neighbour.link.identity.serial,
        has_revocations=theirs is not None and theirs.revocations == ours.revocations,
        has_admissions=theirs is not None and theirs.archive == ours.archive,
        is_equal=theirs == ours and not delivery.awaits(neighbour),
        releases=delivery.confirmed(neighbour),
        has_told_releases=delivery.has_answered(neighbour),
        # It comes at once, before the member's report.
        held=held and evolve(held, adopted=delivery.adopted(neighbour)),
    )
