"""The sentence for each event, and the events that have none."""

from typing import Final

from attrs import frozen

from gossipfl.protocol.security.revocations import REJOIN


@frozen
class Sentence:
    """What a note says about an event.

    text, advice: may contain fields of the event, as in `{peer}`. `{first_round}` is the value in
        the first event of the note.
    about: events with the same values in these fields become one note per day.
    sums: fields whose sum the text shows.
    is_problem: whether the user may have to act.
    expected: a reason or warning that ends with this is no problem.
    solved_by: later events that end the problem, if they have the same values in `about`.
    """

    text: str
    advice: str = ""
    about: tuple[str, ...] = ()
    sums: tuple[str, ...] = ()
    is_problem: bool = False
    expected: str | None = None
    solved_by: tuple[str, ...] = ()


def _problem(
    text: str, advice: str = "", *, about: tuple[str, ...] = (), solved_by: tuple[str, ...] = ()
) -> Sentence:
    return Sentence(text, advice, about, is_problem=True, solved_by=solved_by)


ROUND: Final = "round"
ANOMALY: Final = "anomaly.seen"
# Not in any log: `write_notes` adds it where a run has no end.
INTERRUPTED: Final = "node.interrupted"
_PEER: Final = ("peer",)
_DEVICE: Final = ("device",)
_ALARM: Final = ("peer", "rule")
_SILENCE: Final = ("peer", "what")
_DISK: Final = (
    "Check whether the disk is full, worn out or read-only. What the node learns in the meantime "
    "is lost if it restarts."
)
_COPY: Final = (
    "On the device that is a copy, run `gossipfl key --replace INVITATION`, with an invitation "
    "from `gossipfl cluster invite`."
)
_LABEL: Final = ("number",)
_FAULT: Final = ("machine", "word")
_RELEASE: Final = ("release",)
_GROUPED: Final = ("group.joined", "group.missed")

