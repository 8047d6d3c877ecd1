"""Options that have a new flag. `NEW_FLAGS` lists them."""

from collections.abc import Sequence
from copy import copy
from typing import Any

import click

from gossipfl.common.options import keyword_of


class RenamedOption(click.Option):
    """Also takes its former flag, which help and errors do not show."""

    def __init__(self, declarations: Sequence[str], **settings: Any) -> None:
        flag, is_switch, _ = declarations[0].partition("/")
        name = keyword_of(flag)
        former = name.replace("_", "-")
        former = f"--{former}/--no-{former}" if is_switch else f"--{former}"
        super().__init__([former, declarations[0], name], **settings)
        self._flag = flag

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        shown = copy(self)
        shown.opts = [self._flag]
        shown.secondary_opts = self.secondary_opts[1:]
        return click.Option.get_help_record(shown, ctx)

    def get_error_hint(self, ctx: click.Context | None) -> str:
        return f"'{self._flag}'"
