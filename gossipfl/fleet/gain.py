"""The sentences about a device's gain and its grown error, for its status, its page and viewers."""

from typing import Final

from gossipfl.common.listing import first_names
from gossipfl.learning.quality import name_rows
from gossipfl.learning.verdicts import Gain, Growth, Helped

CLASSES_SHOWN: Final = 6
# Below this saving, the error alone is so near zero that a ratio says nothing.
SAVING_MIN: Final = -10.0
TOO_FEW: Final = "too few rows to tell"
CANNOT_TELL: Final = "cannot tell yet"
CHANCE: Final = "chance can explain the difference"


def describe_gain(gain: Gain) -> str:
    """Such as "18 % less error than alone on the last 140 rows (...)"."""
    return "; ".join(filter(None, [_comparison(gain), describe_others(gain)]))


def describe_others(gain: Gain) -> str:
    """What the device knows only from others, or ""."""
    if named := (*gain.classes_from_others, *gain.ranges_from_others):
        return f"has learnt these cases only from others: {first_names(named, CLASSES_SHOWN)}"
    counted = count_others(gain)
    return f"knows {counted} only from others" if counted else ""


def count_others(gain: Gain) -> str:
    """Such as "1 class and 2 ranges of readings", or ""."""
    parts = []
    if classes := gain.classes_from_others_count:
        one, several = ("class", "classes") if gain.helped is None else ("fault", "faults")
        parts.append(f"{classes} {one if classes == 1 else several}")
    if ranges := gain.ranges_from_others_count:
        parts.append(f"{ranges} {'range' if ranges == 1 else 'ranges'} of readings")
    return " and ".join(parts)


def summarise_gain(gain: Gain) -> str:
    """A few words for a table, such as "20 % less error"."""
    outcome = gain.outcome
    if outcome == "unknown":
        return "too few rows" if gain.has_few_rows else CANNOT_TELL
    if outcome == "same":
        return "about the same"
    if gain.helped is not None:
        if gain.classes_from_others_count:
            return "Knows more faults"
        return "Watched earlier" if gain.helped.early else "Fewer alarms"
    saving = gain.saving
    if saving is None or saving < SAVING_MIN or (saving < 0 and _is_flawless_alone(gain)):
        return f"{outcome} error"
    return f"{100 * abs(saving):,.0f} % {outcome} error"


def describe_estimate(gain: Gain) -> str:
    """Such as "18 % less error than alone", or the reason why the outcome is unknown.

    It is "" for a gain that has no errors.
    """
    if gain.outcome == "unknown":
        return _explain_unknown(gain)
    if gain.outcome == "same":
        return "about the same as alone" if gain.helped else "about the same error as alone"
    return "" if gain.helped else f"{summarise_gain(gain)} than alone"


def describe_growth(growth: Growth) -> str:
    """Such as "Its error has grown from 1.05 K to 20.1 K, on the last 240 rows."."""
    before = write_error(growth.before, growth)
    now = write_error(growth.now, growth)
    return f"Its error has grown from {before} to {now}, on {name_rows(growth.rows, growth.basis)}."


def _explain_unknown(gain: Gain) -> str:
    if gain.has_few_rows:
        return TOO_FEW
    # Two classifiers often have the same number of wrong answers.
    return "chance can hide a difference" if gain.together == gain.alone else CHANCE


def _is_flawless_alone(gain: Gain) -> bool:
    """Whether the error alone is shown as zero."""
    return write_error(gain.alone or 0.0, gain) == write_error(0.0, gain)


def write_error(error: float, gain: Gain | Growth) -> str:
    """An error of this gain with its unit, such as "1.62 K" or "12.5 %"."""
    if gain.is_share:
        return f"{100 * error:.1f} %"
    number = f"{error:,.0f}" if 100 <= error < 1e9 else f"{error:#.3g}"
    return f"{number} {gain.unit}".rstrip()


def _changed_answers(rows: int, helped: Helped) -> str:
    parts = []
    if helped.early:
        parts.append(f"{helped.early:,} of them before it could have done so alone")
    if helped.spared:
        parts.append(f"{helped.spared:,} as normal that would be unusual alone")
    judged = f"judged {rows:,} {'row' if rows == 1 else 'rows'}"
    unchanged = f"{judged} as it would alone" if rows else "it has judged no row yet"
    return f"{judged}, {', and '.join(parts)}" if parts else unchanged


def _comparison(gain: Gain) -> str:
    if gain.helped is not None:
        opening = {"no gain": "no gain: ", "too few rows": f"{TOO_FEW}: "}.get(gain.verdict, "")
        return opening + _changed_answers(gain.rows, gain.helped)
    if gain.together is None or gain.alone is None:
        return f"{TOO_FEW}: none has been predicted both with the cluster and alone"
    errors = f"{write_error(gain.together, gain)} with the cluster, "
    errors += f"{write_error(gain.alone, gain)} alone"
    rows = name_rows(gain.rows, gain.basis)
    estimate = describe_estimate(gain)
    if gain.outcome != "unknown":
        return f"{estimate} on {rows} ({errors})"
    opening = estimate if gain.has_few_rows else f"{CANNOT_TELL}, because {estimate}"
    return f"{opening}: error {errors}, on {rows}"
