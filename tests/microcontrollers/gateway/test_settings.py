"""Settings of a gateway, and the commands of `gossipfl gateway`."""

from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from gossipfl.cli.gateway import command
from gossipfl.cli.output.devices import print_devices
from gossipfl.cli.status import command as status
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import write_private
from gossipfl.common.json_records import from_json
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.gateway.settings import load_settings
from gossipfl.microcontrollers.gateway.status import GatewayStatus
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.room import check_size
from tests.fleet.statuses import RELEASED

MANIFEST: dict[str, Any] = {
    "cluster": "home",
    "schema": Schema(columns=4, target="y", classes=("0", "1")),
    "standardise": "none",
}


def test_flags_are_added_to_a_settings_file(tmp_path: Path) -> None:
    file = tmp_path / "gateway.toml"
    file.write_text('preset = "battery"\nuart = ["/dev/ttyUSB0,9600"]\nudp = ["127.0.0.1:7412"]\n')
    config, own = load_settings(file, {"interval_s": 60.0})
    assert (config.interval_s, config.view, config.listen) == (60.0, 2, ":0")
    assert [wire.name for wire in own.wires()] == ["udp 127.0.0.1:7412", "uart /dev/ttyUSB0"]


@pytest.mark.parametrize(
    ("line", "complaint"),
    [
        ('data = "readings.csv"', "unknown key 'data'"),
        ('uarts = "/dev/ttyUSB0"', "uart"),
        ('uart = "/dev/ttyUSB0"', "is not a list"),
        ('listen = "0.0.0.0:7411"', "a port of its own"),
        ("interval_s = 0", "interval_s"),
    ],
)
def test_mistakes_in_a_settings_file_are_named(tmp_path: Path, line: str, complaint: str) -> None:
    file = tmp_path / "gateway.toml"
    file.write_text(line)
    with pytest.raises(ConfigError, match=complaint) as error:
        load_settings(file, {})
    assert str(file) in str(error.value)


@pytest.mark.parametrize("flags", [{}, {"udp": ("nowhere",)}, {"uart": ("/dev/ttyUSB0,1",)}])
def test_missing_or_invalid_wires_are_rejected(flags: dict[str, Any]) -> None:
    with pytest.raises(ConfigError):
        load_settings(None, flags)[1].wires()


@pytest.mark.parametrize(
    ("change", "remedy"),
    [
        ({"standardise": "local:feature"}, "--standardise feature"),
        ({"standardise": "row"}, "--standardise feature"),
        ({"basis": "dct1:4x1:2"}, "--basis"),
        ({"exchange_basis": "dct1:4x1"}, "--exchange-basis"),
        ({"quantise": "int8"}, "--quantise"),
        ({"personal": Personalisation(private=("head",))}, "--private"),
        ({"scheme": "plain"}, "--scheme anchored"),
        ({"training": TrainingSettings(optimizer="adam")}, "sgd"),
    ],
)
def test_unsuitable_clusters_are_rejected_with_a_remedy(
    change: dict[str, Any], remedy: str
) -> None:
    config, _ = load_settings(None, {})
    with pytest.raises(ConfigError, match=remedy):
        plan_for(Manifest(**{**MANIFEST, **change}), config)
    assert plan_for(Manifest(**MANIFEST), config).interval_s == 5


def test_models_that_no_microcontroller_can_hold_are_refused() -> None:
    check_size(Manifest(**MANIFEST))
    with pytest.raises(ConfigError, match=r"up to 65,535 parameters, .* has 1.*cluster define"):
        check_size(Manifest(**{**MANIFEST, "layers": perceptron((25_000,))}))


@pytest.mark.parametrize(("interval_s", "devices_s"), [(0.2, 1), (1.0, 1), (2.4, 3)])
def test_a_device_trains_no_faster_than_its_node(interval_s: float, devices_s: int) -> None:
    config, _ = load_settings(None, {"interval_s": interval_s})
    assert plan_for(Manifest(**MANIFEST), config).interval_s == devices_s


def test_devices_are_enrolled_rotated_and_handed_over_by_commands(tmp_path: Path) -> None:
    state = ["--state", str(tmp_path / "gateway")]

    def output_of(*arguments: str) -> str:
        result = CliRunner().invoke(command, [*arguments, *state], catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return result.output

    output = output_of("enrol", "lamp")
    assert "gfl1-" in output
    assert "cluster admit lamp --public-key" in output
    assert "replaces its key" in output_of("rotate", "lamp")
    other = tmp_path / "other"
    there = CliRunner().invoke(command, ["key", "--state", str(other)]).output.strip()
    file = tmp_path / "lamp.device"
    assert "take-over" in output_of("hand-over", "lamp", "--to", there, "--output", str(file))
    taken = CliRunner().invoke(command, ["take-over", str(file), "--state", str(other)])
    assert "lamp is served here once the operator has admitted it" in taken.output


def test_status_shows_each_device(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "160")
    lamp = {
        "name": "lamp",
        "id": "00",
        "refused": 0,
        "enrolled": True,
        "key": 1,
        "state": "asleep",
        "battery": 87,
        "link": "uart /dev/ttyUSB0",
        "silent_s": 7300.0,
        "asleep_s": 90.0,
        "samples": 40,
        "exchanges": 12,
        "unfit": None,
    }
    fresh = {**lamp, "name": "pump", "enrolled": False, "state": "not seen", "battery": None}
    fresh |= {"link": None, "silent_s": None, "unfit": "the model is too large for it"}
    fresh |= {"name": "pump-2", "enrolled_as": "pump"}
    answer = RELEASED["0.13 gateway"] | {"devices": [lamp, fresh], "wires": ["udp 0.0.0.0:7412"]}
    print_devices(from_json(GatewayStatus, answer))
    text = " ".join(capsys.readouterr().out.split())
    for part in (
        "lamp",
        "asleep for 90 s",
        "87 %",
        "2 h ago",
        "code not used",
        "pump not seen",
        "pump: its name in the cluster is pump-2",
        "too large",
        "7412",
    ):
        assert part in text


def test_an_invalid_join_file_is_rejected(tmp_path: Path) -> None:
    file = tmp_path / "lamp.join"
    write_private(file, b"nothing")
    result = CliRunner().invoke(command, ["admit", str(file), "--state", str(tmp_path / "gateway")])
    assert result.exit_code != 0


@pytest.mark.parametrize(
    ("running", "asked"),
    [(["node"], "node"), (["gateway"], "gateway"), (["node", "gateway"], "node")],
)
def test_status_finds_the_running_node_or_gateway(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, running: list[str], asked: str
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in running:
        (tmp_path / ".gossipfl" / name).mkdir(parents=True)
        (tmp_path / ".gossipfl" / name / "status.sock").touch()
    states = list[Path]()
    monkeypatch.setattr(
        "gossipfl.cli.status.show_status", lambda state, as_json: states.append(state)
    )
    result = CliRunner().invoke(status, [], catch_exceptions=False)
    assert result.exit_code == 0
    assert [state.name for state in states] == [asked]
