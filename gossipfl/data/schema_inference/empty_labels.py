"""Labels that mark only faults. Their empty cells mean normal operation."""

from shlex import quote
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.vocabulary.conditions import mentions_fault, suggests_normal
from gossipfl.data.preprocessing.labels import labels_of, one_spelling, spelling_of
from gossipfl.data.table import Column, Table

EMPTY_SHARE: Final = 0.5
# Quantiles between which the readings of a class are.
RANGE: Final = 0.05, 0.95
CLASS_ROWS_MIN: Final = 8
# Fewer rows with a label, or without one, differ by chance.
ROWS_MIN: Final = 30
ROWS_LOOKED_AT: Final = 5000


def with_empty_class(table: Table, target: str, label: str) -> tuple[Table, str]:
    """The table with this label in the empty cells of the target, and the file's spelling of it."""
    column = table.column(target)
    labels, places = labels_of(column)
    label = spelling_of(label, one_spelling(labels, places))
    words = labels if label in labels else (*labels, label)
    values = np.where(places < 0, words.index(label), places).astype(np.int32)
    filled = Column(name=column.name, kind="words", values=values, words=words)
    return table.replaced(filled if each is column else each for each in table.columns), label


def only_faults(table: Table, target: str) -> tuple[str, str]:
    """The class of rows without a label, and a sentence for the user. Each can be "".

    There are three signs that most rows lack a label because they are normal: the names, marked
    stretches, and other readings. Each also occurs in tables that are only partly labelled. So one
    gives a warning, and two give the class.
    """
    column = table.column(target)
    empty = float(column.missing.mean())
    if not EMPTY_SHARE < empty < 1:
        return "", ""
    labels, places = labels_of(column)
    used = [labels[place] for place in np.unique(places[places >= 0])]
    if any(map(suggests_normal, used)):
        return "", ""
    is_named = mentions_fault(" ".join((target, *used)))
    signs = is_named + _are_events(places) + _are_unlike(table, places, column)
    shown = ", ".join(used[:4]) + (", ..." if len(used) > 4 else "")
    normal = "0" if column.kind == "numbers" else "ok"
    found = f"{target} is empty in {empty:.0%} of the rows, and no label means normal operation"
    if signs >= 2:
        return normal, (
            f"{found} ({shown[:80]}), so these rows count as {normal}: if their labels are only "
            f"unknown, add --fill {quote(f'{target}=')}"
        )
    if not signs and len(used) > 1:
        return "", ""
    return "", (
        f"{found} ({shown[:80]}), so a model would call every healthy row a fault: if empty cells "
        f"mean normal, add --fill {quote(f'{target}={normal}')}. On a running cluster, "
        "`gossipfl label` teaches faults without such a column"
    )


def _are_events(places: NDArray[np.int64]) -> bool:
    """Whether labels mark stretches that end in rows without one, and not in the next label."""
    following = np.append(places[1:], -1)
    ends = following[(places >= 0) & (places != following)]
    return bool((ends < 0).mean() > 0.5 and (places >= 0).sum() >= CLASS_ROWS_MIN * len(ends))


def _are_unlike(table: Table, places: NDArray[np.int64], target: Column) -> bool:
    """Whether in some column most rows without a label are outside of the range of every class.

    If labels were missing by chance, a tenth of them would be.
    """
    for column in (c for c in table.columns if c is not target and c.kind == "numbers"):
        values = column.values[~column.missing]
        own = places[~column.missing]
        others = values[own < 0][:: 1 + len(values) // ROWS_LOOKED_AT]
        is_outside = np.ones(len(others), np.bool_)
        for place in np.unique(places[places >= 0]):
            if len(known := values[own == place]):
                low, high = np.quantile(known, RANGE)
                is_outside &= (others < low) | (others > high)
        if min(len(others), int((own >= 0).sum())) >= ROWS_MIN and is_outside.mean() > 0.5:
            return True
    return False
