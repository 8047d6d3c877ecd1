"""Which columns of a file to read, for the readers of all kinds of tables."""

from typing import TYPE_CHECKING

from attrs import frozen

from gossipfl.data.resampling.settings import Resampling

if TYPE_CHECKING:
    from gossipfl.data.readers.layout import Layout


@frozen(kw_only=True)
class Selection:
    """The columns to read.

    names: their names, or None for all. Columns with times are always read.
    words: names of columns that are read as words, whatever they contain.
    apart: names of columns that do not become inputs.
    exact: names of columns of numbers whose small differences count.
    readings: names of columns that are no times, even if their numbers can be.
    switches: names of columns in which on and off count as 1 and 0, if they begin without words.
    optional: names of further columns that are read if the file has them, and are no inputs.
    mentioned: other names that the user expects. Logs have two sets of names.
    target: column to predict, if known. It distinguishes a log of changes from a table.
    targets: those of all tasks. Their names find the header, and late results can be for them.
    every_row: whether a row counts even if most or all of its cells are empty.
    resampling: of logs of changes. None gives each row the latest readings.
    keeps_rows: whether the model has learnt from a row for each message of a log.
    has_sparse_rows: see `Schema`.
    is_new: whether the file is for a new model, so that it needs no header.
    layout: with it, a folder has the columns of its newest files. Otherwise those of all its files.
    """

    names: tuple[str, ...] | None = None
    words: tuple[str, ...] = ()
    apart: tuple[str, ...] = ()
    target: str | None = None
    targets: tuple[str, ...] = ()
    exact: tuple[str, ...] = ()
    readings: tuple[str, ...] = ()
    switches: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    mentioned: tuple[str, ...] = ()
    every_row: bool = False
    resampling: Resampling | None = None
    keeps_rows: bool = False
    has_sparse_rows: bool = False
    is_new: bool = False
    layout: "Layout | None" = None

    @property
    def late_targets(self) -> tuple[str, ...]:
        """The columns that files of results, and late lines of a log, can fill."""
        if self.target and not self.targets:
            # The selection of a model sets all its targets apart.
            return self.apart if self.names and self.target in self.apart else (self.target,)
        return self.layout.targets if self.layout and not self.targets else self.targets

    @property
    def likely(self) -> tuple[str, ...]:
        """Names that the header probably contains, which help to find it. The target is first."""
        targets = (self.target,) if self.target else self.late_targets
        return (*targets, *(self.inputs or ()))

    @property
    def inputs(self) -> tuple[str, ...] | None:
        """The columns of the model, also if all columns are read. None without a model."""
        return self.layout.inputs if self.layout and self.names is None else self.names
