"""`gossipfl label`: names what a machine did, and lists, corrects and withdraws such labels."""

import time
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.shared import AS_JSON, state_option
from gossipfl.cli.output.plain import print_json, print_note, write_text
from gossipfl.common.listing import count_of, join_names
from gossipfl.common.paths import readable
from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError, DataError
from gossipfl.exports.local_zone import local_zone
from gossipfl.fleet.words import in_zone, stretch
from gossipfl.monitoring.teaching.asking import ask_labels, zone_of_result
from gossipfl.monitoring.teaching.log_file import has_fault_columns, read_log, write_log
from gossipfl.monitoring.teaching.times import parse_correction, parse_stretch
from gossipfl.tasks.teaching.labels import Label
from gossipfl.tasks.teaching.words import assigned_name, clean_word

FILE: Final = click.Path(path_type=Path, dir_okay=False, allow_dash=True)
# What each action takes beside --state. "" gives a label.
TAKES: Final = {
    "": ("WORD", "--machine", "--since", "--until"),
    "--correct": ("WORD", "--machine", "--since", "--until"),
    "--withdraw": ("--machine", "--since", "--until"),
    "--rename": ("WORD",),
    "--list": ("--machine", "--json"),
    "--import": ("WORD", "--machine", "--before"),
    "--export": ("--machine",),
}


@click.command()
@click.argument("words", metavar="[WORD]", nargs=-1)
@click.option(
    "--machine", metavar="NAME", help="The machine. Needed only if the device has several."
)
@click.option(
    "--since",
    metavar="TIME",
    help="Start, such as 14:30, 'yesterday 20:00', '2 h ago' or '2026-12-24 14:30'. Default: that "
    "of the latest unusual event.",
)
@click.option(
    "--until", metavar="TIME", help="End. Default: now, or the end of an event that lasts."
)
@click.option("--list", "lists", is_flag=True, help="Show the labels, and the cluster's words.")
@click.option("--correct", type=int, metavar="NUMBER", help="Change what is given of this label.")
@click.option(
    "--withdraw",
    metavar="NUMBER|WORD|FILE",
    help="Remove this label, or this device's labels with this word, and what they taught. "
    "Or the results of an imported file, or with a TARGET those from --since to --until.",
)
@click.option(
    "--rename", metavar="OLD", help="Give WORD to this device's labels with the word OLD."
)
@click.option(
    "--import",
    "source",
    type=FILE,
    help="Add the labels of a CSV file: machine, word, start, end. Or its results: time, TARGET.",
)
@click.option(
    "--before",
    metavar="DURATION",
    help="For a file with only the times of failures: the time before each one that gets the word "
    "if the machine had no unusual event then, such as '6 h'.",
)
@click.option(
    "--export", type=FILE, help="Write the labels to such a file, or with - to the terminal."
)
@AS_JSON
@state_option()
def command(  # noqa: PLR0913
    words: tuple[str, ...],
    machine: str | None,
    since: str | None,
    until: str | None,
    lists: bool,
    correct: int | None,
    withdraw: str | None,
    rename: str | None,
    source: Path | None,
    before: str | None,
    export: Path | None,
    as_json: bool,
    state: Path,
) -> None:
    """Name a fault, so that all machines recognise it.

    WORD is yours, such as "iced evaporator", or "normal". No reading leaves this device.
    It also works while the node is stopped.

    A WORD that is a class of the node's target also teaches that model. A running node takes a
    true value as TARGET=VALUE, such as moisture=12.5, for the row at --since.
    """

    state = readable(state)
    word = " ".join(words) if words else None
    actions = correct, withdraw, rename, lists or None, source, export
    given = word, machine, since, until, as_json or None, before
    action = _action(actions, given)
    if source is not None:
        _import(state, source, word, machine, before)
    elif action in ("--list", "--export"):
        _show(ask_labels(state, "labels", machine=machine), export, as_json=as_json)
    elif withdraw is not None and (since or until):
        _withdraw_results(state, withdraw, machine, since, until)
    elif withdraw is not None:
        _withdraw(state, withdraw, machine)
    elif rename is not None:
        click.echo(f"{ask_labels(state, 'rename', word=rename, new=word)['done']}.")
    elif correct is not None:
        labels = ask_labels(state, "labels")["labels"]
        was = next(((x["since_s"], x["until_s"]) for x in labels if x["number"] == correct), (0, 0))
        since_s, until_s = parse_correction(since, until, time.time(), was)
        times = {"since_s": since_s, "until_s": until_s}
        _change(state, "correct", number=correct, word=word, machine=machine, **times)
    else:
        _give(state, word or "", machine or "", since, until)


