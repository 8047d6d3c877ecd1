"""The three questions of a comparison, and their answers in words."""

from collections.abc import Iterator
from typing import Final

from gossipfl.common.listing import escaped, join, join_names
from gossipfl.lab.gains.cases import Column
from gossipfl.lab.gains.evidence import Errors, Evidence, Reason
from gossipfl.lab.gains.findings import Case, Findings
from gossipfl.learning.verdicts import Verdict

REASONS: Final[dict[Reason, str]] = {
    "too few rows": "Cannot tell, because the rows are too few",
    "dates disagree": "Cannot tell, because the dates disagree",
    "devices differ": "Cannot tell, because some devices gain and others lose",
    "small at the newest date": "Cannot tell, because the difference is small at the newest date",
    "chance": "Cannot tell, because chance can explain the difference",
    "fixed is as good": "No more than with a fixed answer",
    "train is as good": "No more than with `gossipfl train`",
}
GAINS: Final[dict[Verdict, str]] = {
    "gain": "Yes",
    "worse": "No, it is worse",
    "no gain": "Not much, if at all",
}
VERBS: Final[dict[Verdict, str]] = {"gain": "gain", "worse": "lose"}
WITHOUT_LABELS: Final[dict[Verdict, str]] = {
    "gain": "It is better",
    "worse": "It is worse",
    "no gain": "It is not much better",
}

ABOUT_MEANS: Final = "Does a device gain by the last readings of its sensors?"


def ask(findings: Findings, case: Case) -> str:
    """The question of this case."""
    return {
        "history": "Do my devices gain, with the history that they have?",
        "few_rows": f"Does a new device gain, with {findings.few}?",
        "no_labels": "How good is a new device without labels, compared with a fixed answer?",
    }[case.name]


def answer(case: Case) -> str:
    """One sentence. It claims only what the verdicts of the JSON do."""
    if not case.tested:
        return f"Not tested, because {case.untested}."
    evidence = case.evidence
    measured = f"the mean error was {describe_errors(evidence.errors, case.rival)}"
    if evidence.by_date:
        span = describe_range(evidence)
        measured += f" ({span}, depending on the date)" if " to " in span else " at each date"
    return "; ".join(filter(None, (f"{conclude(case)}: {measured}", name_devices(case)))) + "."


def answer_on_means(findings: Findings) -> str:
    """What running means are worth to a device by itself, or "" if they were not tested."""
    means = findings.means
    if means is None or means.gain is None:
        return ""
    return f"{'Yes' if means.gain.is_clear else 'No'}: {means.notes[0]}."


def conclude(case: Case) -> str:
    """The verdict for the fleet, such as "Yes"."""
    evidence = case.evidence
    if evidence.reason:
        return REASONS[evidence.reason]
    if case.name == "history" and evidence.verdict == "worse":
        return "No, they are worse"
    if case.name == "no_labels":
        return WITHOUT_LABELS[evidence.verdict]
    if evidence.verdict == "gain" and case.as_good:
        return "Yes, but a simple model was as good"
    if evidence.verdict == "no gain" and evidence.errors.is_more:
        return "Hardly, and a loss is possible"
    return GAINS[evidence.verdict]


def name_devices(case: Case) -> str:
    """The devices with a verdict of their own, or "". Of new ones, only the losers are news."""
    verdict = case.evidence.verdict
    if case.name != "history":
        losing = [*map(escaped, case.with_verdict("worse"))]
        return (
            f"it was clearly worse for {join_names(losing)}"
            if losing and verdict != "worse"
            else ""
        )
    clauses = []
    for kind, verb in VERBS.items():
        if names := [*map(escaped, case.with_verdict(kind))]:
            clauses.append(f"{join_names(names)} clearly {verb}{'s' if len(names) == 1 else ''}")
    if not clauses and verdict in VERBS:
        return "only the rows of all devices together show this clearly"
    return ", and ".join(clauses)


def name_rivals(findings: Findings) -> Iterator[str]:
    """A sentence for each case in which a simple rival is as good as the cluster."""
    names = {"fixed": "a fixed answer", "simple": findings.simple[1]}
    situations = {"history": "With the devices' history", "few_rows": "For a new device"}
    for case in findings.cases:
        if rivals := [names[rival] for rival in case.as_good]:
            verb = "was" if len(rivals) == 1 else "were"
            yield f"{situations[case.name]}, {join(rivals)} {verb} at least as good."


def write_conclusion(findings: Findings) -> str:
    """All questions and answers, as one paragraph."""
    pairs = [f"{ask(findings, case)} {answer(case)}" for case in findings.cases]
    return " ".join([*pairs, *name_rivals(findings)])


def describe_errors(errors: Errors, rival: Column) -> str:
    """Errors of classes are not divided, because one more row can double a small one."""
    other = "alone" if rival == "alone" else "with the fleet's fixed answer"
    if errors.is_share:
        return f"{100 * errors.model:.1f} % in the cluster and {100 * errors.rival:.1f} % {other}"
    percent = round(100 * errors.change)
    if not percent:
        return f"the same as {other}"
    return f"{abs(percent)} % {'higher' if percent > 0 else 'lower'} than {other}"


def describe_range(evidence: Evidence) -> str:
    """Such as "-25 to -9 %", for the changes of the error at all dates."""
    changes = sorted(each.change for each in evidence.by_date)
    is_share = evidence.errors.is_share
    low, high = (write_change(change, is_share=is_share) for change in (changes[0], changes[-1]))
    unit = "points" if is_share else "%"
    return f"{low} {unit}" if low == high else f"{low} to {high} {unit}"


def write_change(change: float, *, is_share: bool) -> str:
    """In per cent or in percentage points, with a sign and without the unit."""
    digits = 1 if is_share else 0
    return f"{100 * change:+.{digits}f}" if round(100 * change, digits) else "0"
