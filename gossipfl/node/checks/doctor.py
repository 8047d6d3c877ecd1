"""Checks everything on this device that a node needs, and names remedies. It changes nothing."""

import contextlib
import datetime
import importlib
import os
import sys
import time
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl import __version__
from gossipfl.common.addresses import Addresses
from gossipfl.common.files import read_bytes, read_present
from gossipfl.common.systems import system
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.errors import GossipFLError, StateError
from gossipfl.fleet.states import RENEW_DAYS
from gossipfl.fleet.status import EngineStatus
from gossipfl.kernels.toolchain import cache, executable, packaged, presence
from gossipfl.node.checks.conditions_check import ALL_VALUES, check_conditions
from gossipfl.node.checks.finding import Finding
from gossipfl.node.checks.network_checks import check_network
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, open_with
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.security.identity import DeviceKey, encode_public, peer_id
from gossipfl.protocol.security.revocations import REJOIN
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.conditions.device import DeviceSensors
from gossipfl.runtime.credentials import READMIT, DeviceCredentials
from gossipfl.runtime.state.commands import describe_waiting, state_flag
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import ARRIVING, JOINING
from gossipfl.runtime.state.reading import UnknownFormat, check_store

# Disk space that a node needs: model, links, backup and log.
FREE_BYTES_MIN: Final = 64 * 1024 * 1024
# A clock outside of these years has not been set.
YEARS: Final = range(2025, 2100)
# What `gossipfl node` runs, with all packages that it needs. `numpy.unique` loads masked arrays.
PROGRAM: Final = (
    *("gossipfl.cli.node", "gossipfl.node.device", "gossipfl.monitoring.alarms.device"),
    *("gossipfl.tasks.classification.task", "gossipfl.transports.mdns", "numpy.ma"),
)
_MEMBERSHIP_REMEDIES: Final = {
    "key": "correct this: the operator has admitted exactly this key",
    "admission": "ask the operator for a new join file, and start with --join FILE",
    "certificate": READMIT,
}


async def examine(config: NodeConfig, now_s: float, listen_s: float = 5.0) -> list[Finding]:
    """Runs all checks, in the order in which faults should be corrected.

    now_s: Unix seconds.  listen_s: seconds to listen to sensors.
    """
    kernels = check_kernels()
    home, state = check_state(config.state)
    running = home is not None and _is_running(home)
    findings = [check_versions(), kernels, check_clock(now_s), state]
    if home is not None:
        lock = Finding("lock", "ok", "a node runs here" if running else "no node runs here")
        if not running and (waiting := describe_waiting(home.path)):
            lock = evolve(lock, text=waiting)
        findings += [_check_space(home), lock, check_database(home.database)]
    if kernels.verdict != "failed":  # they are needed to read a manifest
        from gossipfl.node.checks.learning_check import check_learning

        findings += check_membership(home, now_s)
        findings += await check_learning(home)
        if isinstance(config.data, Addresses):
            from gossipfl.node.checks.sources_check import check_sources

            findings += await check_sources(config, home, running=running, seconds=listen_s)
        elif config.data is not None:
            from gossipfl.node.checks.data_check import check_data  # slow to import

            known = {each.text for each in findings}  # a running node reports some of it as well
            found = (
                each.of(machine)
                for machine, own in config.machines.items()
                for each in check_data(own, home)
            )
            findings += [each for each in found if each.text not in known]
    findings += check_conditions(config.conditions, DeviceSensors().read(ALL_VALUES, now_s))
    return findings + [finding async for finding in check_network(config, running)]


def check_versions() -> Finding:
    """The versions of Python and of the packages that are required in one exact version.

    Also imports what a node needs. After an installation without bytecode, this creates it.
    """
    python = ".".join(map(str, sys.version_info[:3]))
    try:
        wrong = [f"{name} {have}, not {want}" for name, want, have in _pins() if want != have]
        # The metadata of an editable installation can be older than its code.
        numbers = [f"gossipfl {__version__}", f"trio {metadata.version('trio')}"]
        numbers += [f"{name} {have}" for name, _, have in _pins()]
    except metadata.PackageNotFoundError as error:
        return Finding("versions", "failed", f"{error.name} is not installed", "install gossipfl")
    try:
        for module in PROGRAM:
            importlib.import_module(module)
    except ImportError as error:
        return Finding("versions", "failed", str(error), "install gossipfl again")
    text = ", ".join([f"Python {python}", *numbers])
    if wrong:
        remedy = "install gossipfl again: it is tested with exactly the required version"
        return Finding("versions", "warning", ", ".join(wrong), remedy)
    return Finding("versions", "ok", text)


