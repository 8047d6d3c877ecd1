"""Nodes of the release and of today read each other's bytes.

`tests/protocol/devices/test_messages.py` has the vectors of messages between devices and gateways,
and `test_stored_state.py` runs the release's firmware.
"""

import json
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from gossipfl.cluster.offer import decode_offer, encode_offer
from gossipfl.cluster.releases.envelope import decode_file
from gossipfl.data.transforms.statistics import Moments, MomentSet
from gossipfl.fleet import vitals
from gossipfl.fleet.report import decode_label, decode_report, encode_label, encode_report
from gossipfl.jobs.apps.statistics import HEAD, StatisticsSharing
from gossipfl.jobs.apps.weights import WeightTransfer
from gossipfl.protocol.compression.dense import DenseCodec
from gossipfl.protocol.compression.sparse import SparseCodec
from gossipfl.protocol.gossip.summaries import job_of_summaries
from gossipfl.protocol.groups.cell_sums import mask_sums, pack_sums
from gossipfl.protocol.invitations import messages as invited
from gossipfl.protocol.invitations.text import Invitation
from gossipfl.protocol.membership.records import Obituary, Presence, id_of, is_by, read_obituary
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.noise import Handshake
from gossipfl.protocol.security.revocations import open_revocations
from gossipfl.protocol.wire import archive
from gossipfl.protocol.wire.definitions import (
    DefinitionUpdate,
    JobFrame,
    KnownDefinition,
    Offer,
    OfferWanted,
)
from gossipfl.protocol.wire.generation import marked_instance, serves_chip
from gossipfl.protocol.wire.groups import (
    CONTINUAL,
    GroupBegin,
    GroupJoin,
    GroupShare,
    GroupState,
    GroupSum,
)
from gossipfl.protocol.wire.messages import (
    TYPES,
    Fragment,
    Hello,
    KnownMoments,
    Members,
    Mismatch,
    MomentsUpdate,
    MomentsWanted,
    Ping,
    PingRequest,
    PingResult,
    Pong,
    Refusal,
    Renewal,
    Reply,
    Request,
    Resync,
    Revocations,
    UsualErrors,
    Vitals,
    decode,
    encode,
)
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.protocol.wire.releases import (
    MODEL,
    SETTINGS,
    KnownRelease,
    PartsWanted,
    ReleasePart,
    ReleaseUpdate,
)
from gossipfl.protocol.wire.teaching import KnownWords, WordsUpdate, WordsWanted
from gossipfl.protocol.wire.viewing import LabelAnswer, LabelRequest, Report, ReportWanted
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import decode_profile
from tests.compatibility.group import transcript
from tests.compatibility.nodes import unpack
from tests.protocol.gossip.test_summary_set import set_of

