"""Opens the job of a node: a source of rows, or an app that trains by itself."""

import os
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.foreign import FRAMEWORKS, ForeignManifest
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.earlier_rows import ADVICE
from gossipfl.cluster.privacy.ledger import NEVER, REPORTS, Book
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.config import NodeConfig
from gossipfl.data.readers.faults import file_errors
from gossipfl.errors import ConfigError, DataError
from gossipfl.jobs.job import Job
from gossipfl.jobs.own_classes import check_own_classes
from gossipfl.jobs.undefined import NoLearner
from gossipfl.learning.learner import Learner
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.migrations.split import has_trained_without_split
from gossipfl.runtime.state.privacy_ledger import (
    forget_succession,
    open_ledger,
    open_used_rows,
    settle_doubt,
)
from gossipfl.runtime.state.reading import read_model
from gossipfl.runtime.state.split import SplitFile
from gossipfl.sources.registry import NO_RECORDERS, open_sources
from gossipfl.sources.training_rows import read_machines
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.adapters.context import NodeContext
    from gossipfl.sources.live.recorder import Recorder

# Flower expects a node id that fits a signed 64-bit integer.
NODE_ID_BYTES: Final = 7


# (settings, agreement, own public key, where to report findings) -> job
JobOpener = Callable[[NodeConfig, Agreement, bytes, Observer], Job]


def open_job(
    config: NodeConfig,
    agreement: Agreement,
    own_key: bytes,
    observer: Observer,
    recorders: Mapping[str, "Recorder"] = NO_RECORDERS,
    folder: Path | None = None,
    *,
    may_fail: bool = False,
) -> Job:
    """Open the readings or the app that the settings name.

    recorders: see `open_recorders`. Without them, addresses yield only the rows recorded so far.
    folder: where this job stores what it knows about rows. Default: the state directory.
    may_fail: whether the job begins without the rows that do not suit the model.
    An app must prove that it trains. Raises ConfigError, DataError or TrainingFailed.
    """
    check_own_classes(config, agreement)
    apps = {name: getattr(config, name.replace("-", "_")) for name in FRAMEWORKS}
    if isinstance(agreement, ForeignManifest):
        learner = _open_app(config, agreement, own_key, observer)
        return Job(agreement, learner=learner)
    for name, app in apps.items():
        if app is not None:
            raise ConfigError(f"--{name}: this cluster trains a model of layers; give --data FILE")
    if isinstance(agreement, Draft):
        _check_data(config)
        return open_without_model(config, agreement, recorders)
    assert isinstance(agreement, Manifest)
    context = partial(app_context, config, own_key)
    if own_learner := task_of(agreement.schema).open_learner(agreement, config, context):
        return Job(agreement, learner=own_learner)
    home = Home(config.state)
    sources = open_sources(config, agreement.schema, recorders)
    seed = seed_of_rows(agreement, own_key)
    records = None
    if agreement.privacy:
        records = PrivacyRecords(open_ledger(home), open_used_rows(home))
        if agreement.privacy.has_days:
            for source in sources.values():
                source.has_days = True
        elif folder is None:  # further jobs make no reports
            _keep_rows_apart(config, records.book, agreement.privacy)
        if reason := settle_doubt(home, records.book, agreement.privacy.budget):
            warning = f"{reason}, so its present rows have no privacy budget"
            if not records.book.account.by_course():  # see `note_start`
                warning += f". {ADVICE}"
            observer.emit("data.warning", warning=warning)
    elif home.database.exists():  # at the first start, a private definition can still arrive
        forget_succession(home)
    needs_rows = bool(agreement.private) or agreement.trust == "open"
    is_live = any(each.is_live or not each.has_rows_in_files for each in sources.values())
    may_wait = (is_live or home.database.exists()) and not needs_rows
    read_stored_model = partial(read_model, home.database, agreement.id)
    rows = read_machines(
        sources,
        config,
        seed,
        observer,
        records,
        may_wait=may_wait,
        folder=folder,
        may_fail=may_fail,
        has_former_split=folder is None and has_trained_without_split(home, read_stored_model),
    )
    if records is None and all(each.readings.train is None for each in rows.values()):
        check_unlabelled(agreement)
    return Job(agreement, sources, rows, recorders=recorders)


