"""`gossipfl cluster invite` and `--join INVITATION`, with real nodes on loopback."""

import json
import os
import pwd
import shutil
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
from attrs import evolve

from gossipfl import Node
from gossipfl.cli.support.running import INVITATION_VARIABLE
from gossipfl.cli.support.watching import watch_state
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.gossip.links.peers import Peers
from gossipfl.node.joining.joining import join_cluster, read_join
from gossipfl.operator.backups.saving import save
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.places import find_cluster
from gossipfl.operator.releases.grouping import current_groups
from gossipfl.protocol.invitations.messages import write_knock
from gossipfl.protocol.invitations.text import MISTYPED, Invitation, write_invitation
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.transports.address import parse_address
from tests.equipment.mosquitto import free_port

INVITATION = Invitation(bytes(16), bytes(range(16)))
TEXT = write_invitation(INVITATION)
PATIENCE_S = 180
INVITE = ("cluster", "invite", "--no-mdns")


@pytest.fixture(autouse=True)
def patient_queries(monkeypatch):
    monkeypatch.setattr("gossipfl.runtime.status_socket.TIMEOUT_S", PATIENCE_S)
    monkeypatch.setattr("gossipfl.operator.viewer.inviting_viewer.SEARCH_S", 0.0)


@pytest.fixture
def rows(run):
    lines = [f"{row * 7 % 11 / 4},{row * 3 % 7 / 2},{'ab'[row * 7 % 11 > 5]}" for row in range(200)]
    Path("rows.csv").write_text("\n".join(["x,z,state", *lines, ""]))


def node(state, **settings):
    listen = "127.0.0.1:0"
    return Node(data="rows.csv", state=state, listen=listen, mdns=False, interval_s=0.2, **settings)


def create(ok, cluster, *options):
    ok("cluster", "create", "home", "--like", "rows.csv", "--target", "state", *options)
    key = ok("key", "--state", "first").strip()
    ok("cluster", "admit", "first", "--public-key", key, "--cluster", cluster)


def knock(address):
    """The reply to a stranger."""
    frame = write_knock(INVITATION.key)
    link = socket.create_connection(parse_address(address), PATIENCE_S)
    with link, suppress(ConnectionError):  # a busy node can hang up before it has read
        link.sendall(len(frame).to_bytes(2) + frame)
        return link.recv(1)
    return b""


@pytest.mark.long
def test_a_created_cluster_admits_by_address_while_a_stranger_knocks(rows, run, ok, refused):
    create(ok, "home")
    assert "no node of cluster home runs on this computer" in refused(*INVITE)
    assert ok("cluster", "invite", "--list") == "No invitations.\n"
    exchanged = threading.Event()
    addresses = []

    def note(event):
        if event["event"] == "node.ready" and event["name"] == "first":
            addresses.append(event["address"])
        if event["event"] == "exchange.first":
            exchanged.set()

    with node("first", join="first.join", on_event=note):
        assert knock(addresses[-1]) == b""
        status, text, advice = run("cluster", "invite", "--devices", "2", "--valid", "2d")
        assert (status, text.count("\n")) == (0, 1)
        assert "admits 2 devices" in advice
        Path("invitation").write_text(text)
        with node("second", join="invitation", on_event=note):
            for _ in range(PATIENCE_S * 100):
                assert knock(addresses[-1]) == b""
                if exchanged.wait(0.01):
                    break
            assert exchanged.is_set()
            for state in ("first", "second"):
                assert text[32:57] not in ok("status", "--json", "--state", state)
        assert ok("cluster", "invite", "--list").startswith("1  open until ")
        assert "It has admitted" in ok("cluster", "invite", "--withdraw", "1")
        assert ok("cluster", "invite", "--list").startswith("1  withdrawn, 1 of 2 devices: ")
    assert "first again" in refused(*INVITE)
    with node("second", join=text):  # a member needs no answer
        pass
    moved = write_invitation(evolve(read_join(Path(text)), addresses=()))
    with node("first", on_event=note), pytest.raises(Untrusted, match="was withdrawn"):
        node("third", join=moved, peer=[addresses[-1]]).start()


@pytest.mark.long
def test_a_directory_elsewhere_needs_the_state_once(rows, run, ok, refused):
    create(ok, "./keys", "--directory", "keys")
    ok("cluster", "create", "other", "--features", "2")
    with node("first", join="first.join"):
        assert "in another cluster" in refused(*INVITE, "--state", "first")
        assert "--state" in refused(*INVITE, "--cluster", "./keys")
        assert run("cluster", "invite", "--cluster", "./keys", "--state", "first")[0] == 0
        assert run("cluster", "invite", "--cluster", "./keys")[0] == 0


