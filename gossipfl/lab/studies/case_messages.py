"""The messages with which a run reports its progress and its result, as lines of JSON."""

import json
import traceback
from collections.abc import Callable, Iterator
from typing import Any

import cattrs

from gossipfl import errors
from gossipfl.errors import GossipFLError, first_error
from gossipfl.lab.simulation.experiment import OnPoint, Result, converter, follow
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.studies.study import Case

OnTime = Callable[[float], None]


def run_case(case: Case) -> Iterator[bytes]:
    """Run a case. Yields messages with evaluations and the virtual time, and a last one with the
    result or the error.
    """
    try:
        for found in follow(case.experiment, case.rows):
            content = converter.unstructure(found)
            if isinstance(found, Result):
                del content["experiment"]
                yield _message("result", content)
            else:
                yield _message("look" if isinstance(found, Point) else "time", content)
    except GossipFLError as error:
        yield _message("error", [type(error).__name__, str(error)])
    except Exception as error:  # the user's own algorithm can raise anything
        traceback.print_exc()
        cause = first_error(error)
        yield _message("error", [GossipFLError.__name__, f"{type(cause).__name__}: {cause}"])


def read_message(
    message: bytes, case: Case, hear: OnPoint, tick: OnTime = lambda time_s: None
) -> Result | None:
    """Read a message. Returns the result if the message contains it.

    hear: called with each evaluation.  tick: called with the virtual time between them.
    Raises the error of the run, if the message contains one.
    """
    kind, content = json.loads(message)
    if kind == "time":
        tick(content)
        return None
    if kind == "look":
        hear(cattrs.structure(content, Point))
        return None
    if kind == "error":
        name, text = content
        raise getattr(errors, name, GossipFLError)(f"{case.label}: {text}")
    content["curve"] = tuple(cattrs.structure(point, Point) for point in content["curve"])
    return Result(experiment=case.experiment, **content)


def _message(kind: str, content: Any) -> bytes:
    return json.dumps([kind, content]).encode()
