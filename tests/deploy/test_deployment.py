"""The guides' commands for SSH, systemd, images and Kubernetes, with the real programs.

The device is a booted Debian system. That system also stands in for the base image of containers.
Neither has a network, so pip and uv find the packages and Python in folders.
"""

import json
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from scripts.release import ROOT
from tests.deploy.guides import (
    DEBIAN,
    READINGS,
    commands_of,
    copy_clone,
    download_packages,
    mentioned,
    needs_clone,
    needs_system,
    offer_python,
    script_of,
    shell,
)

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), needs_clone]
PAGE = "deployment.md"
STARTED = "Started gossipfl-node.service - gossipfl node"
KUBERNETES = ROOT / "build/kubernetes/bin"
BASE_IMAGE = "docker.io/library/python:3.14-slim"
# All processes and mounts end with the shell.
ISOLATED = "unshare", "--net", "--pid", "--mount-proc", "--kill-child"
# A network of one computer, with multicast.
NETWORK = (
    "ip link set lo up && ip link add eth0 type veth peer name other",
    "ip address add 192.0.2.1/24 dev eth0 && ip link set eth0 up && ip link set other up",
)


@pytest.fixture(scope="module")
def clone(tmp_path_factory) -> Path:
    clone = copy_clone(tmp_path_factory.mktemp("deployment"))
    shell(clone, "scripts/wheel")
    return clone


@pytest.fixture(scope="module")
def system(clone) -> Iterator[Path]:
    """A copy of the Debian system, with the packages that the wheel needs."""
    tree = clone.with_name("system")
    subprocess.run(["cp", "--archive", DEBIAN, tree], check=True)
    download_packages(clone, tree / "srv/packages", "pip", "uv")
    (tree / "etc/pip.conf").write_text("[global]\nno-index = yes\nfind-links = /srv/packages\n")
    offer_python(tree / "srv/python", "/opt/python/bin/python3.14", seen_at=Path("/srv/python"))
    (tree / "etc/uv").mkdir()
    (tree / "etc/uv/uv.toml").write_text(
        'no-index = true\nfind-links = ["/srv/packages"]\n'
        'python-downloads-json-url = "/srv/python/downloads.json"\n'
    )
    yield tree
    shutil.rmtree(tree)


@pytest.fixture
def on_computer(clone, system, tmp_path) -> Iterator[Callable[..., str]]:
    """Boots the device `kitchen`. Runs commands in the clone, on a computer that can reach it."""
    shell(tmp_path, "ssh-keygen -q -N '' -f key")
    (tmp_path / "config").write_text(
        f"HostName 127.0.0.1\nIdentityFile {tmp_path}/key\nBatchMode yes\nLogLevel error\n"
        "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n"
    )
    (system / "home/pi/.ssh").mkdir()
    shutil.copy(tmp_path / "key.pub", system / "home/pi/.ssh/authorized_keys")
    options = "--boot", "--private-network", "--volatile=overlay", "--register=no", "--keep-unit"
    command = ["systemd-nspawn", "--console=passive", "--directory", system, *options]
    with ExitStack() as stack:
        device = stack.enter_context(subprocess.Popen(command))
        stack.callback(device.terminate)
        network = "nsenter", "--net", "--target", find_systemd(device)

        def run(*commands: str) -> str:
            own = [f'{x}() {{ command {x} -F {tmp_path}/config "$@"; }}' for x in ("ssh", "scp")]
            return shell(clone, *own, *commands, inside=network)

        run("wait_for ssh pi@kitchen systemctl is-system-running")
        yield run


def find_systemd(device: subprocess.Popen[bytes]) -> str:
    """Waits for the first process of the device, and returns its id."""
    children = Path(f"/proc/{device.pid}/task/{device.pid}/children")
    while True:
        assert device.poll() is None
        for child in children.read_text().split():
            if Path(f"/proc/{child}/root/run/systemd/system").is_dir() and is_first(child):
                return child
        time.sleep(0.2)


def is_first(process: str) -> bool:
    return Path(f"/proc/{process}/comm").read_text() == "systemd\n"


@needs_system(DEBIAN, "systemd-nspawn", "ssh")
def test_a_device_is_installed_by_ssh_runs_as_a_service_and_is_updated(on_computer):
    def on_device(*commands: str) -> str:
        script = script_of(". gossipfl/bin/activate", *commands)
        quoted = shlex.quote(shlex.quote(script)).replace("\n", "'$'\\n''")
        return on_computer(f"ssh pi@kitchen bash -xc {quoted}")

    _, prepare, install = commands_of("installation.md#on-a-device")
    for_user, linger, for_system = commands_of(f"{PAGE}#systemd")
    # Like Raspberry Pi OS, it then has only an older Python, without pip.
    on_computer("ssh pi@kitchen sudo rm /usr/local/bin/python3.14", prepare)
    assert "which the package has" in on_computer(install, f"scp {READINGS} pi@kitchen:")
    card, reset = commands_of(f"{PAGE}#a-memory-card")
    on_device(card.partition("\nscp ")[0], "gossipfl service remove node")

    log = on_device(
        "gossipfl node --data readings.csv --target activity --save &",
        "wait_for gossipfl predict readings.csv",
        "kill $! && wait",
        for_user,
        linger,
        "wait_for gossipfl predict readings.csv",
        mentioned(PAGE, "journalctl --user-unit gossipfl-node"),
    )
    assert STARTED in log

    (update,) = commands_of("installation.md#update")
    _, restart = update.splitlines()
    on_computer(install)
    on_device(restart, "wait_for gossipfl status", "gossipfl service remove node")

    log = on_device(
        "sudo install -D readings.csv /var/lib/sensor/readings.csv",
        for_system,
        "wait_for gossipfl status",
        f"sudo {mentioned(PAGE, 'journalctl -u gossipfl-node')}",
    )
    assert STARTED in log
    on_device(reset.partition("\nsudo poweroff")[0])