def _give(state: Path, word: str, machine: str, since: str | None, until: str | None) -> None:
    renamed: list[tuple[str, str]] = []
    if assigned_name(word):
        from gossipfl.node.saved_settings.device_files import saved_machines

        renamed = [pair for own in saved_machines(state) for pair in own.format.columns]
    zone = zone_of_result(state, word, machine)
    with in_zone(zone):
        since_s, until_s = parse_stretch(since, until, time.time())
    texts = {"word": word, "machine": machine, "zone": zone or local_zone() or ""}
    answer = ask_labels(state, "label", renamed, since_s=since_s, until_s=until_s, **texts)
    click.echo(f"{answer['done']}.")


def _change(state: Path, what: str, **more: float | str | None) -> None:
    """Prints the answer, with times in the zone in which they were typed."""

    click.echo(f"{ask_labels(state, what, zone=local_zone() or '', **more)['done']}.")


def _models(state: Path, machine: str | None) -> list[Any]:
    models: list[Any] | None = ask_labels(state, "labels", machine=machine).get("models")
    if not models:
        raise ConfigError("only a running node with a target withdraws results: start it")
    return models


def _withdraw_results(
    state: Path, target: str, machine: str | None, since: str | None, until: str | None
) -> None:
    from gossipfl.cli.support.result_import import withdraw_results

    if target.isdecimal() or since is None:
        raise click.UsageError("--withdraw takes times only as in: --withdraw TARGET --since TIME")
    target = assigned_name(target) or target
    with in_zone(_models(state, machine)[0]["time_zone"] or ""):
        since_s, until_s = parse_stretch(since, until, time.time())
    times = {"since": since_s, "until": until_s or since_s}
    withdraw_results(state, [{"task": target, "machine": machine or "", **times}])


def _withdraw(state: Path, which: str, machine: str | None) -> None:

    if which.isdecimal():
        _change(state, "withdraw", number=int(which[:18]), machine=machine)
        return
    if Path(which).suffix and Path(which).is_file():
        from gossipfl.cli.support.result_import import withdraw_import

        withdraw_import(state, Path(which), machine, _models(state, machine))
        return
    word = clean_word(which)
    before = ask_labels(state, "labels", machine=machine)
    numbers = [x["number"] for x in before["labels"] if key_of(x["word"]) == key_of(word)]
    for number in numbers:
        _change(state, "withdraw", number=number, machine=machine)
    left = [x for x in ask_labels(state, "labels")["words"] if key_of(x["word"]) == key_of(word)]
    advice = left and f"“{word}” has labels on {join_names([*left[0]['devices']])}"
    if not numbers:
        advice = advice or "`gossipfl label --list` shows the words"
        raise ConfigError(f"{machine or 'this device'} has no label with “{word}”: {advice}")
    if advice:
        print_note(f"{advice}: withdraw them there to remove the word")


def _action(actions: tuple[object, ...], given: tuple[object, ...]) -> str:
    """The key of TAKES. Without a word and times, the command lists."""
    chosen = [name for name, each in zip([*TAKES][1:], actions, strict=True) if each is not None]
    names = (*TAKES[""], "--json", "--before")
    used = [name for name, each in zip(names, given, strict=True) if each is not None]
    action = chosen[0] if chosen else "--list" if set(used) <= set(TAKES["--list"]) else ""
    if extra := chosen[1:] or [each for each in used if each not in TAKES[action]]:
        raise click.UsageError(f"{action or 'a new label'} does not take {extra[0]}")
    if action in ("", "--rename") and "WORD" not in used:
        raise click.UsageError("give a word, as in: gossipfl label 'iced evaporator'")
    return action


