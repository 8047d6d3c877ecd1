"""The devices of a comparison in a cluster with a protection."""

from attrs import evolve

from gossipfl.data.datasets.devices import joined_devices
from gossipfl.errors import ConfigError
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.simulation.private import units_of_device
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.tasks.manifests import manifest_for, rescaled
from gossipfl.tasks.private_layers import with_hidden_layer
from gossipfl.tasks.spec import ClusterSpec


def with_protection(fleet: Fleet, cluster: ClusterSpec) -> Fleet:
    """The same rows, with the model of a cluster that begins protected. Raises ConfigError."""
    rows, _ = joined_devices([each.earlier for each in fleet.holdouts.values()])
    schema = rescaled(fleet.manifest, rows, fleet.spec, cluster).schema
    spec = fleet.spec
    if weights := fleet.manifest.training.class_weights:  # balancing them again needs the files
        spec = evolve(spec, class_weights=weights)
    manifest = manifest_for(fleet.manifest.cluster, schema, spec, cluster)
    count = len(fleet.holdouts)
    if manifest.has_groups and count < SIZE_MIN:
        raise ConfigError(f"secure aggregation needs {SIZE_MIN} devices, and these are {count}")
    units = units_of_device(manifest, rows, count)
    return evolve(fleet, manifest=with_hidden_layer(manifest, units, spec.given))
