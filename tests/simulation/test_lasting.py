"""What a node has told others outlasts its restarts and its first definition."""

import pkgutil
from importlib import import_module

import pytest
from attrs import evolve

from gossipfl.jobs.context import ALARMS
from gossipfl.monitoring import alarms
from gossipfl.monitoring.alarms import outlets, program_runs
from gossipfl.monitoring.home_assistant.shown import TOPICS
from gossipfl.runtime.state.definition import is_lasting
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted


def test_what_alarms_and_entities_keep_does_not_depend_on_a_model():
    modules = pkgutil.iter_modules(alarms.__path__, f"{alarms.__name__}.")
    constants = [item for each in modules for item in vars(import_module(each.name)).items()]
    kept = {x for name, x in constants if name.startswith("KEPT") and isinstance(x, str)}
    assert {"delivery", "silence"} <= kept
    for name in (ALARMS, outlets.MESSAGES, program_runs.RUNS, TOPICS, *kept):
        assert is_lasting(name), f"add {name!r} to LASTING"
        assert is_lasting(f"room1/{name}")
    assert not is_lasting("alarms/drift")


async def test_a_restart_without_a_definition_repeats_no_alarm_of_a_machine(
    tmp_path, monkeypatch, autojump_clock
):
    cluster, files = Drafted(tmp_path, monkeypatch), [tmp_path / "left.csv", tmp_path / "right.csv"]
    for each in files:
        each.write_text("time,air\n2024-03-01T10:00Z,9\n2024-03-01T10:01Z,9\n")
    node = cluster.admit("pi", data=[*map(str, files)], alarm=["air > 8"])

    def limits():
        return [each.alarms.limits[0] for each in node.agent.machines.values()]

    async with cluster.open():
        await until(lambda: len(node.found("alarm.began")) == 2, within_s=120)
        await cluster.stop(node)
        with files[0].open("a") as file:
            file.writelines(f"2024-03-01T10:{minute:02}Z,4\n" for minute in range(2, 12))
        cluster.start(node)
        await until(lambda: node.found("alarm.ended"), within_s=120)
        await cluster.stop(node)
        cluster.start(node)
        start_s = 1_709_287_200
        found = [(each.column, each.value, each.alarms) for each in limits()]
        assert found == [("air", 8, ((start_s, start_s + 120),)), ("air", 8, ((start_s, None),))]
        assert len(node.found("alarm.began")) == 2


@pytest.mark.parametrize(("at_first", "name"), [({}, "pi"), ({"machine": ["freezer"]}, "freezer")])
async def test_programs_keep_the_name_that_an_only_machine_had_at_its_first_start(
    tmp_path, monkeypatch, autojump_clock, at_first, name
):
    cluster, log = Drafted(tmp_path, monkeypatch), tmp_path / "log.csv"
    log.write_text("time,air\n2024-03-01T10:00Z,9\n2024-03-01T10:01Z,9\n")
    node = cluster.admit("pi", data=str(log), alarm=["air > 8"], **at_first)
    async with cluster.open():
        await until(lambda: node.found("alarm.began"), within_s=120)
        await cluster.stop(node)
        node.config = evolve(node.config, machine=("freezer",))
        cluster.start(node)
        (machine,) = node.status()["machines"]
        assert (machine["name"], machine["title"]) == (name, "freezer")
