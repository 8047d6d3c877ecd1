"""The sentence about what the cluster gains a device, for its status, its page and viewers."""

from typing import Final

from gossipfl.common.listing import first_names
from gossipfl.learning.own.gain import Gain, Helped, Verdict

CLASSES_SHOWN: Final = 6
_OPENINGS: Final[dict[Verdict, str]] = {
    "gain": "",
    "no gain": "no gain: ",
    "worse": "no gain, worse than alone: ",
    "too few rows": "too few rows to tell: ",
}


def describe_gain(gain: Gain) -> str:
    """A sentence such as "error 1.6 K with the cluster, 2.0 K alone, on 412 held-out rows"."""
    clauses = [_OPENINGS[gain.verdict] + _comparison(gain)]
    count = gain.classes_from_others_count
    if gain.classes_from_others:
        names = first_names(gain.classes_from_others, CLASSES_SHOWN)
        clauses.append(f"knows only from others: {names}")
    elif count:
        one, several = ("class", "classes") if gain.helped is None else ("fault", "faults")
        clauses.append(f"knows {count} {one if count == 1 else several} only from others")
    return "; ".join(clauses)


def summarise_gain(gain: Gain) -> str:
    """A few words for a table, such as "20 % less error"."""
    if gain.verdict == "gain" and gain.alone and gain.together is not None:
        return f"{100 * (1 - gain.together / gain.alone):.0f} % less error"
    if gain.verdict == "gain" and gain.helped is not None:
        if gain.classes_from_others_count:
            return "Knows more faults"
        return "Watched earlier" if gain.helped.early else "Fewer alarms"
    return gain.verdict


def write_error(error: float, gain: Gain) -> str:
    """An error of this gain with its unit, such as "1.62 K" or "12.5 %"."""
    if gain.is_share:
        return f"{100 * error:.1f} %"
    number = f"{error:,.0f}" if 100 <= error < 1e9 else f"{error:#.3g}"
    return f"{number} {gain.unit}".rstrip()


def _changed_answers(rows: int, helped: Helped) -> str:
    parts = []
    if helped.early:
        parts.append(f"{helped.early:,} of them before it could alone")
    if helped.spared:
        parts.append(f"{helped.spared:,} as normal that would be unusual alone")
    judged = f"judged {rows:,} {'row' if rows == 1 else 'rows'}"
    return f"{judged}, {', and '.join(parts)}" if parts else f"{judged} by its own profile"


def _comparison(gain: Gain) -> str:
    if gain.helped is not None:
        return _changed_answers(gain.rows, gain.helped)
    if gain.together is None or gain.alone is None:
        return "none is held out"
    together = write_error(gain.together, gain)
    alone = write_error(gain.alone, gain)
    rows = f"{gain.rows:,} held-out {'row' if gain.rows == 1 else 'rows'}"
    return f"error {together} with the cluster, {alone} alone, on {rows}"