def open_without_model(
    config: NodeConfig, draft: Agreement, recorders: Mapping[str, "Recorder"]
) -> Job:
    """The job of a node that only records."""
    return Job(draft, learner=NoLearner(), recorders=recorders, machines=(*config.machines,))


def seed_of_rows(agreement: Agreement, own_key: bytes) -> bytes:
    """The random seed of the choice of validation rows.

    In a group, the same rows have to give the same update on each device. Otherwise the sums could
    show which device has them.
    """
    return agreement.id if "summed" in agreement.protection.rules("updates") else own_key


def open_unread(
    config: NodeConfig,
    agreement: Agreement,
    own_key: bytes,
    observer: Observer,
    recorders: Mapping[str, "Recorder"],
) -> Job:
    """Like `open_job`, but without rows, since a long recording takes long to read."""
    if not isinstance(agreement, Manifest):
        return open_job(config, agreement, own_key, observer, recorders)
    if agreement.privacy:  # a ledger may only begin before the database
        open_ledger(Home(config.state))
    return Job(agreement, open_sources(config, agreement.schema, recorders), recorders=recorders)


def _check_data(config: NodeConfig) -> None:
    """Raises ConfigError or DataError now for what would fail with any definition."""
    if config.data is None:
        raise ConfigError("say what to learn from: --data ADDRESS, such as mqtt://HOST, or FILE")
    paths = [each.data for each in config.machines.values() if isinstance(each.data, Path)]
    if paths and not any(map(os.path.exists, paths)):
        with file_errors(paths[0]):
            paths[0].stat()


def check_unlabelled(manifest: Manifest) -> None:
    """Raises DataError if a node without labels cannot take part in this cluster."""
    reason = ""
    if manifest.private:
        reason = f"each device trains its own {', '.join(manifest.private)}"
    elif manifest.trust == "open":
        reason = "devices test the models of others with their own rows"
    if reason:
        raise DataError(
            f"no row has a value in {manifest.schema.target[0]!r}, but this cluster needs some, "
            f"because {reason}: record what it says"
        )


def _keep_rows_apart(config: NodeConfig, book: Book, terms: Privacy) -> None:
    """Training rows and validation rows have separate budgets, so they must stay apart.

    Raises ConfigError if another share of validation rows would mix them.
    """
    split = SplitFile(Home(config.state).split, config.validation)
    if not book.account.entries or not split.has_other_share():
        return
    if 0 < book.account.spent_in(REPORTS) < terms.budget:
        raise ConfigError(
            "--validation cannot change after this device has reported on a release: validation "
            "rows would become training rows and reveal more than promised"
        )
    # The new validation rows may have been trained on, so they must not be reported on.
    if not book.account.steps(REPORTS):
        book.enter(REPORTS, terms.budget, "closed", NEVER)  # it has used no row


def named_app(config: NodeConfig, agreement: ForeignManifest) -> str:
    """The setting that names this cluster's kind of app. Raises ConfigError without it."""
    app: str | None = getattr(config, agreement.framework.replace("-", "_"))
    if app is None:
        raise ConfigError(
            f"this cluster trains a {agreement.framework} model: say where yours is, "
            f"--{agreement.framework} package.module:name"
        )
    return app


def _open_app(
    config: NodeConfig, agreement: ForeignManifest, own_key: bytes, observer: Observer
) -> Learner:
    app = named_app(config, agreement)
    # Other nodes do not load the adapters.
    from gossipfl.adapters.frameworks import make_learner
    from gossipfl.adapters.project import describe_masking, plan_trainings

    context = app_context(config, own_key)
    planned = plan_trainings(app, context.run_config, config.rounds)
    learner = make_learner(agreement, app, context)
    learner.trainings.planned = planned
    observer.emit("app.opened", app=app, framework=agreement.framework, rows=learner.samples)
    if note := describe_masking(app):
        observer.emit("app.summed", note=note)
    return learner


def app_context(config: NodeConfig, own_key: bytes) -> "NodeContext":
    from gossipfl.adapters.context import NodeContext, parse_settings

    return NodeContext(
        node_id=int.from_bytes(own_key[:NODE_ID_BYTES], "big"),
        node_config=parse_settings("--node-config", config.node_config),
        run_config=parse_settings("--run-config", config.run_config),
    )
