"""HTTP, MQTT and folders bring a camera's frames unchanged, or say what to do."""

import hashlib
import os
import re
import shutil
import ssl
import time
from base64 import b64encode, encodebytes
from hashlib import md5

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import RemoteProtocolError, Unreachable, Untrusted
from gossipfl.protocol.devices.mqtt import PING, publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.sources.cameras import multipart, response, web
from gossipfl.sources.cameras.folder import FolderFrames, is_whole
from gossipfl.sources.cameras.frames import Newest
from gossipfl.sources.cameras.login import digest
from gossipfl.sources.cameras.multipart import Jpegs, Parts, offer_parts
from gossipfl.sources.cameras.topic import file_in
from tests.equipment.mosquitto import NO_BROKER, TOOLS, free_port, make_certificates, mosquitto
from tests.pretrained import network_or_skip, pattern
from tests.sources.cameras.rig import BARS, bars, encoded, failure_of, gate, web_camera
from tests.sources.live.sink import connected

WITH_TOOLS = pytest.mark.skipif(None in TOOLS, reason=NO_BROKER)
PASSWORD = "p@ss w:ord'ü"
REOLINK_REFUSAL = b'[{"cmd": "Snap", "error": {"detail": "login failed", "rspCode": -7}}]'
STREAM = "multipart/x-mixed-replace;boundary=mark"


@pytest.fixture(autouse=True)
def _network(tmp_path, monkeypatch):
    network_or_skip()
    monkeypatch.chdir(tmp_path)
    (tmp_path / "secret").write_text(f"{PASSWORD}\n", "utf-8")
    (tmp_path / "token").write_text("abc.def\n")


async def reads_gate(address: str) -> bool:
    async with connected(address) as sink:
        await sink.until(lambda: sink.readings)
    return sink.latest[BARS] == bars(gate())


def has_digest(request) -> bool:
    sent = dict(re.findall(r'(\w+)="?([^",]*)', request.headers.get("Authorization", "")))
    first, second = (
        md5(x.encode()).hexdigest() for x in (f"me:cam:{PASSWORD}", f"GET:{request.path}")
    )
    text = f"{first}:n0:{sent.get('nc')}:{sent.get('cnonce')}:auth:{second}"
    return sent.get("response") == md5(text.encode()).hexdigest()


def has_header(value):
    return lambda request: request.headers["Authorization"] == value


@pytest.mark.parametrize(
    ("address", "challenge", "accepts"),
    [
        ("{}/a?h=300&camera.every=1&every=1", "", lambda x: x.path == "/a?h=300&every=1"),
        ("{}/a%2Fb?X-Sig=c%2Bd%3D&e=f+g", "", lambda x: x.path == "/a%2Fb?X-Sig=c%2Bd%3D&e=f+g"),
        ("{}/a b?empty=&bare&zoom=5%", "", lambda x: x.path == "/a%20b?empty=&bare&zoom=5%25"),
        ("{}/a?cmd=Snap&token=a+b", "", lambda x: x.path == "/a?cmd=Snap&token=a%2Bb"),
        ("{}/a?token=abc", "", has_header("Bearer abc")),
        ("{}/a?token_file=token", "", has_header("Bearer abc.def")),
        (
            "{}/a?user=me&password_file=secret&secret_as=pwd",
            "",
            lambda x: x.path == "/a?user=me&pwd=p%40ss%20w%3Aord%27%C3%BC",
        ),
        (
            "me@{}/a?password_file=secret",
            'Basic realm="cam"',
            has_header("Basic " + b64encode(f"me:{PASSWORD}".encode()).decode()),
        ),
        (
            "me@{}/a?password_file=secret&channel=1",
            'Basic realm="cam", Digest realm="cam", qop="auth,auth-int", nonce="n0"',
            has_digest,
        ),
    ],
)
async def test_a_snapshot_is_requested_with_its_login_and_query(address, challenge, accepts):
    def answer(request):
        request.reply(200 if accepts(request) else 401, gate(), WWW_Authenticate=challenge)

    with web_camera(answer) as place:
        assert await reads_gate(f"http://{address.format(place)}")


