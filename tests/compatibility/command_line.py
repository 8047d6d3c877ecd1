"""The command line of the gossipfl that is importable, as plain data."""

from collections.abc import Iterator
from typing import Any

import click

from gossipfl.cli.main import gossipfl


def command_line() -> dict[str, Any]:
    """Words of each command ("gossipfl cluster admit") -> its arguments and options."""
    return dict(_commands("gossipfl", gossipfl, None))


def _commands(
    path: str, command: click.Command, parent: click.Context | None
) -> Iterator[tuple[str, Any]]:
    context = click.Context(command, parent, path, **command.context_settings)
    yield path, _parameters(command, context)
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            below = command.get_command(context, name)  # imports its module
            assert below is not None, f"{path} {name} is listed and missing"
            yield from _commands(f"{path} {name}", below, context)


def _parameters(command: click.Command, context: click.Context) -> dict[str, Any]:
    """`values` is how many follow: -1 is any number, 0 a flag."""
    arguments, options = [], {}
    for parameter in command.get_params(context):
        if isinstance(parameter, click.Option):
            names = [*parameter.opts, *parameter.secondary_opts]
            # "--history DAYS" is typed as --history and a number. It follows the flag of that name.
            options.update({name.split()[0]: _option(parameter) for name in names})
        else:
            arguments.append({"values": parameter.nargs, "required": parameter.required})
    # click keeps the help option of a command's first context, which may have had other names.
    options.update({name: {"values": 0} for name in context.help_option_names})
    return {"arguments": arguments, "options": dict(sorted(options.items()))}


def _option(option: click.Option) -> dict[str, Any]:
    found: dict[str, Any] = {"values": 0 if option.is_flag or option.count else option.nargs}
    if option.multiple:
        found["repeats"] = True
    if option.required:
        found["required"] = True
    if isinstance(option.type, click.Choice) and found["values"]:
        found["choices"] = [str(choice) for choice in option.type.choices]
    return found
