"""One cluster goes through all events of the manual's page on its life, led from a laptop."""

import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from gossipfl.cluster.agreement import Agreement
from gossipfl.operator.places import admission_in
from gossipfl.runtime.state.definition import current_agreement
from gossipfl.runtime.state.home import Home
from tests.compatibility import sixth_release
from tests.firmware.library import COMPILER, NO_COMPILER
from tests.life import events
from tests.life.computers import Computer, Site
from tests.life.events import EXCHANGED, invite, join
from tests.loopback.computers import until
from tests.manual.pages import typed_lines

PAGE = Path(__file__).parents[2] / "docs/guides/cluster.md"
# Later events meet what earlier ones have left: an old backup, a far site, a chip.
ORDER = (
    *("service", "backup", "key on a laptop", "change the model", "replace the first device"),
    *("replace another device", "a second site", "answer a question", "revoke", "leave"),
    *("stolen key", "a chip", "protect", "upgrade", "uninstall"),
)


def read_commands() -> dict[str, list[str]]:
    """Those of each event on the page. Capitals stand for any value."""
    commands = {}
    _, life = PAGE.read_text().split("\n## The life of a cluster\n")
    for section in life.split("\n### ")[1:]:
        heading, _, text = section.partition("\n")
        lines = typed_lines(text.partition("```console")[0])  # tests/manual runs those examples
        assert lines, f"{heading} has no commands"
        commands[heading.lower()] = lines
    return commands


def install_service(computer: Computer) -> list[str]:
    """Installs it for a user's systemd, which a stand-in plays. Returns the unit's command."""
    programs = computer.home / "programs"
    programs.mkdir()
    (programs / "systemctl").write_text("#!/bin/sh\necho inactive\n")
    (programs / "systemctl").chmod(0o755)
    computer.variables["PATH"] = f"{programs}:{computer.variables['PATH']}"
    computer.stop()
    # In a namespace of users, the command runs as an ordinary one.
    computer.enter += ["unshare", "--map-user=nobody"]
    computer.run("gossipfl service install node")
    (unit,) = computer.home.rglob("gossipfl-node.service")
    (line,) = (x for x in unit.read_text().splitlines() if x.startswith("ExecStart="))
    return shlex.split(line.removeprefix("ExecStart="))