@pytest.mark.long
def test_a_viewer_whose_certificate_shows_no_role_is_admitted_again_as_it_is_told(
    rows, ok, run, monkeypatch
):
    monkeypatch.setattr("gossipfl.operator.viewer.viewer.SETTLED_S", 0.1)
    create(ok, "home", "--show-predictions")
    key = ok("key", "--state", "laptop").strip()
    certify = Operator._certify
    with monkeypatch.context() as patch:  # as releases before 0.4 signed it
        patch.setattr(Operator, "_certify", lambda *a: certify(*a[:3], ("peer",), *a[4:]))
        ok("cluster", "admit", "laptop", "--role", "viewer", "--public-key", key)
    with node("first", join="first.join") as first:
        first.wait(1, timeout_s=PATIENCE_S)
        peer = first.status()["address"]
        watch = "watch", "--state", "laptop", "--text", "--no-mdns", "--peer", peer
        advice = "gossipfl cluster invite --role viewer"
        assert advice in " ".join(run(*watch, "--join", "laptop.join")[1].split())
        invitation = run(*INVITE, "--role", "viewer")[1].strip()
        status, shown, notes = run(*watch, "--join", invitation)
    assert (status, notes) == (0, "gossipfl: this device is admitted as laptop\n")
    assert advice not in " ".join(shown.split())


@pytest.mark.long
def test_seeds_viewers_and_chips_join_by_invitations(rows, run, ok, refused, monkeypatch):
    def invite(role, *options):
        status, text, advice = run(*INVITE, "--role", role, *options)
        assert status == 0
        return text.strip(), advice

    monkeypatch.setattr(socket, "gethostname", lambda: "host")
    monkeypatch.setattr("gossipfl.operator.viewer.viewer.SETTLED_S", 0.1)
    create(ok, "home")
    with node("first", join="first.join"):
        text, advice = invite("seed")
        assert "gossipfl seed --join INVITATION" in advice
        assert "was not tried" in refused("node", "--data", "rows.csv", "--no-mdns", "--join", text)
        with monkeypatch.context() as patch:
            patch.setattr(os, "geteuid", lambda: 1000)
            run("service", "install", "seed", "--join", text, "--no-mdns", "--no-start")
        text, _ = invite("gateway", "--devices", "2")
        admit = ("gateway", "admit", text, "--no-mdns")
        assert "gossipfl gateway enrol NAME" in refused(*admit)
        for name in ("lamp", "door"):
            ok("gateway", "enrol", name)
        assert run(*admit)[1] == "door is admitted\nlamp is admitted\n"
        ok("gateway", "enrol", "lamp", "--state", "new")
        printed = run("gateway", "admit", invite("gateway")[0], "--no-mdns", "--state", "new")[1]
        assert "lamp is admitted as lamp-2" in printed
        assert "gossipfl cluster revoke lamp\n" in printed
        ok("gateway", "enrol", "door", "--state", "new")
        text, _ = invite("gateway", "--replace", "door")
        printed = run("gateway", "admit", text, "--no-mdns", "--state", "new")[1]
        assert printed == "door is admitted\n"
        text, _ = invite("viewer")
        assert run("watch", "--join", text, "--text", "--no-mdns")[0] == 0
    roles = {member.name: member.roles for member in Operator(find_cluster(None)).members}
    assert roles["seed-host"] == ["seed"]
    assert roles["viewer-host"] == ["viewer"]
    assert roles["lamp"] == ["peer"]


@pytest.mark.long
def test_status_asks_for_a_backup_and_a_running_node_takes_a_restored_key(rows, run, ok):
    create(ok, "home")
    Path("phrase").write_text("five random words")
    with node("first", join="first.join"):
        status = ("status", "--state", "first")
        assert "backup" not in json.loads(ok(*status, "--json"))
        Operator(find_cluster(None)).admit("second", bytes([9]) * 32, ("peer",))
        assert "gossipfl cluster backup" in json.loads(ok(*status, "--json"))["backup"]
        assert "\nbackup " in ok(*status)
        ok("cluster", "backup", "--passphrase-file", "phrase")
        assert "\nbackup " not in ok(*status)
    ok("cluster", "remove", "home", "--yes")
    with node("first"):
        restore = ("cluster", "restore", "home.backup", "--passphrase-file", "phrase")
        assert "uses the key from now on" in ok(*restore, "--state", "first")
        assert run(*INVITE)[0] == 0


