"""The option of all commands that refuse a model which is too large for a chip."""

import click

ANY_SIZE = click.option(
    "--any-size",
    is_flag=True,
    help="Accept a model that is too large for an ESP32. Use it for boards that have more memory, "
    "or that only send their samples.",
)
