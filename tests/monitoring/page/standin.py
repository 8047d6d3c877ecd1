"""A fleet without devices behind it, for tests and measurements of the page."""

import math
import random
from collections.abc import Sequence

import trio
from attrs import evolve

from gossipfl.errors import ConfigError
from gossipfl.fleet.notes.notes import Note
from gossipfl.fleet.view import Condition, DeviceView, FleetView, sort_devices
from gossipfl.tasks.live.predictions import DAY_STEPS, STEP_S, Prediction

# Tuesday, 22 December 2026, 14:05 UTC
NOW_S = 1_797_948_300.0
DAY_S = 86_400.0
ROOMS = (
    "attic",
    "bath",
    "cellar",
    "garage",
    "hall",
    "kitchen",
    "office",
    "porch",
    "shed",
    "stairs",
)
_SILENT = "It was last heard {} ago. It may be without power or network."


class StandIn:
    """Changes only when a test says so."""

    def __init__(
        self,
        devices: Sequence[DeviceView],
        now_s: float = NOW_S,
        unshown: str = "",
        words: tuple[str, ...] = (),
    ) -> None:
        self._view = FleetView(
            cluster="home", now_s=now_s, devices=sort_devices(devices), unshown=unshown, words=words
        )
        self._changed = trio.Event()

    def view(self) -> FleetView:
        return self._view

    async def changed(self) -> None:
        await self._changed.wait()

    def change(self, name: str, **fields: object) -> None:
        devices = [
            evolve(each, **fields) if each.name == name else each  # type: ignore[arg-type]
            for each in self._view.devices
        ]
        self._view = evolve(self._view, devices=sort_devices(devices))
        self._changed.set()
        self._changed = trio.Event()

    def notes(self, name: str) -> list[Note]:
        if all(each.name != name for each in self._view.devices):
            return []
        now_s = self._view.now_s
        return [
            make_note(now_s - DAY_S, "Started with 812 rounds from before"),
            make_note(now_s - DAY_S + 600, "No neighbour answers", "Run `gossipfl doctor`.", True),
            make_note(now_s - 3600, "Trained 720 rounds; accuracy 91.2 % at first, 93.1 % at last"),
            make_note(now_s - 300, f"Linked to {name}-2 & <b>others</b>"),
        ]


class Recorder:
    """Steering that only notes what it was asked for. It fails for the device "lost"."""

    def __init__(self) -> None:
        self.calls: list[str] = []

    async def revoke(self, name: str) -> str:
        if name == "lost":
            raise ConfigError("lost is no device of this cluster")
        return self._note(f"revoke {name}")

    async def renew(self, name: str) -> str:
        return self._note(f"renew {name}")

    async def publish(self, model: str) -> str:
        return self._note(f"publish {await trio.Path(model).read_text()}")

    async def roll_back(self, number: str) -> str:
        return self._note(f"roll back {number}")

    def _note(self, call: str) -> str:
        self.calls.append(call)
        return f"Done: {call}."


def make_note(time_s: float, text: str, advice: str = "", is_problem: bool = False) -> Note:
    day = str(int(time_s // DAY_S))
    return Note("test", day, time_s, time_s, 1, is_problem, False, text, advice)


def make_device(
    name: str, condition: Condition = Condition.LEARNING, now_s: float = NOW_S, **fields: object
) -> DeviceView:
    """A device with plausible values, the same for the same name."""
    rng = random.Random(name)
    best = rng.uniform(0.88, 0.95)
    trend = tuple(best - 0.3 * math.exp(-place / 12) + rng.gauss(0, 0.006) for place in range(48))
    values: dict[str, object] = {
        "name": name,
        "serial": rng.randrange(1, 10_000),
        "condition": condition,
        "heard_s": now_s - rng.uniform(0, 40),
        "reading_s": now_s - rng.uniform(0, 600),
        "certificate_until_s": now_s + rng.uniform(60, 340) * DAY_S,
        "version": "0.1.0",
        "mode": "gossip",
        "rounds": rng.randrange(1000, 90_000),
        "exchanges": rng.randrange(1000, 90_000),
        "accuracy": trend[-1],
        "loss": 0.31,
        "drift": rng.uniform(0.01, 0.12),
        "drift_feature": "humidity",
        "sent_bytes": rng.randrange(10**6, 10**8),
        "received_bytes": rng.randrange(10**6, 10**8),
        "disk_free_bytes": 11 * 10**9,
        "trend": trend,
    }
    return DeviceView(**{**values, **fields})  # type: ignore[arg-type]


def make_fleet(count: int, now_s: float = NOW_S) -> list[DeviceView]:
    """Devices of which a few have problems. Each has about four links."""
    names = [f"{ROOMS[i % 10]}-{i // 10 + 1}" if count > 10 else ROOMS[i] for i in range(count)]
    rng = random.Random(count)
    links: dict[str, set[str]] = {name: set() for name in names}
    for place, name in enumerate(names):
        for other in (names[(place + 1) % count], rng.choice(names)):
            if other != name:
                links[name].add(other)
                links[other].add(name)
    devices = [
        make_device(name, now_s=now_s, neighbours=tuple(sorted(links[name]))) for name in names
    ]
    if count >= 10:
        devices[0] = _silence(devices[0], 3.2 * DAY_S, "3 days")
        devices[8] = _silence(devices[8], 3.1 * DAY_S, "3 days")
        devices[5] = evolve(
            devices[5],
            condition=Condition.TROUBLED,
            problem="Its readings have moved far from the first ones, most in temperature.",
            advice="Check the sensor. If the room has changed, the model adapts by itself.",
            drift=0.46,
            drift_feature="temperature",
        )
        devices[3] = evolve(devices[3], condition=Condition.RESTING, battery=0.34)
        devices[4] = evolve(
            devices[4],
            condition=Condition.SERVING,
            roles=("seed",),
            accuracy=None,
            loss=None,
            trend=(),
            drift=None,
        )
        devices[6] = evolve(devices[6], certificate_until_s=now_s + 9.5 * DAY_S, version="0.0.9")
    return devices


def make_prediction(
    label: str, since_s: float | None = None, before: str = "ok", now_s: float = NOW_S
) -> Prediction:
    """A class since some time of the last day, and before it another one."""
    steps = DAY_STEPS if since_s is None else max(1, math.ceil((now_s - since_s) / STEP_S))
    day = [before] * (DAY_STEPS - steps) + [label] * min(steps, DAY_STEPS)
    return Prediction(target="state", label=label, share=0.97, since_s=since_s, day=tuple(day))


def make_pumps(now_s: float = NOW_S) -> list[DeviceView]:
    """Five pumps, of which one is clogged."""
    names = [f"pump{number}" for number in range(1, 6)]
    says = {
        "pump3": make_prediction("clogged", now_s - 3.9 * 3600, now_s=now_s),
        "pump5": make_prediction("off", now_s - 9.2 * 3600, now_s=now_s),
    }
    usual = make_prediction("ok", now_s - 14.3 * 3600, "off", now_s)
    return [
        make_device(
            name,
            now_s=now_s,
            predictions=(says.get(name, usual),),
            neighbours=tuple(each for each in names if each != name),
        )
        for name in names
    ]


def _silence(device: DeviceView, silent_s: float, text: str) -> DeviceView:
    return evolve(
        device,
        condition=Condition.SILENT,
        heard_s=device.heard_s - silent_s if device.heard_s else None,
        problem=_SILENT.format(text),
        advice="Look whether it is switched on. Its model is safe, and it continues by itself.",
    )