@pytest.mark.long
@pytest.mark.parametrize("keeps_viewer", [True, False])
def test_later_commands_reach_the_addresses_of_a_restored_backup(rows, ok, keeps_viewer):
    create(ok, "home")
    operator = Operator(find_cluster(None))
    operator.admit("lost", bytes([9]) * 32, ("peer",))
    address = f"127.0.0.1:{free_port()}"
    Path("phrase").write_text("five random words")
    save(operator, Path("home.backup"), "five random words", [address])
    ok("cluster", "remove", "home", "--yes")
    restore = ("cluster", "restore", "home.backup", "--passphrase-file", "phrase")
    assert "arrives with the first link" in ok(*restore)
    if not keeps_viewer:
        shutil.rmtree(watch_state(Operator(find_cluster(None))))
    with Node(data="rows.csv", state="first", join="first.join", listen=address, mdns=False):
        # As on another computer, the directory does not know that this node is here.
        shutil.rmtree(find_cluster(None) / "nodes", ignore_errors=True)
        assert "The revocation is on first" in ok("cluster", "revoke", "lost")


@pytest.mark.long
def test_a_computer_without_a_node_answers_through_a_member(rows, run, ok, monkeypatch):
    monkeypatch.setattr("gossipfl.operator.viewer.inviting_viewer.SEARCH_S", PATIENCE_S)
    monkeypatch.setattr("gossipfl.operator.viewer.viewer.SETTLED_S", 0.1)
    monkeypatch.setattr("gossipfl.cli.support.inviting.LINGER_S", 0.0)
    create(ok, "./keys", "--directory", "keys")
    events = []
    joins = []

    def join_meanwhile(invitation):
        config = NodeConfig(state=Path("second"), mdns=False, machine=("pump",))
        joins.append(pool.submit(join_cluster, config, invitation, id))
        return write_invitation(invitation)

    monkeypatch.setattr("gossipfl.cli.cluster_invite.write_invitation", join_meanwhile)
    with ThreadPoolExecutor() as pool, node("first", join="first.join", on_event=events.append):
        (address,) = [each["address"] for each in events if each["event"] == "node.ready"]
        status, _, said = run(*INVITE, "--cluster", "./keys", "--peer", address, "--valid", "3min")
        joins[0].result()
    assert status == 0
    assert "Admitted pump." in said


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--valid", "soon"), "is no duration"),
        (("--valid", "31d"), "up to 30 days"),
        (("--valid", "0s"), "longer than 0 s"),
        (("--withdraw", "7"), "no invitation 7"),
        (("--list", "--devices", "2"), "stand alone"),
        (("--replace", "pi"), "no device named pi was ever admitted"),
        (("--replace", "pi", "--devices", "2"), "for one device"),
    ],
)
def test_wrong_options_are_refused(ok, refused, options, message):
    ok("cluster", "create", "home", "--features", "2")
    assert message in refused("cluster", "invite", *options)


def test_a_computer_without_the_key_says_where_to_invite(refused, monkeypatch):
    monkeypatch.setattr("gossipfl.cli.support.key_directory.known_clusters", list)
    assert "on the device that made the cluster" in refused("cluster", "invite")


def test_no_error_quotes_an_invitation(rows, run, refused, monkeypatch):
    start = ("node", "--data", "rows.csv", "--no-mdns")
    Path("short").write_text(TEXT[:-3])
    for typo in (TEXT[:-1], TEXT[1:], "short"):
        assert refused(*start, "--join", typo) == MISTYPED
    assert TEXT[32:57] not in run(*start, "--join", TEXT, "--join", TEXT[:-1])[2]
    assert "is for `gossipfl node --join" in refused("seed", "--no-mdns", "--join", TEXT)
    for misplaced in (start, (*start, "--config"), ("cluster", "invite", "--withdraw")):
        errors = run(*misplaced, TEXT)[2]
        assert "INVITATION" in errors
        assert TEXT[32:57] not in errors
    monkeypatch.setenv(INVITATION_VARIABLE, TEXT[:-1])
    assert refused(*start) == MISTYPED


def test_a_node_reads_the_environment_unless_it_has_the_option(rows, ok, monkeypatch):
    joins = []
    monkeypatch.setattr("gossipfl.cli.node.run_device", lambda _, join, *__: joins.append(join))
    for options in ((), ("--join", "pi.join")):
        monkeypatch.setenv(INVITATION_VARIABLE, f"{TEXT}\n")
        ok("node", "--data", "rows.csv", *options)
        assert INVITATION_VARIABLE not in os.environ  # which child processes inherit
    assert read_join(joins[0]) == INVITATION
    assert joins[1] == Path("pi.join")
    monkeypatch.setenv(INVITATION_VARIABLE, TEXT)
    assert "gfli1" not in ok("service", "install", "node", "--data", "rows.csv", "--print")


