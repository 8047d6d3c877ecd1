"""Decides which calls and commands the clients of a broker may make.

A message does not name its sender, and other clients could read a password in it. So the node's
settings open a call for all clients, and only the broker's ACL can tell them apart.
"""

from typing import Final

from gossipfl.cluster.protection import Protection
from gossipfl.config import NodeConfig
from gossipfl.runtime.mqtt.broker import is_on_this_device

NEEDS_LOGIN: Final = (
    "Home Assistant's buttons and other commands by MQTT need a broker with a login: start the "
    "node with --mqtt-user and --mqtt-password-file"
)


def takes_commands(config: NodeConfig) -> bool:
    """Whether clients can change the model or a threshold, or mute an alarm.

    A broker that lets the node in without a login lets in any client.
    """
    return bool(config.mqtt_user)


def takes_calls(config: NodeConfig) -> bool:
    """Whether the node subscribes to them: only on loopback, unless the page has a password."""
    return _has_password(config) or is_on_this_device(config.mqtt or "")


def closed_calls(config: NodeConfig, protection: Protection) -> dict[str, str]:
    """The name of each call that is refused -> the reason."""
    reasons = {}
    # Chosen readings reveal more of the device's own model than its published predictions do.
    if config.hide_predictions or not protection.is_plain("predictions"):
        reasons["predict"] = "this device hides its predictions: ask by HTTP or Python"
    if not (_has_password(config) and takes_commands(config)):
        reasons["learn"] = (
            "results by MQTT need a node with --page, --page-password-file and --mqtt-user"
        )
    return reasons


def _has_password(config: NodeConfig) -> bool:
    return config.page is not None and config.page_password_file is not None