pytestmark = pytest.mark.smoke
RELEASED = json.loads((Path(__file__).parent / "frozen" / "wire.json").read_text())
DELTAS = RELEASED["deltas"]
# When the stored certificates are valid.
NOW_S = 1_798_000_000.0
FRAMES = [
    (
        Hello(bytes(range(16)), "0123456789abcdef", 7411, 3, 1),
        "1096c410000102030405060708090a0b0c0d0e0fb030313233343536373839616263646566cd1cf3030101",
    ),
    (Refusal("another manifest"), "1191b0616e6f74686572206d616e6966657374"),
    (Request(1, b"ab", 130, None, b"payload"), "129501c4026162cc82c0c4077061796c6f6164"),
    (
        Request(70_000, b"ab", 130, 135, b"payload"),
        "1295ce00011170c4026162cc82cc87c4077061796c6f6164",
    ),
    (Reply(2**32 - 1, b"ab", 0, 2**31 - 1, b"p"), "1395ceffffffffc402616200ce7fffffffc40170"),
    (Mismatch(7, b"01234567"), "149207c4083031323334353637"),
    (Resync(b"s" * 300), "1591c5012c" + "73" * 300),
    (Ping(), "1690"),
    (Pong(), "1790"),
    (Members(), "189590c2909090"),
    (
        Members(((b"01234567", 1),), True, (b"89abcdef",), ((b"record", 60),), (b"obituary",)),
        "18959192c408303132333435363701c391c40838396162636465669192c4067265636f72643c91c4086f62697475617279",
    ),
    (KnownMoments((b"01234567",)), "199191c4083031323334353637"),
    (MomentsUpdate((b"moments",)), "1a9191c4076d6f6d656e7473"),
    (Revocations(b"signed"), "1b91c4067369676e6564"),
    (Fragment(0, 2, b"part"), "1c930002c40470617274"),
    (PingRequest(1, b"01234567"), "1d9201c4083031323334353637"),
    (PingResult(2**16 - 1, False), "1e92cdffffc2"),
    (KnownRelease(2, True, 5, (b"01234567",)), "1f009502c30591c408303132333435363700"),
    (ReleaseUpdate(1, b"signed", (b"report",)), "1f019401c4067369676e656491c4067265706f727400"),
    (PartsWanted(1, (0, 63)), "1f02920192003f"),
    (ReleasePart(1, 63, b"part"), "1f0393013fc40470617274"),
    (RelayOpen(1, b"01234567"), "1f049201c4083031323334353637"),
    (RelayFrame(2**16 - 1, True, b"frame"), "1f0593cdffffc3c4056672616d65"),
    (RelayClose(1, False, "gone"), "1f069301c2a4676f6e65"),
    (Vitals(b"v"), "1f0791c40176"),
    (Renewal(b"c"), "1f0891c40163"),
    (
        MomentsWanted((b"01234567",), b"89abcdef"),
        "1f099291c4083031323334353637c4083839616263646566",
    ),
    (UsualErrors(b"u"), "1f0a91c40175"),
    (KnownDefinition(2, True), "1f0b9202c3"),
    (DefinitionUpdate(b"signed"), "1f0c91c4067369676e6564"),
    (OfferWanted(), "1f0d90"),
    (Offer(b"o"), "1f0e91c4016f"),
    (JobFrame(b"0123", b"frame"), "1f0f92c40430313233c4056672616d65"),
    (KnownWords(((b"01234567", 2**40),)), "1f10919192c4083031323334353637cf0000010000000000"),
    (WordsWanted((b"01234567",)), "1f119191c4083031323334353637"),
    (WordsUpdate(b"signed"), "1f1291c4067369676e6564"),
    (ReportWanted(), "1f1390"),
    (Report(b"r"), "1f1491c40172"),
    (
        LabelRequest(7, "correct", "room1", 2, "ice", 1.5, None),
        "1f159707a7636f7272656374a5726f6f6d3102a3696365cb3ff8000000000000c0",
    ),
    (LabelAnswer(7, True, "Done", (b"l",)), "1f169407c3a4446f6e6591c4016c"),
    (
        GroupState(b"01234567", True, b"\0\1\2", True, False, 130),
        "1f1796c4083031323334353637c3c403000102c3c2cc82",
    ),
    (
        GroupJoin(bytes(range(16)), 1, b"t", 130, b"m"),
        "1f1895c410000102030405060708090a0b0c0d0e0f01c40174cc82c4016d",
    ),
    (
        GroupBegin((bytes(range(16)),), 1, b"t", b"m"),
        "1f199491c410000102030405060708090a0b0c0d0e0f01c40174c4016d",
    ),
    (GroupShare(b"ab", b"cd", b"s"), "1f1a93c4026162c4026364c40173"),
    (GroupSum(b"ab", b"t", b"n"), "1f1b93c4026162c40174c4016e"),
]


def test_there_is_a_frame_of_every_released_type():
    released = {type(message) for message, _ in FRAMES}
    assert released == set(TYPES[: len(released)])


@pytest.mark.parametrize(("message", "frame"), FRAMES)
def test_messages_have_the_same_bytes(message, frame):
    assert encode(message).hex() == frame
    assert decode(bytes.fromhex(frame)) == message


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return unpack(tmp_path_factory.mktemp("wire"))


@pytest.fixture(scope="module")
def members(folder):
    """Name -> (key, admission, membership) of two nodes, from what the release stored."""

    async def keep(_: bytes) -> None:
        """Nothing is revoked here."""

    found = {}
    for name in ("kitchen", "attic"):
        key = DeviceKey((folder / name / "device.key").read_bytes())
        admission = open_with(key, (folder / name / "admission.join").read_bytes())
        found[name] = (
            key,
            admission,
            DeviceCredentials(
                key,
                admission,
                wall_clock=lambda: NOW_S,
                stored_revocations=None,
                keep_revocations=keep,
            ),
        )
    return found


def end_of_link(membership: DeviceCredentials, ephemeral: bytes, *, initiator: bool) -> Handshake:
    credentials = membership.for_handshake()
    return Handshake(
        initiator=initiator,
        static=credentials.static,
        prologue=credentials.prologue,
        psk=credentials.cluster_key,
        ephemeral=ephemeral,
    )


