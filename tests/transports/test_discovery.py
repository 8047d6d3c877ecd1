"""The multicast test of `gossipfl doctor`."""

from gossipfl.transports.mdns_port import multicast_fault


async def test_multicast_on_a_missing_interface_is_explained() -> None:
    assert "192.0.2.77" in await multicast_fault("192.0.2.77")
