"""Makes the requests of calls from what programs have: rows, lists, columns and data frames."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.errors import DataError
from gossipfl.jobs.calls.client import encode
from gossipfl.jobs.calls.limits import BATCH_MAX, EXPLAINED_MAX
from gossipfl.jobs.calls.requests import wants_reasons
from gossipfl.jobs.calls.values import as_json, as_mapping

NO_IDS: Final = "id: a batch needs a list, with one for each request"
# JSON is at most this many times as long as `_measure` says, apart from huge whole numbers, which
# no lesson stores. An escaped character can take 12 bytes, and a float with its comma 25.
ESCAPED_MAX: Final = 13


def make_requests(key: str, content: Any, **fields: Any) -> Any:
    """One request, or a batch if the content is a list. Then a field can be a list too."""
    content = as_rows(content)
    fields = {name: value for name, value in fields.items() if value is not None}
    if not isinstance(content, list):
        return {key: content} | fields
    requests = [{key: each} for each in content]
    for name, value in fields.items():
        values = _as_column(value)
        if values is None and name == "id":
            raise DataError(NO_IDS)
        if values is None:
            values = [value] * len(requests)
        if len(values) != len(requests):
            raise DataError(f"{name}: has {len(values)} entries for {len(requests)} requests")
        for request, own in zip(requests, values, strict=True):
            if own is not None:
                request[name] = own
    return requests


def make_lessons(value: Any, readings: Any, **fields: Any) -> Any:
    """The requests of `learn`. Rows without `readings` have the target among their keys."""
    readings = as_rows(readings)
    fields = {name: _as_column(own) or own for name, own in fields.items() if own is not None}
    places = [fields[key] for key in ("id", "time", "since", "until") if key in fields]
    is_batch = _is_table(readings) or any(isinstance(each, list) for each in places)
    if readings is not None and hasattr(value, "reset_index"):  # its times are no targets
        value = value.reset_index(drop=True)
    values = _as_column(value) if is_batch else None
    value = as_rows(value if values is None else values)
    if readings is None:  # with a place, the node tells rows from the values of several targets
        are_rows = not places and (_is_table(value) or isinstance(value, dict))
        return make_requests("readings" if are_rows else "value", value, **fields)
    if _is_table(readings) and not isinstance(value, list):
        raise DataError("value: several rows need a list, with one for each")
    return make_requests("readings", readings, value=value, **fields)


def as_ids(given: Any, rows: Any) -> list[Any]:
    """The ids of one request or of a batch, in the form of JSON.  rows: from `as_rows`."""
    if not isinstance(rows, list):
        return [as_json(given)]
    if (names := _as_column(given)) is None:
        raise DataError(NO_IDS)
    return [*map(as_json, names)]


def split_requests(requests: list[Any]) -> list[str]:
    """The JSON of batches within the limits of a call. Raises DataError."""
    bodies = [*map(encode, requests)]
    return [f"[{','.join(bodies[part])}]" for part in _split(requests, [*map(len, bodies)])]


def split_questions(requests: list[Any]) -> list[list[Any]]:
    """Batches for the node's own process, where a question has no limit of bytes."""
    return [requests[part] for part in _split(requests, [0] * len(requests))]


def split_lessons(requests: list[Any]) -> list[list[Any]]:
    """Batches for the node's own process.  requests: from `as_json`. Raises DataError."""
    return [requests[part] for part in _split(requests, [*map(measure_lesson, requests)])]


def measure_lesson(request: Any) -> int:
    """A lower bound for the length of its JSON. Raises DataError if that JSON is too long.

    So a lesson can store as much as by every other way.
    """
    size = _measure(request)
    return len(encode(request)) if size * ESCAPED_MAX > CALL_BYTES_MAX else size


def _measure(value: Any) -> int:
    if type(value) is str:
        return len(value)
    if type(value) is list:
        return len("0,") * len(value) + sum(map(_measure, value))
    if type(value) is not dict:
        return 0
    parts = [part for part in value.values() if type(part) is not float]
    return len('"":0,') * len(value) + sum(map(len, value)) + sum(map(_measure, parts))


def _split(requests: list[Any], sizes: Sequence[int]) -> Iterator[slice]:
    """The batches, at least one.  sizes: the bytes of each request."""
    ids = [each.get("id") if isinstance(each, dict) else None for each in requests]
    first = 0
    while (end := _find_limit(requests, sizes, first)) < len(requests):
        # A node of release 0.13 ends a lot at each cut, so a cut is between two ids if it can be.
        ends = (at for at in range(end, first, -1) if ids[at] is None or ids[at] != ids[at - 1])
        end = next(ends, end)
        yield slice(first, end)
        first = end
    yield slice(first, None)


def _find_limit(requests: list[Any], sizes: Sequence[int], first: int) -> int:
    """The end of the longest batch that begins with this request."""
    total = 1
    explained = 0
    for place in range(first, len(requests)):
        total += sizes[place] + 1
        explained += wants_reasons(requests[place])
        is_full = place - first == BATCH_MAX or explained > EXPLAINED_MAX
        if place > first and (is_full or total > CALL_BYTES_MAX):
            return place
    return len(requests)


def describe_refusals(lessons: list[Any], replies: list[Any]) -> list[str]:
    """A warning for a batch of rows. A program that gives ids or times expects some refusals."""
    errors = [reply["error"] for reply in replies if "error" in reply]
    if errors and ("readings" in lessons[0] or isinstance(lessons[0].get("value"), dict)):
        return [f"{len(errors)} of {len(replies)} lessons are refused: {errors[0]}"]
    return []


def as_rows(content: Any) -> Any:
    """A list for several rows or values, a dict for one row, or else the content."""
    if content is None or type(content) in (dict, float, int, str):
        return content
    if hasattr(content, "to_dict") and getattr(content, "ndim", 0) == 2:
        return _rows_of_pandas(content)
    if hasattr(content, "to_dicts"):  # a frame of Polars
        return content.to_dicts()
    if (row := as_mapping(content)) is not None:
        return row
    if (rows := _as_column(content)) is None:
        return content
    return [row if type(row) is dict else _as_request(row) for row in rows]


def _as_request(content: Any) -> Any:
    """An entry of a batch. A data frame is the rows of one window."""
    is_frame = hasattr(content, "to_dicts") or getattr(content, "ndim", 0) == 2
    return as_rows(content) if is_frame else as_mapping(content) or content


def _rows_of_pandas(frame: Any) -> list[dict[Any, Any]]:
    """An index of times is the time of each row, as it is for `train`."""
    rows: list[dict[Any, Any]] = frame.to_dict("records")
    is_timed = type(frame.index).__name__ == "DatetimeIndex"
    if is_timed and time_key(dict.fromkeys(map(str, frame.columns))) is None:
        return [{"time": time} | row for time, row in zip(frame.index, rows, strict=True)]
    return rows


def _as_column(values: Any) -> list[Any] | None:
    """The entries of a sequence, an iterator, an array or a column. None for other values."""
    if isinstance(values, str | bytes | Mapping):
        return None
    if hasattr(values, "to_pylist"):  # a table or an array of Arrow
        return [*values.to_pylist()]
    is_column = getattr(values, "ndim", int(hasattr(values, "to_list"))) == 1
    return [*values] if is_column or isinstance(values, Sequence | Iterator) else None


def _is_table(rows: Any) -> bool:
    if isinstance(rows, list):
        return all(isinstance(row, dict | list | tuple) for row in rows)
    return getattr(rows, "ndim", 0) == 2
