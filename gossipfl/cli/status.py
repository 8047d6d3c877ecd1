"""`gossipfl status`: shows the state of a running node."""

import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from gossipfl.cli.options.local_state import NODE, find_state, program_in, status_command
from gossipfl.cli.options.shared import AS_JSON, state_option
from gossipfl.cli.output.live_status import brief_live_lines, live_lines
from gossipfl.cli.output.machine_status import (
    Lines,
    alarm_lines,
    prediction_lines,
    problem_lines,
    shown_predictions,
    silence_lines,
    split_machines,
)
from gossipfl.cli.output.moments import describe_moment, name_zone
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.watching import ask_node
from gossipfl.common.conditions.language import FINISHED
from gossipfl.common.durations import describe_duration
from gossipfl.common.listing import count_of, join_names
from gossipfl.common.paths import expand
from gossipfl.data.cells.words import clean_text
from gossipfl.errors import StateError
from gossipfl.fleet.gain import describe_gain, write_error
from gossipfl.fleet.groups import STALLED, GroupStatus, explain_idle, explain_status
from gossipfl.fleet.releases import PHASES
from gossipfl.fleet.status import JobStatus, MachinesStatus, NodeStatus, ReleaseStatus, TaskStatus
from gossipfl.learning.quality import CONVERGED, IMPROVES, count_validation_rows, describe_classes
from gossipfl.microcontrollers.gateway.status import GatewayStatus
from gossipfl.runtime.state.home import GATEWAY, SEED, is_locked
from gossipfl.runtime.state.volatile import describe_volatile
from gossipfl.runtime.status_socket import read_answer

if TYPE_CHECKING:
    from rich.table import Table

CLASS_COMMAND: Final = re.compile(r"`(gossipfl cluster define --categories [^`]+)`")
FAULTS: Final = ("silent", "alarm")
# Characters of a label in a terminal. A longer name would narrow the texts of all lines.
LABEL_MAX: Final = 16
_GROUP_STATES: Final = {
    "none": "waiting for groups",
    "refused": "refusing its group",
    "forming": "forming its group",
    "waiting": "waiting for its group",
}


@click.command()
@state_option()
@AS_JSON
def command(state: Path, as_json: bool) -> None:
    """Show the state, model quality and neighbours of this device's node.

    In a terminal, the command prints a summary that fits one screen. To see every sensor, every
    neighbour and the model's details, run `gossipfl status | more`.

    On a computer without a node, it shows the seed or the gateway that runs there.
    """

    found = find_state(state)
    if found == NODE and not _answers(NODE) and _answers(GATEWAY):
        found = GATEWAY
    try:
        show_status(found, as_json=as_json)
    except StateError as error:
        if found == NODE and is_locked(expand(SEED)):
            seed = f"A seed runs here: `{status_command(SEED)}` shows it"
            raise StateError(f"{error}. {seed}") from None
        raise


def _answers(state: Path) -> bool:
    from gossipfl.runtime.state.fallback_sockets import fallback_sockets

    usual = expand(state) / "status.sock"
    return any(path.exists() for path in (usual, *fallback_sockets(usual)))


def show_status(state: Path, *, as_json: bool, starts: str = "") -> None:
    """Show the program that runs with this state directory, as text or as JSON. Raises StateError.

    starts: the command that would start it, if the directory does not show that.
    """
    answer = ask_node(state, "status", starts or program_in(state))
    if answer.keys() == {"error"}:  # nodes have an error of their model, beside much else
        raise StateError(
            f"`gossipfl watch` runs in {state}, not a node. `gossipfl watch --text` shows all "
            "devices"
        )
    advice = {} if "devices" in answer else _advise_on_key(expand(state), answer)
    if as_json:
        print_json(answer | advice)
    elif "devices" in answer:
        from gossipfl.cli.output.devices import print_devices

        gateway = read_answer(GatewayStatus, answer)
        print_devices(gateway)
        if gateway.seat:
            click.echo()
            _print(gateway.seat)
    else:
        _print(read_answer(NodeStatus, answer), advice)