def _show(answer: dict[str, Any], export: Path | None, *, as_json: bool) -> None:

    labels = [Label(**each) for each in answer["labels"]]
    if export is not None:
        _export(labels, None if str(export) == "-" else export)
        return
    if as_json:
        print_json({"labels": labels, "words": answer["words"]})
        return
    click.echo("Labels on this device:" if labels else "No labels on this device.")
    for label in labels:
        grows = label.number in answer["growing"]
        times = stretch(label.since_s, None if grows else label.until_s, time.time())
        times += ", until the event ends" * grows
        where = f"{label.machine or 'this machine'}, " if label.until_s else ""
        when = times if label.until_s else "(recovered from the cluster)"
        click.echo(f"{label.number:>5}  {where}“{label.word}” {when}")
        if label.unused and label.number in answer.get("of_targets", ()):
            click.echo(f"       teaches only the target, and no fault: {label.unused}")
        elif label.unused:
            click.echo(f"       teaches nothing now: {label.unused}")
    click.echo("Words of the cluster:" if answer["words"] else "The cluster knows no words.")
    for each in answer["words"]:
        teachers = ", ".join(f"{count} on {name}" for name, count in each["devices"].items())
        untaught = "; teaches nothing now" * (each["word"] in answer["untaught"])
        click.echo(f"       “{each['word']}”: {teachers}{untaught}")


def _export(labels: list[Label], path: Path | None) -> None:
    write_text(path, lambda file: write_log(file, labels))
    count = sum(bool(each.until_s) for each in labels)
    if path is not None:
        click.echo(f"Wrote {count_of(count, 'label')} to {path}.")
    if count < len(labels):
        print_note(f"left out {len(labels) - count} of {len(labels)} labels, which have no times")


def _import(
    state: Path, source: Path, word: str | None, only: str | None, before: str | None
) -> None:
    """One log can be for all devices, so lines of other machines are skipped."""
    from gossipfl.fleet.alarm_rules.language import parse_duration

    word = None if word is None else clean_word(word)
    known = ask_labels(state, "labels")
    machines = known["machines"]
    if known.get("models") and word is None and before is None and source.is_file():
        from gossipfl.cli.support.result_import import import_results

        if import_results(state, source, only, ask_labels(state, "labels", machine=only)["models"]):
            return
    elif word is None and source.is_file() and not has_fault_columns(source):
        print_note(
            "a file of results needs a running node whose model takes results. For a first model, "
            "put the file beside the log, and give --data that folder"
        )
    path = Path("/dev/stdin") if str(source) == "-" else source
    own = [only] if only else machines
    lines = read_log(path, time.time(), word, [*machines, *own])
    if unnamed := [each.line for each in lines if not each.word]:
        why = "which have no word" if word is None else "which are not flagged"
        note = f"skipped {len(unnamed)} of {len(lines)} lines, {why} (first: line {unnamed[0]})"
        note += ": write a fault or 'normal' there" * (word is None)
        if not (lines := [each for each in lines if each.word]):
            raise DataError(f"{note}. Nothing was imported")
        print_note(note)
    before_s = None if before is None else parse_duration(before)
    if before is not None and not all(each.is_failure for each in lines):
        raise ConfigError(f"{source} has a column of ends: leave out --before")
    names = {"", *map(str.casefold, own)}
    skipped = [each for each in lines if own and each.machine.casefold() not in names]
    refused = 0
    for each in (each for each in lines if not own or each.machine.casefold() in names):
        given = {"machine": each.machine or only or "", "word": each.word}
        times = {"since_s": each.since_s, "until_s": each.until_s}
        try:
            if each.is_failure:
                _change(state, "failure", **given, **times, before_s=before_s)
            else:
                _change(state, "label", **given, **times)
        except ConfigError as error:
            refused += 1
            print_note(f"line {each.line}: {error}")
    if skipped:
        others = join_names(sorted({ascii(each.machine[:40]) for each in skipped}))
        print_note(f"skipped {len(skipped)} of {len(lines)} lines, which are for {others}")
    if len(skipped) == len(lines):
        raise DataError(f"{source} has no line for {join_names(own) or 'a machine'}")
    if refused:
        raise DataError(
            f"{refused} of {len(lines)} lines were refused: correct them, and import again"
        )