@pytest.fixture
def with_podman(clone, system, tmp_path, monkeypatch) -> Iterator[Callable[..., str]]:
    """Runs commands in the clone, on a computer whose Podman has only the base image.

    It builds images but starts no container, which needs more of the computer than root.
    """
    (tmp_path / "storage.conf").write_text(
        f'[storage]\ndriver = "overlay"\n'
        f'graphroot = "{tmp_path}/images"\nrunroot = "{tmp_path}/run"\n'
    )
    (tmp_path / "containers.conf").write_text(
        f'[containers]\nnetns = "host"\ndefault_ulimits = []\n'
        f'[engine]\ntmp_dir = "{tmp_path}/engine"\n'
    )
    monkeypatch.setenv("CONTAINERS_STORAGE_CONF", str(tmp_path / "storage.conf"))
    monkeypatch.setenv("CONTAINERS_CONF", str(tmp_path / "containers.conf"))
    monkeypatch.setenv("BUILDAH_ISOLATION", "chroot")
    monkeypatch.setenv("BUILDAH_LAYERS", "false")  # they only speed up a second build
    path = "ENV PATH=/opt/python/bin:/usr/bin:/usr/sbin"
    base = f"tar --create --directory {system} . | podman import --change '{path}' - {BASE_IMAGE}"
    yield lambda *commands: shell(clone, *NETWORK, base, *commands, inside=ISOLATED)
    shutil.rmtree(tmp_path / "images")


def in_image(image: str, folder: Path, *commands: str) -> str:
    """The command that runs these as a step of a build. The folder's files are in /files."""
    shutil.copy(READINGS, folder)
    (folder / "script").write_text(script_of(*commands))
    (folder / "Containerfile").write_text(f"FROM {image}\nCOPY . /files\nRUN bash -x /files/script")
    return f"podman build {folder}"


@needs_system(DEBIAN, "podman")
def test_the_images_of_the_guide_are_built_and_their_node_joins(with_podman, tmp_path_factory):
    home, files = map(tmp_path_factory.mktemp, ("home", "files"))
    (containers,) = commands_of(f"{PAGE}#containers")
    containerfile, copies = commands_of(f"{PAGE}#a-container")
    (home / "Containerfile").write_text(containerfile)
    arguments = json.loads(containerfile.partition("\nCMD ")[2])
    compose = commands_of(f"{PAGE}#with-prometheus-and-grafana")[0]
    keys = re.findall(r"docker compose run --rm \w+ (key.*)", compose)
    assert len(keys) == 3
    found = with_podman(
        containers.splitlines()[1],
        f"cd {home} && export HOME={home}",
        f"gossipfl node --data {READINGS} --target activity --listen :0 &",
        "wait_for gossipfl cluster invite --devices 2 > invitation",
        copies.splitlines()[0],
        in_image(
            "sensor",
            files,
            '[ "$UID" = 1000 ] && ! /opt/gossipfl/bin/python -c "import numba"',
            f"gossipfl {shlex.join(arguments)} &",
            "wait_for gossipfl predict /files/readings.csv > /dev/null",
            "kill $! && wait",
            *(f"gossipfl {key}" for key in keys),
        ),
        "gossipfl cluster invite --list",
    )
    assert "1 of 2 devices" in found


@needs_system(DEBIAN, "podman")
def test_the_app_for_home_assistant_is_built_and_answers(clone, with_podman, tmp_path_factory):
    files = tmp_path_factory.mktemp("files")
    options = {"data": "/files/readings.csv", "join": "/none", "more": ["--target=activity"]}
    (files / "options.json").write_text(json.dumps(options))
    shell(clone, mentioned(PAGE, "scripts/wheel deploy/home-assistant/gossipfl"))
    with_podman(
        "podman build --tag app deploy/home-assistant/gossipfl",
        in_image(
            "app",
            files,
            "install -D /files/options.json /data/options.json",
            "python /run.py &",
            "wait_for gossipfl predict /files/readings.csv > /dev/null",
            "kill $! && wait",
            "nginx -c /nginx.conf -s stop",
        ),
    )


@needs_system(DEBIAN, str(KUBERNETES / "kubectl"))
def test_a_server_of_kubernetes_accepts_the_seeds(clone, tmp_path):
    """It has no computers, so no seed starts."""
    (tmp_path / "deploy").symlink_to(clone / "deploy")
    (tmp_path / "tokens").write_text("secret,admin,admin,system:masters\n")
    apply, give_join_files = commands_of(f"{PAGE}#kubernetes")
    found = shell(
        tmp_path,
        *NETWORK,
        f"export PATH={KUBERNETES}:$PATH HOME={tmp_path} KUBECONFIG={tmp_path}/config",
        "touch seed-0.join seed-1.join seed-2.join && openssl genrsa -out key",
        "etcd 2> etcd.log &",
        "kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 192.0.2.1 \\",
        "--cert-dir . --token-auth-file tokens --service-account-issuer https://example.org \\",
        "--service-account-key-file key --service-account-signing-key-file key 2> server.log &",
        "kubectl config set-cluster own --server https://127.0.0.1:6443 --insecure-skip-tls-verify",
        "kubectl config set-credentials own --token secret",
        "kubectl config set-context own --cluster own --user own && kubectl config use-context own",
        "wait_for kubectl get namespace default",
        apply.splitlines()[0],
        give_join_files,
        mentioned(PAGE, "kubectl rollout restart statefulset seed"),
        inside=ISOLATED,
    )
    assert "statefulset.apps/seed restarted" in found