@pytest.mark.parametrize("kind", ["application/octet-stream", "image/jpeg", "text/plain"])
@pytest.mark.parametrize(
    "part",
    [
        b"--ffmpeg\r\nContent-type: image/jpeg\r\n\r\n%s\r\n",
        b"Content-Type: image/jpeg\r\n\r\n%s\r\n--mark\r\n",
        b"%s",
    ],
)
async def test_a_stream_is_told_by_its_content(kind, part):
    def answer(request):
        request.reply(kind=kind)
        for _ in range(1000):
            request.wfile.write(part % gate())
            time.sleep(0.05)

    with web_camera(answer) as place:
        assert await reads_gate(f"http://{place}/")


async def test_the_preview_after_a_photo_is_no_frame():
    photo = gate()[:2] + b"\xff\xe2\x00\x06MPF\0" + gate()[2:]
    with web_camera(lambda request: request.reply(body=photo + gate(is_open=True))) as place:
        assert await reads_gate(f"http://{place}/")


@pytest.mark.parametrize("size", [1, 7, 100_000])
def test_jpegs_are_split_past_thumbnails_and_torn_pictures(size):
    with_thumbnail = gate()[:2] + b"\xff\xe1\x00\x08\xff\xd8\xff\x00\xff\xd9" + gate()[2:]
    stream = with_thumbnail + b"\r\n" + gate()[:-100] + gate(is_open=True)
    jpegs = Jpegs()
    pieces = (stream[at : at + size] for at in range(0, len(stream), size))
    found = [picture for piece in pieces for picture in jpegs.feed(piece)]
    assert found == [with_thumbnail, gate(is_open=True)]


def test_digest_gives_the_response_of_rfc_7616():
    nonce = "7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v"
    cnonce = "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ"
    given = {
        "realm": "http-auth@example.org",
        "qop": "auth",
        "algorithm": "SHA-256",
        "nonce": nonce,
    }
    found = digest(given, "Mufasa", "Circle of Life", "/dir/index.html", 1, cnonce)
    assert b"753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1" in found


@pytest.mark.parametrize(
    ("login", "reply", "kind", "message"),
    [
        ("", {"status": 401}, Untrusted, "needs a login"),
        ("me:x@", {"status": 401, "WWW_Authenticate": "Basic"}, Untrusted, "refuses this user"),
        ("", {"status": 404}, Unreachable, "status 404; check the path"),
        ("", {"status": 503}, Unreachable, "busy or offline"),
        ("", {"status": 500}, Unreachable, "no picture now"),
        ("", {"body": b"\xff\xd8\xff", "X_Frigate_Offline": "true"}, Unreachable, "is offline"),
        ("", {"body": REOLINK_REFUSAL, "kind": "text/html"}, Untrusted, "login has failed"),
        ("", {"body": b'{"error": "no channel"}'}, RemoteProtocolError, "check the channel"),
        ("", {"body": b"<html>", "kind": "text/html"}, RemoteProtocolError, "a web page"),
        ("", {"kind": "text/csv"}, RemoteProtocolError, "Download a file of data first"),
        ("", {"status": 302, "Location": "/a"}, Unreachable, "again and again"),
        ("", {"status": 302, "Location": "ftp:"}, RemoteProtocolError, "invalid address"),
        ("", {"body": bytes(2000)}, RemoteProtocolError, "lower the resolution"),
        ("", {"Content_Length": "9"}, Unreachable, "broken off"),
        ("", {"kind": STREAM}, Unreachable, "ended its stream"),
    ],
)
async def test_a_failure_of_http_has_its_remedy(login, reply, kind, message, monkeypatch):
    monkeypatch.setattr(response, "FRAME_BYTES_MAX", 1000)
    monkeypatch.setattr(web, "BUSY_PAUSE_S", 0)
    with web_camera(lambda request: request.reply(**reply)) as place:
        failure = await failure_of(f"http://{login}{place}/a")
    assert isinstance(failure, kind)
    assert message in str(failure)


async def test_a_redirect_takes_no_credentials_to_another_server(monkeypatch):
    monkeypatch.setenv("GOSSIPFL_CAMERA_PASSWORD", "of-another-camera")
    seen = []

    def answer(request):
        seen.append(request.headers["Authorization"])
        request.reply(body=gate())

    with web_camera(answer) as other:
        with web_camera(lambda x: x.reply(302, Location=f"http://{other}/b")) as place:
            assert await reads_gate(f"http://{place}/a?token_file=token")
        assert await reads_gate(f"http://{other}/b")
    assert seen == [None, None]