def test_a_link_is_made_and_sealed_with_the_same_bytes(members):
    (*_, kitchen), (*_, attic) = members["kitchen"], members["attic"]
    dialler = end_of_link(kitchen, b"\1" * 32, initiator=True)
    listener = end_of_link(attic, b"\2" * 32, initiator=False)
    first = dialler.write()
    listener.read(first)
    second = listener.write(attic.for_handshake().certificate)
    dialler.read(second)
    third = dialler.write(kitchen.for_handshake().certificate)
    listener.read(third)
    assert [first.hex(), second.hex(), third.hex()] == RELEASED["handshake"]
    sealed = [end.into_session().seal(b"frame").hex() for end in (dialler, listener)]
    assert sealed == RELEASED["sealed"]


def test_what_members_sign_is_believed(members):
    (key, *_), (other, _, attic) = members["kitchen"], members["attic"]
    record = attic.read_record(bytes.fromhex(RELEASED["record"]))
    assert (record.certificate.name, record.certificate.public_key) == ("kitchen", key.public)
    addresses = ("10.0.0.1:7411", "[fd00::1]:7411")
    assert record.presence == Presence(3, b"instance", 86_400, addresses)
    obituary = bytes.fromhex(RELEASED["obituary"])
    assert read_obituary(obituary) == Obituary(id_of(other.public), 3, id_of(key.public))
    assert is_by(obituary, key.public)


def test_what_the_operator_signs_is_believed(folder, members):
    _, admission, kitchen = members["kitchen"]
    files = {name: (folder / name).read_bytes() for name in ("release", "settings-release")}
    releases = [kitchen.read_release(decode_file(file)[0]) for file in files.values()]
    assert [(each.number, each.subject) for each in releases] == [(1, MODEL), (1, SETTINGS)]
    revoked = (folder / "revocations").read_bytes()
    assert open_revocations(revoked, authority=admission.authority).serials == {3}


def codec(name: str) -> SparseCodec | DenseCodec:
    tensors = ((0, 400), (400, 600))
    return {
        "sparse, default": SparseCodec(600, tensors),
        "sparse, 2 bits": SparseCodec(600, tensors, 0.05, 2),
        "dense": DenseCodec(3),
    }[name]


@pytest.mark.parametrize("name", DELTAS)
def test_deltas_have_the_same_bytes(name):
    released, places = DELTAS[name], np.arange(600)
    residual = ((places * places * 7919 % 10_007 - 5003) / 1024).astype(np.float32)
    here = codec(name)
    assert here.encode(residual[: here.size].copy()).hex() == released["payload"]
    delta = here.decode(bytes.fromhex(released["payload"]))
    assert np.asarray(delta.indices).tolist() == released["indices"]
    assert np.asarray(delta.values).tolist() == released["values"]


def test_input_statistics_have_the_same_bytes():
    mean, variance = np.array([0.5, -1.25], np.float32), np.array([1, 2.5], np.float32)
    moments = Moments(owner=b"01234567", count=135, mean=mean, variance=variance, version=2)
    assert moments.encode().hex() == RELEASED["moments"]
    found = MomentSet(2).decode(bytes.fromhex(RELEASED["moments"]))
    assert (found.owner, found.count, found.version) == (b"01234567", 135, 2)
    assert (found.mean.tolist(), found.variance.tolist()) == (mean.tolist(), variance.tolist())


def test_a_normal_profile_has_the_same_bytes():
    found = decode_profile(bytes.fromhex(RELEASED["normal profile"]), 2)
    assert (found.centre.tolist(), found.size.tolist()) == ([0.5, -1.25], [1, 2.5])
    assert (found.threshold, found.rows) == (3.5, 1100)
    assert found.encode().hex() == RELEASED["normal profile"]


def test_every_value_of_the_vitals_has_the_same_bytes():
    found = vitals.from_codes(vitals.decode(bytes.fromhex(RELEASED["vitals"]), {}))
    assert vitals.encode(vitals.to_codes(found), {}).hex() == RELEASED["vitals"]
    assert (found.rounds, found.accuracy, found.error, found.loss) == (130, 0.75, 0.5, 0.25)
    assert (found.classes, found.shares, found.days, found.unusual) == (b"c", b"s", b"d", b"u")


def test_gains_have_the_same_bytes():
    found = [
        vitals.from_codes(vitals.decode(bytes.fromhex(code), {})) for code in RELEASED["gains"]
    ]
    assert [vitals.encode(vitals.to_codes(each), {}).hex() for each in found] == RELEASED["gains"]
    errors, anomalies = (each.gain for each in found)
    assert (errors.verdict, errors.together, errors.alone, errors.unit) == ("gain", 0.25, 0.5, "kW")
    assert (anomalies.rows, anomalies.helped.early, anomalies.helped.spared) == (1200, 48, 3)


