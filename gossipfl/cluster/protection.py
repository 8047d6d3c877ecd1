"""Decides in which form each thing that depends on a device's rows may leave the device.

Code that sends such a thing asks `Protection.is_plain`, and never tests for a measure itself.
The device's owner can release some things that a measure hides. Code that sends those asks
`JobContext.protection`, which has the releases.
"""

from collections.abc import Mapping
from typing import Final, Literal

from attrs import Factory, field, frozen

from gossipfl.cluster.privacy.terms import Privacy

# The options of `cluster create` that protect rows, and their names in sentences.
PRIVACY = "privacy"
SECURE_AGGREGATION = "secure-aggregation"
MEASURES: Final = {PRIVACY: "differential privacy", SECURE_AGGREGATION: "secure aggregation"}
# What --require can demand, and what a device remembers of its cluster.
PER_DAY = "privacy-per-day"
PROMISES: Final = {**MEASURES, PER_DAY: "differential privacy per day"}
# A move into a cluster without these needs the owner's consent.
GUARDED: Final = frozenset({SECURE_AGGREGATION, PER_DAY})

Form = Literal["plain", "summed", "noised", "never"]
Item = Literal[
    "updates",  # what training changes in the model
    "row count",  # the weight of the device in merges
    "statistics",  # mean and variance of each input
    "summaries",  # of groups of labelled rows, from which other devices rehearse
    "sensors",  # names, units and kinds of the columns, and the seconds between two rows
    "outlines",  # their ranges and gaps, and the length of the recording
    "texts",  # their states and classes
    "profiles",  # normal readings and thresholds of anomaly detection
    "signatures",  # of labels, with their words
    "predictions",  # with faults
    "alarms",  # their rules, which of them hold, and silences
    "scores",  # loss, accuracy and drift, and each visible decision that follows from them
    "verdicts",  # whether a released model is worse on the device's rows
]
# A form, and a reason that can follow the word "because".
Rule = tuple[Form, str]

RULES: Final[Mapping[str, Mapping[Item, Rule]]] = {
    PRIVACY: {
        "updates": ("noised", "each step clips the gradient of every row, and adds noise"),
        "row count": ("plain", "the promise covers what rows say, and not their number"),
        "statistics": ("never", "one row would change the scale of all others"),
        "summaries": ("noised", "each batch of rows pays for the noise of its counts and sums"),
        "sensors": ("plain", "the operator needs their names and units, and gets no kinds"),
        "outlines": ("never", "the privacy budget does not cover the ranges of columns"),
        "texts": ("never", "a single row can add a text"),
        "profiles": ("never", "the privacy budget does not cover normal readings"),
        "signatures": ("never", "the privacy budget does not cover labels"),
        "predictions": ("never", "predictions reveal what the rows say"),
        "alarms": ("never", "the privacy budget does not cover alarms"),
        "scores": ("never", "scores are computed from the rows without noise"),
        "verdicts": ("noised", "validation rows have a privacy budget of their own"),
    },
    SECURE_AGGREGATION: {
        "updates": ("summed", "the masks cancel only in the sum of a whole group"),
        "row count": ("summed", "a group claims only the rows of all its devices"),
        "statistics": ("summed", "a group adds its statistics under masks"),
        "summaries": (
            "summed",
            "a group adds the counts, sums and products of its rows under masks",
        ),
        "sensors": ("plain", "the operator chooses the columns from them"),
        "outlines": ("summed", "a group adds the ranges of its columns under masks"),
        "texts": ("never", "secure aggregation cannot sum texts"),
        "profiles": ("never", "a profile describes the readings of one device"),
        "signatures": ("never", "secure aggregation cannot sum labels"),
        "predictions": ("never", "predictions reveal what one device's rows say"),
        "alarms": ("never", "an alarm reveals the state of one machine"),
        "scores": ("never", "a score describes the rows of one device"),
        "verdicts": ("noised", "each device signs its own verdict, so no sum can hide it"),
    },
}
# With per=day, these replace the rules of PRIVACY.
DAY_RULES: Final[Mapping[Item, Rule]] = {
    "updates": ("noised", "each step clips the gradient of every day, and adds noise"),
    "summaries": ("noised", "each batch of days pays for the noise of its counts and sums"),
    "verdicts": ("never", "a verdict would count rows, and not days"),
}
_UNLISTED: Final[Rule] = "never", "no rule allows it"
_UNAGREED: Final = "the protection is older than its summaries, and was not repeated since"