def _pins() -> Iterator[tuple[str, str, str]]:
    """(name, required, installed) of each package that gossipfl requires in one exact version.

    Packages without a wheel for this processor can be missing. `check_kernels` reports them.
    """
    for requirement in metadata.requires("gossipfl") or ():
        package, _, marker = requirement.partition(";")
        name, equals, version = package.strip().partition("==")
        if equals and "extra ==" not in marker:
            with contextlib.suppress(metadata.PackageNotFoundError):
                yield name, version, metadata.version(name)


def check_kernels() -> Finding:
    """Whether the kernels work and are cached, and how long loading them takes."""
    started_s = time.perf_counter()
    try:
        # Imported here, because a broken Numba already fails at the import.
        compiled = importlib.import_module("gossipfl.runtime.kernels").warm_kernels()
    except (RuntimeError, ImportError, OSError) as error:  # OSError: no executable memory
        remedy = "install these packages again: pip install --force-reinstall numba llvmlite"
        return Finding("kernels", "failed", str(error).splitlines()[0], remedy)
    if presence.MISSING:
        remedy = "install numba if it has a wheel for this processor: training is slow without it"
        if packaged.FOLDER.is_dir():
            remedy += ". Try: pip install 'gossipfl[compile]'"
        if presence.MISSING == executable.NO_CODE:
            remedy = (
                "allow the system call memfd_create, or set NUMBA_CACHE_DIR to a folder that is "
                "not mounted noexec: training is slow without compiled code"
            )
        if presence.MISSING == executable.NO_COMPILING:
            remedy = "training is slow until then"
        if presence.MISSING == presence.DECLINED:
            remedy = "unset it: training is slow without compiled code"
        return Finding("kernels", "warning", f"NumPy instead of Numba: {presence.MISSING}", remedy)
    if presence.DISABLED:
        remedy = "unset NUMBA_DISABLE_JIT: training in plain Python is extremely slow"
        return Finding("kernels", "warning", "Numba is switched off", remedy)
    from gossipfl.kernels import engine

    finding = _check_cache(cache.folder(), compiled, time.perf_counter() - started_s)
    running = EngineStatus(engine.NAME, engine.vector_bits())
    return evolve(finding, text=f"{running.describe()}, {finding.text}")


def _check_cache(folder: Path, compiled: int, took_s: float) -> Finding:
    if compiled and not os.access(folder, os.W_OK):
        return Finding(
            "kernels",
            "warning",
            f"compiled in {took_s:.1f} s, but {folder} cannot be written",
            "set NUMBA_CACHE_DIR to a writable directory; otherwise each start compiles",
        )
    if packaged.level():
        text = f"code for {packaged.level()}, which the package has, loaded in {took_s:.1f} s"
    else:
        how = "compiled and cached" if compiled else "loaded from the cache"
        text = f"{how} in {took_s:.1f} s ({folder})"
    if executable.mapped:
        text += "; they run from files, because this service denies executable memory"
    return Finding("kernels", "ok", text)


def check_clock(now_s: float) -> Finding:
    """Whether the year is plausible.

    A clock that is years ahead fails, because certificates expire. A node corrects a late one.
    """
    now = datetime.datetime.fromtimestamp(now_s, datetime.UTC)
    text = f"{now:%Y-%m-%d %H:%M:%S} UTC"
    if now.year in YEARS:
        return Finding("clock", "ok", text)
    remedy = "set the clock, or let NTP set it (timedatectl set-ntp true)"
    return Finding("clock", "warning" if now.year < YEARS[0] else "failed", text, remedy)


def check_state(path: Path) -> tuple[Home | None, Finding]:
    """The state directory, if it exists and can be used."""
    if not os.path.lexists(path):
        return None, _check_parent(path)
    try:
        home = Home(path)
    except StateError as error:
        return None, Finding(
            "state", "failed", str(error), "correct this, or choose another --state"
        )
    if system.is_read_only(path):
        remedy = "mount it writable: until then, a node loses what it has learned when it stops"
        return home, Finding("state", "warning", f"{path} is read-only", remedy)
    return home, Finding("state", "ok", f"{path} is private and writable")


def _check_parent(path: Path) -> Finding:
    parent = next(each for each in path.absolute().parents if os.path.lexists(each))
    if parent.is_dir() and os.access(parent, os.W_OK | os.X_OK):
        command = f"gossipfl key{state_flag(path)}"
        text = f"{path} does not exist yet; `{command}` or the first start creates it"
        return Finding("state", "ok", text)
    text = f"{path} cannot be created, because {parent} is not writable"
    return Finding("state", "failed", text, "choose another --state")


