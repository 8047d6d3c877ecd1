"""A node's question whether a new sensor takes the place of one that has stopped."""

import shlex

from attrs import frozen

from gossipfl.common.listing import join


@frozen(kw_only=True)
class Succession:
    """others: further columns of the old sensor's device, which the same answer continues."""

    column: str
    sensor: str
    others: tuple[str, ...] = ()


def word_question(question: Succession, machine: str = "") -> tuple[str, str]:
    """The question, and how to answer it.  machine: only if the device has several."""
    column = question.column
    sensor = question.sensor
    also = f" The same would hold for {join(question.others)}." if question.others else ""
    words = [column, "--replaced-by", sensor, *(["--machine", machine] if machine else [])]
    return (
        f"{column} has stopped, and {sensor} is new. Does it take its place?{also}",
        f"If so, answer on the device's page, or run `gossipfl sensor {shlex.join(words)}` there. "
        "History, model and limits then continue.",
    )
