"""The options of a modbus:// address."""

import re
from typing import Final

from attrs import frozen

from gossipfl.common.addresses import Address
from gossipfl.errors import ConfigError
from gossipfl.sources.live.driver import choice_of, number_of
from gossipfl.sources.modbus.places import parse_numbering, parse_table
from gossipfl.sources.modbus.register_file import Notation, parse_order, parse_unit_id

PORT: Final = 502
BLOCK_MAX: Final = 125
OPTIONS: Final = {
    "registers": "CSV file with a line for each register.",
    "numbering": "The file's number for address 0, such as 1; or modicon, modicon0 or hex.",
    "table": "Table of the lines without one, or that `data show` reads without a file.",
    "order": "Word order of the lines without one.",
    "compare": "yes makes `data show` list each line's raw words and other readings.",
    "unit": "Unit id of the device, if the file names none.",
    "poll": "Seconds between polls.",
    "timeout": "Seconds to wait for an answer.",
    "pause": "Seconds between an answer and the next request.",
    "delay": "Seconds between connecting and the first request.",
    "block": "Registers in one request, at most.",
    "close": "yes closes the connection after each poll, so that other programs can connect.",
    "framing": "tcp, ascii, or rtu for a gateway that passes a serial line's frames unchanged.",
    "baud": "Speed of the serial line.",
    "parity": "N, E or O.",
    "data_bits": "8, or 7 for ASCII.",
    "stop_bits": "1 or 2.",
    "range": "Addresses that `data show` reads without a file, such as 100-119.",
}


@frozen(kw_only=True)
class Line:
    """A connection. Several addresses can share it.

    device: a serial port, or "" for TCP.
    rtu: whether its frames are those of a serial line, without numbers. They can be `ascii`.
    """

    host: str
    port: int
    device: str
    rtu: bool
    ascii: bool
    data_bits: int
    baud: int
    parity: str
    stop_bits: int


class Settings:
    """The validated options of a modbus:// address.

    trial_timeout_s: `timeout_s` if the address states it, or 0.
    turn_s: the pause before a request to another unit.
    """

    def __init__(self, address: Address) -> None:
        """Raises ConfigError."""
        self.line = line = _line(address)
        in_path = address.path.strip("/") if address.host else ""
        try:
            units = {parse_unit_id(each) for each in (in_path, address.option("unit")) if each}
            numbering, table, order = map(address.option, ("numbering", "table", "order"))
            self.notation = Notation(
                parse_numbering(numbering) if numbering else None,
                parse_table(table) if table else None,
                parse_order(order) if order else None,
            )
        except ConfigError as error:
            raise ConfigError(f"{address.place}: {error}") from None
        if len(units) > 1:
            raise ConfigError(f"{address.place}: path and unit= name different units; remove one")
        self.unit_id = min(units, default=1)
        self.compare = choice_of(address, "compare", ("yes", "no")) == "yes"
        self.trial_timeout_s = number_of(address, "timeout", 0, 0, 120)
        self.poll_s = number_of(address, "poll", 5, 0.01, 3600)
        self.timeout_s = number_of(address, "timeout", 4, 0.01, 120)
        # RTU needs 3.5 characters of silence between frames, and many devices need some more.
        self.pause_s = number_of(address, "pause", 0.01 + 40 / line.baud if line.rtu else 0, 0, 60)
        # Meters on a line can be deaf for 100 ms after another one has answered.
        self.turn_s = number_of(address, "pause", 0.15 if line.rtu else 0, 0, 60)
        self.delay_s = number_of(address, "delay", 0, 0, 120)
        self.block = int(number_of(address, "block", BLOCK_MAX, 1, BLOCK_MAX))
        self.close = choice_of(address, "close", ("yes", "no")) == "yes"


def _line(address: Address) -> Line:
    if not address.host and not re.match(r"/[^/]", address.path):
        raise ConfigError("write modbus://HOST/UNIT, or modbus:///dev/ttyUSB0 for a serial line")
    if address.host == "dev":
        raise ConfigError(f"a serial line needs three slashes: modbus:///dev{address.path}")
    if address.user or address.password:
        raise ConfigError(f"{address.place}: Modbus has no users and passwords; remove them")
    if address.host and any(map(address.option, ("baud", "parity", "data_bits", "stop_bits"))):
        raise ConfigError(
            f"{address.place}: set baud, parity and stop_bits in the gateway, and remove them here"
        )
    framing = choice_of(address, "framing", ("tcp", "rtu", "ascii")[not address.host :])
    return Line(
        host=address.host,
        port=address.port or PORT,
        device="" if address.host else address.path,
        rtu=framing in ("rtu", "ascii") or not address.host,
        ascii=framing == "ascii",
        data_bits=int(
            choice_of(address, "data_bits", ("7", "8") if framing == "ascii" else ("8",)) or 8
        ),
        baud=int(number_of(address, "baud", 9600, 300, 4_000_000)),
        parity=(choice_of(address, "parity", ("N", "E", "O", "none", "even", "odd")) or "N")[0],
        stop_bits=int(choice_of(address, "stop_bits", ("1", "2")) or 1),
    )