def _advise_on_key(state: Path, answer: dict[str, Any]) -> dict[str, str]:
    """Beside the signing key: a request for a backup, or a warning if the node is revoked."""
    from gossipfl.operator.places import admission_in, find_directory
    from gossipfl.runtime.state.home import Home

    admission = admission_in(state)
    directory = None if admission is None else find_directory(Home(state), admission.authority)
    if directory is None:
        return {}
    from gossipfl.operator.backups.reminder import advise_backup
    from gossipfl.protocol.security.revocations import KEY_STAYS

    if "node.revoked" in answer.get("events", ()):
        return {"key": f"This revoked device has the cluster's folder {directory}. {KEY_STAYS}."}
    backup = advise_backup(directory)
    return {"backup": backup} if backup else {}


def _print(status: NodeStatus, advice: dict[str, str] | None = None) -> None:
    from rich.table import Column, Table
    from rich.text import Text

    from gossipfl.cli.output.terminal import make_console

    console = make_console()
    facts = Table.grid(Column(overflow="fold"), Column(overflow="fold"), padding=(0, 2))
    is_brief = sys.stdout.isatty()
    describe = _brief_facts if is_brief else _facts
    lines = describe(status, list((advice or {}).items()))
    if zone := name_zone(text for _, text in lines):
        lines.append(("times", f"in {zone}, the zone of this computer"))
    for label, value in lines:
        # Names and classes come from files, so they must not control the terminal.
        text = "\n".join(map(clean_text, value.split("\n")))
        facts.add_row(Text(label, "bold red" if label in FAULTS else "bold"), text)
    console.print(facts)
    for entry in status.watched.problems:
        for command in CLASS_COMMAND.findall(entry.value.advice):  # the table can break its line
            click.echo(f"\nTo add the classes:\n    {clean_text(command)}")
    if is_brief:
        console.print(Text("Add `| more` for all details.", "dim"))
    elif status.neighbours:
        console.print()
        console.print(_list_neighbours(status))


def _list_neighbours(status: NodeStatus) -> "Table":
    from gossipfl.cli.output.terminal import UncutTable

    rows = status.neighbours
    is_limited = any(row.granted < 1 for row in rows)
    headings = ["neighbour", "address", "exchanges", "last seen", *["changes applied"] * is_limited]
    table = UncutTable(*headings)
    mates = status.job.group.members if status.job.group else ()
    for row in rows:
        cells = (
            row.name,
            row.address,
            "in its group" if row.name in mates else f"{row.exchanges:,}",
            f"{describe_duration(row.silent_s)} ago",
        )
        table.add_row(*cells, *([f"{row.granted:.0%}"] if is_limited else []))
    return table


def _brief_facts(status: NodeStatus, advice: Sequence[tuple[str, str]]) -> Lines:
    """The lines for a terminal. They leave out nothing that needs attention."""
    machines, rest = split_machines(status.watched, is_brief=True)
    lines = [*machines, *_condition(status, rest, is_brief=True), *_partners(status), ("", "")]
    if subject := status.job.learns or status.job.description:
        lines.append(("learns", subject))
    lines += [(label, text) for label, text in _results(status, rest) if label != "best"]
    lines += [*_budget(status), *advice]
    return [_with_short_label(label, text) for label, text in lines]


def _with_short_label(label: str, text: str) -> tuple[str, str]:
    """Only the names of machines can be too long."""
    return (label, text) if len(label) <= LABEL_MAX else ("now", f"{label}: {text}")


def _partners(status: NodeStatus) -> Lines:
    if not status.neighbours:
        return []
    text = join_names([neighbour.name for neighbour in status.neighbours])
    if not status.job.group:
        text += f"; {status.job.exchanges:,} exchanges"
    if limited := [neighbour.name for neighbour in status.neighbours if neighbour.granted < 1]:
        text += f"; this node applies only part of the updates from {join_names(limited)}"
    return [("neighbours", text)]


