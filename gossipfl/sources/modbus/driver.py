"""Polls the registers that a file lists."""

from pathlib import Path
from typing import Final

import trio

from gossipfl.common.addresses import Address
from gossipfl.common.listing import first_names
from gossipfl.common.paths import expand
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.sources.live.driver import Details, Driver, Sink
from gossipfl.sources.modbus.link import Link, link_for
from gossipfl.sources.modbus.places import Ambiguous
from gossipfl.sources.modbus.register_file import REGISTERS_MAX, RegisterFile
from gossipfl.sources.modbus.registers import Register
from gossipfl.sources.modbus.settings import OPTIONS, Settings
from gossipfl.sources.modbus.survey import spans_to_survey, survey
from gossipfl.sources.modbus.trial import Trial
from gossipfl.sources.modbus.unit import COMPARE, Unit

# A fault that has returned counts as healed after this time, so that a busy device gets few lines.
CALM_S: Final = 300.0


class ModbusDriver(Driver):
    options = OPTIONS
    polls = True

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self._settings = settings = Settings(address)
        self._details: Details | None = None
        self._warned_s: dict[str, float] = {}
        self._healed: set[str] = set()
        file = address.option("registers")
        if file and address.option("range"):
            raise ConfigError(f"{address.place}: range applies only without a file; remove it")
        self._surveyed = [] if file else spans_to_survey(address, settings)
        self._file = RegisterFile(expand(Path(file)), settings.unit_id) if file else None
        self._registers: list[Register] = []
        self._ambiguity: str | None = None
        self._advice: str | None = None
        try:
            self._registers = self._file.registers(settings.notation) if self._file else []
        except Ambiguous as error:
            self._ambiguity = str(error)
        by_unit: dict[int, list[Register]] = {}
        for register in self._registers:
            by_unit.setdefault(register.span.unit_id, []).append(register)
        # Units and link outlive a connection, with what they have learned about the device.
        self._units = [Unit(each, settings) for each in by_unit.values()]
        self._link: Link | None = None

    def check(self) -> None:
        if self._ambiguity and not self.explores:
            raise ConfigError(f"{self._ambiguity}. `gossipfl data show` tries each on the device")
        if not self._file and not self.explores:
            raise ConfigError(
                f"{self.address.place}: a Modbus device does not say what its registers mean. Run "
                f"`gossipfl data show '{self.address}'`, which shows them and how to list them in "
                "a file. Then add the option registers=FILE"
            )

    def details(self) -> Details | None:
        return self._details

    async def run(self, sink: Sink) -> None:
        self._link = link = link_for(self._settings.line)
        for register in self._registers:
            sink.reveal(register.sensor)
        if self._file and self._file.ignored:
            sink.warn(
                f"the file's columns {first_names(self._file.ignored, 12)} are ignored; "
                "if one changes the values, name it scale, divisor or offset"
            )
        async with link.used():
            if self._ambiguity:
                await self._try_alternatives(link)
                found = self._advice or "none fits; see the table, and check types and unit id"
                # The table replaces the list of meanings.
                raise Unreachable(
                    f"{self._ambiguity.partition('. Add one')[0]}. On this device, {found}"
                )
            if self._file:
                for name in self._file.texts:
                    sink.leave_out(name, "a text or a date")
                await self._keep_polling(link, sink)
            else:
                self._details = await survey(link, self._surveyed, self.address, self._settings)
                sink.connected()

    async def _keep_polling(self, link: Link, sink: Sink) -> None:
        is_connected = False

        def answered() -> None:
            # An open port or a gateway's connection says nothing about the device.
            nonlocal is_connected
            if not is_connected:
                is_connected = True
                sink.connected()

        while True:
            next_s = trio.current_time() + self._settings.poll_s
            faults = []
            for unit in self._units:
                faults += await unit.poll(link, sink, answered)
                if unit.silence and not all(each.silence for each in self._units) and is_connected:
                    sink.warn(unit.silence)
                    self._warned_s[unit.silence] = trio.current_time()
            if all(unit.silence for unit in self._units):
                raise Unreachable(faults[0])
            faults = self._explained(faults)
            for fault in faults:
                sink.warn(fault)
            is_suspect = any(unit.is_suspect for unit in self._units)
            if self.explores and (is_suspect or self._settings.compare):
                await self._try_alternatives(link)
                for fault in faults if self._advice else ():
                    sink.withdraw(fault)
                for fault in (faults := self._explained(faults)):
                    sink.warn(fault)
            self._withdraw_old(sink, faults)
            if self._settings.close:
                await link.release()
            await trio.sleep_until(next_s)

    def _explained(self, faults: list[str]) -> list[str]:
        """An option that mends the whole file replaces the faults of its lines."""
        if not self._advice:
            return [e.replace(COMPARE, "see the table") if self.explores else e for e in faults]
        silences = [unit.silence for unit in self._units if unit.silence]
        return [f"the file does not fit the device, but {self._advice}", *silences]

    async def _try_alternatives(self, link: Link) -> None:
        if self._file and self._details is None:
            dead = {unit.id for unit in self._units if unit.silence}
            trial = Trial(self._file, link, self._settings, dead)
            self._advice, self._details = await trial.run(self._registers)

    def _withdraw_old(self, sink: Sink, faults: list[str]) -> None:
        now_s = trio.current_time()
        is_replaced = not self._warned_s.keys() >= {*faults}
        self._warned_s |= dict.fromkeys(faults, now_s)
        for fault, at_s in list(self._warned_s.items()):
            if fault not in faults and now_s - at_s >= CALM_S * (fault in self._healed):
                del self._warned_s[fault]
                if len(self._healed) < REGISTERS_MAX:
                    self._healed.add(fault)
                (sink.withdraw if is_replaced else sink.heal)(fault)