def test_an_invited_device_and_its_inviter_use_the_same_bytes():
    """`tests/protocol/invitations` has the text of an invitation and the knock."""
    assert invited.PROLOGUE == b"gossipfl invitation 1"
    invitation = Invitation(bytes(range(16)), bytes(range(16, 32)))
    assert invitation.key.hex() == RELEASED["key of an invitation"]
    authority = Authority.from_seed(bytes(32))
    proof = bytes.fromhex(RELEASED["proof of an inviter"])
    assert invited.write_proof(authority, bytes(range(32))) == proof
    invited.check_proof(authority.cluster_id, proof, bytes(range(32)))
    assert invited.write_answer(invited.Verdict.ADMITTED, b"join") == [b"\0\0\0\0\4", b"join"]
    verdicts = "ADMITTED USED EXPIRED WITHDRAWN EXPOSED RESTORED CLOCK_BEHIND REVOKED OTHER_ROLE"
    names = [invited.Verdict(number).name for number in range(10)]
    assert names == [*verdicts.split(), "NOT_STORED"]


ARCHIVE_MESSAGES = {
    "summary of an archive": archive.Summary(b"r" * 8, 7, b"d" * 8, b"a" * 8, can_wait=True),
    "inventory of an archive": archive.Inventory(bytes(range(16))),
    "items of an archive": archive.Items((b"first", b"second")),
}


@pytest.mark.parametrize("name", ARCHIVE_MESSAGES)
def test_members_reconcile_their_archives_with_the_same_bytes(name):
    frame = bytes.fromhex(RELEASED[name])
    assert encode(archive.wrap(ARCHIVE_MESSAGES[name])) == frame
    assert archive.unwrap(decode(frame).frame) == ARCHIVE_MESSAGES[name]


def test_summaries_that_the_release_has_signed_are_accepted():
    signed = bytes.fromhex(RELEASED["signed summaries"])
    (entry,) = set_of(signed).entries()
    assert (entry.content, entry.topics, entry.version) == (b"rows", (3, 5), 7)
    assert entry.digest().hex() == RELEASED["digest of summaries"]


def test_summaries_and_the_arrays_of_apps_travel_in_the_same_frames():
    assert job_of_summaries("state").hex() == "4da21be6"
    assert WeightTransfer.job == b"\0wts"
    assert StatisticsSharing.job == b"\0run"
    assert HEAD.pack(1, 2, 3).hex() == "000000010200000003"


def test_the_sums_behind_a_groups_summaries_have_the_same_bytes():
    def streams(name: bytes, size: int):
        assert name == b"callsummaries"
        return [(-1, bytes(range(size)))]

    packed = pack_sums(SimpleNamespace(size=2), np.array([1.5, -2.0]), bytes)
    assert packed.hex() == "0000180000000000" + "0000e0ffffffffff"
    masked = mask_sums(packed, SimpleNamespace(streams=streams), b"call")
    assert masked.hex() == "00ff15fdfbfaf9f8" + "f8f6d5f4f3f2f1f0"
    assert CONTINUAL == b"\1"


def test_the_tag_in_an_instance_id_is_recognised():
    key = bytes(range(32))
    instance = RELEASED["instance of a node"]
    assert marked_instance(bytes.fromhex(instance), key) == instance
    assert not serves_chip(RELEASED["instance of a node"], key)
    assert serves_chip(RELEASED["instance of a chip"], key)


def test_a_report_about_machines_has_the_same_bytes():
    found = decode_report(bytes.fromhex(RELEASED["report"]))
    assert encode_report(found).hex() == RELEASED["report"]
    room, (alarm,) = found.machines[0], found.machines[0].alarms
    assert (room.name, room.vitals.rounds, room.fault.word) == ("room1", 130, "ice")
    assert (alarm.rule, alarm.since_s, alarm.quiet_since_s) == ("air > 8", 1.5, 2.5)
    assert (found.words, found.rules) == (("ice",), ("air > 8",))


def test_a_label_has_the_same_bytes():
    found = decode_label(bytes.fromhex(RELEASED["label"]), "room1")
    assert encode_label(found).hex() == RELEASED["label"]
    assert (found.word, found.since_s, found.until_s, found.given_s) == ("ice", 1.5, 2.5, 3.5)


def test_an_offer_of_columns_has_the_same_bytes():
    found = decode_offer(bytes.fromhex(RELEASED["offer"]))
    assert encode_offer(found).hex() == RELEASED["offer"]
    (air,) = found.machines["room1"].columns
    assert (air.name, air.unit, air.bounds, air.rises) == ("air", "°C", (2, 6), (-1, 1))


def test_a_group_masks_and_adds_with_the_same_bytes():
    assert transcript() == RELEASED["group"]