def _facts(status: NodeStatus, advice: Sequence[tuple[str, str]] = ()) -> Lines:
    """Three paragraphs: how the device is, how well it has learnt, and technical details."""
    machines, rest = split_machines(status.watched)
    lines = [*machines, *_condition(status, rest), *advice]
    for paragraph in (_results(status, rest), _details(status)):
        if paragraph:
            lines += [("", ""), *paragraph]
    return lines


def _condition(status: NodeStatus, watched: MachinesStatus, *, is_brief: bool = False) -> Lines:
    roles = ", ".join(role for role in status.roles if role != "peer")
    named = f"{status.name} ({roles})" if roles else status.name
    title = next((each.title or each.name for each in watched.machines), status.name)
    return [
        *([("machine", title)] if title != status.name else []),
        *silence_lines(watched),
        *prediction_lines(title, watched),
        ("node", f"{named} of cluster {status.cluster}"),
        ("state", _state(status)),
        *([("joining", status.joining)] if status.joining else []),
        *alarm_lines(watched),
        *([("buttons", status.buttons)] if status.buttons else []),
        *_group(status.job.group),
        *_hindrances(status, watched),
        *(brief_live_lines(watched) if is_brief else live_lines(watched)),
        ("members", _members(status.members, status.members_out_of_reach)),
        *_no_room(status),
        *_dropped(status),
    ]


def _dropped(status: NodeStatus) -> Lines:
    lines = []
    for dropped in status.dropped:
        subject = " of ".join(filter(None, (dropped.target, dropped.machine)))
        lines.append((dropped.kind, f"for {subject}, {dropped.note}" if subject else dropped.note))
    return lines


def _no_room(status: NodeStatus) -> Lines:
    lines = []
    for dropped in status.no_room:
        task = f"{dropped.task}: " if len(status.tasks) > 1 else ""
        text = (
            f"{task}dropped the {dropped.kind} of {dropped.devices} or more devices, "
            f"{dropped.adding or 'none'} of them known to differ from the kept ones"
        )
        lines.append(("no room", text))
    return lines


def _results(status: NodeStatus, watched: MachinesStatus) -> Lines:
    return [
        *_learning(status, watched),
        *_quick_layers(status),
        *(("history", f"{each.task}: {each.note}") for each in status.history),
        *_tasks(status),
        *([("words", ", ".join(watched.words))] if watched.words else []),
        *describe_privacy(status),
        *describe_course(status),
        *_releases(status),
    ]


def _details(status: NodeStatus) -> Lines:
    model = status.job.description or status.job.model
    if status.private:
        model += f"; layers that stay on this device: {', '.join(status.private)}"
    lines = [("model", model), *_export(status.job)]
    if status.definition and status.definition.number:
        number = status.definition.number
        lines.append(("definition", f"{number} (the version of the cluster's columns and layers)"))
    traffic = status.traffic
    return [
        *lines,
        *_pace(status),
        ("traffic", f"{traffic.sent_bytes:,} B sent, {traffic.received_bytes:,} B received"),
        *_budget(status),
        ("memory", f"{status.memory_bytes / 1e6:.0f} MB"),
        *([("engine", status.engine.describe())] if status.engine else []),
    ]


def _export(job: JobStatus) -> Lines:
    """What `gossipfl export` writes, if that is more than the shared model."""
    if job.own_model_bytes and job.learns_alone:
        text = f"`gossipfl export NAME.local.h` writes this model ({job.own_model_bytes:,} bytes)"
        return [("export", text)]
    if job.own_model_bytes:
        text = f"`gossipfl export` writes the device's own model ({job.own_model_bytes:,} bytes)"
        return [("export", f"{text}, or with --shared the shared model")]
    if job.has_tables and job.rounds:
        return [("export", "`gossipfl export` includes this machine's tables, and prints the size")]
    return []


