"""Shows the runs of a comparison on standard error: as a bar in a terminal, or else as lines."""

import sys
from collections.abc import Generator, Sequence

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn


def show_runs[Run](runs: Sequence[tuple[str, Run]], *, logs: bool) -> Generator[Run]:
    """Yields each run while its label is shown.  logs: print lines if there is no terminal."""
    console = Console(file=sys.stderr)
    label_column = TextColumn("{task.description}", markup=False)
    columns = BarColumn(bar_width=30), MofNCompleteColumn(), TimeElapsedColumn(), label_column
    is_hidden = not console.is_terminal
    with Progress(*columns, console=console, transient=True, disable=is_hidden) as bar:
        task = bar.add_task("", total=len(runs))
        for done, (label, run) in enumerate(runs):
            bar.update(task, description=label, completed=done)
            if logs and is_hidden:
                print(f"run {done + 1} of {len(runs)}: {label}", file=sys.stderr, flush=True)
            yield run
