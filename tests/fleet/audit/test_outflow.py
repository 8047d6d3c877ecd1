"""The list of what leaves a device is complete, and follows the protection."""

import re
from pathlib import Path
from typing import get_args

from gossipfl.cluster.protection import RULES, Item, Protection
from gossipfl.fleet.audit.outflow import FLOWS, Need, list_outflow
from gossipfl.fleet.delivery.notices import Notice
from gossipfl.protocol.devices.messages import FromDevice, ToDevice
from gossipfl.protocol.wire.messages import TYPES
from scripts.reference import print_outflow

ROOT = Path(__file__).parents[3]
ADVICE = "add it to FLOWS in fleet/audit/outflow.py"
CARRIERS = {name for flow in FLOWS for name in flow.carriers.split()}
PATHS = tuple(each for each in CARRIERS if "/" in each)
CONNECTS = re.compile(
    r"open_tcp_|open_ssl_|serve_tcp|socket\.socket\(|create_connection|open_process|run_process"
    r"|subprocess\.|runtime\.mqtt\.client|(import|from) (h11|asyncua|serial|http\.client"
    r"|urllib\.request|requests|httpx|smtplib)\b|transports\.(tcp|web)"
)
# No part of a running node, or they reach only the device's own system.
LOCAL = (
    *(
        "cli/",
        "lab/",
        "exports/",
        "offline_training/",
        "node/checks/",
        "microcontrollers/firmware/",
        "kernels/toolchain/",
    ),
    *("common/systems/", "runtime/conditions/network_manager.py"),
    *("runtime/compiling.py", "runtime/starting.py", "node/opened_device.py", "node/settings.py"),
)
SUMMED = Protection(secure_aggregation=True)


def form(start: str, protection: Protection, needs=None, released=None) -> tuple[bool, str, str]:
    (found,) = (
        x for x in list_outflow(protection, needs or {}, released or {}) if x.what.startswith(start)
    )
    return found.leaves, found.to, found.form


def test_each_kind_of_message_and_each_item_is_listed():
    kinds = {each.__name__ for each in TYPES}
    kinds |= {f"device.{each.__name__}" for each in get_args(FromDevice | ToDevice)}
    kinds |= {f"alarm.{each.__name__}" for each in get_args(Notice)}
    assert kinds == CARRIERS - {*PATHS}, ADVICE
    assert {flow.item for flow in FLOWS} == {None, *get_args(Item)}, ADVICE


def test_each_module_that_opens_a_connection_or_runs_a_program_is_listed():
    package = ROOT / "gossipfl"
    texts = {str(x.relative_to(package)): x.read_text("utf-8") for x in package.rglob("*.py")}
    connecting = [name for name, text in texts.items() if CONNECTS.search(text)]
    assert "monitoring/alarms/hook.py" in connecting
    assert not [name for name in connecting if not name.startswith((*PATHS, *LOCAL))], ADVICE
    assert all((package / each).exists() for each in PATHS)


def test_security_md_has_the_table_of_the_code(capsys):
    print_outflow()
    table = capsys.readouterr().out
    page = (ROOT / "SECURITY.md").read_text("utf-8")
    assert f"\n\n{table}\n" in page, "paste the output of scripts/reference.py outflow"


def test_forms_follow_the_protection(monkeypatch):
    assert form("Updates", Protection())[::2] == (True, "plain")
    assert form("Updates", SUMMED)[::2] == (True, "summed")
    monkeypatch.setitem(RULES["secure-aggregation"], "updates", ("never", "of this"))
    assert form("Updates", SUMMED)[::2] == (False, "never, because of this")


def test_a_setting_decides_if_it_is_known_and_is_named_otherwise():
    assert form("State, ", SUMMED)[::2] == (True, "plain, only with --mqtt")
    assert form("State, ", SUMMED, {Need.MQTT: True})[::2] == (True, "plain")
    assert form("State, ", SUMMED, {Need.MQTT: False})[::2] == (False, "only with --mqtt")


def test_the_metrics_and_integers_of_an_app_stay_on_the_device():
    for protection in (SUMMED, Protection()):
        assert form("An app's metrics", protection, {Need.APP: True})[::2] == (False, "never")


def test_a_release_is_listed_with_its_name_and_its_readers():
    names = {("alarms", ""): "the state of alarms"}
    released = Protection(secure_aggregation=True, released=frozenset(names))
    assert form("Alarm rules", released, {Need.PREDICTIONS: False}, names) == (
        True,
        "viewers",
        "plain, but only what you have released: the state of alarms",
    )
    assert not form("Alarm rules", SUMMED)[0]
    for hidden in ("Alarm rules", "The name of each"):
        assert form(hidden, SUMMED)[2].startswith("not unless you release it with `gossipfl disc")
    assert not form("The name of each", released, {}, names)[0]