def _learning(status: NodeStatus, watched: MachinesStatus) -> Lines:
    """What the node has learnt from its rows. A seed has none."""
    if status.job.state in ("coordinating", "starting"):
        return []
    if status.job.state == "recording":
        lines = [("next", text)] if status.definition and (text := status.definition.next) else []
        if status.job.learns_alone:
            lines.append(("quality", describe_quality(status.job, status.errors)))
        return lines
    if status.job.is_held:
        return [("training", "paused until the problem above is solved")]
    if status.job.state == "waiting" or (status.job.group and status.job.readings == 0):
        return [("readings", "none yet; training begins when there are enough for an example")]
    is_unlabelled = status.job.state == "following" and status.job.readings is not None
    if is_unlabelled and not (status.job.group and status.samples):
        text = "no row on this device has a label"
        if not status.job.group:
            text += "; it will also train as soon as some rows have one"
        gain = "it has learnt everything from the cluster, because it has no labels to learn from"
        has_learnt = status.job.exchanges and not status.job.untaught
        caution = "accuracy is unknown, because this device has no labels; it uses the shared model"
        gains = [("gain", gain), ("quality", caution)] if has_learnt else []
        return [("labels", text), *gains, ("readings", _readings(status))]
    for task, first in shown_predictions(watched)[:1]:
        if lines := task.status_lines(first, _readings(status)):
            return [*lines, *_gain(status.job)]
    classes = describe_classes(status.recognised)
    return [
        ("quality", describe_quality(status.job, status.errors)),
        *_gain(status.job),
        *(("metric", f"{name} {value:.4g}") for name, value in status.job.metrics.items()),
        *(("note", text) for text in [status.job.describe_left_out()] if text),
        *([("recognised", classes)] if classes else []),
        ("best", _best(status)),
        ("readings", _readings(status)),
    ]


def _quick_layers(status: NodeStatus) -> Lines:
    jobs = {each.name: each.job for each in status.tasks} if status.tasks[1:] else {"": status.job}
    return [
        ("lessons", f"{clean_text(name)}: {layer.note}" if name else layer.note)
        for name, job in jobs.items()
        if (layer := job.quick_layer)
    ]


def _gain(job: JobStatus) -> Lines:
    return [] if job.gain is None else [("gain", describe_gain(job.gain))]


def _tasks(status: NodeStatus) -> Lines:
    """One line for each task, unless the lines before are about the only one."""
    tasks = status.tasks
    if all(each.job.manifest == status.job.manifest for each in tasks):
        return []
    return [("tasks", "\n".join(f"{clean_text(each.name)}: {_progress(each)}" for each in tasks))]


def _progress(task: TaskStatus) -> str:
    job = task.job
    if job.state == "waiting":
        begins = task.begins_s and f"; begins on {describe_moment(task.begins_s, '%A, %d %B')}"
        text = f"waits for enough rows{begins or ''}"
    elif job.untaught:
        text = "waits for labels, here or on another device"
    else:
        quality = "learning from others" if job.state == "following" else describe_quality(job, {})
        steps = f"{job.group.sums:,} sums" if job.group else f"{job.exchanges:,} exchanges"
        text = f"{job.rounds:,} rounds, {steps}, {quality}"
    if job.gain is not None:
        text += f"; {describe_gain(job.gain)}"
    if job.growth is not None:
        text += f"; the error has grown from {write_error(job.growth.before, job.growth)}"
    if job.unknown_classes:
        text += f"; unknown classes: {clean_text(', '.join(job.unknown_classes))}"
    return text + (f"; {clean_text(job.trouble)}" if job.trouble else "")


def _releases(status: NodeStatus) -> Lines:
    """The newest release of a model and of settings, if there were any."""
    found = (("release", status.release), ("settings release", status.settings_release))
    return [(label, describe_release(each)) for label, each in found if each is not None]


def describe_release(release: ReleaseStatus) -> str:
    phase = release.phase
    is_former = release.adopted not in (None, release.number, release.withdraws)
    in_use = f"; {release.adopted} is in use" if is_former else ""
    if phase == "withdrawn":  # its number is that of the message that takes an earlier one back
        return f"{release.withdraws} {PHASES[phase]}{in_use}"
    passed = sum(stage.passed for stage in release.stages)
    return (
        f"{release.number} {PHASES.get(phase, phase)}; {passed} of {len(release.stages)} "
        f"stages passed, this node is in stage {release.slice}{in_use}"
    )


