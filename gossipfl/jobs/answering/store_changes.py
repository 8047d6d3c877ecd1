"""Remembers what the store has of the model that answers, so that only changes are written."""

from collections.abc import Mapping
from typing import Any, Final

from attrs import astuple

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.jobs.answering import stored
from gossipfl.jobs.answering.handover import Handover
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.learning.own.stored import OWN_TEMPERATURE
from gossipfl.runtime.state.saved import LOCAL_STATE

# The number of devices that were revoked with --forget, and the Unix time of --forget-before.
NO_WITHDRAWALS: Final = 0, 0.0


class StoreChanges:
    """Each method returns values by name, which the caller has to store. None deletes one.

    names: of the stored values of the fixed model.  withdrawals: the stored ones.
    """

    def __init__(
        self, agreement: Agreement, kept: Mapping[str, Any], *, has_teachers: bool
    ) -> None:
        self.names = {name for name in stored.NAMES if kept.get(name)}
        self.withdrawals = tuple(kept.get(stored.WITHDRAWALS) or NO_WITHDRAWALS)
        self._agreement = agreement
        self._has_teachers = has_teachers
        self._experience = kept.get(stored.EXPERIENCE)
        self._base: TrainedModel | None = None

    def of_model(self, fixed: FixedModel | None, handover: Handover | None) -> dict[str, Any]:
        """The vectors are large and seldom change, so they are written only then."""
        if fixed is not None and fixed.base is self._base:
            if fixed.own is None or fixed.is_local:
                return {}
            return {OWN_TEMPERATURE: fixed.own.temperature}
        values = {}
        if fixed is not None:
            values = stored.encode_fixed(fixed, self._agreement)
            if handover is not None:
                values[stored.HANDOVER] = astuple(handover)
        removed = dict.fromkeys(sorted(self.names))
        self.names = {*values}
        if fixed is not None and fixed.is_local:
            self.names.update(stored.LOCAL_NAMES)
        self._base = None if fixed is None else fixed.base
        return removed | values

    def of_forgetting(
        self, withdrawals: tuple[float, ...], *, has_teachers: bool
    ) -> dict[str, Any]:
        values: dict[str, Any] = {}
        if self._has_teachers and not has_teachers:
            values[stored.TEACHERS] = None
            self._has_teachers = False
        if withdrawals != self.withdrawals:
            values[stored.WITHDRAWALS] = self.withdrawals = withdrawals
        return values

    def of_experience(
        self, fixed: FixedModel | None, experience: Experience | None
    ) -> dict[str, Any]:
        if fixed is not None and fixed.is_local:
            assert fixed.own is not None
            return {LOCAL_STATE: (float(fixed.own.temperature), experience and experience.encode())}
        if experience is None or (packed := experience.encode()) == self._experience:
            return {}
        self._experience = packed
        return {stored.EXPERIENCE: packed}
