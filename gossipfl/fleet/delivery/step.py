"""The delivery policy: one function from a state and what has happened to the messages to send.

Each change waits in a queue for each receiver of its rule. It leaves the queue when it is not muted
and its group is complete. Without any setting or order, that is at once.

    muted by                    what                          afterwards
    quiet hours                 all but urgent rules          an alarm that lasts is sent
    snooze, maintenance         all but the end of an alarm   the same
    acknowledgement             reminders                     a new alarm needs a new one

A receiver gets the end of an alarm if and only if it has got its beginning.
"""

import math
from collections.abc import Sequence
from typing import Final

from attrs import evolve, frozen

from gossipfl.fleet.alarm_rules.board import REMOVED, RESTING, UNRULED, Change, Step
from gossipfl.fleet.delivery.notices import Key, Notice, is_first, key_of
from gossipfl.fleet.delivery.orders import Action, Order
from gossipfl.fleet.delivery.routes import Policy, Route
from gossipfl.fleet.delivery.state import Held, Lasting, Now, Snooze, State

# Alarms that are followed, and messages that wait. The oldest are dropped.
LASTING_MAX: Final = 1000
HELD_MAX: Final = 2000
# Changes in one message.
GROUP_MAX: Final = 50


@frozen
class Post:
    """One message. It is a group if it has several parts."""

    receiver: str
    parts: tuple[Held, ...]


def deliver(
    policy: Policy, state: State, now: Now, news: Sequence[Notice | Order] = ()
) -> tuple[State, list[Post]]:
    """The next state, and the messages to send in this order.

    news: in their order. Without any, time passes: hours begin and end, and reminders become due.
    """
    step = _Step(policy, state, now)
    for each in news:
        if isinstance(each, Order):
            step.obey(each)
        else:
            step.take(each)
    for key in () if news else [*step.lasting]:
        step.follow_hours(key)
        step.remind(key)
    posts = step.release()
    lasting = (*step.lasting.values(),)[-LASTING_MAX:]
    held = (*step.held,)[-HELD_MAX:]
    return State(lasting=lasting, held=held, snoozes=(*step.snoozes,)), posts


