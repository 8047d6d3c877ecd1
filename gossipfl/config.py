"""Settings of one node. Each field is a key of the TOML file and an option of `gossipfl node`.

Settings that all nodes of a cluster share (model, training, compression) are in the manifest.
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import cached_property
from pathlib import Path
from typing import Any, Final, Self

import attrs
from attrs.validators import deep_iterable, ge, gt, in_, le, lt, optional

from gossipfl.common.addresses import Addresses, Files
from gossipfl.common.class_files import shared_name
from gossipfl.common.conditions.language import Conditions, parse_conditions
from gossipfl.common.local_time import timestamp
from gossipfl.common.machine_names import ONLY, PLACEHOLDER, find_names, own_data, own_pairs
from gossipfl.common.options import shared_values
from gossipfl.common.toml import build, check_keys, read_toml, setting
from gossipfl.data.format import FileFormat, FormatFields
from gossipfl.errors import ConfigError
from gossipfl.protocol.coordinator.fallback import FallbackSettings
from gossipfl.protocol.gossip.allowance import DAY_MIN, MESSAGE_MIN, Limits
from gossipfl.protocol.membership.settings import Settings
from gossipfl.tasks.sensitivity import Sensitivity

PRESETS: Final[dict[str, dict[str, float]]] = {
    "local": {
        "interval_s": 0.2,
        "resend_s": 2.0,
        "probe_interval_s": 1.0,
        "probe_timeout_s": 0.3,
        "shuffle_interval_s": 10.0,
    },
    "lan": {},
    "wan": {
        "handshake_timeout_s": 20.0,
        "resend_s": 60.0,
        "probe_interval_s": 15.0,
        "probe_timeout_s": 5.0,
        "shuffle_interval_s": 120.0,
    },
    "battery": {
        "interval_s": 600.0,
        "view": 2,
        "probe_interval_s": 900.0,
        "probe_timeout_s": 30.0,
        "shuffle_interval_s": 3600.0,
    },
}
USUAL_CHECKPOINT_S: Final = 5.0
# Without `interval_s`, the pace varies around these seconds between rounds.
USUAL_INTERVAL_S: Final = 5.0
WAN_INTERVAL_S: Final = 30.0

FALLBACK_INTERVALS: Final = 3
# Sources of training data: files, or apps with data of their own.
MODEL_KEYS: Final = ("hidden", "privacy", "secure_aggregation")
# In the state directory. It stands for the data of a node that has only calls.
CALLS_FOLDER: Final = "rows-of-calls"
SOURCES: Final = ("data", "flower", "numpy_client", "sklearn", "torch", "environment")
# Settings that seeds and gateways have as well.
SHARED_KEYS: Final = (
    *("state", "listen", "peer", "web_authority", "mdns", "interface", "hints", "preset"),
    *("interval_s", "bytes_per_day", "resend_s", "handshake_timeout_s", "probe_interval_s"),
    *("probe_timeout_s", "suspicion", "shuffle_interval_s", "members_max"),
    *("checkpoint_interval_s", "seed"),
)
# Settings that can name a class in a file.
CLASS_KEYS: Final = ("selection", "rule", "scheme")
# Settings of the file format, which commands that read files have as well.
FORMAT_KEYS: Final = tuple(attrs.fields_dict(FormatFields))
# Settings that can differ between machines.
PAIR_KEYS: Final = ("columns", "labels", "unit", "missing", "where", "role")


@attrs.frozen(kw_only=True)
class NodeConfig(Sensitivity, FormatFields):
    """Settings of one node. Units are in the names. The defaults suit a home network."""

    state: Path = setting(Path("~/.gossipfl/node"), "Directory for keys, model and links.")
    data: Path | Files | Addresses | None = setting(
        None,
        "Readings: a file, a folder, or the address of live sensors. "
        "Addresses are mqtt://HOST, homeassistant://HOST, serial:///dev/PORT, "
        "modbus://HOST, opc.tcp://HOST, alsa:// for a microphone, http://, rtsp:// or camera:// "
        "for a camera, command://PROGRAM, or - for standard input; repeatable. Each file or "
        "folder is a machine, but files of periods, such as jan.csv and feb.csv, are one. Rows "
        "can be added while the node runs.",
    )
    machine: tuple[str, ...] = setting(
        (),
        "Name of a monitored machine; repeatable, or with commas. For a machine named room2, the "
        "sensor room2_air becomes the column air. With several --data files, give the names in "
        "the same order, or one name for all. Default: the files' names if there are several "
        "machines, and otherwise the device's name.",
    )
    row_s: float | None = setting(
        None,
        "Seconds between two rows that are recorded from live sensors. Default: 60. A model "
        "that needs a certain interval, as in anomaly detection, sets the default itself. If it "
        "does not, and the cluster was created with --like FILE, give the interval of that file.",
        optional(gt(0)),
    )
    recording_mb: float = setting(
        50.0,
        "Megabytes of recorded rows to keep. The oldest rows are deleted first, except those that "
        "have been given a true value.",
        gt(0),
    )
    anomalies: bool = setting(
        False, "Detect anomalies. It is the default task of a new cluster.", is_switch=True
    )
    target: str | None = setting(None, "Column that a new cluster learns to predict.")
    ahead: int | None = setting(
        None,
        "Number of hours ahead for which a new cluster forecasts --target.",
        optional([ge(1), le(48)]),
    )
    without: tuple[str, ...] = setting(
        (),
        "Column to keep on this device; repeatable. Neither its name nor its text values are "
        "sent. If this device creates the cluster, all other devices leave the column out too.",
    )
    hidden: tuple[int, ...] = setting(
        (),
        "Number of units in a hidden layer of a new cluster's model. Repeat it for each "
        "layer, starting at the input.",
    )
    privacy: str | None = setting(
        None,
        "Differential privacy of a new cluster: epsilon=3 protects each row, and "
        "epsilon=3,per=day all rows of a day together.",
        metavar="TERMS",
    )
    secure_aggregation: bool = setting(
        False,
        "Use secure aggregation in a new cluster. Training then needs at least 3 devices.",
        is_switch=True,
    )
    flower: str | None = setting(None, "Instead of data: a Flower ClientApp, package.module:name.")
    numpy_client: str | None = setting(
        None,
        "Instead of data: a client with fit and evaluate, or a function that creates it, "
        "package.module:name.",
    )
    sklearn: str | None = setting(
        None, "Instead of data: a function that creates an EstimatorTask, package.module:name."
    )
    torch: str | None = setting(
        None, "Instead of data: a function that creates a ModuleTask, package.module:name."
    )
    environment: str | None = setting(
        None,
        "Instead of data: a Gymnasium environment, as an id or package.module:function. Training "
        "tries random actions in it.",
    )
    explore: bool = setting(
        True,
        "Try random actions in --environment, and train. With --no-explore, the node only follows "
        "the cluster's policy.",
    )
    step_timeout_s: float = setting(
        60.0, "Seconds that one step of --environment may take before it counts as a fault.", gt(0)
    )
    run_config: tuple[str, ...] = setting(
        (), "Setting of the app, KEY=VALUE, the same on all nodes; repeatable."
    )
    node_config: tuple[str, ...] = setting(
        (), "Setting of the app on this node, such as partition-id=0; repeatable."
    )
    listen: str = setting(
        ":7411",
        "Address to accept links on, [HOST]:PORT. Without a host, the node listens on all "
        "addresses. Port 0 picks a free port.",
    )
    listen_web: str | None = setting(
        None,
        "Address to which a web server forwards WebSocket links, [HOST]:PORT.",
    )
    peer: tuple[str, ...] = setting(
        (),
        "Address of a peer to connect to, HOST:PORT, or wss://HOST/PATH behind a web server; "
        "repeatable.",
    )
    web_authority: Path | None = setting(
        None,
        "PEM file with the authorities to trust for wss:// and https://. Default: the system's.",
    )
    mdns: bool = setting(True, "Find peers by multicast DNS.")
    interface: tuple[str, ...] = setting(
        (),
        "IP address of the network interface to use for mDNS; repeatable. Default: all interfaces.",
    )
    hints: bool = setting(True, "Also connect to members that neighbours report.")
    advertise: tuple[str, ...] = setting(
        (),
        "Address at which others reach this node, HOST:PORT; repeatable. Default: the addresses "
        "of its interfaces.",
    )
    page: str | None = setting(
        None,
        "Address for a web page that shows this node, such as 127.0.0.1:7480, or only that port. "
        "Addresses that other computers reach need a password.",
    )
    page_password_file: Path | None = setting(
        None, "File whose first line is the password of the page."
    )
    page_url: str | None = setting(
        None,
        "Address of the page for links in messages, such as https://home.example/pi1 behind a "
        "reverse proxy. Default: that of --page.",
    )
    pictures_mb: float = setting(
        20.0,
        "Megabytes of storage for the camera pictures of events and labels that the page shows. 0 "
        "keeps no pictures, and deletes the stored ones.",
        ge(0),
    )
    hide_predictions: bool = setting(
        False,
        "Send no predictions or alarms to viewers such as `gossipfl watch`. By default, viewers "
        "get them. A cluster from `gossipfl cluster create` hides them unless it has "
        "--show-predictions. Secure aggregation and differential privacy hide them too.",
    )
    require: tuple[str, ...] = setting(
        (),
        "Protection that a cluster must have, or the node refuses it; repeatable. The choices are "
        "secure-aggregation, privacy (differential privacy with any epsilon) and privacy-per-day "
        "(the same with per=day).",
        deep_iterable(in_(("secure-aggregation", "privacy", "privacy-per-day"))),
    )
    allow_downgrade: bool = setting(
        False,
        "Accept less protection than the device has had so far, in the cluster's newest "
        "definition or in another cluster. It works once: if you leave it in a script, it does "
        "not accept later downgrades.",
        is_switch=True,
    )
    unused_rows: bool = setting(
        False,
        "Confirm that no device has trained on the present rows with differential privacy. "
        "A device that replaces another, or whose state is a copy or in memory, otherwise assumes "
        "that their privacy budget is spent.",
        is_switch=True,
    )
    preset: str = setting(
        "lan",
        "Defaults for a kind of network: local for tests on one machine, lan, wan for devices in "
        "different places, or battery.",
        in_(tuple(PRESETS)),
    )
    view: int = setting(
        4,
        "Number of links to other nodes to keep open. More links spread updates faster, and use "
        "more memory.",
        ge(1),
        le(64),
    )
    view_max: int = setting(8, "Largest number of links to accept.", ge(1), le(64))
    topology: str | None = setting(
        None,
        "Topology of the links: ring, torus, base:2 and others (see `gossipfl topology list`), the "
        "same on all nodes. Default: --view random links.",
    )
    selection: str | type | None = setting(
        None,
        "Peer selection, which chooses the neighbour of each exchange: FILE.py:Class, or a "
        "plug-in's name. Default: random.",
        metavar="NAME",
    )
    rule: str | type | None = setting(
        None,
        "Aggregation rule that merges this node's model with the newest one of each neighbour: "
        "FILE.py:Class, a plug-in's name, or a rule of `gossipfl seed`. The cluster must use "
        "--scheme plain, which a new cluster then does automatically. Default: each exchange "
        "averages two models.",
        metavar="NAME",
    )
    scheme: str | type | None = setting(
        None,
        "Codec of the cluster's updates, as FILE.py:Class, if it is not installed as a package. A "
        "new cluster uses this scheme. For a new cluster, you can also give any --scheme of "
        "`gossipfl cluster define`.",
        metavar="NAME",
    )
    interval_s: float | None = setting(
        None,
        "Mean seconds between training rounds. Default: automatic, from 0.08 s while the model "
        "improves to 320 s when it has stopped improving. Clusters that need a steady pace use 5 "
        "s.",
        optional(gt(0)),
    )
    bytes_per_day: int | None = setting(
        None,
        "Maximum number of bytes to send in any 24 hours, including packet headers. To stay below "
        "it, the node sends smaller updates and skips exchanges. Alarms, MQTT, the page and "
        "sensors are exempt.",
        optional(ge(DAY_MIN)),
    )
    max_message_bytes: int | None = setting(
        None,
        "Maximum size of one message in a model exchange, in bytes. The node shrinks its updates "
        "to fit.",
        optional(ge(MESSAGE_MIN)),
    )
    fallback_below: int = setting(
        2,
        "Number of live neighbours below which the node uses a seed. In a small cluster, it is "
        "enough that all other members are neighbours.",
        ge(1),
        le(64),
    )
    fallback_after_s: float | None = setting(
        None,
        "Seconds with too few neighbours before the node uses a seed. Default: three intervals.",
        optional(gt(0)),
    )
    fallback_return_s: float | None = setting(
        None,
        "Seconds with enough neighbours before the node returns to gossip. Default: three "
        "intervals.",
        optional(gt(0)),
    )
    prefer_seed: bool = setting(
        False,
        "Use a seed whenever one is linked, and gossip only without one. This saves bytes.",
    )
    settle_s: float = setting(
        1.0, "Seconds without new input statistics from neighbours before training starts.", ge(0)
    )
    resend_s: float = setting(10.0, "Seconds before an unanswered request is repeated.", gt(0))
    handshake_timeout_s: float = setting(5.0, "Seconds that a handshake may take.", gt(0))
    probe_interval_s: float = setting(
        5.0,
        "Seconds between liveness probes, sent to the neighbour that has been silent longest.",
        gt(0),
    )
    probe_timeout_s: float = setting(
        2.0, "Seconds to wait for a probe's answer before other members probe as well.", gt(0)
    )
    suspicion: int = setting(
        4,
        "Number of probe intervals before an unresponsive member counts as dead. It is multiplied "
        "by log10 of the number of members.",
        ge(1),
    )
    shuffle_interval_s: float = setting(
        60.0, "Seconds between two exchanges of member lists with a neighbour.", gt(0)
    )
    members_max: int = setting(
        1024,
        "Maximum number of members to store. In larger clusters, the node keeps a random sample.",
        ge(1),
        le(10_000),
    )
    alarm: tuple[str, ...] = setting(
        (),
        "Condition that raises an alarm; repeatable. It is a predicted class, such as clogged or "
        "'not ok', or a limit on a column, such as 'temperature > 80'. It can have a duration, as "
        "in 'clogged for 10 min'. Add options after semicolons: '; during Mon-Fri 18:00-06:00', "
        "'; to RECEIVER', '; repeat 10 min' and '; urgent'.",
    )
    alarm_url: tuple[str, ...] | None = setting(
        None,
        "URL to notify when an alarm or a silence (see --silence) begins or ends; repeatable. It "
        "is a webhook, such as https://ntfy.example/pumps. If gossipfl[apprise] is installed, it "
        "can also be a service such as tgram://TOKEN/CHAT. With http://, others on the network "
        "can read the messages.",
    )
    alarm_receiver: tuple[str, ...] = setting(
        (),
        "Named receiver of alarms, as NAME=URL; repeatable. It gets only the alarms whose rule "
        "contains '; to NAME'.",
    )
    alarm_repeat_interval: str = setting(
        "off",
        "Time between reminders, such as '1 h', while an alarm or a silence lasts and has not been "
        "acknowledged.",
    )
    alarm_group_wait: str = setting(
        "off",
        "Time to delay a message, such as '30 s', so that alarms that begin together are sent in "
        "one message.",
    )
    alarm_quiet_hours: tuple[str, ...] = setting(
        (),
        "Hours in which only rules with '; urgent' send messages, such as 22:00-07:00 or Sat-Sun; "
        "repeatable. Other alarms are sent afterwards if they still last.",
    )
    alarm_hide_values: bool = setting(
        False, "Leave readings and expected values out of messages about alarms.", is_switch=True
    )
    alarm_command: str | None = setting(
        None,
        "Program to run when an alarm or a silence begins or ends. Its only argument is a "
        "sentence that describes the event.",
    )
    silence: str = setting(
        "auto",
        "Time without new rows after which a machine counts as silent, such as '10 min'. A "
        "silence is shown as a problem, and is reported like an alarm. auto waits much longer "
        "than the usual gap between rows, and at least 2 minutes. off disables it.",
    )
    sure: float | None = setting(
        None,
        "Confidence threshold in percent, such as 90. A less certain class counts as unknown, and "
        "alarms ignore that row. Default: the most probable class always counts.",
        optional([gt(1), le(100)]),  # 0.9 is meant as a share
    )
    mqtt: str | None = setting(
        None,
        "MQTT broker, HOST[:PORT]. The node publishes its state there, and the prediction for the "
        "newest row. Home Assistant adds the node as a device.",
    )
    mqtt_user: str | None = setting(None, "User name for the MQTT broker.")
    mqtt_password_file: Path | None = setting(None, "File with the password for the MQTT broker.")
    mqtt_authority: Path | None = setting(
        None, "PEM file with the authorities to trust for the MQTT broker. Default: the system's."
    )
    mqtt_plain: bool | None = setting(
        None,
        "Connect to the MQTT broker without TLS. Others on the network can then read the password "
        "and the predictions. Default: on only if the broker is on this device and "
        "--mqtt-authority is not set.",
    )
    checkpoint_interval_s: float = setting(
        USUAL_CHECKPOINT_S,
        "Seconds between checkpoints on a RAM disk. A crash of the node loses at most this much "
        "local training. "
        "Models above 200 kB are stored less often, in proportion to their size. "
        "With the default value, a model that no longer improves is stored every 32 rounds.",
        gt(0),
    )
    validation: float = setting(
        0.1, "Share of the rows that is used for validation instead of training.", ge(0), lt(1)
    )
    rows_max: int = setting(
        100_000,
        "Maximum number of rows to train on, shared by all tasks and machines. If there are more, "
        "the node keeps a random sample that includes every class.",
        ge(1),
        le(10_000_000),
    )
    newest_rows: int = setting(
        0,
        "Number of newest rows to prefer in training, such as one week's rows. They supply 70 % "
        "of the training examples, so the model follows new habits. For windows and forecasts, "
        "the number counts examples instead of rows. With 0, or with differential privacy, all "
        "rows count equally.",
        ge(0),
    )
    own_offsets: bool = setting(
        True,
        "Answer with the device's own model, which learns from this device's labelled rows and "
        "from the shared model. The node never sends it to other devices. With --no-own-models, "
        "or own_offsets = false in a file, the shared model answers.",
    )
    share_summaries: bool = setting(
        True,
        "Send summaries of the labelled rows, so that the cluster remembers cases that only this "
        "device has seen. Each summary covers at least ten rows. With --no-share-summaries, the "
        "node sends none, and withdraws those that it has sent.",
    )
    forget_before: str | None = setting(
        None,
        "Date or time before which the cluster forgets this device's rows, such as 2026-03-01. It "
        "drops their summaries, unless the files still contain these rows.",
    )
    folder_interval_s: float = setting(
        10.0,
        "Seconds between checks for new files and rows. The node reads appended rows once they "
        "make up 5 % of all rows, or after 60 checks.",
        gt(0),
    )
    drift_warning: float = setting(
        0.3,
        "Threshold for a warning about drift, from 0 to 1. Drift is how much new readings differ "
        "from the first ones.",
        gt(0),
        le(1),
    )
    lateness_interval_s: float = setting(
        0.0, "Seconds between measurements of the event loop's delay; 0 disables them.", ge(0)
    )
    rounds: int | None = setting(
        None,
        "Number of rounds after which the node exits. 0 trains without end. Default: no end, but "
        "a Flower project trains for its own number of rounds, and then only exchanges.",
        optional(ge(0)),
    )
    stop_after: int = setting(
        0,
        "Number of evaluations without a better loss after which the node stops training. It "
        "still exchanges models, at growing intervals. 0 disables this limit.",
        ge(0),
    )
    train_when: str | None = setting(
        None,
        "Conditions for training, separated by commas: charging, battery > 50, temperature < 70, "
        "load < 0.7, not metered, 22:00-06:00. Unless all of them are met, the node only "
        "exchanges models. Default: it always trains.",
    )
    seed: int | None = setting(
        None, "Random seed of the node. Default: chosen by the operating system.", optional(ge(0))
    )

    def __attrs_post_init__(self) -> None:
        sources = [key for key in SOURCES if getattr(self, key) is not None]
        if len(sources) > 1:
            raise ValueError(f"{' and '.join(sources)} cannot be combined: use one of them")
        _ = self.format, self.conditions, self.machines, self.forget_before_s
        if self.view_max < self.view:
            raise ValueError(f"view_max ({self.view_max}) is below view ({self.view})")
        if self.probe_timeout_s >= self.probe_interval_s:
            raise ValueError("probe_timeout_s must be shorter than probe_interval_s")

    @property
    def format(self) -> FileFormat:
        """The format of this device's files. Raises ConfigError."""
        settings = {key: getattr(self, key) for key in FORMAT_KEYS}
        left_out = ((name, "") for name in self.without if (name, name) not in self.columns)
        settings["columns"] = (*self.columns, *left_out)
        names = self.machine if len(self.machine) == 1 else ()
        return FileFormat(**settings, machine_names=names)

    @property
    def forget_before_s(self) -> float:
        """`forget_before` as a Unix time, or 0."""
        if not self.forget_before:
            return 0.0
        try:
            time = datetime.fromisoformat(self.forget_before)
            return timestamp(time, self.format.zone)
        except ValueError:
            examples = "2026-03-01 or 2026-03-01T14:30"
            raise ValueError(f"forget_before is a date or a time, such as {examples}") from None

    @property
    def sensitivity(self) -> Sensitivity:
        return Sensitivity(**shared_values(Sensitivity, self))

    @cached_property
    def machine_names(self) -> tuple[str, ...]:
        """Those that the owner has given, or those of several files. Raises ConfigError."""
        is_divided = any(PLACEHOLDER in text for _, text in (*self.where, *self.columns))
        return find_names(self.data, self.machine, is_divided=is_divided)

    @cached_property
    def machines(self) -> Mapping[str, Self]:
        """The settings of each machine, as if it were the only one. A single one has `ONLY`."""
        names = self.machine_names
        found = {}
        for name in names:
            pairs = {key: own_pairs(getattr(self, key), name, names) for key in PAIR_KEYS}
            if len(names) == 1 and all(getattr(self, key) == pairs[key] for key in pairs):
                break
            data = own_data(self.data, name, names, self.machine)
            own = attrs.evolve(self, data=data, machine=(name,), **pairs)  # type: ignore[arg-type]
            found[name if len(names) > 1 else ONLY] = own
        return found or {ONLY: self}

    @property
    def task_options(self) -> dict[str, Any]:
        """The task that the owner has chosen for a device alone, as options of `cluster create`."""
        target = (self.target,) if self.target else None
        found = {"anomalies": self.anomalies, "target": target, "ahead": self.ahead}
        return {key: value for key, value in found.items() if value}

    @property
    def model_options(self) -> dict[str, Any]:
        """The further options of `cluster create` for a cluster that this device makes."""
        options = {key: getattr(self, key) for key in MODEL_KEYS if getattr(self, key)}
        if self.scheme:
            options["scheme"] = shared_name(self.scheme)
        elif self.rule:
            options["scheme"] = "plain"
        return options

    @property
    def expects_calls(self) -> bool:
        """Whether a command without --data is meant for calls, and has not just forgotten it."""
        return bool(self.target or self.page or self.mqtt)

    @property
    def has_only_calls(self) -> bool:
        """See `with_calls`."""
        return self.data == self.state / CALLS_FOLDER

    @property
    def may_be_alone(self) -> bool:
        """Whether these settings concern a cluster that the device creates itself."""
        return isinstance(self.data, Addresses) or bool(self.task_options or self.app_options)

    @property
    def app_options(self) -> dict[str, Any]:
        """The setting that names an app, if there is one."""
        keys = (key for key in SOURCES if key not in ("data", "environment"))
        return {key: getattr(self, key) for key in keys if getattr(self, key)}

    @property
    def conditions(self) -> Conditions | None:
        """The conditions for training; None if there are none. Raises ConfigError."""
        if self.train_when is None:
            return None
        try:
            return parse_conditions(self.train_when)
        except ConfigError as error:
            raise ConfigError(f"train_when: {error}") from None

    @property
    def usual_interval_s(self) -> float:
        """Mean seconds between rounds that are neither quickened nor slowed."""
        return self.interval_s or (WAN_INTERVAL_S if self.preset == "wan" else USUAL_INTERVAL_S)

    @property
    def limits(self) -> Limits:
        return Limits(self.bytes_per_day, self.max_message_bytes)

    @property
    def fallback(self) -> FallbackSettings:
        """The conditions under which this node uses a seed."""
        usual_s = FALLBACK_INTERVALS * self.usual_interval_s
        membership = self.membership
        return FallbackSettings(
            below=self.fallback_below,
            after_s=self.fallback_after_s or usual_s,
            return_s=self.fallback_return_s or usual_s,
            quiet_s=2 * membership.probe_interval_s + membership.probe_timeout_s,
            prefers_seed=self.prefer_seed,
        )

    @property
    def membership(self) -> Settings:
        """The settings of failure detection. It is slower if the traffic is limited."""
        settings = Settings(
            probe_interval_s=self.probe_interval_s,
            probe_timeout_s=self.probe_timeout_s,
            suspicion=self.suspicion,
            shuffle_interval_s=self.shuffle_interval_s,
            members_max=self.members_max,
            view=self.view,
        )
        return settings if self.bytes_per_day is None else settings.within(self.bytes_per_day)