class Life:
    """Has a method for each event."""

    def __init__(self, site: Site, device: Callable[[str], Computer]) -> None:
        self.site = site
        self.north = device("north")
        self.south = device("south")
        self.west = device("west")
        self.coast = device("coast")
        self.laptop = site.add("laptop")
        self.server = site.add("server")
        rows = self.coast.home / "rows.csv"
        rows.write_text(rows.read_text().replace("wind", "ws", 1))
        events.begin("power", self.north, self.south, self.west)

    def service(self) -> None:
        self.west.start_program("node", install_service(self.west))
        self.west.wait_for(EXCHANGED)

    def backup(self) -> None:
        assert "gossipfl cluster backup" in self.north.status()["backup"]
        self.old_backup = events.back_up(self.north)
        assert next(self.north.home.rglob("authority.key")).read_bytes() not in self.old_backup

    def key_on_a_laptop(self) -> None:
        events.restore(self.laptop, self.old_backup)
        self.north.run("gossipfl cluster remove north --yes")
        assert self.north.attempt("gossipfl cluster invite").returncode
        until(lambda: self.laptop.watched() == {"north", "south", "west"})

    def change_the_model(self) -> None:
        (self.laptop.home / "more.toml").write_text("[training]\nlocal_steps = 11\n")
        publish = "gossipfl release publish --settings more.toml --judge-s 1 --tolerance 1"
        assert "Settings release 1 " in self.laptop.run(f"{publish} --stages 100%")
        until(lambda: (self.south.status()["settings_release"] or {}).get("adopted"))
        said = self.laptop.run("gossipfl cluster define --hidden 48 --yes")
        assert "keep what the model has learnt" in said
        self.laptop.run("gossipfl cluster define --without blades --yes")
        self.south.wait_for("definition.used", times=2)

    def replace_the_first_device(self) -> None:
        events.destroy(self.north)
        events.replace_first(self.north, self.old_backup, "power")
        assert self.north.status()["name"] == "north"
        self._check_model(self.north, self.south)

    def replace_another_device(self) -> None:
        events.destroy(self.south)
        with invite(self.laptop, "--replace south") as self.used_invitation:
            join(self.south, self.used_invitation)
            self.south.wait_for(EXCHANGED)
        assert self.south.status()["name"] == "south"

    def a_second_site(self) -> None:
        events.add_second_site(self.site, self.laptop, self.server, self.coast)

    def answer_a_question(self) -> None:
        coast = self.coast
        command = "gossipfl node --columns wind=ws --save"
        until(lambda: f"`{command}`" in " ".join(coast.attempt("gossipfl status").stdout.split()))
        assert len(coast.run("gossipfl predict rows.csv").splitlines()) == 1 + 21 * 24
        coast.run(command)
        coast.wait_for("data.plausible")
        assert len(coast.run("gossipfl predict rows.csv").splitlines()) == 1 + 21 * 24

    def revoke(self) -> None:
        assert "The revocation is on" in self.laptop.run("gossipfl cluster revoke west")
        until(lambda: "gossipfl leave" in self.west.attempt("gossipfl status").stdout)
        until(lambda: "west" not in self.north.neighbours() | self.coast.neighbours())

    def leave(self) -> None:
        self.west.stop()
        assert "gossipfl cluster revoke west" in self.west.run("gossipfl leave")

    def stolen_key(self) -> None:
        """The thief has north. West, which knows no left-out name, makes the new cluster."""
        self.north.lose_power()
        self.server.stop("seed")
        self.south.stop()
        self.coast.stop()
        self.west.run("gossipfl leave")
        self.west.start("gossipfl node")
        self.west.wait_for("gossipfl cluster invite")
        self.laptop.run("gossipfl cluster remove north --yes")
        events.restore(self.laptop, events.back_up(self.west))
        with invite(self.laptop) as invitation:
            self.south.start(f"gossipfl node --join {invitation}")
            self.south.wait_for(EXCHANGED)
        events.invite_second_site(self.laptop, self.server, self.coast)
        self.south.stop()
        join(self.south, self.used_invitation)  # as its script does
        self.south.wait_for("--join is not used again")
        self.south.wait_for(EXCHANGED)
        self._check_model(self.west, self.south, self.coast)

    def a_chip(self) -> None:
        events.add_chip(self.laptop, self.west, "rows.csv")

    def protect(self) -> None:
        said = self.laptop.run("gossipfl cluster define --secure-aggregation --yes")
        assert "will stop learning: board" in said
        for each in (self.west, self.south, self.coast):
            until(lambda each=each: (each.status().get("group") or {}).get("sums"))

    def upgrade(self) -> None:
        """Only the restart. The state of an earlier release has its own test."""
        self.south.stop()
        self.south.start("gossipfl node")
        until(lambda: (self.south.status().get("group") or {}).get("sums"))
        self._check_model(self.west, self.south, self.coast)

    def uninstall(self) -> None:
        home = self.west.home
        self.west.lose_power()
        self.west.run("gossipfl service remove node")
        self.west.run("gossipfl leave --erase --yes")
        assert not any(home.rglob("*.service"))
        left = {each.name for each in (home / ".gossipfl/node").rglob("*")}
        assert left <= {".written", "protections", "promised"}
        assert (home / "rows.csv").exists()

    def _check_model(self, *devices: Computer) -> None:
        """All have the same model, and it is as the owner has changed it."""
        until(lambda: len({agreement_on(each).id for each in devices}) == 1)
        manifest = agreement_on(devices[0])
        assert "wind" in manifest.schema.row_columns
        assert "blades" not in manifest.schema.row_columns
        assert manifest.layers[0].units == 48
        assert manifest.training.local_steps == 11


def agreement_on(device: Computer) -> Agreement:
    state = device.home / ".gossipfl/node"
    return current_agreement(Home(state), admission_in(state))


def test_the_life_has_each_event_of_the_page():
    assert sorted(read_commands()) == sorted(ORDER)


@pytest.mark.skipif(not (COMPILER and shutil.which("make")), reason=NO_COMPILER)
@pytest.mark.timeout(1800)  # its many commands take nine minutes on a busy computer
def test_one_cluster_goes_through_all_events(site, device):
    life = Life(site, device)
    commands = read_commands()
    for event in ORDER:
        print(event)  # a failure shows how far the life has come
        site.typed.clear()
        getattr(life, event.replace(" ", "_"))()
        for command in commands[event]:
            pattern = re.sub(r"\b[A-Z]+\b", r"\\S+", command) + "( --yes)?"
            assert any(re.fullmatch(pattern, typed) for typed in site.typed), command


def test_upgrade(site):
    """Release 0.6 has left these two devices, on one computer."""
    computer = site.add("presses")
    computer.home = sixth_release.unpack(computer.home)
    computer.variables["HOME"] = str(computer.home)
    computer.start("gossipfl node")
    computer.start_program("second", computer.words("gossipfl node --state press2"))
    computer.wait_for(EXCHANGED)
    assert "The revocation is on" in computer.run("gossipfl cluster revoke press2")
    computer.wait_for("revoked", "second")
