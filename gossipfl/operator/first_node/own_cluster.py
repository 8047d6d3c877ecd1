"""Finds the cluster that a device has created."""

from pathlib import Path

from gossipfl.common.files import read_present
from gossipfl.operator.directory import IN_STATE, Operator
from gossipfl.operator.places import PATH_BYTES_MAX
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import JOINING, stored_admission


def noted_path(home: Home) -> Path | None:
    if (home.path / IN_STATE).exists():  # the state directory may have moved
        return home.path / IN_STATE
    noted = read_present(home.own_cluster, PATH_BYTES_MAX)
    return Path(noted.decode(errors="surrogateescape")) if noted else None


def own_operator(home: Home) -> Operator | None:
    """The cluster that this device has created, if the device is in it and its key is here."""
    path = noted_path(home)
    if path is None or not (path / "authority.key").exists():
        return None
    admission = newest_admission(home)
    operator = Operator(path)
    is_member = admission is not None and cluster_id_of(admission.authority) == operator.cluster_id
    return operator if is_member else None


def newest_admission(home: Home) -> Admission | None:
    joining = home.path / JOINING
    return stored_admission(joining if joining.exists() else home.admission, home.device_key())
