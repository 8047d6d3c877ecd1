"""The files for Prometheus and Grafana use metrics that exist, and Prometheus accepts them."""

import json
import re
import subprocess
from pathlib import Path
from typing import Any, Final

import attrs
import pytest
import trio

from gossipfl.fleet.metrics import METRICS
from gossipfl.fleet.view import Condition
from gossipfl.learning.verdicts import Gain, Helped
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.tasks.live.predictions import Prediction
from tests.fleet.prometheus.server import FOLDER, needs_prometheus, scraping, write_files
from tests.monitoring.page.client import ask, serving
from tests.monitoring.page.standin import StandIn, make_device

EXPORTED: Final = {"gossipfl_members", "gossipfl_info", *(metric.name for metric in METRICS)}
PREDICTIONS: Final = (
    Prediction(target="state", label="ok", share=0.9),
    Prediction(target="heat", value=21.5, unit="°C"),
    Prediction(target="condition", label="normal", learnt=1.0, level=0.4),
)
NAMES: Final = re.compile(r"\bgossipfl_[a-z_]+\b")


def expressions(dashboard: dict[str, Any]) -> list[str]:
    found = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", ())]
    return found + [each["definition"] for each in dashboard["templating"]["list"][1:]]


def test_the_dashboard_shows_metrics_that_exist():
    named = {
        name
        for expression in expressions(json.loads((FOLDER / "grafana.json").read_text()))
        for name in NAMES.findall(expression)
    }
    assert named == EXPORTED


def test_the_alerts_use_metrics_that_exist():
    named = set(NAMES.findall((FOLDER / "alerts.yml").read_text()))
    assert len(named) >= 5
    assert named <= EXPORTED


def test_panels_of_the_dashboard_do_not_overlap():
    taken = set[tuple[int, int]]()
    for panel in json.loads((FOLDER / "grafana.json").read_text())["panels"]:
        at = panel["gridPos"]
        cells = {
            (x, y)
            for x in range(at["x"], at["x"] + at["w"])
            for y in range(at["y"], at["y"] + at["h"])
        }
        assert not cells & taken, panel["title"]
        assert at["x"] + at["w"] <= 24
        taken |= cells
    assert taken


@pytest.mark.long
@needs_prometheus
@pytest.mark.parametrize(
    "command",
    [
        ("check", "config", "prometheus.yml"),
        ("test", "rules", Path(__file__).with_name("alerts.test.yml")),
    ],
    ids=["settings", "alerts"],
)
def test_promtool_accepts(command, tmp_path):
    write_files(tmp_path, tmp_path)
    done = subprocess.run(
        ["promtool", *command], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@needs_prometheus
async def test_prometheus_scrapes_all_devices_and_fills_the_dashboard(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    fleet = StandIn(
        [
            make_device(
                "attic", alarm_rules=("idle",), tells_silence=True, predictions=PREDICTIONS
            ),
            attrs.evolve(
                make_device("bath", error=0.5, battery=0.7, disk_free_bytes=10**10),
                waits_for=(("shed", "unreachable"),),
                validation_rows=400,
                gain=Gain(verdict="gain", together=0.5, alone=0.7, rows=400, helped=Helped(9, 2)),
            ),
            make_device("shed", Condition.SILENT),
        ]
    )
    async with (
        serving(lambda server: FleetRoutes(fleet, server.token).routes()) as (_, port),
        scraping(tmp_path, port) as prometheus,
    ):
        assert (await ask(port, "/metrics")).headers["content-type"].startswith("text/plain")
        await prometheus.wait_for("count_over_time(gossipfl_members[1m]) > 1")
        # A scrape that takes over a second fails, and hides all samples until the next one.
        infos = await prometheus.wait_for("gossipfl_info")
        assert {each["metric"]["node"]: each["metric"]["state"] for each in infos} == {
            "attic": "learning",
            "bath": "learning",
            "shed": "silent",
        }
        (healthy,) = await prometheus.wait_for("up > 0")
        assert healthy["value"][1] == "1"
        dashboard = json.loads((FOLDER / "grafana.json").read_text())
        variables = {"$cluster": "home", "$node": "bath", "$__rate_interval": "1m"}
        for expression in expressions(dashboard):
            if expression.startswith("label_values"):
                continue
            for name, value in variables.items():
                expression = expression.replace(name, value)
            await prometheus.wait_for(expression)
        (group,) = (await prometheus.get("rules"))["groups"]
        with trio.fail_after(60):
            while any(rule["health"] == "unknown" for rule in group["rules"]):
                await trio.sleep(0.1)
                (group,) = (await prometheus.get("rules"))["groups"]
        assert {rule["health"] for rule in group["rules"]} == {"ok"}