def describe_privacy(status: NodeStatus) -> Lines:
    """What has been spent of the promised limit."""
    spent = status.privacy
    if not spent:
        return []
    text = f"{spent.steps} of {spent.planned_steps} training steps with noise; {spent.spending()}"
    if spent.waits:
        text += "; training waits until it has a day of rows with privacy budget left"
    elif _has_ended(status) and not spent.batches:
        text += "; training has ended, exchanges continue"
    lines = [("privacy", text)]
    for batch in spent.batches:
        task = f"{batch.task}: " if len(spent.batches) > 1 else ""
        lines.append(("batches", task + batch.describe()))
    return lines


def describe_conspiracy(members: int, epsilon: float) -> str:
    """What members can learn that help an attacker."""
    return (
        f"epsilon holds even if one device helps an attacker; if all {members - 1} others do, "
        f"epsilon is {epsilon:.3g}"
    )


def describe_course(status: NodeStatus) -> Lines:
    """Whether the node of a private cluster may train now, and how its rows are protected."""
    course = status.course
    if course is None or status.job.state == "coordinating":
        return []
    if status.privacy and status.privacy.batches and course.state in ("none", "other"):
        return []
    number = course.number
    revoked = course.revoked
    match course.state:
        case "none":
            text = "none has begun: the operator starts it with `gossipfl release course`"
        case "other":
            text = f"{number} began without this device: it trains in the next one"
        case "refused":
            text = f"{number} refused: {course.problem}"
        case _:
            text = f"{number}, with {course.members} devices; "
            text += describe_conspiracy(course.members or 0, course.betrayed_epsilon or 0)
    if revoked and course.state in ("running", "paused"):
        text += (
            f"; {revoked} of {course.partners} devices with which this one shares noise are "
            "revoked, which costs accuracy until a new run begins"
        )
    if course.state == "paused":
        text += ": training is paused"
    return [("training run", text)]


def _has_ended(status: NodeStatus) -> bool:
    """Whether the node has made all its private steps."""
    spent = status.privacy
    return spent is not None and spent.steps >= spent.planned_steps


def _state(status: NodeStatus) -> str:
    if status.job.state == "starting":
        return "starting: loading its recorded rows and its model. Alarms on limits already work"
    if status.job.state == "recording":
        doing = "waiting for a model" if "seed" in status.roles else "recording"
        if status.job.learns_alone:
            return f"learning alone, up {describe_duration(status.uptime_s)}"
        return f"{doing} for {describe_duration(status.uptime_s)}"
    led = {"central": ", coordinated by a seed", "alone": ", alone"}.get(status.mode, "")
    course = status.course
    is_idle = course is not None and course.state != "running" and status.privacy is not None
    if status.privacy and status.privacy.batches:
        is_idle = not any(batch.learning_rows for batch in status.privacy.batches)
    state = "exchanging models" if is_idle or _has_ended(status) else status.job.state
    if group := status.job.group:
        if in_group := _GROUP_STATES.get(group.state):  # its rounds only follow the others
            return f"{in_group}; the node started {describe_duration(status.uptime_s)} ago"
        led = led if group.host == status.name else ""  # only hosts need other partners
        led = led.replace(", alone", "" if group.is_only else ", with too few other groups")
    if status.neighbours:
        led = led.replace(", alone", ", with too few neighbours")
    if status.pause == FINISHED:
        state = "finished training, and only exchanging models"
    state = {"following": "learning from others", "waiting": "waiting for rows"}.get(state, state)
    uptime = describe_duration(status.uptime_s)  # the rounds include those of earlier runs
    return f"{state}{led}, {status.job.rounds:,} rounds, up {uptime}"


def _group(group: GroupStatus | None) -> Lines:
    """With secure aggregation. Why a group does not train is among the problems."""
    if not group or (group.state in STALLED and not group.members):
        return []
    if not group.members:
        return [("group", " ".join(explain_status(group)))]
    names = (f"{name} (host)" if name == group.host else name for name in group.members)
    text = f"{', '.join(names)}; {group.sums:,} sums of masked updates since the start"
    return [("group", f"{text}. {explain_idle(group)}" if group.idle else text)]