COMMAND_LINE: Final = "the command line"
KEYS: Final = tuple(a.name for a in attrs.fields(NodeConfig))


def load_config(path: Path | None, flags: dict[str, Any], where: str = COMMAND_LINE) -> NodeConfig:
    """The settings from defaults, preset, file and options; later ones have priority.

    where: source of the options, for messages.
    Raises ConfigError, one line with file, key and remedy.
    """
    return _load(build_config, path, flags, where)


def load_beside[T](
    own: type[T],
    keys: Sequence[str],
    defaults: Mapping[str, Any],
    path: Path | None,
    flags: dict[str, Any],
    check: Callable[[NodeConfig, str], None] = lambda _, __: None,
) -> tuple[NodeConfig, T]:
    """Reads the settings of a program that has some of a node's settings (`keys`, with other
    `defaults`) and all fields of `own`.

    check: raises ConfigError for unsuitable settings of the node. Its second argument names their
    source. Raises ConfigError, one line with file, key and remedy.
    """
    own_keys = tuple(attribute.name for attribute in attrs.fields(own))  # type: ignore[arg-type]

    def both(settings: dict[str, Any], where: str) -> tuple[NodeConfig, T]:
        check_keys(settings, (*keys, *own_keys), where)
        node = {key: value for key, value in settings.items() if key in keys}
        config = build_config({**defaults, **node}, where)
        check(config, where)
        rest = {key: value for key, value in settings.items() if key in own_keys}
        return config, build(own, rest, where)

    return _load(both, path, flags, COMMAND_LINE)


