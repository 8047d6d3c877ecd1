"""What the policy remembers.

Hours of the day and maintenance windows are in Unix time. Durations count on a steady clock, which
is never set, so a jump of the date neither repeats nor postpones a message.
"""

from collections.abc import Collection, Mapping, Sequence

from attrs import Factory, frozen

from gossipfl.fleet.delivery.notices import Notice


@frozen(kw_only=True)
class Now:
    """wall_s: Unix time.  steady_s: see `restart.decode`.

    fading: machine and rule of the alarms that are about to end, as their condition has ceased.
    maintenance: for each machine, the Unix times at which its windows begin and end.
    """

    wall_s: float
    steady_s: float
    fading: Collection[tuple[str, str]] = ()
    maintenance: Mapping[str, Sequence[tuple[float, float]]] = Factory(dict)

    def is_maintained(self, machine: str, time_s: float) -> bool:
        """Whether a Unix time is in a window of this machine."""
        return any(since <= time_s < until for since, until in self.maintenance.get(machine, ()))


@frozen(kw_only=True)
class Lasting:
    """An alarm whose condition has not ended.

    notice: of its beginning.
    receivers: those for which its rule applies now, each with the steady time of its last message.
        None: a snooze has ended, so a reminder is due.
    has_applied: whether it has had any.
    """

    notice: Notice
    receivers: dict[str, float | None] = Factory(dict)
    has_applied: bool = False
    is_acknowledged: bool = False


@frozen(kw_only=True)
class Held:
    """A message that waits for one receiver.

    wall_s, steady_s: when it arose.
    is_deferred: it has been muted, and not only waited for its group.
    """

    receiver: str
    notice: Notice
    wall_s: float
    steady_s: float
    is_reminder: bool = False
    is_deferred: bool = False


@frozen(kw_only=True)
class Snooze:
    """subject: "" for all of the machine.

    wall_s, steady_s: its end. The earlier one counts, because a device without a battery for its
        clock learns only later how long it was off.
    """

    machine: str
    subject: str
    wall_s: float
    steady_s: float

    def covers(self, machine: str, subject: str) -> bool:
        return self.machine == machine and self.subject in ("", subject)

    def left_s(self, now: Now) -> float:
        return min(self.wall_s - now.wall_s, self.steady_s - now.steady_s)


@frozen(kw_only=True)
class State:
    """held: the oldest first."""

    lasting: tuple[Lasting, ...] = ()
    held: tuple[Held, ...] = ()
    snoozes: tuple[Snooze, ...] = ()
