"""The findings of a comparison as JSON values. docs/reference/simulation.md lists the keys."""

from typing import Any

from gossipfl.lab.gains.answers import ABOUT_MEANS, answer, answer_on_means, ask, write_conclusion
from gossipfl.lab.gains.evidence import Evidence
from gossipfl.lab.gains.findings import Case, Device, Findings


def as_plain(findings: Findings) -> dict[str, Any]:
    """What `gossipfl compare --json` prints."""
    return {
        "measure": findings.measure,
        "unit": findings.unit,
        "rounds": findings.rounds,
        "cases": {case.name: _case(findings, case) for case in findings.cases},
        "devices": [_device(findings, device) for device in findings.devices],
        "inputs": [*findings.inputs],
        "running_means": _means(findings),
        "revealing_inputs": [*findings.revealing, *findings.summands],
        "left_out": dict(findings.left_out),
        "ratio": findings.history.mean_errors("together", "alone").ratio,
        "conclusion": write_conclusion(findings),
    }


def _means(findings: Findings) -> dict[str, Any] | None:
    means = findings.means
    if means is None or means.gain is None:
        return None
    return {
        "question": ABOUT_MEANS,
        "answer": answer_on_means(findings),
        "change": -means.gain.share,
        "used": bool(means.manifest.schema.history_s),
    }


def _case(findings: Findings, case: Case) -> dict[str, Any] | None:
    if not case.tested:
        return None
    return {
        "question": ask(findings, case),
        "answer": answer(case),
        **_evidence(case.evidence),
        "as_good": case.as_good,
        "devices": [{"name": name, **_result(case, name)} for name in case.tested],
    }


def _device(findings: Findings, device: Device) -> dict[str, Any]:
    return {
        "name": device.name,
        "training_rows": device.rows,
        "held_back": device.rule,
        **_result(findings.history, device.name),
        "worse_than_fixed_answer": findings.history.has_failed(device.name),
        "classes_from_others": [*device.classes_from_others],
    }


def _result(case: Case, name: str) -> dict[str, Any]:
    errors = {str(column): error for column, error in case.errors(name).items()}
    return {"test_rows": case.test_rows(name), **errors, **_evidence(case.of_devices[name])}


def _evidence(evidence: Evidence) -> dict[str, Any]:
    return {
        "verdict": evidence.verdict,
        "reason": evidence.reason,
        "change": evidence.errors.change,
        "changes": [each.change for each in evidence.by_date],
    }
