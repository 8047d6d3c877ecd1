"""What the owner of an invited device has to know about the cluster's model."""

import shlex

from attrs import frozen

from gossipfl.operator.directory import Operator


@frozen
class Terms:
    """source: see `source_option`.  has_groups: whether devices train only in groups.

    forms_groups: whether the inviting node forms these by itself.
    """

    source: str
    has_groups: bool
    forms_groups: bool = False


def read_terms(operator: Operator) -> Terms:
    if not operator.manifest.has_groups:
        return Terms(source_option(operator), has_groups=False)
    from gossipfl.cluster.draft import Draft
    from gossipfl.operator.releases.grouping import forms_by_itself

    forms_groups = not isinstance(operator.manifest, Draft) and forms_by_itself(operator)
    return Terms(source_option(operator), has_groups=True, forms_groups=forms_groups)


def source_option(operator: Operator) -> str:
    """The option with which a node of this cluster names what it learns from."""
    from gossipfl.cluster.draft import Draft
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.data.recordings.media import medium_of

    agreement = operator.draft or operator.manifest
    if isinstance(agreement, Draft):
        return "--data FILE_OR_ADDRESS"
    if framework := getattr(agreement, "framework", None):
        return f"--{framework} PKG.MODULE:NAME"
    assert isinstance(agreement, Manifest)
    if agreement.schema.environment:
        return f"--environment {shlex.quote(agreement.schema.environment)}"
    return "--data FOLDER" if medium_of(agreement.schema).is_pictures else "--data FILE"
