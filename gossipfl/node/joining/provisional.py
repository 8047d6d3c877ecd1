"""The admission with which a device runs until it has a real one.

It is never stored, and the device has no links with it. So the services of a node need no second
form for a device without a cluster.
"""

import hashlib
from typing import Any, Final

from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import KIND
from gossipfl.cluster.protection import PER_DAY, PRIVACY, SECURE_AGGREGATION
from gossipfl.config import NodeConfig
from gossipfl.node.joining.joining import default_name
from gossipfl.protocol.invitations.text import PEER
from gossipfl.protocol.security.admission import CLUSTER_KEY_BYTES, Admission
from gossipfl.protocol.security.authority import SEED_BYTES, VALID_DAYS_MAX, Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import RevocationList
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.protections import expected_measures
from gossipfl.runtime.state.written import begin_inventory
from gossipfl.tasks.draft_options import UNEQUAL

# Stands for the terms of a cluster that must have differential privacy. No budget is spent on it.
SOME_PRIVACY: Final = "epsilon=8,alone"
TAG_BYTES: Final = 3


def provisional_key(home: Home) -> DeviceKey:
    """The stored key, or else one that is only in memory.

    A card without an invitation can still become an image, whose copies must not share a key.
    So only `prepare_join` stores one, when it has read an invitation.
    """
    if (home.path / "device.key").exists():
        return home.device_key()
    begin_inventory(home.path)
    return DeviceKey.generate()


def provisional_admission(config: NodeConfig, home: Home, key: DeviceKey) -> Admission:
    """It is the same at each start with this key and these settings, whatever the clock shows."""
    seed = hashlib.blake2b(key.secret, digest_size=SEED_BYTES, person=b"gossipfl alone").digest()
    authority = Authority.from_seed(seed)
    # Copies of one image have one host name, and can use one MQTT broker.
    draft = Draft.of(f"waiting-{authority.cluster_id[:TAG_BYTES].hex()}", _options(config, home))
    return Admission(
        authority=authority.public,
        cluster_key=hashlib.blake2b(seed, digest_size=CLUSTER_KEY_BYTES).digest(),
        certificate=authority.admit(
            default_name(config), key.public, (PEER,), 1, 0, VALID_DAYS_MAX
        ),
        manifest=authority.sign(KIND, draft.body),
        revocations=authority.revoke(RevocationList()),
    )


def _options(config: NodeConfig, home: Home) -> dict[str, Any]:
    """The owner's task, and each protection that the owner expects of the cluster."""
    options = {**config.task_options, UNEQUAL: True}
    measures = expected_measures(config, home)
    if config.privacy or measures & {PRIVACY, PER_DAY}:
        options["privacy"] = config.privacy or SOME_PRIVACY
    if config.secure_aggregation or SECURE_AGGREGATION in measures:
        options["secure_aggregation"] = True
    return options
