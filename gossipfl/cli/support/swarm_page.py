"""Opens the page of a swarm, and lets a person look at it after the run."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

import click

if TYPE_CHECKING:
    from gossipfl.lab.swarm.page import SwarmPage

STAY_S: Final = 600.0


@contextmanager
def open_page(
    address: str | None, tested_on: str = "", *, may_stay: bool = True
) -> Iterator["SwarmPage | None"]:
    """Without an address there is no page. It stays after the run only in a terminal."""
    if address is None:
        yield None
        return
    from gossipfl.lab.swarm.page import SwarmPage

    page = SwarmPage(tested_on)
    with page.served(address):
        click.echo(f"Watch them learn at {page.address}", err=True)
        yield page
        streams = sys.stdin, sys.stdout, sys.stderr
        if may_stay and all(stream and stream.isatty() for stream in streams):
            with suppress(KeyboardInterrupt):
                stays = f"stays for {STAY_S / 60:.0f} minutes, or until Ctrl-C"
                click.echo(f"\nThe page at {page.address} {stays}.", err=True)
                time.sleep(STAY_S)
