"""Stacks lists and frames of series, as aeon and sktime have them."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.warn import warn_caller
from gossipfl.data.schema import Schema
from gossipfl.data.signals.choice import is_long
from gossipfl.errors import DataError


def is_panel(values: Any, schema: Schema | None = None, targets: Any = None) -> bool:
    """Whether this is a frame of pandas with several series: one in each cell, or one for each
    name in the outer levels of its index.

    Tables can have such an index too. So the model decides, or else the number of targets.
    """
    if not hasattr(values, "iat") or values.ndim != 2 or not values.size:
        return False
    may_be_nested = getattr(values.iat[0, 0], "ndim", 0) == 1  # a whole row takes much longer
    if may_be_nested and all(getattr(cell, "ndim", 0) == 1 for cell in values.iloc[0]):
        return schema is None or len(schema.shape) == 2
    if values.index.nlevels < 2:
        return False
    if targets is not None:
        return bool(np.shape(targets)[:1] != (len(values),))
    return schema is not None and isinstance(schema.columns, int) and len(schema.dimensions) == 2


def in_order(targets: Any, panel: Any) -> Any:
    """The targets in the order of the panel's series, if their index names these."""
    if not (hasattr(targets, "loc") and is_panel(panel, None, targets)) or panel.index.nlevels < 2:
        return targets
    names = panel.index.droplevel(-1).unique()
    is_named = len(targets) == len(names) and names.isin(targets.index).all()
    return targets.loc[names] if is_named else targets


def _series_of(panel: Any) -> list[NDArray[Any]]:
    """Each as [rows, channels]."""
    try:
        if np.ndim(panel.iat[0, 0]):
            return [np.stack([*map(np.asarray, row)], 1) for row in panel.to_numpy()]
    except ValueError:
        raise DataError("the channels of a series have unequal lengths; resample them") from None
    outer = [*range(panel.index.nlevels - 1)]
    groups = panel.groupby(level=outer if outer[1:] else 0, sort=False, observed=True)
    return [each.to_numpy() for _, each in groups]


def stacked(values: Any, schema: Schema | None = None, targets: Any = None) -> NDArray[Any]:
    """An array. Series that need another length become windows [n, rows, channels].

    schema: of the model that they are for.  targets: see `is_panel`. Raises DataError.
    """
    if is_panel(values, schema, targets):
        return _windows(_series_of(values), schema)
    has_objects = getattr(values, "dtype", None) == np.dtype("O") and values.ndim
    is_list = isinstance(values, (list, tuple)) or has_objects
    if is_list and all(getattr(each, "ndim", 0) for each in values):
        values = [*map(np.asarray, values)]
        shapes = {each.shape for each in values}
        if len(shapes) > 1 or (shapes and schema and _is_other_window(shapes.pop(), schema)):
            return _windows([*values], schema)
    try:
        return np.asarray(values)
    except ValueError:
        raise DataError(
            "the rows have unequal lengths; complete them, or give signals as a list of NumPy "
            "arrays"
        ) from None


def _is_other_window(shape: tuple[int, ...], schema: Schema) -> bool:
    extractor = schema.extractor
    if extractor is None or np.prod(shape) in (schema.readings, schema.inputs, extractor.channels):
        return False
    return len(shape) == 2 or extractor.channels == 1


def _windows(series: list[NDArray[Any]], schema: Schema | None) -> NDArray[Any]:
    if schema is not None and len(schema.shape) != 2:
        raise DataError(f"a row has {schema.readings} numbers, but these have unequal lengths")
    series = [each[:, None] if each.ndim == 1 else each for each in series]
    # Without a feature extractor, a model keeps the channels first if its arrays had them so.
    shape = schema.shape[:: -1 if is_long(schema.shape[::-1]) else 1] if schema else None
    channels = shape[1] if shape else None
    for turned in (series, [each.T for each in series]):
        widths = {each.shape[1:] for each in turned}
        is_valid = all(each.ndim == 2 and each.size for each in turned)
        if is_valid and len(widths) == 1 and channels in (None, turned[0].shape[1]):
            break
    else:
        raise DataError(
            f"each series needs {channels or 'the same number of'} channels and at least one row, "
            "as [rows, channels] or [channels, rows]"
        )
    lengths = np.array([*map(len, turned)])
    # A single long series must not multiply the size of all.
    rows = shape[0] if shape else int(min(lengths.max(), 2 * np.quantile(lengths, 0.9)))
    cut = int((lengths > rows).sum())
    if cut or (schema is None and lengths.min() < rows):
        note = f"series of {lengths.min()} to {lengths.max()} rows: shorter ones are repeated"
        warn_caller([f"{note} up to {rows}" + f", and {cut} are cut off there" * bool(cut)])
    return np.stack([each[np.arange(rows) % len(each)] for each in turned])