# An item, and the key of one thing of its kind. The key is "" if there is only one.
Release = tuple[Item, str]
# The only items that an owner can release, and what each release discloses.
RELEASABLE: Final[Mapping[Item, str]] = {
    "alarms": "Viewers will see this device's alarm rules, which of its machines has an alarm or "
    "silent sensors, since and until when, and whether the alarm is acknowledged",
    "signatures": "All members of the cluster will learn that this device has had “{word}”, which "
    "sensors reacted, and roughly how much",
}
_RELEASED: Final = "the device's owner has released it"


@frozen
class Protection:
    """The measures of a cluster. A manifest or an owner can withhold more than these allow.

    is_continual: whether the owner has agreed that the cluster goes on learning by itself. It then
        sends protected summaries, and spends the budget of new rows. The promise is the same.
    """

    privacy: Privacy = Factory(Privacy)
    secure_aggregation: bool = False
    released: frozenset[Release] = frozenset()
    is_continual: bool = field(default=False, eq=False)

    @property
    def measures(self) -> frozenset[str]:
        """The keys of `MEASURES` that apply."""
        applies = {PRIVACY: bool(self.privacy), SECURE_AGGREGATION: self.secure_aggregation}
        return frozenset(filter(applies.get, applies))

    @property
    def features(self) -> set[str]:
        """The same, as the table of conflicts names them."""
        features = {each.replace("-", "_") for each in self.measures}
        return features | {"days"} if self.privacy.has_days else features

    @property
    def promises(self) -> frozenset[str]:
        """The keys of `PROMISES` that apply."""
        return self.measures | {PER_DAY} if self.privacy.has_days else self.measures

    def lost_in(self, other: Protection) -> str:
        """How the other one protects rows less, such as "no secure aggregation", or ""."""
        if lost := self.measures - other.measures:
            return "no " + " and no ".join(MEASURES[name] for name in sorted(lost))
        has_more_budget = other.privacy.epsilon > self.privacy.epsilon
        trusts_more = other.privacy.shares_noise and not self.privacy.shares_noise
        has_smaller_unit = self.privacy.has_days and not other.privacy.has_days
        if self.privacy and (has_more_budget or trusts_more or has_smaller_unit):
            return f"differential privacy of {other.privacy.text} instead of {self.privacy.text}"
        return ""

    def rules(self, item: Item, key: str = "") -> dict[Form, str]:
        """The forms that the item must have together, and their reasons.

        "never" overrides all others, and applies if a measure has no rule for the item.
        key: see `Release`.
        """
        if self.is_released(item, key):
            return {"plain": _RELEASED}
        found: dict[Form, str] = {}
        for measure in sorted(self.measures):
            rule = RULES[measure].get(item, _UNLISTED)
            if measure == PRIVACY and self.privacy.has_days:
                rule = DAY_RULES.get(item, rule)
            found.setdefault(*rule)
        if "never" in found:
            return {"never": found["never"]}
        if item == "summaries" and found and not self.is_continual:
            return {"never": _UNAGREED}
        if item == "summaries" and len(found) > 1:
            return {"never": "noised sums would still describe the rows of one device"}
        if len(found) > 1:
            found.pop("plain", None)
        return found or {"plain": "the cluster has neither " + " nor ".join(MEASURES.values())}

    def is_plain(self, item: Item, key: str = "") -> bool:
        """Whether the item may leave the device as it is."""
        return "plain" in self.rules(item, key)

    def hiding(self, item: Item) -> str:
        """The names of the measures if the item may not leave as it is, or ""."""
        names = (MEASURES[measure] for measure in sorted(self.measures))
        return "" if self.is_plain(item) else " and ".join(names)

    def is_released(self, item: Item, key: str = "") -> bool:
        """Whether the owner lets it leave although a measure would hide it."""
        return bool(self.measures) and item in RELEASABLE and (item, key) in self.released

    def disclosure(self, item: Item, word: str = "") -> str:
        """One sentence about what a release of the item discloses.  word: that of a label."""
        budget = ", outside the privacy budget" if self.privacy else ""
        return f"{RELEASABLE[item].format(word=word)}{budget}."
