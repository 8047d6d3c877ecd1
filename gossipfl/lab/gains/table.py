"""Writes the findings of a comparison as text."""

import textwrap
from collections.abc import Iterator
from shlex import quote
from typing import Final

from gossipfl.common.listing import escaped, first_names
from gossipfl.fleet.gain import CLASSES_SHOWN, write_error
from gossipfl.lab.gains.answers import (
    ABOUT_MEANS,
    answer,
    answer_on_means,
    ask,
    describe_errors,
    describe_range,
    name_rivals,
)
from gossipfl.lab.gains.findings import Case, Device, Findings
from gossipfl.learning.verdicts import Gain, Verdict

INPUTS_SHOWN: Final = 40
LINE_LENGTH: Final = 100
RESULTS: Final[dict[Verdict, str]] = {
    "gain": "gain",
    "worse": "loss",
    "no gain": "no large gain",
    "too few rows": "cannot tell",
}


def write_table(findings: Findings) -> str:
    """The answers, a row for each device, and remarks."""
    lines = []
    answers = [(ask(findings, case), answer(case)) for case in findings.cases]
    if about_means := answer_on_means(findings):
        answers.append((ABOUT_MEANS, about_means))
    for question, text in answers:
        lines.append(question)
        lines += textwrap.wrap(text, LINE_LENGTH, initial_indent="  ", subsequent_indent="  ")
    if rivals := [*name_rivals(findings)]:
        lines += ["", *rivals]
    caption = f"{capitalised(findings.measure)}, for each device with its history:"
    return "\n".join([*lines, "", caption, "", *_table(findings), "", *_remarks(findings)])


def capitalised(measure: str) -> str:
    """Names of columns keep their case."""
    return escaped(measure[0].upper() + measure[1:])


def _table(findings: Findings) -> Iterator[str]:
    columns = findings.history.errors(findings.devices[0].name)
    models = [findings.simple[0] if column == "simple" else column for column in columns]
    headings = ("device", "rows", "tested", *models, "change by date", "result")
    rows = [headings, *(_cells(findings, device) for device in findings.devices)]
    for name, reason in findings.left_out.items():
        rows.append((escaped(name), *["-"] * (len(headings) - 2), f"left out: {reason}"))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for name, *numbers, result in rows:
        aligned = map(str.rjust, numbers, widths[1:], strict=False)
        yield "  ".join([name.ljust(widths[0]), *aligned, result])


def _cells(findings: Findings, device: Device) -> tuple[str, ...]:
    case = findings.history
    evidence = case.of_devices[device.name]
    scale = Gain(verdict=evidence.verdict, is_share=case.is_share, unit=findings.unit)
    errors = (write_error(error, scale) for error in case.errors(device.name).values())
    counts = f"{device.rows:,}", f"{case.test_rows(device.name):,}"
    changes = describe_range(evidence) if evidence.by_date else "-"
    result = RESULTS[evidence.verdict]
    if evidence.verdict == "no gain" and evidence.errors.is_more:
        result = "may lose"
    if evidence.reason:
        result = (
            evidence.reason if evidence.verdict == "no gain" else f"{result}: {evidence.reason}"
        )
    return escaped(device.name), *counts, *errors, changes, result


def _remarks(findings: Findings) -> Iterator[str]:
    history = findings.history
    if findings.inputs:
        yield escaped(f"Inputs: {first_names(findings.inputs, INPUTS_SHOWN)}.")
    for name in findings.revealing:
        yield escaped(
            f"Warning: {name} alone gives the target away, so these errors say little. If it is "
            f"not known before the target, leave it out with --without {quote(name)}."
        )
    if findings.summands:
        yield escaped(
            f"Warning: the target is a sum of {first_names(findings.summands, INPUTS_SHOWN)}, so "
            "these errors say little. Leave out with --without what is not known before it."
        )
    names_by_rule = dict[str, list[str]]()
    for each in findings.devices:
        names_by_rule.setdefault(each.rule, []).append(escaped(each.name))
    for rule, names in names_by_rule.items():
        which = f" ({first_names(names, 3)})" if len(names_by_rule) > 1 else ""
        yield f"Tested on {rule}{which}."
    for each in findings.devices:
        if classes := each.classes_from_others:
            shown = first_names(classes, CLASSES_SHOWN)
            yield escaped(f"{each.name} has learnt these cases only from others: {shown}.")
    if matched := [*map(escaped, _matched(history))]:
        yield f"On {first_names(matched, 3)}, {findings.simple[1]} was at least as good."
    if failed := [escaped(name) for name in history.tested if history.has_failed(name)]:
        yield (
            f"On {first_names(failed, 3)}, all models are worse than a fixed answer: the "
            "later rows follow another law, or the columns do not tell the target."
        )
    if "protected" in history.errors(findings.devices[0].name):
        errors = history.mean_errors("protected", "alone")
        yield f"With the protection, the mean error was {describe_errors(errors, 'alone')}."


def _matched(history: Case) -> Iterator[str]:
    """The devices to which the simple rival would give their gain without any cluster."""
    for name in history.with_verdict("gain"):
        errors = history.errors(name)
        if errors["simple"] <= errors["together"]:
            yield name
