"""Which demonstration starts, what is installed for it, and what it concludes."""

import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace
from urllib.request import urlopen

import pytest
from attrs import evolve

from gossipfl.cli import demo, demo_machines
from gossipfl.cli.support import swarm_page
from gossipfl.errors import ConfigError
from gossipfl.lab.swarm.demo import Proof, WearablesReport
from gossipfl.protocol.security.noise import LINK_PROTOCOL

REPORT = WearablesReport(
    sent_bytes=(70_000, 90_000),
    model_bytes=40_000,
    exported_bytes=40_000,
    rounds=100,
    mesh_s=20.0,
    memory_bytes=10**8,
    proof=Proof(files={"a": "1.npz", "b": "2.npz"}, links=2, ciphers=(LINK_PROTOCOL,), doors=2),
    lone=(0.4, 0.6),
    own=(0.7, 0.7),
    mesh=(0.9, 0.9),
    pooled=1.0,
)


@pytest.mark.parametrize(
    ("arguments", "name"),
    [
        ([], "rooms"),
        (["pumps", "--seed", "3"], "pumps"),
        (["cameras"], "cameras"),
        (["--seed", "0"], "wearables"),
        (["--json"], "wearables"),
        (["wearables"], "wearables"),
        (["thermostats", "--json"], "thermostats"),
    ],
)
def test_options_without_a_name_start_the_demonstration_of_earlier_releases(
    monkeypatch, run, arguments, name
) -> None:
    started: list[str] = []

    def start(name: str, *_: object) -> None:
        started.append(name)
        raise ConfigError("enough")

    monkeypatch.setattr(demo, "_run", start)
    monkeypatch.setattr(demo_machines, "show_machines", lambda name, *_, **__: started.append(name))
    run("demo", *arguments)
    assert started == [name]


@pytest.mark.parametrize(
    ("own", "change"),
    [
        (0.7, "rose from 50.0% alone to 70.0% together"),
        (0.3, "fell from 50.0% alone to 30.0% together"),
        (0.5001, "was 50.0% both alone and together"),
    ],
)
def test_chart_and_conclusion_follow_from_the_answers_of_the_nodes(monkeypatch, run, own, change):
    monkeypatch.setenv("COLUMNS", "71")
    monkeypatch.setattr(demo, "_run", lambda *_: evolve(REPORT, own=(own, own)))
    status, shown, _ = run("demo", "wearables")
    *_, chart, conclusion = shown.split("\n\n")
    lengths = {line.split()[0]: line.count("█") for line in chart.splitlines()[::2]}
    assert status == 0
    assert lengths == {"alone": 25, "together": round(50 * own), "shared": 45, "pooled": 50}
    assert "Cost of 20 s, with 100 rounds on the fastest node" in shown
    assert conclusion.startswith("With no server and 80 kB")
    assert change in " ".join(conclusion.split())


@pytest.mark.parametrize(
    ("is_terminal", "options", "stays"),
    [(False, [], False), (True, [], True), (True, ["--seed", "0"], False)],
)
def test_the_page_stays_only_in_a_terminal_and_without_options(
    monkeypatch, run, is_terminal, options, stays
):
    pages = []
    answers = []

    def look_and_interrupt(_):
        with urlopen(pages[0].address) as answer:
            answers.append(answer.status)
        raise KeyboardInterrupt

    terminal = SimpleNamespace(isatty=lambda: True)
    output = SimpleNamespace(isatty=lambda: is_terminal)
    streams = SimpleNamespace(stdin=terminal, stdout=output, stderr=terminal)
    monkeypatch.setattr(swarm_page, "sys", streams)
    monkeypatch.setattr(swarm_page, "time", SimpleNamespace(sleep=look_and_interrupt))
    monkeypatch.setattr(demo, "_run", lambda *given: pages.append(given[-1]) or REPORT)
    status, _, errors = run("demo", "wearables", *options)
    assert (status, answers) == (0, [200] if stays else [])
    assert f"Watch them learn at {pages[0].address}" in errors


def test_a_link_to_a_server_fails_the_demonstration(monkeypatch, run):
    proof = evolve(REPORT.proof, outsiders=("seed",))
    monkeypatch.setattr(demo, "_run", lambda *_: evolve(REPORT, proof=proof))
    status, shown, _ = run("demo", "wearables")
    assert status
    assert "OTHERS TOOK PART: seed" in shown
    assert "no server" not in shown.lower()


@pytest.mark.parametrize(
    ("arguments", "calls"),
    [
        ("", ["", "demo wearables"]),
        ("rooms", ["", "demo rooms"]),
        ("--seed 1 cameras", ["pictures", "demo --seed 1 cameras"]),
    ],
)
def test_the_script_installs_the_extras_of_its_demonstration(tmp_path, arguments, calls):
    for program in (tmp_path / "scripts/setup", tmp_path / ".venv/bin/gossipfl"):
        program.parent.mkdir(parents=True)
        program.write_text('#!/bin/sh\necho "$*"\n')
        program.chmod(0o755)
    script = shutil.copy(Path(__file__).parents[2] / "scripts/demo", tmp_path / "scripts")
    assert subprocess.check_output([script, *arguments.split()], text=True).splitlines() == calls