@pytest.mark.long
@pytest.mark.parametrize("is_system", [False, True])
def test_a_service_joins_at_its_installation(rows, run, ok, monkeypatch, is_system):
    create(ok, "home")
    options = ["--data", "rows.csv", "--machine", "pump", "--no-mdns", "--no-start"]
    if is_system:
        account = pwd.struct_passwd(("other", "", os.getuid(), os.getgid(), "", os.getcwd(), ""))
        monkeypatch.setattr(pwd, "getpwnam", lambda _: account)
        monkeypatch.setattr(os, "getgrouplist", lambda *_: None)  # only root can set groups
        monkeypatch.setattr("gossipfl.cli.support.systemd.SYSTEM", Path("system"))
        options += ["--run-as", "other"]
    with node("first", join="first.join"), monkeypatch.context() as patch:
        text = run("cluster", "invite")[1].strip()
        patch.setattr(os, "geteuid", lambda: 0 if is_system else 1000)
        status, _, errors = run("service", "install", "node", "--join", text, *options)
    assert status == 0, errors
    assert ok("cluster", "invite", "--list") == "1  used, 1 of 1 device: pump\n"
    assert Path(".gossipfl/node/admission.join").exists()
    (unit,) = Path().rglob("gossipfl-node.service")
    assert "gfli1" not in unit.read_text()


def test_a_definition_without_a_question_puts_no_invited_device_into_a_group(ok, refused):
    ok("cluster", "create", "sums", "--secure-aggregation")
    book = Book(Operator(find_cluster("sums")))
    issued, _ = book.issue(3, 3600)
    for number in range(3):
        book.redeem(issued.key, bytes([9 + number]) * 32, "pi")
    define = ("cluster", "define", "--yes", "--no-mdns", "--like", "missing.csv")
    assert "`gossipfl release groups`" in refused(*define)
    assert not current_groups(book.operator).groups
    assert "pi-3" in ok("cluster", "show")
    ok("release", "groups")
    assert "missing.csv" in refused(*define)


@pytest.mark.long
def test_a_revoked_device_beside_the_key_says_so_and_counts_none_online(rows, ok, monkeypatch):
    create(ok, "home")
    with node("first", join="first.join"):
        pass
    Path("first/revocations").write_bytes(Operator(find_cluster(None)).revoke("first"))
    monkeypatch.setattr(Peers, "counts", lambda _: {"living": 1, "suspect": 0, "dead": 0})
    with node("first"):
        text = " ".join(ok("status", "--state", "first").split())
    assert "0 others online, 1 out of reach" in text
    assert "does not take the signing key" in text
    assert "invite --replace NAME" in text


def test_the_placeholder_of_an_invitation_is_explained():
    with pytest.raises(ConfigError, match="replace the word INVITATION"):
        read_join(Path("INVITATION"))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_secrets_can_be_in_files_that_powershell_has_written(rows, ok, encoding):
    Path("invitation").write_bytes(f"{TEXT}\r\n".encode(encoding))
    assert read_join(Path("invitation")) == INVITATION
    create(ok, "home")
    Path("marked").write_bytes("fünf random words are enough\r\n".encode(encoding))
    Path("plain").write_bytes("fünf random words are enough".encode())
    ok("cluster", "backup", "home.backup", "--passphrase-file", "marked")
    ok("cluster", "restore", "home.backup", "--passphrase-file", "plain")


def test_a_closed_invitation_is_reported_with_cause_and_remedy(rows, run, ok):
    create(ok, "home")
    book = Book(Operator(find_cluster(None)))
    book.redeem(book.issue(9, 3600)[0].key, DeviceKey.generate().public, "pi")
    assert "invitation" not in run("cluster", "revoke", "first", "--no-mdns")[1]
    assert "withdraws invitation 1" in run("cluster", "revoke", "pi", "--no-mdns")[1]
    book.issue(9, 3600)
    shutil.copytree(book.operator.path, "copy")
    said = ok("cluster", "invite", "--list", "--cluster", "./copy")
    assert "chmod" in said
    assert "each prepared card" in said


def test_status_says_that_a_device_may_wait_for_its_admission(ok, refused):
    ok("key")
    assert "may be waiting" in refused("status")