def _load[T](
    build_from: Callable[[dict[str, Any], str], T],
    path: Path | None,
    flags: dict[str, Any],
    where: str,
) -> T:
    """Only the joined settings must be valid. Each part alone just shows where an error is."""
    if path is None:
        return build_from(flags, where)
    settings = read_toml(path)
    joined = settings | flags

    def error_of(part: dict[str, Any]) -> str:
        try:
            build_from(part, where)
        except ConfigError as error:
            return str(error)
        return ""

    try:
        return build_from(joined, where)
    except ConfigError as error:
        error_of_file = error_of(settings)
        if error_of_file == str(error):
            source = str(path)
        elif error_of_file and error_of(flags) != str(error):
            source = f"{path} with {where}"
        else:
            raise
    return build_from(joined, source)


def page_address(given: str | int) -> str:
    """A port alone is one that only this computer reaches."""
    return f"127.0.0.1:{given}" if str(given).isdecimal() else str(given)


def build_config(settings: dict[str, Any], where: str) -> NodeConfig:
    """A NodeConfig from plain values. `where` is named in errors."""
    # The default directory begins with "~", which the converter expands.
    state = {"state": attrs.fields(NodeConfig).state.default}
    if isinstance(settings.get("machine"), str):
        settings = settings | {"machine": [settings["machine"]]}
    if isinstance(page := settings.get("page"), str | int):
        settings = settings | {"page": page_address(page)}
    name = settings.get("preset")  # its validator refuses an unknown one
    preset = PRESETS.get(name, {}) if isinstance(name, str) else {}
    config = build(NodeConfig, {**state, **preset, **settings}, where)
    return config.machines.get(ONLY, config)
