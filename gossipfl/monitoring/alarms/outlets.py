"""Where the messages of all machines go: notification services, web servers and a program."""

import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import trio

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.message import Origin
from gossipfl.fleet.delivery.messages import describe_group, describe_held
from gossipfl.fleet.delivery.notices import Notice
from gossipfl.fleet.delivery.routes import DEFAULT
from gossipfl.fleet.delivery.state import Held
from gossipfl.fleet.delivery.step import Post
from gossipfl.monitoring.alarms.dispatcher import Dispatcher
from gossipfl.monitoring.alarms.link import is_local, public_page
from gossipfl.monitoring.alarms.policy import receivers_of
from gossipfl.monitoring.alarms.program import find_program
from gossipfl.monitoring.alarms.program_runs import ProgramRuns
from gossipfl.runtime.context import Context
from gossipfl.runtime.lasting_work import LastingWork
from gossipfl.runtime.service import run_together
from gossipfl.runtime.state.saved import Kept

if TYPE_CHECKING:
    from gossipfl.monitoring.alarms.hook import Hook

ADDRESSES_MAX: Final = 16
# Name under which the store keeps the messages that wait for each address.
MESSAGES: Final = "alarm messages"


class Outlets:
    """One for each node. What waits is stored, so that a restart loses nothing."""

    def __init__(
        self,
        context: Context,
        origin_of: Callable[[str], Origin] | None = None,
        is_sent: Callable[[Notice, int], bool] = lambda *_: False,
        *,
        work: LastingWork | None = None,
    ) -> None:
        """origin_of: for the machines of other devices, by name.

        is_sent: whether their device sends this change itself, to the address with this key.
        work: finishes the present attempts and the present run, if a later agent can follow.
        Raises ConfigError if an address or the program cannot be used.
        """
        self._context = context
        self._origin_of = origin_of
        self._is_sent = is_sent
        self._hooks, self._program = open_outlets(context.config)
        self._owns_work = work is None
        self._work = work or LastingWork()
        self._runs = ProgramRuns(context, self._program, self._work)
        self._restore_messages()
        self.dispatcher = Dispatcher(context, self._send)

    def _restore_messages(self) -> None:
        stored = dict(self._context.saved.kept.get(MESSAGES) or ())
        # A new address gets what a removed one did not accept: the owner has corrected it.
        keys = {hook.key for hook in self._hooks}
        left = max((each for key, each in stored.items() if key not in keys), key=len, default=())
        for hook in self._hooks:
            hook.put(stored.get(hook.key, left))
        if stored:
            self._store_messages()

    def announce(self, changes: Sequence[Notice]) -> None:
        """Send messages about these changes, to whom and when the delivery policy says."""
        self.dispatcher.take(changes)

    def _send(self, posts: Sequence[Post]) -> None:
        """Send each post after all earlier ones. A program gets the parts of a group one by one."""
        if not self._hooks and self._program is None:
            return
        context = self._context
        now_s = context.environment.wall_clock()
        own = own_origin(context.config, context.agreement.cluster, context.name)
        origin_of = self._origin_of or (lambda _: own)

        def described(parts: Iterable[Held]) -> list[dict[str, Any]]:
            return [describe_held(x, origin_of(x.notice.device), now_s) for x in parts]

        for hook in self._hooks:
            groups = (described(each) for each in self._parts_for(hook, posts))
            hook.put([(now_s, json.dumps(describe_group(each)).encode()) for each in groups])
        self._store_messages()
        if self._program is not None:
            parts = (x for each in posts if each.receiver == DEFAULT for x in each.parts)
            self._runs.put(described(parts))

    def _parts_for(self, hook: "Hook", posts: Sequence[Post]) -> Iterator[list[Held]]:
        """An address that several receivers have gets each change once."""
        first: dict[Notice, str] = {}
        for post in (each for each in posts if each.receiver in hook.receivers):
            own = (x for x in post.parts if first.setdefault(x.notice, x.receiver) == x.receiver)
            # A device that sends the beginning itself need not send reminders.
            if parts := [x for x in own if x.is_reminder or not self._is_sent(x.notice, hook.key)]:
                yield parts

    async def run(self) -> None:
        """Send messages and run the program until cancelled. No outlet waits for another."""
        observer = self._context.observer
        clock = self._context.environment.wall_clock
        senders = [
            partial(hook.run, observer, clock, self._store_messages, self._work)
            for hook in self._hooks
        ]
        with ExitStack() as held:
            own_work = None
            if self._owns_work:
                own_work = self._work
                held.enter_context(own_work.reporting_to(observer))
            await run_together(own_work, self.dispatcher, *senders, self._runs)

    async def wait_until_done(self) -> None:
        """Returns when no message and no program waits or runs."""
        while self._runs.is_busy or any(each.waiting for each in self._hooks):  # noqa: ASYNC110
            await trio.sleep(0.05)

    def _store_messages(self) -> None:
        waiting = [(hook.key, [*hook.waiting]) for hook in self._hooks]
        has_any = any(messages for _, messages in waiting)
        self._context.journal.put(Kept(MESSAGES, waiting if has_any else None))


def own_origin(config: NodeConfig, cluster: str, device: str) -> Origin:
    """Of messages about the machines of this device. Its network address can change."""
    page = public_page(config)
    return Origin(
        cluster=cluster,
        device=device,
        page=page,
        is_local=is_local(page),
        hides_values=config.alarm_hide_values,
    )


def open_outlets(config: NodeConfig) -> "tuple[list[Hook], Path | None]":
    """Where messages are sent, and the program to run.

    Raises ConfigError, with the setting and a remedy.
    """
    public_page(config)
    receivers = receivers_of(config)
    hooks = []
    names = Counter[str]()
    urls = [*dict.fromkeys(url for each in receivers.values() for url in each)]
    if len(urls) > ADDRESSES_MAX:
        raise ConfigError(f"alarm_url: give at most {ADDRESSES_MAX} addresses")
    try:
        for number, url in enumerate(urls, 1):
            from gossipfl.monitoring.alarms.hook import Hook  # others do not load a web client

            setting = "alarm_url" if len(urls) == 1 else f"alarm_url, address {number}"
            own = [name for name, each in receivers.items() if url in each]
            setting = setting if DEFAULT in own else f"alarm_receiver {own[0]}"
            hooks.append(hook := Hook(url, config.web_authority))
            hook.receivers.update(own)
            names[hook.name] += 1
            if names[hook.name] > 1:
                hook.name += f" (address {number})"
        setting = "alarm_command"
        return hooks, None if config.alarm_command is None else find_program(config.alarm_command)
    except ConfigError as error:
        raise ConfigError(f"{setting}: {error}") from None
