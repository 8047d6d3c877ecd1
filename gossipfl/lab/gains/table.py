"""Writes the findings of a comparison as text."""

from collections.abc import Iterator
from shlex import quote
from typing import Final

from gossipfl.common.listing import escaped, first_names
from gossipfl.fleet.gain import CLASSES_SHOWN, summarise_gain, write_error
from gossipfl.lab.gains.findings import Finding, Findings

HEADINGS: Final = ("device", "rows", "tested", "train", "alone", "together", "pooled", "result")
INPUTS_SHOWN: Final = 40


def write_table(findings: Findings) -> str:
    """A caption, a row for each device, remarks, and the conclusion."""
    headings = [*HEADINGS]
    if findings.devices[0].protected is not None:
        headings.insert(headings.index("pooled"), "protected")
    rows = [tuple(headings), *map(_cells, findings.devices)]
    for name, reason in findings.left_out.items():
        rows.append((escaped(name), *["-"] * (len(headings) - 2), f"left out: {reason}"))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [caption(findings), ""]
    for name, *numbers, result in rows:
        aligned = map(str.rjust, numbers, widths[1:])
        lines.append("  ".join([name.ljust(widths[0]), *aligned, result]))
    ending = filter(None, (findings.conclusion, findings.cost))
    return "\n".join([*lines, "", *_remarks(findings), *ending])


def caption(findings: Findings) -> str:
    """What the numbers are."""
    measure = escaped(findings.measure)
    return f"{measure[0].upper()}{measure[1:]}, on the later rows of each device"


def _cells(finding: Finding) -> tuple[str, ...]:
    gain = finding.gain
    numbers = finding.train, finding.alone, finding.together, finding.protected, finding.pooled
    errors = (write_error(error, gain) for error in numbers if error is not None)
    counts = (f"{finding.rows:,}", f"{gain.rows:,}")
    return escaped(finding.name), *counts, *errors, summarise_gain(gain)


def _remarks(findings: Findings) -> Iterator[str]:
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
        if classes := each.gain.classes_from_others:
            shown = first_names(classes, CLASSES_SHOWN)
            yield escaped(f"{each.name} has learnt these cases only from others: {shown}.")
    if matched := [escaped(each.name) for each in findings.devices if each.is_train_as_good]:
        yield f"On {first_names(matched, 3)}, `gossipfl train` alone is as good as the cluster."
    if failed := [escaped(each.name) for each in findings.devices if each.has_failed]:
        yield (
            f"On {first_names(failed, 3)}, all models are worse than a fixed answer: the "
            "later rows follow another law, or the columns do not tell the target."
        )
