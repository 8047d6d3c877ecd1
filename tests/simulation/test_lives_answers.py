"""Through a random life, all devices recognise a class that only one lost device has met."""

import numpy as np
import pytest
import trio

from gossipfl.node.model_loading import answered_model
from tests.life.test_life import read_commands
from tests.simulation.cluster import SEED
from tests.simulation.drafted import Machine
from tests.simulation.life_events import CENTRES, Life, draw

EVENTS = (
    "service",
    "backup",
    "key on a laptop",
    "replace the first device",
    "replace another device",
    "revoke",
    "leave",
    "stolen key",
    "change the model",
    "answer a question",
    "protect",
    "a second site",
    "a chip",
    "upgrade",
    "uninstall",
)
# With all rows, a model has about 0.97 for each class.
RECALL_MIN = 0.7
# Nodes make one round a second.
LEARNING_S = 200
BETWEEN_S = 80


def recalls(machine: Machine) -> dict[str, float]:
    """Those of the model with which it answers, for new rows."""
    model = answered_model(machine.agent.report_model(), machine.agent.context.agreement)
    classes = np.array(model.manifest.schema.classes)
    rng = np.random.default_rng(0)
    answers = {x: classes[model.outputs(draw(rng, x, 200)).argmax(1)] for x in CENTRES}
    return {state: float(np.mean(given == state)) for state, given in answers.items()}


def check(machines: list[Machine], moment: str) -> None:
    found = {machine.name: recalls(machine) for machine in machines}
    print(moment, {name: list(recall.values()) for name, recall in found.items()})
    for name, recall in found.items():
        assert min(recall.values()) >= RECALL_MIN, f"{name}, {moment}: {recall}"


def test_the_events_are_those_of_the_guide():
    assert sorted(EVENTS) == sorted(read_commands())


@pytest.mark.long
@pytest.mark.parametrize(
    "number", [0, *(pytest.param(x, marks=pytest.mark.soak) for x in range(1, 8))]
)
async def test_no_event_costs_a_class_of_a_lost_device(
    tmp_path, monkeypatch, autojump_clock, number
):
    rng = np.random.default_rng([SEED, number])
    # After a protection, each change of the members would need new groups.
    events = [*rng.permutation([event for event in EVENTS if event != "protect"]), "protect"]
    life = Life(tmp_path, monkeypatch, rng)
    async with life.cluster.open():
        await trio.sleep(10)
        life.join()
        witness = life.join(tuple(CENTRES))
        await trio.sleep(LEARNING_S)
        check(life.devices, "at first")
        await life.lose(witness)
        for event in events:
            before = list(life.devices)
            await getattr(life, event.replace(" ", "_"))()
            await trio.sleep(2)
            check([x for x in life.devices if x in before], f"right after {event}")
            life.add_rows()
            await trio.sleep(BETWEEN_S)
            check(life.devices, f"long after {event}")
