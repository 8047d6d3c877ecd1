"""The name that a new device proposes for itself."""

import pytest

from gossipfl.config import NodeConfig
from gossipfl.node.joining.joining import default_name, proposal_of


@pytest.mark.parametrize(
    ("given", "name"),
    [
        ("Kühlraum", "Kuehlraum"),
        ("Ku\u0308hlraum 2", "Kuehlraum-2"),
        ("Straße", "Strasse"),
        ("Chambre réfrigérée", "Chambre-refrigeree"),
        ("Chłodnia", "Chlodnia"),
        ("冷蔵室", "device"),
    ],
)
def test_letters_with_accents_are_spelt_in_ascii(given, name):
    assert proposal_of(given) == name


def test_a_name_in_the_ledger_stays():
    config = NodeConfig(machine=("Kühlraum",))
    assert default_name(config) == "Kuehlraum"
    assert default_name(config, ["K-hlraum"]) == "K-hlraum"
