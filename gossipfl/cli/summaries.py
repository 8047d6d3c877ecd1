"""The first sentence of each command's help. A group's help prints these, and imports none."""

from typing import Final

# By the headings of `gossipfl --help`.
SECTIONS: Final = {
    "On one computer": {
        "demo": "See what several devices learn together.",
        "data": "Show sensors and files, record sensors, or convert files.",
        "train": "Train one model on all rows of FILE, without a cluster.",
        "predict": 'Predict the target for each row of FILE; "-" is standard input.',
        "evaluate": "Evaluate a model on FILE, which must contain the target column.",
        "model": "Show a model's layers, or convert it to 8-bit integers.",
        "export": "Write a model to the file OUTPUT, for programs that do not use gossipfl.",
        "import": "Convert FILE, a model that another program has trained, and write it to OUTPUT.",
        "compare": "Find out whether your devices would learn better together than alone.",
        "replay": "Find out which anomalies a node would have reported in earlier logs.",
    },
    "On each device": {
        "key": "Print this device's public key.",
        "node": "Run a node, which trains on this device's readings.",
        "status": "Show the state, model quality and neighbours of this device's node.",
        "journal": "List the events on this device, oldest first.",
        "alarm": "Acknowledge and snooze alarms, set maintenance windows, and test messages.",
        "normal": "Accept the latest anomaly as normal.",
        "label": "Name a fault, so that all machines recognise it.",
        "sensor": "Connect a replacement sensor, or a renamed one, to its existing column.",
        "disclose": "Share alarms or a label that secure aggregation or differential privacy "
        "would hide.",
        "doctor": "Check whether a node can run on this device.",
        "service": "Keep a node, seed, gateway or viewer running with systemd.",
        "audit": "Show which releases, settings and privacy terms the model was trained with, and "
        "since when.",
        "leave": "Leave the cluster, and optionally erase this device's keys and rows.",
    },
    "For all devices, on your computer": {
        "cluster": "Invite and revoke devices, change what they learn, and back up the cluster.",
        "watch": "Show all machines of a cluster: which have an alarm, which are silent, and what "
        "to do.",
        "release": "Release a model or settings to a running cluster, as a staged rollout.",
        "scan": "Find secrets that must not be shipped.",
    },
    "Servers and microcontrollers": {
        "seed": "Run a seed node: an optional server for a cluster.",
        "gateway": "Run a gateway, with a node for each microcontroller.",
        "device": "Try microcontrollers without a board, and write files for their firmware.",
    },
    "Experiments": {
        "simulate": "Simulate a cluster of NODES nodes, to compare algorithms and settings.",
        "swarm": "Run a cluster of NODES node processes on this machine.",
        "partition": "Show how a file's rows would be divided among nodes.",
        "topology": "Show and compare topologies.",
    },
}
FIRST_DAY: Final = "demo", "node", "status", "predict", "cluster", "watch", "compare", "doctor"
SUMMARIES: Final = {name: text for section in SECTIONS.values() for name, text in section.items()}
CLUSTER_SUMMARIES: Final = {
    "admit": "Admit the device NAME and write its join file.",
    "backup": "Write the cluster's signing key and its list of devices to one encrypted FILE.",
    "create": "Create the cluster NAME: its signing key, and the model that its devices train.",
    "define": "Change what the cluster learns: its columns, classes, layers, protection or tasks.",
    "invite": "Print an invitation that lets other devices join the cluster.",
    "list": "List the clusters on this computer, with their directories and numbers of devices.",
    "remove": "Remove the cluster NAME from this computer.",
    "restore": "Bring the signing key in the backup FILE to this computer.",
    "revoke": "Revoke the device NAME, and send the new list to all devices that can be reached.",
    "show": "Show the model and all admitted devices of the cluster NAME, or of the only one.",
}