SENTENCES: Final[dict[str, Sentence]] = {
    "node.starting": Sentence(
        "The node {name} of cluster {cluster} started. Rounds so far: {resumed_rounds}."
    ),
    "cluster.changed": Sentence(
        "This device moved from cluster {former} to {cluster}.",
        "{advice}.",
        about=("former", "cluster"),
    ),
    "cluster.downgraded": Sentence("{problem}", "{advice}", about=("problem",)),
    "privacy.close_rows": Sentence("{problem}", "{advice}"),
    "cluster.own": Sentence(
        "This device has a cluster of its own. Its keys are in {directory}.",
        "`gossipfl cluster backup` saves them. `gossipfl cluster invite` adds other devices.",
    ),
    "join.awaited": Sentence("This device is {reason}.", "It works meanwhile."),
    "join.failed": _problem("This device cannot join: {error}.", solved_by=("join.ended",)),
    "join.ended": Sentence("The wait has ended. This device is {name} of cluster {cluster}."),
    "lessons.unused": _problem(
        "{lessons} lessons for {target} do not teach, because this device has no such task.",
        "They stay on the disk, and teach once the cluster predicts that.",
    ),
    "invitation.used": Sentence(
        "Invitation {invitation} admitted {name}, from {address}.",
        "If that device is not yours, run `gossipfl cluster revoke {name}`.",
        about=("invitation", "name"),
    ),
    "invitation.refused": Sentence(
        "A device at {address} was refused with invitation {invitation}: {reason}.",
        about=("invitation", "reason"),
    ),
    "invitation.failed": _problem(
        "This node cannot admit invited devices: {error}.", solved_by=("invitation.used",)
    ),
    "definition.made": Sentence(
        "This device made definition {number}, with the columns {columns}.", about=("number",)
    ),
    "definition.requested": Sentence(
        "This device asks the cluster to add {names}. All members see what is added, but the "
        "texts of an input only if --columns names it.",
        "A node with the cluster's key adds them, unless the operator has left them out. "
        "--without NAME keeps a column here.",
    ),
    "definition.impossible": _problem(
        "This device cannot define its model: {reason}.",
        "It keeps recording.",
        solved_by=("definition.made",),
    ),
    "definition.awaited": Sentence("There is no shared model yet.", "{advice}"),
    "definition.adopted": Sentence(
        "This device received definition {number} of the cluster's columns and model.",
        about=("number",),
    ),
    "definition.local": Sentence(
        "This device has a local definition: {summary}.", about=("summary",)
    ),
    "history.tested": Sentence("On this device, {summary}."),
    "definition.used": Sentence(
        "This device began to learn with version {number} of the cluster's columns and layers.",
        about=("number",),
    ),
    "definition.unusable": _problem(
        "This device cannot use definition {number}: {reason}.",
        "It keeps recording, and passes the definition on. Correct this, or let the operator "
        "change the definition.",
        solved_by=("definition.used",),
    ),
    "task.unusable": _problem(
        "This device cannot run a task: {reason}.",
        "Its other tasks continue. Correct this, or let the operator drop the task.",
        solved_by=("training.started",),
    ),
    "definition.refused": _problem(
        "The file `definition` in the state directory was refused: {reason}.",
        "Copy the newest definition from the operator, or delete the file.",
        solved_by=("definition.adopted",),
    ),
    "definition.differs": _problem(
        "{peer} has another definition with the number {number}, so both learn apart.",
        "Two holders of the key have signed it. If that lasts, define the cluster once more.",
        solved_by=("definition.adopted",),
    ),
    "part.unavailable": _problem("The code for {part} cannot be loaded: {reason}.", "{advice}."),
    "node.stopped": Sentence("The node stopped."),
    INTERRUPTED: Sentence(
        "The node ended without being stopped, for example by a power cut. It continued from its "
        "stored state."
    ),
    "kernels.slow": _problem("Training is slow: {reason}.", "{advice}."),
    "budget.too_small": _problem(
        "A limit of {limit} bytes a day is too small for learning with other devices.",
        "Raise --bytes-per-day to at least {needed}.",
    ),
    "budget.not_stored": _problem(
        "The count of sent bytes does not survive a restart: {error}.",
        "Check the disk. A day with a restart can exceed --bytes-per-day.",
    ),
    "clock.behind": _problem(
        "The clock of this device shows {clock} UTC, but {known} is already past.",
        "{advice}.",
        solved_by=("clock.right",),
    ),
    "clock.ahead": Sentence(
        "The clock of this device shows {clock} UTC, and the last date that it knows is {known}. "
        "Unless the node was off for so long or its clock was late, the clock is ahead: {advice}."
    ),
    "clock.right": Sentence("The clock of this device is right again."),
    "page.guessed": _problem(
        "A wrong password for the web page came from {source}.",
        "If this was no typing error, let only known addresses connect, and use a long password.",
        about=("source",),
    ),
    "status.unavailable": _problem("`gossipfl status` cannot reach the node: {reason}."),
    "state.damaged": Sentence(
        "The stored model was damaged. The node set it aside as {aside}, and got the model from "
        "its neighbours."
    ),
    "state.refused": _problem(
        "The disk accepted no data: {reason}.", _DISK, solved_by=("state.stored",)
    ),
    "state.write_failed": _problem(
        "The state was not stored: {error}.", _DISK, solved_by=("state.stored",)
    ),
    "state.volatile": _problem("Warning: {problem}.", "{advice}."),
    "state.stored": Sentence("The disk accepts data again. The state is stored."),
    "data.opened": Sentence("Opened {path}, which gives {rows} examples.", about=("path",)),
    "app.large": Sentence("This model needs {needs}."),
    "weights.fetched": Sentence("Got the first weights from the neighbours."),
    "app.opened": Sentence("Opened the app {app} with {rows} rows.", about=("app",)),
    "app.summed": Sentence("{note}.", about=("note",)),
    "data.arrived": Sentence("Read {rows} new rows.", sums=("rows",)),
    "data.warning": Sentence(
        "About the data: {warning}.",
        about=("warning",),
        is_problem=True,
        expected="--encoding sets another encoding",
    ),
    "data.unknown_class": _problem(
        "The cluster does not know the class {label}, found in {rows} rows. "
        "The shared model does not learn it.",
        "{advice}.",
        about=("label",),
    ),
    "data.unlabelled": Sentence(
        "No row has a value in {target}, so this device learns from the others.", about=("target",)
    ),
    "data.labelled": Sentence(
        "The first rows with a label arrived, so this device now also learns from its own."
    ),
    "data.refused": _problem(
        "{file} cannot be used: {reason}.",
        "Correct the file. The node then reads it again.",
        about=("file",),
        solved_by=("data.arrived",),
    ),
    "data.lost": _problem(
        "The data cannot be read: {reason}.",
        "Check whether the file or folder exists. The node continues with the rows that it has.",
        solved_by=("data.arrived", "data.opened"),
    ),
    "data.doubtful": _problem(
        "{problem}", "{advice}", about=("column",), solved_by=("data.plausible",)
    ),
    "data.plausible": Sentence("{column} is no longer in doubt.", about=("column",)),
    "data.corrected": Sentence(
        "{column} has risen by {risen} and stayed there, as after the replacement of a sensor. The "
        "model allows for that as long as it helps.",
        about=("column",),
    ),
    "data.drifted": Sentence(
        "New rows differ from the first ones: drift {drift}, most in {drift_feature}.",
        "Nothing needs to be done, unless the error grows too.",
        solved_by=("data.usual",),
    ),
    "data.usual": Sentence("New rows are like the first ones again."),
    "data.results": Sentence("Read results from {summary}.", about=("file",)),
    "data.replaced": Sentence(
        "Rows that were corrected or deleted in {file}: {rows}.", about=("file",), sums=("rows",)
    ),
    "error.grown": _problem(
        "{problem}",
        "Check the machine, its sensors and the labels. If the change is intended, rely less on "
        "the answers until the device has learnt the new rows.",
        solved_by=("error.usual",),
    ),
    "error.usual": Sentence("The error on new rows is no longer above the usual one."),
    "gain.changed": Sentence("The cluster's gain: {gain}."),
    "prediction.changed": Sentence(
        "The model says {label} for {target}.", about=("target", "label")
    ),
    "prediction.shared": Sentence(
        "The viewers of cluster {cluster} can see this device's predictions.",
        "`--hide-predictions` keeps them here.",
        about=("cluster",),
    ),
    # `period` is not a field of the event: `write_notes` finds it.
    ANOMALY: _problem(
        "Unusual {period}: {columns}.",
        "If this was normal, run `gossipfl normal{machine_option}`.",
        about=("since_s",),
        solved_by=(ANOMALY, "anomaly.accepted"),
    ),
    # `change` and `sequel` are no fields either.
    "anomaly.changed": Sentence(
        "{change} {period}. {sequel} Accept it or name its fault on the page, or with "
        "`gossipfl label`.",
        about=("since_s", "columns"),
    ),
    "anomaly.accepted": Sentence("You accepted an event as normal: {columns}."),
    "label.given": Sentence("You gave label {number}: “{word}”, {period}.", about=_LABEL),
    "label.corrected": Sentence("Label {number} is now “{word}”, {period}.", about=_LABEL),
    "label.withdrawn": Sentence("You withdrew label {number}: “{word}”.", about=_LABEL),
    "label.unused": Sentence("Label {number} teaches nothing now: {reason}.", about=_LABEL),
    "disclosure.began": Sentence("You released {what}. {sentence}", about=("what",)),
    "disclosure.ended": Sentence("The release of {what} ended: {reason}.", about=("what",)),
    "labels.damaged": _problem(
        "The file with this device's labels was damaged, and is now {aside}.",
        "Restore a backup, or import an export with `gossipfl label --import`.",
    ),
    "labels.recovered": Sentence(
        "The cluster knew labels that this device had lost: {labels}. They teach as before."
    ),
    "word.renamed": Sentence("You renamed “{word}” to “{new}”.", about=("word",)),
    "word.learnt": Sentence("{peer} has taught the word “{word}”.", about=("word",)),
    "fault.suspected": Sentence("Looks like “{word}” {period}.", about=_FAULT),
    "fault.seen": _problem(
        "“{word}” {period}.",
        "If this is wrong, give the right word with `gossipfl label{machine_option}`.",
        about=_FAULT,
        solved_by=("fault.ended", "fault.renamed"),
    ),
    "fault.ended": Sentence("“{word}” has ended.", about=_FAULT),
    "fault.renamed": Sentence("The word is now “{new}”, no longer “{word}”.", about=_FAULT),
    "anomaly.roles": Sentence("Some columns are {roles}."),
    "anomaly.ready": Sentence(
        "This device has learnt what is normal so far, from {rows} rows, and begins to report."
    ),
    # `quality` is not a field of the event: `write_notes` finds it.
    ROUND: Sentence("Rounds {first_round} to {round}: {quality}."),
    "training.rests": Sentence("Training paused, because the model no longer improved."),
    "training.paused": Sentence("Training paused, because {reason}. It continues when {until}."),
    "training.unmeasured": Sentence(
        "The condition “{condition}” prevents no training: {reason}.", about=("condition",)
    ),
    "training.ended": Sentence("Training ended: {reason}. Exchanges continue."),
    "training.resumed": Sentence("Training resumed."),
    "training.diverged": _problem(
        "Training gave unusable values: {error}.",
        "Look for wrong values in the rows. For those of --data, use `gossipfl data show`.",
        solved_by=(ROUND,),
    ),
    "training.useless": Sentence("The app's evaluation showed that {error}."),
    "training.slowed": Sentence("The node lowered its learning rate to {learning_rate}: {reason}."),
    "training.restored": Sentence("The node replaced a ruined model with an earlier one."),
    "training.failed": _problem("The training code failed: {error}.", solved_by=(ROUND,)),
    "evaluation.failed": _problem("The evaluation code failed: {error}.", solved_by=(ROUND,)),
    "discovery.quiet": _problem(
        "The node had no neighbours.", "{advice}.", solved_by=("link.up", "exchange.first")
    ),
    "discovery.unavailable": _problem(
        "The node could not search the network for others: {error}.",
        "Name another node with `--peer HOST:PORT`.",
    ),
    "link.revoked": Sentence("{peer} was excluded: its certificate is revoked.", about=_PEER),
    "peer.untrusted": Sentence(
        "A device was not let in: {reason}.",
        "If it is one of yours, invite it again with `gossipfl cluster invite`.",
        about=("reason",),
        is_problem=True,
        expected="is revoked",
    ),
    "exchange.first": Sentence("The node exchanged its model with others, first with {peer}."),
    "exchange.failed": Sentence("An exchange with {peer} failed: {reason}.", about=_PEER),
    "exchange.refused": _problem(
        "This node ignored the model of {peer}: {reason}.",
        "Read the journal of {peer}.",
        about=_PEER,
        solved_by=("exchange.recovered",),
    ),
    "exchange.recovered": Sentence("The model of {peer} is useful again.", about=_PEER),
    "member.joined": Sentence("{peer} joined.", about=_PEER),
    "member.died": _problem(
        "{peer} is silent{course}.",
        "Check the power supply and the network.",
        about=_PEER,
        solved_by=("member.revived", "link.up", "link.revoked"),
    ),
    "member.revived": Sentence("{peer} answers again.", about=_PEER),
    "fleet.problem": _problem(
        "{peer}: {problem}",
        "{advice}",
        about=_PEER,
        solved_by=("fleet.recovered", "link.revoked"),
    ),
    "fleet.recovered": Sentence("{peer} has no problem any more.", about=_PEER),
    "fleet.release": Sentence("{text}.", about=("release", "result")),
    "viewer.linked": Sentence("{peer} watched this node.", about=_PEER),
    "certificate.renewed": Sentence("This device has a new certificate."),
    "certificate.ending": _problem("{problem}", "{advice}", solved_by=("certificate.renewed",)),
    "node.revoked": _problem(
        "The cluster has excluded this device: its certificate is revoked.",
        f"Its alarms continue. Stop the node, and {REJOIN}.",
        solved_by=("link.up",),
    ),
    "revocations.united": Sentence(
        "Two holders of the signing key have revoked different devices. All of these are excluded."
    ),
    "signing.disputed": _problem("{problem}", "{advice}", solved_by=("signing.settled",)),
    "signing.settled": Sentence("The holders of the signing key agree again."),
    "signing.ended": Sentence(
        "The signing key is no longer in {directory}. The node continues as an ordinary member."
    ),
    "operator.refused": _problem(
        "{file} in the cluster's directory cannot be used: {reason}.", about=("file",)
    ),
    "member.same_name": _problem(
        "Two devices have the name {peer}.",
        "Revoke one of them, and admit it with another name.",
        about=_PEER,
        solved_by=("link.revoked",),
    ),
    "member.copied": _problem("Another device uses the key of this one.", _COPY),
    "member.doubled": _problem("Two devices use the key of {peer}.", _COPY, about=_PEER),
    "revocations.refused": _problem("A list of revoked devices was refused: {reason}."),
    "fallback.switched": Sentence("The node now learns {mode}.", about=("mode",)),
    "central.round": Sentence(
        "Coordinated rounds {first_round} to {round}, the last one with {clients} clients."
    ),
    "update.refused": _problem("An update from {peer} was refused: {reason}.", about=_PEER),
    "release.trying": Sentence("The node tested release {release}.", about=_RELEASE),
    "release.adopted": Sentence("The node now uses release {release}.", about=_RELEASE),
    "release.rolled_back": _problem(
        "Release {release} was taken back, because it made too many devices worse.", about=_RELEASE
    ),
    "release.withdrawn": Sentence("The operator took back a release.", about=_RELEASE),
    "release.unusable": _problem("Release {release} does not fit this node.", about=_RELEASE),
    "release.refused": _problem("A release was refused: {reason}."),
    "settings.trying": Sentence("The node tested training settings {release}.", about=_RELEASE),
    "settings.changed": Sentence("The node now trains with settings {release}.", about=_RELEASE),
    "settings.rolled_back": _problem(
        "Training settings {release} were taken back, because they made too many devices worse.",
        about=_RELEASE,
    ),
    "settings.withdrawn": Sentence(
        "The operator took back the newest training settings.", about=_RELEASE
    ),
    "settings.unusable": _problem(
        "Training settings {release} do not fit this node.", about=_RELEASE
    ),
    "settings.refused": _problem("Training settings were refused: {reason}."),
    "course.began": Sentence(
        "Training run {course} with differential privacy began, with {members} devices."
    ),
    "course.missed": Sentence("Training run {course} began without this device."),
    "course.refused": _problem(
        "A training run with differential privacy was refused: {reason}.",
        "Start a new one with `gossipfl release course`, where the signing key is.",
    ),
    "group.awaited": _problem("{problem}", "{advice}", solved_by=_GROUPED),
    "group.joined": Sentence(
        "This device is in a group for secure aggregation: {members}.", about=("members",)
    ),
    "group.missed": Sentence("{problem}", "{advice}"),
    "group.refused": _problem("This device refuses its group: {reason}.", solved_by=_GROUPED),
    "group.hosted": Sentence(
        "{host} adds up the masked updates of this device's group.", about=("host",)
    ),
    "group.waits": _problem("{problem}", "{advice}", solved_by=("group.resumed", *_GROUPED)),
    "group.resumed": Sentence("Its group trains again."),
    "groups.refused": _problem("A release of groups was refused: {reason}."),
    "alarm.began": _problem(
        "{peer}: alarm “{rule}”{course}.", about=_ALARM, solved_by=("alarm.ended",)
    ),
    "alarm.quiet": _problem(
        "{peer}: “{rule}” held last, but no new rows arrive.",
        "Check the sensor, and the program that writes its rows.",
        about=_ALARM,
        solved_by=("alarm.ended", "data.arrived"),
    ),
    "alarm.named": Sentence("{peer}: the alarm “{rule}” got the word “{word}”."),
    "alarm.ended": Sentence("{peer}: “{rule}” has ended{course}.", about=_ALARM),
    "alarm.reminded": Sentence("{peer}: “{rule}” lasts, so {receiver} gets a reminder."),
    "alarm.acknowledged": Sentence("{peer}: “{rule}” was acknowledged."),
    "alarm.snoozed": Sentence("{peer}: a snooze holds back the messages about {rule}."),
    "alarm.unsnoozed": Sentence("{peer}: the snooze of {rule} was ended."),
    "maintenance.set": Sentence("{peer} has a maintenance window, whose rows teach nothing."),
    "maintenance.ended": Sentence("{peer}: the maintenance was ended."),
    "silence.began": _problem(
        "{peer}: {what} has been silent for much longer than usual.",
        "Check its power, its cable or network, and the program that writes the rows.",
        about=_SILENCE,
        solved_by=("silence.ended",),
    ),
    "silence.ended": Sentence("{peer}: {what} is no longer silent.", about=_SILENCE),
    "alarm.unsent": _problem(
        "{host} did not get the message about an alarm: {reason}.",
        "Check the address in `--alarm-url` with `gossipfl alarm test`.",
        about=("host",),
        solved_by=("alarm.sent",),
    ),
    "alarm.failed": _problem(
        "The program {program}, which alarms run, failed: {reason}.", about=("program", "reason")
    ),
    "alarm.bound": Sentence("The alarm “{rule}” watches {column}.", about=("rule",)),
    "alarm.sense": Sentence(
        "The alarm “{rule}” is on while {column} is {watched}. That is {present} now.",
        about=("rule",),
    ),
    "alarm.waiting": Sentence("The alarm “{rule}” waits for a model.", about=("rule",)),
    "alarm.untaught": Sentence(
        "The alarm “{rule}” is no class and no column, so it waits for a fault with this word.",
        about=("rule",),
    ),
    "watch.lost": _problem(
        "The alarm “{rule}” is no longer watched: {reason}.",
        about=("rule",),
        solved_by=("watch.resumed",),
    ),
    "watch.resumed": Sentence("The alarm “{rule}” lacks its sensor no longer.", about=("rule",)),
    "watch.moved": Sentence("The alarm “{rule}” now watches {column}.", about=("rule",)),
    "watch.doubted": Sentence("The alarm “{rule}” can miss something. {reason}.", about=("rule",)),
    "watch.paused": Sentence("The alarm “{rule}” was not watched for a while.", about=("rule",)),
    "sensor.asked": Sentence("{reason}.", about=("column",)),
    "sensor.replaced": Sentence("{sensor} continues {column}.", about=("column",)),
    "camera.framed": Sentence("A camera now reads {part}."),
    "sensor.denied": Sentence("{sensor} does not continue {column}.", about=("column",)),
    "alarm.unbound": _problem(
        "The alarm “{rule}” watches nothing: {reason}.", about=("rule",), solved_by=("alarm.bound",)
    ),
    "data.waiting": _problem("{reason}.", solved_by=("data.arrived",)),
    "source.failed": _problem(
        "{source}: {reason}.", about=("source",), solved_by=("source.healed",)
    ),
    "source.healed": Sentence("{source} works again.", about=("source",)),
    "source.warning": _problem("{source}: {warning}.", about=("source", "warning")),
    "recording.failed": _problem(
        "New rows were not stored: {reason}.",
        "They stay in memory until the disk accepts them, or until the device restarts.",
        solved_by=("recording.saved",),
    ),
    "recording.saved": Sentence("The disk accepts rows again."),
    "recording.edited": Sentence(
        "Another program has changed a file of the recording. The node kept it as {file}.",
        about=("file",),
    ),
    "mqtt.connected": Sentence("The MQTT broker gets the state of this node."),
    "mqtt.limited": Sentence(
        "The MQTT broker gets the state of this node, but does not let it read {topics}."
    ),
    "mqtt.lost": _problem(
        "The MQTT broker does not get the state of this node: {reason}.",
        "Check the broker's address, the user and the password. A broker without TLS needs "
        "`--mqtt-plain`.",
        solved_by=("mqtt.connected",),
    ),
    "gateway.stopped": Sentence("The gateway stopped and stored its state."),
    "wire.up": Sentence("The gateway accepted devices at {link}.", about=("link",)),
    "wire.down": _problem(
        "The gateway could not use {link}: {reason}.",
        "Check the cable, the adapter or the broker.",
        about=("link",),
        solved_by=("wire.up",),
    ),
    "frame.unknown": _problem(
        "A device that is not enrolled here sent data to {link}.",
        "If it is one of yours, enrol it with `gossipfl gateway enrol`. If it has had another "
        "code, erase its flash memory first.",
        about=("link",),
    ),
    "device.enrolled": Sentence("This device has a new one-time code."),
    "device.rotated": Sentence("This device has a new key."),
    "device.greeted": Sentence("{device} is connected.", about=_DEVICE),
    "device.refused": _problem(
        "Data from {device} was refused: {reason}.",
        "If this happens again, enrol the device again.",
        about=_DEVICE,
        solved_by=("device.greeted",),
    ),
    "device.unanswered": _problem(
        "The gateway could not reply to {device}: {reason}.",
        about=_DEVICE,
        solved_by=("device.greeted",),
    ),
    "device.unfit": _problem(
        "{device} cannot train this model: {reason}.", about=_DEVICE, solved_by=("device.greeted",)
    ),
    "device.unusual": Sentence("A reading of {device} was far from its prediction.", about=_DEVICE),
    "device.left_out": _problem(
        "{device} has left out faulty readings.",
        "If this happens often, check its sensor, the cable and the cluster's range.",
        about=_DEVICE,
    ),
    "device.restored": Sentence(
        "The gateway has an older copy of this device's state. It replies to the device again "
        "after a few minutes."
    ),
    "device.leaves": Sentence("This device moved to another gateway."),
    "device.failed": _problem("The node of a device failed: {reason}.", about=("reason",)),
}
