"""Chooses the services that the node of an app runs besides its job."""

from gossipfl.adapters.learner import ForeignLearner
from gossipfl.gossip.links.mesh import Mesh
from gossipfl.jobs.apps.statistics import StatisticsSharing
from gossipfl.jobs.apps.weights import WeightTransfer
from gossipfl.jobs.context import JobContext

AppService = WeightTransfer | StatisticsSharing


def open_services(context: JobContext, mesh: Mesh) -> list[AppService]:
    services: list[AppService] = []
    if context.weights is not None:
        services.append(WeightTransfer(context, mesh, context.weights))
    learner = context.job.learner
    may_share = context.agreement.protection.is_plain("statistics")
    if may_share and isinstance(learner, ForeignLearner) and learner.statistics().size:
        services.append(StatisticsSharing(context, mesh, learner))
    return services