@WITH_TOOLS
async def test_https_needs_a_certificate_that_can_be_verified(tmp_path):
    made, context = make_certificates(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(made.certificate, made.key)
    with web_camera(lambda x: x.reply(body=gate(), Content_Length=len(gate())), context) as place:
        named = f"https://{place.replace('127.0.0.1', 'localhost')}/a"
        assert "with ?authority=FILE" in str(await failure_of(named))
        assert "is refused" in str(await failure_of(f"https://{place}/a?authority=ca.pem"))
        assert await reads_gate(f"{named}?authority=ca.pem")


async def test_a_certificate_for_another_name_is_trusted_by_its_fingerprint_alone(tmp_path):
    made, context = make_certificates(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(made.certificate, made.key)
    right = hashlib.sha256(ssl.PEM_cert_to_DER_cert(made.certificate.read_text())).digest()
    asked = []

    def answer(request):
        asked.append(request)
        request.reply(body=gate(), Content_Length=len(gate()))

    with web_camera(answer, context) as place:
        for options in "", "?authority=ca.pem":
            refusal = str(await failure_of(f"https://{place}/a{options}"))
            assert refusal.endswith(f"?fingerprint={right.hex()}")
        refusal = str(await failure_of(f"https://{place}/a?fingerprint={right[::-1].hex()}"))
        assert "has another fingerprint" in refusal
        assert not asked
        assert await reads_gate(f"https://{place}/a?fingerprint={right.hex(':').upper()}")


async def test_mjpeg_is_read_as_an_esp32_sends_it():
    def answer(request):
        request.protocol_version = "HTTP/1.1"
        request.reply(kind=STREAM, Transfer_Encoding="chunked")
        head = b"Content-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n" % len(gate())
        for part in b"\r\n--mark\r\n", head, gate():
            request.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
        request.rfile.read(1)

    with web_camera(answer) as place:
        assert await reads_gate(f"http://{place}/stream")


@pytest.mark.parametrize("step", [1, 7, 1000])
@pytest.mark.parametrize(
    "stream",
    [
        b"--mark\r\nContent-Length: 3\r\n\r\nONE\r\n--mark\r\ncontent-length:3\r\n\r\nTWO",
        b"Content-Length: 3\r\n\r\nONE\r\n--mark\r\nContent-Length: 3\r\n\r\nTWO\r\n--mark\r\n",
        b"--mark\nContent-Type: image/jpeg\n\nONE\n--mark\nContent-Type: image/jpeg\n\nTWO\n--mark",
    ],
)
def test_the_parts_of_a_stream_are_found_wherever_it_is_cut(stream, step):
    parts = Parts(b"--mark")
    found = [x for at in range(0, len(stream), step) for x in parts.feed(stream[at : at + step])]
    assert [each.strip() for each in found] == [b"ONE", b"TWO"]


@pytest.mark.parametrize(
    "stream", [b"x" * 9000, b"Content-Length: 999999999\r\n\r\n", b"a\r\n\r\n" + bytes(2000)]
)
def test_a_part_without_an_end_is_refused(stream, monkeypatch):
    monkeypatch.setattr(multipart, "FRAME_BYTES_MAX", 1000)
    parts = Parts(b"mark")
    with pytest.raises(RemoteProtocolError):
        _ = [*parts.feed(stream), *parts.feed(b"x")]


async def test_a_stream_that_trickles_without_a_picture_is_given_up(autojump_clock):
    async def read():
        await trio.sleep(1)
        return b"\r\n"

    with pytest.raises(Unreachable, match="no picture has arrived for 30 s"):
        await offer_parts(read, b"mark", Newest(lambda: None))


@WITH_TOOLS
async def test_a_topic_gives_new_pictures_and_not_the_retained_one(tmp_path):
    async def send(frame):
        session = await Client(Broker(address=f"127.0.0.1:{port}", plain=True), 100).open(None)
        async with session.stream:
            await session.send(publish("gate/picture", frame, retain=True) + PING)
            await session.receive()

    with mosquitto(tmp_path, port := free_port(), "allow_anonymous true"):
        await send(gate(is_open=True))
        async with connected(f"mqtt://127.0.0.1:{port}/gate/picture?front_end=scene") as sink:
            await send(b"data:image/jpeg;base64," + b64encode(gate()))
            await sink.until(lambda: sink.readings)
    assert sink.latest[BARS] == bars(gate())


@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP", "BMP"])
def test_a_message_is_a_file_or_its_base64(kind):
    content = encoded(pattern(16, 16), kind)
    text = b64encode(content)
    forms = content, text, text.rstrip(b"="), text + b"\0", encodebytes(content)
    assert {*map(file_in, (*forms, b"data:image/png;base64," + text))} == {content}
    assert file_in(b'{"on": 1}') == b'{"on": 1}'


@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP", "BMP"])
def test_a_file_that_is_still_being_written_is_told_from_a_whole_one(kind):
    content = encoded(pattern(16, 16), kind)
    assert [is_whole(content[:end]) for end in (0, 3, len(content) // 2, -1)] == [False] * 4
    assert is_whole(content)


def test_a_folder_gives_each_whole_new_picture_once_and_no_old_one(tmp_path):
    frames = FolderFrames(parse_source_address(f"camera://{tmp_path}"), 5)
    (day := tmp_path / "2026" / "03").mkdir(parents=True)
    (day / "a.jpg").write_bytes(gate()[:900])
    (day / ".hidden.jpg").write_bytes(gate())
    (day / "link.jpg").symlink_to(".hidden.jpg")
    os.mkfifo(day / "pipe.jpg")
    now_s = time.time()
    assert frames.look(now_s) is None
    (day / "a.jpg").write_bytes(gate())
    now_s = time.time()
    assert [frames.look(now_s + x) for x in (3600, 0, 0)] == [None, gate(), None]


@pytest.mark.parametrize(
    "form",
    [
        b"HTTP/1.0 200\nContent-Type: image/jpeg\n\nBODY",
        b"HTTP/1.1  200 OK\r\nContent-Length : SIZE\r\nServer Name: cam\r\n\r\nBODY and more",
        b"HTTP/1.1 200 OK\r\nContent-Length: SIZE\r\nContent-Length: SIZE\r\nOK\r\n\r\nBODY",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\nX: a\r\n b\r\n\r\nBODY",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nHEX \nBODY\n0\n\n",
        b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 203 OK\r\n\r\nBODY",
        b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n\r\nBODY",
        b"HTTP/1.1 200 OK\r\nContent-Type: multipart/x-mixed-replace\r\n\r\n"
        b"--b\r\nContent-Length: SIZE\r\n\r\nBODY\r\n--b\r\n",
    ],
    ids=["LF", "blanks", "twice", "identity", "chunks", "continue", "type", "no boundary"],
)
async def test_sloppy_http_is_read(form):
    reply = form.replace(b"SIZE", b"%d" % len(gate())).replace(b"HEX", b"%x" % len(gate()))

    def answer(request):
        request.wfile.write(reply.replace(b"BODY", gate()))
        if b"multipart" in form:
            request.rfile.read(1)

    with web_camera(answer) as place:
        assert await reads_gate(f"http://{place}/a")


async def test_a_busy_moment_and_a_redirect_with_a_blank_are_no_failure(monkeypatch):
    monkeypatch.setattr(web, "BUSY_PAUSE_S", 0)
    paths = []

    def answer(request):
        paths.append(request.path)
        request.reply({1: 503, 2: 302}.get(len(paths), 200), gate(), Location="/front door.jpg")

    with web_camera(answer) as place:
        assert await reads_gate(f"http://{place}/a")
    assert paths == ["/a", "/a", "/front%20door.jpg"]


@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
async def test_old_ciphers_need_a_pinned_certificate():
    make = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out pem -subj /CN=localhost"
    await trio.run_process(make.split(), capture_stderr=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("AES128-GCM-SHA256")
    context.load_cert_chain("pem", "key")
    with web_camera(lambda x: x.reply(body=gate()), context) as place:
        address = f"https://{place.replace('127.0.0.1', 'localhost')}/a"
        refusal = str(await failure_of(f"{address}?authority=pem"))
        assert "only old ciphers" in refusal
        assert await reads_gate(address + refusal[refusal.index("?fingerprint=") :])