def _pace(status: NodeStatus) -> Lines:
    if status.pace is None:
        return []
    interval_s = status.pace.interval_s
    interval = f"{interval_s:.2g} s" if interval_s < 10 else describe_duration(interval_s)
    reason = status.pace.reason
    speed = {IMPROVES: ": at full speed", CONVERGED: ": slowed down"}.get(reason, "")
    return [("pace", f"a training round every {interval}{speed}, because {reason}")]


def _hindrances(status: NodeStatus, watched: MachinesStatus) -> Iterator[tuple[str, str]]:
    """Why the node does not work as usual."""
    if warning := describe_volatile(status.events):
        yield "storage", warning
    if pause := status.pause:
        yield "resting", f"{pause.reason}; training continues when {pause.until}"
    yield from problem_lines(watched)
    if status.job.trouble:
        yield "training", status.job.trouble
    elif status.slowed:
        rate = f"{status.learning_rate:.2g}"
        yield "training", f"it diverged, so this node has lowered its learning rate to {rate}"


def _budget(status: NodeStatus) -> Lines:
    budget = status.budget
    if budget is None:
        return []
    text = f"{budget.sent:,} of {budget.limit:,} B sent in 24 hours"
    if budget.needed > budget.limit:
        text += f"; too small for learning with others: raise --bytes-per-day to {budget.needed}"
    return [("budget", text)]


def _members(members: dict[str, int], out_of_reach: int) -> str:
    others = members["living"] - out_of_reach
    text = f"{count_of(others, 'other')} online"
    absent = out_of_reach + members["dead"]
    return f"{text}, {absent} out of reach" if absent else text


def _readings(status: NodeStatus) -> str:
    text = f"{status.samples:,} for training"
    if status.job.readings is not None:
        text += f", of {status.job.readings:,} read"
    if status.watched.files_refused:
        text += f"; refused: {', '.join(status.watched.files_refused[-3:])}"
    if status.watched.drift is not None:
        text += f"; drift {status.watched.drift:.2f} in {status.watched.drift_feature}"
        if (status.watched.label_drift or 0) > status.watched.drift:
            text += f", {status.watched.label_drift:.2f} in the target"
    return text


def _best(status: NodeStatus) -> str:
    if status.best_round is None:
        return "none yet"
    if status.best_error is None:
        result = f"loss {status.best_validation_loss:.4g}"
    else:
        result = f"root mean squared error {status.best_error:.4g}"
    rows = count_validation_rows(status.best_rows)
    return f"checkpoint of the shared model from round {status.best_round}: {result} on {rows}"


def describe_quality(job: JobStatus, errors: Mapping[str, float]) -> str:
    """One line about the model's quality. An app of another framework may measure only a loss.

    errors: the root mean squared error of each value in its unit, if they are known.
    """
    rows = count_validation_rows(job.validation_rows, job.basis)
    counts = {
        "left out": job.rows_left_out,
        "with an implausible target, whose influence is limited": job.rows_limited,
    }
    if faulty := [f"{count:,} {fate}" for fate, count in counts.items() if count]:
        rows += f" (faulty rows in the data: {', '.join(faulty)})"
    useless = ", no better than a fixed answer" * job.is_useless
    if job.accuracy is not None:
        return f"accuracy {100 * job.accuracy:.1f} % on {rows}{useless}"
    if job.error is not None:
        named = ", ".join(f"{error:.4g} in {name}" for name, error in errors.items())
        return f"root mean squared error {named or f'{job.error:.4g}'} on {rows}{useless}"
    if job.validation_loss is not None:
        return f"loss {job.validation_loss:.4g} on {rows}; no accuracy is measured"
    has_tried = job.rounds and job.validation_rows is not None
    return "not evaluated yet" + (" (no validation rows)" if has_tried else "")