def _check_space(home: Home) -> Finding:
    free = home.free_bytes()
    text = f"{free / 1e6:,.0f} MB free"
    if free >= FREE_BYTES_MIN:
        return Finding("space", "ok", text)
    remedy = f"free some space: a node needs up to {FREE_BYTES_MIN / 1e6:.0f} MB"
    return Finding("space", "warning", text, remedy)


def _is_running(home: Home) -> bool:
    if not (home.path / "lock").exists():
        return False
    try:
        home.lock()
    except StateError:
        return True
    home.unlock()
    return False


def check_database(path: Path) -> Finding:
    """Whether all stored content can be read. This also works while a node uses the database."""
    if not path.exists():
        return Finding("database", "ok", "none yet; the first start creates it")
    try:
        check_store(path)
    except UnknownFormat as error:
        return Finding("database", "failed", str(error), "install the version that has written it")
    except StateError as error:
        remedy = "start the node: it sets a damaged file aside and restores the model's backup"
        return Finding("database", "failed", str(error), remedy)
    return Finding("database", "ok", f"intact, {path.stat().st_size / 1e6:.1f} MB")


def check_membership(home: Home | None, now_s: float) -> Iterator[Finding]:
    """The device's key, its admission to a cluster, and whether its certificate is still valid."""
    if home is None or not (home.path / "device.key").exists():
        yield Finding("key", "ok", "none yet; `gossipfl key` or the first start creates it")
        return
    from gossipfl.runtime.state.definition import current_agreement  # imports kernels

    step = "key"
    try:
        key = home.device_key()
        yield Finding(step, "ok", f"{peer_id(key.public)}, readable by its owner only")
        step = "admission"
        if not home.admission.exists():
            yield _not_admitted(key)
            return
        admission = open_with(key, read_bytes(home.admission, JOIN_FILE_MAX))
        manifest = current_agreement(home, admission)
        yield Finding(step, "ok", f"cluster {manifest.cluster}, {manifest.describe()}")
        if (home.path / ARRIVING).exists():
            yield Finding("joining", "ok", "the next start completes the move to another cluster")
        elif (home.path / JOINING).exists():
            text = "the next start moves this device to another cluster, if it can run there"
            yield Finding("joining", "ok", text)
        if manifest.promises_privacy:
            yield _check_ledger(home)
        step = "certificate"
        credentials = DeviceCredentials(
            key,
            admission,
            wall_clock=lambda: now_s,
            stored_revocations=read_present(home.revocations, SIGNED_MAX),
            keep_revocations=_discard,
            may_be_refused=True,
        )
        if credentials.is_revoked:
            yield Finding(step, "failed", f"{credentials.certificate.name} is revoked", REJOIN)
            return
        credentials.check_current(credentials.certificate)
        yield _check_certificate(credentials.certificate, now_s)
    except GossipFLError as error:
        yield Finding(step, "failed", str(error), _MEMBERSHIP_REMEDIES[step])


def _check_ledger(home: Home) -> Finding:
    from gossipfl.runtime.state.privacy_ledger import read_account

    try:
        account = read_account(home)
    except StateError as error:
        remedy = "correct this: without its ledger, the node does not start"
        return Finding("privacy", "failed", str(error), remedy)
    if batches := account.count_batches():
        return Finding("privacy", "ok", f"batches of rows that were learnt with noise: {batches}")
    courses = account.by_course()
    steps = sum(map(account.steps, courses))
    spent = f"epsilon {account.epsilon:.2g} spent on each {'day' if account.has_days else 'row'}"
    if len(courses) > 1:  # a row pays only for the courses in which it took part
        spent = f"in {len(courses)} training runs"
    return Finding("privacy", "ok", f"training steps with noise: {steps}; {spent}")


def _not_admitted(key: DeviceKey) -> Finding:
    remedy = (
        "the first device makes one with `gossipfl node --data FILE --target COLUMN --save`. "
        "Others start with --join and an invitation from `gossipfl cluster invite`, or with the "
        f"join file from `gossipfl cluster admit NAME --public-key {encode_public(key.public)}`"
    )
    return Finding("admission", "warning", "in no cluster yet", remedy)


async def _discard(signed: bytes) -> None:
    """The doctor stores no revocations."""


def _check_certificate(certificate: Certificate, now_s: float) -> Finding:
    days = (certificate.not_after_s - now_s) / DAY_S
    text = f"{certificate.name} ({', '.join(certificate.roles)}), valid for {days:,.0f} more days"
    if days >= RENEW_DAYS:
        return Finding("certificate", "ok", text)
    return Finding("certificate", "warning", text, _MEMBERSHIP_REMEDIES["certificate"])
