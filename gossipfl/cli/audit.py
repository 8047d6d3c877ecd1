"""`gossipfl audit`: shows and verifies what the node's model went through."""

import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import attrs
import click

from gossipfl.cli.options.local_state import find_state
from gossipfl.cli.options.shared import AS_JSON, state_option
from gossipfl.cli.output.moments import describe_moment
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.watching import ask_node
from gossipfl.cluster.draft import Draft
from gossipfl.common.paths import readable
from gossipfl.data.cells.words import clean_text
from gossipfl.errors import ConfigError, StateError
from gossipfl.fleet.audit.chain import ChainEntry, Span
from gossipfl.fleet.audit.outflow import Outflow, list_outflow
from gossipfl.fleet.audit.trail import Terms
from gossipfl.fleet.audit.verification import Problem, VerifiedChain, verify
from gossipfl.node.checks.learning_check import stored_agreement
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.audit_table import read_chain
from gossipfl.runtime.state.definition import NO_MODEL
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.protections import Disclosures
from gossipfl.runtime.status_socket import read_answer

# Fewer digits could match another hash by chance.
DIGITS_MIN: Final = 8
_NOTED: Final = re.compile(rf"[0-9a-f]{{{DIGITS_MIN},64}}")


@click.command()
@state_option()
@click.option(
    "--since",
    metavar="HASH",
    help="Hash that an earlier call printed. Checks that nothing before it was rewritten.",
)
@AS_JSON
def command(state: Path, since: str | None, as_json: bool) -> None:
    """Show which releases, settings and privacy terms the model was trained with, and since when.

    It also lists what leaves this device, to whom, and in which form.

    The node adds the model after each round to a chain of hashes. This command verifies the chain.
    The exit status is 1 if something does not verify.

    A device's owner can rewrite the whole chain. To notice that, note the printed hash elsewhere,
    and pass it to --since later.
    """

    if since is not None and not _NOTED.fullmatch(since.lower()):
        raise ConfigError(f"--since {since[:70]}: a hash has {DIGITS_MIN} to 64 digits 0-9 and a-f")
    path = readable(find_state(state))
    if (path / "devices").is_dir():
        raise StateError(f"{path} is a gateway: choose a device with --state {path}/devices/NAME")
    if not (path / "state.db").exists():
        raise StateError(f"no node has run in {path} yet")
    home = Home(path)
    is_running = is_locked(home.path)
    report = verify(read_chain(home.database))
    noted = None if since is None else report.find(since.lower())
    closed = report.entries[:-1] if is_running else report.entries
    problems = [*report.problems]
    if since is not None and noted is None:
        problems.append(Problem(entry=0, text=_missing(report, since)))
    newest = closed[-1].hash.hex() if closed else None
    leaves = _find_outflow(home, is_running=is_running)
    if as_json:
        answer = {"entries": len(report.entries), "periods": [*map(_plain, report.spans)]}
        print_json(
            answer
            | {"leaves": leaves}
            | {"noted": noted and noted.number, "newest": newest, "problems": problems}
        )
    elif not report.entries and not problems and isinstance(stored_agreement(home), Draft):
        click.echo(f"The chain begins with training, and {NO_MODEL}.")
    else:
        _print(report, problems, noted, newest)
    if leaves and not as_json:
        _print_outflow(leaves)
    if problems:
        sys.exit(1)


def _find_outflow(home: Home, *, is_running: bool) -> list[Outflow]:
    """Only a running node knows its settings. Without one, the list names their conditions."""
    with suppress(StateError):
        if is_running and "leaves" in (answer := ask_node(home.path, "outflow")):
            return [read_answer(Outflow, each) for each in answer["leaves"]]
    if (agreement := stored_agreement(home)) is None:
        return []
    released = Disclosures(home.path, Observer(), run_inline).released
    return list_outflow(
        attrs.evolve(agreement.protection, released=frozenset(released)), {}, released
    )


def _print_outflow(leaves: list[Outflow]) -> None:
    click.echo(
        "\nLinks between members are always encrypted. “plain” means that the receiver gets this "
        "device's own values, without noise and not as part of a sum."
    )
    for heading, does in (("What leaves this device:", True), ("What does not:", False)):
        click.echo(f"\n{heading}")
        for each in (each for each in leaves if each.leaves == does):
            click.echo(f"  {each.what}\n      to {each.to}: {clean_text(each.form)}")


def _missing(report: VerifiedChain, since: str) -> str:
    text = f"no entry has the hash {since}: the chain was rewritten or begun again"
    if report.history is not None:
        text += ", or this hash is from before " + _time(report.entries[0].span.first_s)
    return text


def _plain(span: Span) -> dict[str, Any]:
    found = attrs.asdict(span)
    terms: dict[str, Any] = found.pop("terms")
    return found | terms


def _print(
    report: VerifiedChain, problems: list[Problem], noted: ChainEntry | None, newest: str | None
) -> None:
    if not report.entries and not problems:
        click.echo("The chain begins when the node runs next.")
        return
    for period in report.spans:
        first = _time(period.first_s)
        last = _time(period.last_s)
        click.echo(f"{first} to {last}: rounds {period.first_round:,} to {period.last_round:,}")
        click.echo(f"    {_terms(period.terms)}")
    if noted is not None:
        click.echo(
            f"Nothing before {_time(noted.span.last_s)} was rewritten since you noted the hash."
        )
    for problem in problems:
        click.echo(click.style("Does not verify: ", fg="red") + f"{problem.text}.")
    if not problems:
        count = len(report.entries)
        click.echo(
            f"{count} {'entry' if count == 1 else 'entries'}, and the stored model: verified."
        )
    if newest is not None:
        click.echo(f"Newest hash, to be noted elsewhere: {newest}")
    else:
        click.echo("You can note the first hash after an hour, or when the node has stopped.")


def _terms(terms: Terms) -> str:
    release = terms.release
    settings = terms.settings
    parts = [
        f"manifest {terms.manifest[:16]}",
        f"model release {release}" if release else "no model release",
        f"training settings {settings}" if settings else "original training settings",
        f"privacy {terms.privacy}" if terms.privacy else "no privacy terms",
        f"gossipfl {terms.version}",
    ]
    return ", ".join(parts)


def _time(unix_s: int) -> str:
    return describe_moment(unix_s, "%Y-%m-%d %H:%M")
