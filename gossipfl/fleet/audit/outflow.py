"""Lists what leaves a device, to whom, and in which form: for audit, page and SECURITY.md.

`Protection` decides each form. tests/fleet/audit/test_outflow.py fails for a message or a
connection that no `Flow` names.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

from attrs import frozen

from gossipfl.cluster.protection import RELEASABLE, Item, Protection, Release


class Need(StrEnum):
    """What a flow needs beside the consent of the protection. Each can follow "only"."""

    STATISTICS = "if the cluster shares statistics"
    SUMMARIES = "with labelled rows, and without --no-share-summaries or --trust open"
    ANOMALIES = "in anomaly detection"
    PREDICTIONS = "if the cluster shows predictions, and without --hide-predictions"
    GROUPS = "with secure aggregation"
    GROWTH = "if the cluster grows"
    FOUNDER = "on the device that has made the cluster"
    MDNS = "with multicast DNS"
    INVITED = "when it joins by an invitation"
    INVITES = "after `gossipfl cluster invite` on this computer"
    MESSAGES = "with --alarm-url, --alarm-receiver or --alarm-command"
    VALUES = "with alarm messages and without --alarm-hide-values"
    MQTT = "with --mqtt"
    PAGE = "with --page"
    PICTURES = "with --page and a camera"
    ADDRESSES = "with an address in --data"
    WEIGHTS = "with pictures, once, and without GOSSIPFL_WEIGHTS"
    APP = "with an app or an environment"
    GATEWAY = "on a gateway"
    BOARD = "on a microcontroller"
    UPLOAD = "on a microcontroller, if its firmware and --allow-sample-upload allow it"


@frozen
class Flow:
    """carriers: names of messages between nodes, of those of microcontrollers after "device.", of
        alarm messages after "alarm.", or paths of the modules that connect.
    item: None if no protection changes the flow.
    """

    what: str
    to: str
    carriers: str
    item: Item | None = None
    need: Need | None = None


_DAY_COUNT: Final = "The number of learnt days: by the calendar, or a noised count of a history"
_WATCHERS: Final = "members that watch"
_DEFINERS: Final = "viewers, and all members once the model uses these columns"
_MODELS: Final = "Request Reply Resync GroupJoin GroupBegin GroupShare GroupSum"
_MOMENTS: Final = "KnownMoments MomentsWanted MomentsUpdate Offer GroupJoin GroupBegin GroupShare"
_NOTICES: Final = "alarm.Change alarm.SilenceChange alarm.Lapse"
_RECEIVERS: Final = "the services and the program for alarms"
FLOWS: Final = (
    Flow("Updates of the model, and the model itself", "neighbours, seeds and its group",
         f"{_MODELS} Mismatch", "updates"),
    Flow("The number of training rows", "neighbours, seeds and its group", _MODELS, "row count"),
    Flow("Mean and variance of each input", "all members", _MOMENTS, "statistics", Need.STATISTICS),
    Flow("Summaries of groups of at least ten labelled rows: rounded means and deviations, a few "
         "correlations, a rough count, and either the class or a linear fit of the target",
         "all members but viewers", "JobFrame GroupJoin GroupBegin GroupShare", "summaries",
         Need.SUMMARIES),
    Flow("Names and units of the columns that are not left out, and the interval of the rows",
         _DEFINERS, "OfferWanted Offer DefinitionUpdate", "sensors"),
    Flow("Coarse ranges and gaps of these columns", _DEFINERS,
         "RangesWanted Offer DefinitionUpdate", "outlines"),
    Flow("The classes, and hashes of the texts in these columns, unless the texts look like names "
         "or addresses. The texts of a column that --columns names, as in NAME=NAME, are always "
         "sent without hashing", _DEFINERS,
         "ClassesWanted Offer DefinitionUpdate", "texts"),
    Flow("What the model lacks: new columns with their coarse ranges and hashed texts, further "
         "classes and hashed texts that occur in at least 5 rows, the coarse range of a target "
         "that exceeds the model's scale, and the inputs for which the device has no sensor",
         "nodes with the signing key, and then all members", "JobFrame DefinitionUpdate",
         "texts", Need.GROWTH),
    Flow("By how much running means lower its error, and the rounded interval of its rows",
         "nodes with the signing key, and the interval then all members",
         "JobFrame DefinitionUpdate", "scores", Need.GROWTH),
    Flow("Names, units, classes, quantiles and rounded scales of its first rows, and hashes of "
         "texts that do not look like names or addresses. A protected cluster gets only the texts "
         "that --columns names. If it predicts classes or values from a table, the only statistics "
         "are noised means and deviations. With --privacy, noised counts also decide the "
         "classes, and which texts and kinds of columns a table shows",
         "all members", "DefinitionUpdate", need=Need.FOUNDER),
    Flow("That it has an open question, or that its labels or answers are in doubt", _WATCHERS,
         "Vitals Report", "scores"),
    Flow("The text of an open question: columns, labels, units, a mean or ratio of readings, and "
         "a command with its paths, --columns, --labels and --unit", "viewers", "Report", "scores"),
    Flow("Usual readings, errors and thresholds, and which columns move together", "neighbours",
         "UsualErrors", "profiles", Need.ANOMALIES),
    Flow("The name of each labelled fault, and how the machine's sensors reacted", "all members",
         "KnownWords WordsWanted WordsUpdate Report", "signatures"),
    Flow("Predictions and recognised faults", "viewers", "Vitals Report", "predictions",
         Need.PREDICTIONS),
    Flow("In anomaly detection, the hours in which a column was near its threshold", "neighbours",
         "UsualErrors", "predictions", Need.PREDICTIONS),
    Flow("Labels with their machines and times", "viewers", "LabelRequest LabelAnswer",
         "predictions", Need.PREDICTIONS),
    Flow("Alarm rules, present and past alarms with machine and time, and their acknowledgement",
         "viewers", "Report", "alarms", Need.PREDICTIONS),
    Flow("When the readings of an alarm were missing or came back, and how often they crossed the "
         "limit", "viewers", "Report", "predictions", Need.PREDICTIONS),
    Flow("Which machine has silent sensors, and since when", "viewers", "Vitals Report", "alarms"),
    Flow("The newest row's time", "viewers", "Vitals Report", "scores"),
    Flow("Quality, gain, drift, problems with data, free disk space, and how many classes and "
         "ranges it knows only from other devices", _WATCHERS, "Vitals Report", "scores"),
    Flow("Whether a released model is worse on this device", "all members", "ReleaseUpdate",
         "verdicts"),
    Flow("Version, activity, rounds, traffic, battery, neighbours, names of machines, and the "
         "address of the page; for viewers also checksums of the addresses for alarms", _WATCHERS,
         "ReportWanted Vitals Report"),
    Flow("Its role, rounds and private steps, why it waits, and whether its rows have grown by a "
         "tenth", "its group (other members get its role and why it waits)",
         "GroupState GroupJoin GroupBegin Vitals Offer", need=Need.GROUPS),
    Flow("Name, certificate, network addresses, and signs of life", "all members",
         "Hello Refusal Ping Pong PingRequest PingResult Members transports/ node/device.py "
         "runtime/budget/metered.py"),
    Flow("Items that the operator has signed, including all certificates, and a list of the items "
         "that the device has",
         "neighbours and viewers",
         "Revocations Renewal KnownDefinition DefinitionUpdate KnownRelease ReleaseUpdate "
         "PartsWanted ReleasePart JobFrame"),
    Flow("Its public key, and the name of its host or machine", "the inviting node",
         "node/joining/", need=Need.INVITED),
    Flow("A join file, with the cluster key and what the operator has signed", "invited devices",
         "operator/invitations/", need=Need.INVITES),
    Flow("Sizes and times of the encrypted messages", "the network, and seeds that relay",
         "Fragment JobFrame RelayOpen RelayFrame RelayClose"),
    Flow("A random id, a tag of the cluster, its addresses and port", "the local network",
         "transports/mdns_port.py", need=Need.MDNS),
    Flow("Alarms, silent sensors, changes in what a rule can watch, and questions to the owner, "
         "with names, times and recognised faults", _RECEIVERS,
         f"{_NOTICES} monitoring/alarms/hook.py monitoring/alarms/apprise_service.py "
         "monitoring/alarms/program.py", need=Need.MESSAGES),
    Flow("The column of an alarm, the reading that raised it, its extreme, and the expected value",
         _RECEIVERS, "alarm.Change", need=Need.VALUES),
    Flow("State, quality, problems, alarms, predictions, replies to calls, names of faults, and "
         "today's measured and forecast energy for each time step",
         "the MQTT broker and its clients", "monitoring/home_assistant/ runtime/mqtt/",
         need=Need.MQTT),
    Flow("Readings, curves, predictions, a chart of the prediction against one input, replies to "
         "calls, alarms, labels, journal and metrics", "visitors of its page", "monitoring/page/",
         need=Need.PAGE),
    Flow("The newest picture of each camera, and those of events and labels",
         "visitors who may make changes on its page", "monitoring/page/picture_routes.py",
         need=Need.PICTURES),
    Flow("Logins, subscriptions, and requests for readings or pictures",
         "its sensors, cameras and brokers", "sources/", need=Need.ADDRESSES),
    Flow("A request for the weights of the network for pictures", "huggingface.co or HF_ENDPOINT",
         "data/pictures/weights.py", need=Need.WEIGHTS),
    Flow("The weights with which the first device's app has begun, and which arrays it trains",
         "all members", "JobFrame", need=Need.APP),
    Flow("An app's running statistics of batch normalisation", "neighbours and its group",
         f"JobFrame {_MODELS}", "statistics", Need.APP),
    Flow("How long each training of an app takes, which grows with its rows", "all members",
         "Request GroupShare Vitals", need=Need.APP),
    Flow("Whatever the owner's own code sends", "any address", "adapters/", need=Need.APP),
    Flow("The model, training settings, and answers", "its microcontrollers",
         "device.Grant device.Orders device.Reply device.Chunk device.GoodNight device.Refusal "
         "device.Taken device.Noted microcontrollers/gateway/", need=Need.GATEWAY),
    Flow("A board's own updates, number of samples, errors, counts of unusual and faulty values, "
         "time without a change, limits, battery and pauses", "its gateway",
         "device.Key device.Hello device.Offer device.Fetch device.Sleep device.Report",
         need=Need.BOARD),
    Flow("Summaries of at least 10 of a board's samples, if the gateway requests them",
         "its gateway", "device.SummaryPart", "summaries", Need.BOARD),
    Flow("A board's training samples", "its gateway", "device.Samples", need=Need.UPLOAD),
)  # fmt: skip


@frozen(kw_only=True)
class Outflow:
    """A flow on one device.

    leaves: whether it can leave at all.  form: such as "summed", or why it does not leave.
    """

    what: str
    to: str
    leaves: bool
    form: str


def list_outflow(
    protection: Protection, needs: Mapping[Need, bool], released: Mapping[Release, str]
) -> list[Outflow]:
    """needs: those of which it is known whether they hold. The forms name the others.

    released: the names of the owner's releases, for people.
    """
    known = {Need.GROUPS: protection.secure_aggregation, **needs}
    found = []
    for flow in FLOWS:
        if flow.need in (Need.BOARD, Need.UPLOAD):  # a board has neither audit nor page
            continue
        rules = protection.rules(flow.item) if flow.item else {"plain": ""}
        names = [
            name
            for release, name in released.items()
            if release[0] == flow.item and protection.is_released(*release)
        ]
        leaves = True
        form = " and ".join(rules)
        if names:
            form = f"plain, but only what you have released: {', '.join(names)}"
        elif "never" in rules:
            when = "not unless you release it with `gossipfl disclose`"
            when = when if flow.item in RELEASABLE else "never"
            leaves = False
            form = f"{when}, because {rules['never']}"
        elif flow.need and not known.get(flow.need):
            leaves = flow.need not in known
            form = f"{form}, only {flow.need}" if leaves else f"only {flow.need}"
        counts_days = flow.item == "row count" and protection.privacy.has_days
        what = _DAY_COUNT if counts_days else flow.what
        found.append(Outflow(what=what, to=flow.to, leaves=leaves, form=form))
    if known.get(Need.APP, True):
        what = "An app's metrics other than loss and accuracy, and its trained arrays of integers"
        found.append(Outflow(what=what, to="other members", leaves=False, form="never"))
    return found