class _Step:
    """A copy of the state, which one call changes."""

    def __init__(self, policy: Policy, state: State, now: Now) -> None:
        self._policy = policy
        self._now = now
        self._is_quiet = policy.is_quiet(now.wall_s)
        self.lasting = {key_of(each.notice): each for each in state.lasting}
        self.held = [*state.held]
        self.snoozes = [each for each in state.snoozes if each.left_s(now) > 0]
        for over in (each for each in state.snoozes if each not in self.snoozes):
            for key in [key for key in self.lasting if over.covers(*key[:2])]:
                self._change(key, receivers=dict.fromkeys(self.lasting[key].receivers))

    def obey(self, order: Order) -> None:
        """Maintenance is no order here, because the rows need its windows too; see `Now`."""
        now = self._now
        machine = order.machine
        subject = order.subject
        if order.action is Action.ACKNOWLEDGE:
            for key, each in [*self.lasting.items()]:
                if key[0] == machine and subject in ("", key[1]) and each.receivers:
                    self._change(key, is_acknowledged=True)
        elif order.action is Action.SNOOZE:
            new = Snooze(
                machine=machine,
                subject=subject,
                wall_s=now.wall_s + order.for_s,
                steady_s=now.steady_s + order.for_s,
            )
            others = [each for each in self.snoozes if not new.covers(each.machine, each.subject)]
            self.snoozes = others + [new] * (order.for_s > 0)

    def take(self, notice: Notice) -> None:
        """Rows can arrive late, so the hours of a rule are compared with their times."""
        key = key_of(notice)
        row_s = notice.row_s if isinstance(notice, Change) else self._now.wall_s
        known = self.lasting.get(key)
        if is_first(notice):
            self.lasting[key] = Lasting(notice=notice)
            self._begin(key, self._receivers(notice, row_s))
        elif known is None:
            for receiver in self._receivers(notice, row_s):
                self._hold(receiver, notice)
        elif notice.step is Step.ENDED:
            if _has_missed_hours(known, notice) and isinstance(known.notice, Change):
                self._begin(key, self._receivers(notice, known.notice.row_s, row_s))
            for receiver in self.lasting.pop(key).receivers:
                self._end(receiver, notice)
        else:
            self._continue(key, notice)

    def _continue(self, key: Key, notice: Notice) -> None:
        began = self.lasting[key].notice
        if notice.step is Step.BEGAN:  # a further event, which no person has seen yet
            self._change(key, is_acknowledged=False)
        elif isinstance(notice, Change) and isinstance(began, Change) and notice.fault:
            self._change(key, notice=evolve(began, fault=notice.fault))
        for receiver in self.lasting[key].receivers:
            self._hold(receiver, notice)

    def follow_hours(self, key: Key) -> None:
        """For each receiver, an alarm begins and ends with the hours of its rule."""
        known = self.lasting[key]
        wall_s = self._now.wall_s
        wanted = self._receivers(known.notice, wall_s)
        kept = {name: sent_s for name, sent_s in known.receivers.items() if name in wanted}
        for receiver in (each for each in known.receivers if each not in kept):
            if isinstance(known.notice, Change):
                ended = evolve(known.notice, step=Step.ENDED, row_s=wall_s, cause=RESTING)
                self._end(receiver, _without_reading(ended))
            else:  # it has no other end than its real one
                kept[receiver] = known.receivers[receiver]
        if len(kept) < len(known.receivers):
            self._change(key, receivers=kept, is_acknowledged=known.is_acknowledged and bool(kept))
        if (new := [each for each in wanted if each not in kept]) and not self._is_fading(key):
            self._change(key, notice=_without_reading(known.notice))
            self._begin(key, new)

    def remind(self, key: Key) -> None:
        known = self.lasting[key]
        now = self._now
        for receiver, sent_s in () if known.is_acknowledged else known.receivers.items():
            routes = self._routes(receiver, known.notice)
            repeat_s = min((x.repeat_s for x in routes if x.applies(now.wall_s)), default=math.inf)
            is_due = sent_s is None or now.steady_s - sent_s >= repeat_s
            if is_due and not self._waiting(receiver, key):
                self._hold(receiver, _without_reading(known.notice), is_reminder=True)

    def release(self) -> list[Post]:
        """Takes the messages that are due out of the queue."""
        ready: dict[str, list[Held]] = {}
        blocked: set[tuple[str, Key]] = set()
        queue = []
        for each in self.held:
            own = each.receiver, key_of(each.notice)
            if own not in blocked and not self._is_muted(each):
                ready.setdefault(each.receiver, []).append(each)
                queue.append(each)
            elif not each.is_reminder:  # it becomes due again
                blocked.add(own)  # an end must not overtake its beginning
                queue.append(evolve(each, is_deferred=True))
        due = [parts for parts in ready.values() if any(map(self._has_waited, parts))]
        sent = {id(each) for parts in due for each in parts}
        self.held = [each for each in queue if id(each) not in sent]
        for each in (each for parts in due for each in parts):
            known = self.lasting.get(key := key_of(each.notice))
            if known and each.receiver in known.receivers:
                self._change(key, receivers=known.receivers | {each.receiver: self._now.steady_s})
        size = GROUP_MAX if self._policy.group_wait_s else 1
        groups = (parts[at : at + size] for parts in due for at in range(0, len(parts), size))
        return [Post(each[0].receiver, (*each,)) for each in groups]

    def _begin(self, key: Key, receivers: Sequence[str]) -> None:
        known = self.lasting[key]
        added = known.receivers | dict.fromkeys(receivers, self._now.steady_s)
        self._change(key, receivers=added, has_applied=known.has_applied or bool(receivers))
        for receiver in receivers:
            self._hold(receiver, known.notice)

    def _end(self, receiver: str, notice: Notice) -> None:
        """What was muted no longer matters, unless the alarm has become a lasting change."""
        own = self._waiting(receiver, key_of(notice))
        matters = isinstance(notice, Change) and bool(notice.lasting)
        stale = [x for x in own if x.is_reminder or (x.is_deferred and not matters)]
        is_unknown = any(is_first(each.notice) and not each.is_reminder for each in stale)
        dropped = {*map(id, own if is_unknown else stale)}
        self.held = [each for each in self.held if id(each) not in dropped]
        if not is_unknown:
            self._hold(receiver, notice)

    def _hold(self, receiver: str, notice: Notice, *, is_reminder: bool = False) -> None:
        now = self._now
        held = Held(
            receiver=receiver,
            notice=notice,
            wall_s=now.wall_s,
            steady_s=now.steady_s,
            is_reminder=is_reminder,
        )
        was_maintained = isinstance(notice, Change) and now.is_maintained(
            notice.device, notice.row_s
        )
        is_deferred = not is_reminder and (was_maintained or self._is_muted(held))
        self.held.append(evolve(held, is_deferred=is_deferred))

    def _waiting(self, receiver: str, key: Key) -> list[Held]:
        """The messages about the present alarm, without those about an earlier one of its rule."""
        own = [x for x in self.held if x.receiver == receiver and key_of(x.notice) == key]
        ends = [place for place, each in enumerate(own, 1) if each.notice.step is Step.ENDED]
        return own[max(ends, default=0) :]

    def _is_muted(self, held: Held) -> bool:
        key = key_of(held.notice)
        now = self._now
        if self._is_quiet and not self._is_urgent(held):
            return True
        if held.notice.step is Step.ENDED:
            return False
        is_snoozed = any(each.covers(*key[:2]) for each in self.snoozes)
        if is_snoozed or now.is_maintained(key[0], now.wall_s):
            return True
        known = self.lasting.get(key)
        is_settled = known is not None and (known.is_acknowledged or self._is_fading(key))
        return is_settled and (held.is_deferred or held.is_reminder)

    def _has_waited(self, held: Held) -> bool:
        waited_s = self._now.steady_s - held.steady_s
        return waited_s >= self._policy.group_wait_s or self._is_urgent(held)

    def _is_urgent(self, held: Held) -> bool:
        """A rule can be urgent only at some hours."""
        routes = self._routes(held.receiver, held.notice)
        present = [each for each in routes if each.applies(self._now.wall_s)]
        return any(each.is_urgent for each in present or routes)

    def _is_fading(self, key: Key) -> bool:
        return key[:2] in self._now.fading

    def _routes(self, receiver: str, notice: Notice) -> list[Route]:
        return [each for each in self._policy.routes_of(notice) if receiver in each.receivers]

    def _receivers(self, notice: Notice, *times_s: float) -> list[str]:
        routes = (each for each in self._policy.routes_of(notice) if each.applies(*times_s))
        return [*dict.fromkeys(name for each in routes for name in each.receivers)]

    def _change(self, key: Key, **fields: object) -> None:
        self.lasting[key] = evolve(self.lasting[key], **fields)  # type: ignore[arg-type]


def _has_missed_hours(known: Lasting, ended: Notice) -> bool:
    """Whether hours of its rule can have passed in rows that arrived together."""
    is_removed = isinstance(ended, Change) and ended.cause in (UNRULED, REMOVED)
    return not known.has_applied and not is_removed


def _without_reading(notice: Notice) -> Notice:
    """A later message must not state the reading of the beginning as the present one."""
    return evolve(notice, measured=None, expected=None) if isinstance(notice, Change) else notice
