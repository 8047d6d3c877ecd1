"""Makes the manifest that a user's options describe."""

from collections.abc import Callable, Mapping, Set
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import attrs

from gossipfl.answers.combined import first_of
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.answers.translating import without_history, without_local_columns
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.common.listing import first_names
from gossipfl.common.options import flag_of
from gossipfl.data.dataset import Dataset, balanced_weights
from gossipfl.data.preprocessing.arrays import Arrays, as_windows
from gossipfl.data.preprocessing.running_means import find_half_life
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.npz_source import load_npz
from gossipfl.data.recordings.folder import has_pictures
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.arrays import array_schema
from gossipfl.data.schema_inference.extractors import form_for, with_extractor
from gossipfl.data.schema_inference.proposal import UNNAMED, Proposal
from gossipfl.data.signals.choice import Wanted, spread_over
from gossipfl.data.table import NoTarget
from gossipfl.data.transforms.constants import public_scale
from gossipfl.data.transforms.pieces import measure_knots, usual_pieces
from gossipfl.data.transforms.statistics import NO_STATISTICS, is_local
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError, OptionError
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import RIDGE_BATCH_MAX, TrainingSettings
from gossipfl.learning.training_fields import VALUES_CLIP_NORM
from gossipfl.protocol.groups.census import USUAL_ROWS, unsummable
from gossipfl.tasks.conflicts import check, explained, features_of, refuse
from gossipfl.tasks.reading import are_recordings, has_bursts, propose_schema, read
from gossipfl.tasks.registry import chosen_task, fitter_of, task_of, with_plugin
from gossipfl.tasks.sound_rows import rows_for_scales
from gossipfl.tasks.spec import BALANCED, ClusterSpec, ModelSpec

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.recordings import FolderProposal, RecordingsProposal

Show = Callable[["Proposal | FolderProposal"], None]
# Noise changes all parameters of a private model in each step, so more of them have to be sent.
PRIVATE_KEEP_RATIO: Final = 0.1
# Inputs of more features are not scaled by the example file, because the manifest would be long.
SCALED: Final = 1024
# The same for extracted features, which are useless without their scales. They take 39 kB.
SCALED_FEATURES: Final = 2048
# Pieces multiply the number of random first weights, and short messages correct them only slowly.
PIECES_FIRST_SCALE: Final = 0.35
# Wider rows are usually images or other data whose single numbers say little.
PIECED: Final = 48
# Of a model behind an extractor: the learning rate times the number of features, the weight decay,
# and the factor of its random first weights. Ridge regression would never unlearn those.
HEAD_STEP = 30.0
HEAD_DECAY = 0.03
HEAD_FIRST_SCALE = 0.001
# Longer gradient steps of a linear model diverge on values, because the features are correlated.
HEAD_STEP_OF_VALUES: Final = 3.0
# An autoencoder of few windows would keep random directions.
ENCODER_FIRST_SCALE: Final = 0.1
RIDGE: Final = {"optimizer": "ridge", "batch_size": 64, "local_steps": 1, "weight_decay": 0.2}
RIDGE_LOSSES: Final = ("auto", "cross-entropy", "squared-error")
# The scales of a feature extractor's features are measured on this many windows of an array.
SCALED_WINDOWS: Final = 2048
DEFAULT_CLUSTER: Final = ClusterSpec()
TRAINING: Final = tuple(attrs.fields_dict(TrainingSettings))
PERSONAL: Final = tuple(attrs.fields_dict(Personalisation))

_AS_RECORDINGS = "If each file is a recording of a fast sensor, add --front-end small"


def make_manifest(
    name: str,
    spec: ModelSpec,
    cluster: ClusterSpec = DEFAULT_CLUSTER,
    *,
    like: Path | Arrays | None,
    features: int | None = None,
    classes: int = 0,
    show: Show | None = None,
) -> Manifest:
    """The manifest of a new model. Its columns are those of a file, or only their number is known.

    show: is called with the proposal for the file.
    Raises ConfigError and DataError.
    """
    if like is not None and features is None:
        schema = schema_like(like, spec, cluster, show)
    elif features is not None:
        # These two need a file. Without one they have no effect, but scripts pass them.
        check((_features(like, spec, cluster) - {"pieces", "known"}) | {"features"})
        schema = Schema(
            columns=features,
            target=spec.target,
            classes=tuple(map(str, range(classes))),
            values=len(spec.target),
            windowing=spec.windowing(),
        )
    else:
        raise ConfigError(
            "which data do the devices have? Name a file with the same columns with --like FILE, "
            "or only the number of its columns with --features N"
        )
    return manifest_for(name, schema, spec, cluster, like)


def manifest_for(
    name: str,
    schema: Schema,
    spec: ModelSpec,
    cluster: ClusterSpec,
    like: Path | Arrays | None = None,
) -> Manifest:
    """The manifest of a new model for this schema. Raises ConfigError."""
    is_private = bool(cluster.privacy)
    file = spec.model
    if is_private and spec.stride is None:
        schema = _without_overlap(schema)
    is_head = schema.has_features and task_of(schema).is_supervised
    hidden = () if is_private or is_head else (fitter_of(schema).default_units,)
    layers = perceptron(() if spec.linear else spec.hidden or hidden)
    if medium_of(schema).is_pictures and not (spec.linear or spec.hidden):
        from gossipfl.tasks.pictures import default_layers

        layers = default_layers(schema)
    parts = {
        "schema": attrs.evolve(schema, independent=True) if is_private else schema,
        "standardise": _standardise(schema, spec, cluster),
        "layers": layers if file is None or file.layers is None else file.layers,
        "shape": file.shape if file else (),
        "personal": Personalisation(**spec.chosen(PERSONAL)),
        "training": _training(spec, schema, like, is_private=is_private),
        "first_scale": PIECES_FIRST_SCALE if schema.knots else fitter_of(schema).first_scale,
        **_shared(cluster),
    }
    if schema.has_features and not parts["layers"]:
        parts["first_scale"] = HEAD_FIRST_SCALE
    elif schema.has_features and not is_head:
        parts["first_scale"] = ENCODER_FIRST_SCALE
    try:
        with explained():
            return Manifest(
                cluster=name,
                loss=spec.loss_function,  # type: ignore[arg-type]  # the manifest checks it
                basis=spec.basis,
                quantise=spec.quantise,
                seed=spec.seed,
                **parts,
            )
    except ConfigError as error:
        raise type(error)(f"{file.source}: {error}" if file else str(error)) from None


def continued_manifest(
    name: str, start: UsableModel, spec: ModelSpec, cluster: ClusterSpec, given: Set[str]
) -> Manifest:
    """The manifest of a cluster that continues to train a pretrained model.

    given: names of the options that were given to describe the model or its data.
    Raises ConfigError for those that would need another model.
    """
    if start.manifest.schema.history_s or not spec.history:
        given = given - {"history"}
    for option in sorted(given - {*TRAINING, *PERSONAL, "seed"}):
        refuse("start", "model options", flag_of(option))
    check(_features(None, spec, cluster) | task_of(start.manifest.schema).features)
    if not isinstance(start, TrainedModel):
        refuse("start", "int8 start")
    start = first_of(start)  # the others would cost a cluster many times the bytes
    if cluster.start is not None:  # all members get it
        start = without_local_columns(start)
    # A cluster can get microcontrollers or a protection, so only its owner gives it history.
    if spec.history is False or (spec.history is None and cluster != DEFAULT_CLUSTER):
        start = without_history(start)
    old = start.manifest
    is_private = bool(cluster.privacy)
    training = TrainingSettings() if is_private else old.training  # noised steps have their own
    parts = _shared(cluster)
    if is_private:
        parts |= {"schema": attrs.evolve(_without_overlap(old.schema), independent=True)}
    with explained():
        return attrs.evolve(
            old,
            cluster=name,
            start=start.start(),
            trains=cluster.train,
            training=attrs.evolve(training, **spec.chosen(TRAINING)),
            personal=attrs.evolve(old.personal, **spec.chosen(PERSONAL)),
            seed=spec.seed,
            **parts,
        )


def _without_overlap(schema: Schema) -> Schema:
    """Under privacy, a row may be in only one window. A model is the same at any stride."""
    windowing = schema.windowing
    if windowing.horizon:  # no stride helps
        return schema
    stride = max(windowing.stride, windowing.length)
    return attrs.evolve(schema, windowing=attrs.evolve(windowing, stride=stride))


def _features(like: Path | Arrays | None, spec: ModelSpec, cluster: ClusterSpec) -> set[str]:
    facts = {
        "like": like is not None,
        "arrays": like is not None and (not isinstance(like, Path) or is_npz(like)),
        "file layers": spec.model is not None and spec.model.layers is not None,
        "feature extractor": spec.front_end in ("full", "small"),
        "balanced": spec.class_weights == BALANCED,
        "codec": bool(cluster.codec()),
    }
    return features_of(spec, cluster) | {name for name, holds in facts.items() if holds}


def _shared(cluster: ClusterSpec) -> dict[str, Any]:
    """The fields of a manifest that concern its messages."""
    parts = {
        "exchange_basis": cluster.exchange_basis,
        "secure_aggregation": cluster.secure_aggregation,
        "continual": bool(cluster.privacy or cluster.secure_aggregation),
        **cluster.agreed(),
    }
    if not cluster.privacy:
        return parts
    return {"keep_ratio": PRIVATE_KEEP_RATIO, "privacy": parse_privacy(cluster.privacy), **parts}


def _training(
    spec: ModelSpec, schema: Schema, like: Path | Arrays | None, *, is_private: bool
) -> TrainingSettings:
    """The chosen settings. Those that are tuned for the task apply only all together."""
    chosen = spec.chosen(TRAINING)
    if spec.class_weights == BALANCED:
        if like is None or not schema.classes:
            raise OptionError("class weights are balanced by the classes of --like or --data")
        # Weights from a node's own class counts would give each node another objective.
        examples = read(like, schema=schema, given=spec.format)
        chosen |= {"class_weights": balanced_weights(examples, len(schema.classes))}
    if is_private:
        return TrainingSettings(**chosen)
    is_clipped = schema.target_scale and chosen.get("optimizer") != "ridge"
    clipped = {"clip_norm": VALUES_CLIP_NORM} if is_clipped else {}
    if schema.has_features and task_of(schema).is_supervised:
        return _head_training(spec, schema, chosen, clipped)
    if _takes_pixels(schema) and "optimizer" not in chosen:
        from gossipfl.tasks.pictures import CNN_TRAINING

        return TrainingSettings(**{**clipped, **CNN_TRAINING, **chosen})
    has_windows = schema.has_log_windows and task_of(schema).is_supervised
    if spec.linear and has_windows and clipped and "optimizer" not in chosen:
        rate = min(HEAD_STEP_OF_VALUES / schema.inputs, TrainingSettings().learning_rate)
        steady = {"learning_rate": rate, "weight_decay": HEAD_DECAY}
        return TrainingSettings(**{**clipped, **steady, **chosen})
    suits = schema.is_tabular or not task_of(schema).is_supervised
    is_tuned = suits and not chosen.keys() - {"class_weights"}
    tuned = fitter_of(schema).tuned_training if is_tuned else {}
    return TrainingSettings(**{**clipped, **tuned, **chosen})


def _takes_pixels(schema: Schema) -> bool:
    medium = medium_of(schema)
    return medium.is_pictures and not medium.needs_network


def _head_training(
    spec: ModelSpec, schema: Schema, chosen: dict[str, Any], clipped: Mapping[str, float]
) -> TrainingSettings:
    """The settings behind a feature extractor. Tuned with scripts/bench/signals."""
    has_layers = spec.hidden or (spec.model and spec.model.layers)
    is_plain = spec.loss_function in RIDGE_LOSSES and spec.quantise == "none" and not has_layers
    # Microcontrollers learn classes in gradient steps, and a cluster learns best with one kind.
    is_for_chips = schema.classes and schema.extractor and schema.extractor.form == "small"
    suits = is_plain and not is_for_chips and not {"momentum", "clip_norm"} & chosen.keys()
    suits = suits and chosen.get("batch_size", 1) <= RIDGE_BATCH_MAX
    is_ridge = chosen.get("optimizer", "ridge" if suits else "sgd") == "ridge"
    step = HEAD_STEP if is_ridge or has_layers or not schema.target_scale else HEAD_STEP_OF_VALUES
    tuned: dict[str, Any] = {
        "learning_rate": min(step / schema.inputs, 0.5),
        "weight_decay": HEAD_DECAY,
    }
    if chosen.get("optimizer", "sgd").startswith("adam"):
        tuned = {}
    return TrainingSettings(**{**tuned, **(RIDGE if is_ridge else clipped), **chosen})


def schema_like(
    like: Path | Arrays,
    spec: ModelSpec,
    cluster: ClusterSpec = DEFAULT_CLUSTER,
    show: Show | None = None,
    *,
    more_classes: tuple[str, ...] = (),
) -> Schema:
    """The schema that fits a file; see `make_manifest`.  more_classes: that a table lacks."""
    check(_features(like, spec, cluster))
    if isinstance(like, Path) and has_pictures(like):
        return _schema_of_pictures(like, spec, cluster, show)
    is_recorded = isinstance(like, Path) and are_recordings(like, spec)
    # Dense layers only guess at the samples, so they stay behind the feature extractor.
    if is_recorded:
        spec = attrs.evolve(spec, linear=False, hidden=())
    choices = attrs.evolve(spec.choices(), front_end=_wanted_extractor(spec, cluster))
    if more_classes:
        choices = attrs.evolve(choices, predict="class", more_classes=more_classes)
    kind = chosen_task(choices)
    if isinstance(like, Path) and is_recorded:
        recordings = propose_for_recordings(like, spec)
        if show is not None:
            show(recordings)
        raw = recordings.sample
        schema = with_extractor(recordings.schema, choices.front_end, lambda: raw.features)
        schema = with_plugin(kind.proposer.for_signal(schema), choices)
        sample = raw.with_features(schema.features_of(raw.features), schema.names)
        return _with_scales(schema, task_of(schema).builder.completed(sample), spec, cluster)
    if not isinstance(like, Path) or is_npz(like):
        arrays = load_npz(like, needs_target=kind.is_supervised) if isinstance(like, Path) else like
        arrays = (arrays if kind.is_supervised else arrays.unlabelled()).at_rate(spec.format.rate)
        schema = kind.proposer.for_signal(array_schema(arrays, choices.windowing, choices))
        schema = with_plugin(schema, choices)
        if schema.extractor:
            arrays = as_windows(arrays, schema)
            arrays = arrays.take(spread_over(len(arrays.targets), SCALED_WINDOWS))
        return _with_scales(schema, read(arrays, schema=schema), spec, cluster)
    try:
        proposal = propose_schema(like, spec.target, spec.windowing(), choices, spec.format)
    except NoTarget as error:
        if not like.is_dir():
            raise
        raise NoTarget(
            f"{error}. If each file is a recording of one class, --target name1 takes that from "
            "names such as walk_1.csv, and --target name0 takes the whole name"
        ) from None
    except DataError as error:
        if remedy := _stray_remedy(like, spec):
            raise type(error)(f"{error}. {remedy}") from None
        raise
    if show is not None:
        show(proposal)
    usable = fitter_of(proposal.schema).usable_rows(proposal.examples.dataset)
    is_supervised = task_of(proposal.schema).is_supervised
    if not (cluster.privacy or cluster.secure_aggregation):  # protected nodes leave out no row
        usable = rows_for_scales(usable, proposal.schema, is_supervised=is_supervised)
    schema = _with_scales(proposal.schema, usable, spec, cluster)
    if spec.history:
        schema = _with_history(schema, like, spec)
    return fitter_of(schema).measured(like, spec.format)


def _with_history(schema: Schema, like: Path, spec: ModelSpec) -> Schema:
    """Raises DataError."""
    if not schema.can_have_history:
        raise DataError(f"{like}: --history needs single rows with numbers; leave it out")
    half_life_s = find_half_life(task_of(schema).builder.read_logs(like, spec.format))
    if not half_life_s:
        raise DataError(f"{like}: no column of times for --history; add one, or leave it out")
    return schema.with_history(half_life_s)


def _schema_of_pictures(
    like: Path, spec: ModelSpec, cluster: ClusterSpec, show: Show | None
) -> Schema:
    from gossipfl.tasks.pictures import propose_for_pictures

    proposal = propose_for_pictures(like, spec)
    choices = spec.choices()
    if show is not None:
        show(proposal)
    schema = with_plugin(chosen_task(choices).proposer.for_signal(proposal.schema), choices)
    if schema.classes and not (cluster.privacy or cluster.secure_aggregation or spec.standardise):
        return schema  # it needs no scales, and reading takes long
    return _with_scales(schema, read(like, schema=schema, given=spec.format), spec, cluster)


def _wanted_extractor(spec: ModelSpec, cluster: ClusterSpec) -> Wanted:
    wanted = spec.choices().front_end
    if wanted == "auto" and cluster.privacy:  # each parameter gets noise
        return "auto small"
    return "none" if wanted == "auto" and cluster.exchange_basis != "identity" else wanted


def extractor_hints(
    like: Path | Arrays | None,
    spec: ModelSpec,
    schema: Schema,
    cluster: ClusterSpec = DEFAULT_CLUSTER,
) -> list[str]:
    """For long windows that have no feature extractor only because of another option."""
    if medium_of(schema).is_pictures:
        return []
    is_table = not (schema.captures or spec.front_end)
    if isinstance(like, Path) and is_table and has_bursts(like, spec, may_differ=True):
        return [f"the files differ in length, so they are read as one table. {_AS_RECORDINGS}"]
    turned = attrs.evolve(schema, dimensions=schema.dimensions[::-1])
    is_usual = form_for(schema, "auto") or form_for(turned, "auto")
    if like is None or spec.front_end or schema.extractor or not is_usual:
        return []
    options = {
        "--quantise": spec.quantise != "none",
        "--basis": spec.basis != "identity",
        "--exchange-basis": cluster.exchange_basis != "identity",
        "--standardise": spec.standardise,
        "--pieces": spec.pieces is not None,
        "--private": spec.private,
        "--models": (getattr(spec, "models", None) or 1) > 1,
    }
    if spec.model is not None and (spec.model.layers is not None or spec.model.shape):
        return []  # such layers are made for the samples
    if flag := next((flag for flag, is_given in options.items() if is_given), None):
        keeps = flag in ("--quantise", "--private", "--standardise")
        remedy = "add --front-end small or full" if keeps else "leave it out"
        return [
            f"{flag} turns off the feature extractor, and dense layers learn little from raw "
            f"samples: {remedy}, or confirm it with --front-end none"
        ]
    hint = "dense layers learn little from raw samples: --front-end full gives them features"
    return [hint] if spec.linear or spec.hidden else []


def _stray_remedy(like: Path, spec: ModelSpec) -> str:
    """For a table that keeps the captures beside it from being read, or ""."""
    from gossipfl.data.recordings.captures import stray_tables

    if spec.choices().anomalies != "auto" or not (strays := stray_tables(like)):
        return ""
    return (
        f"Most files have only numbers, unlike {first_names(strays, 3)}: move what is no "
        f"recording out of the folder. {_AS_RECORDINGS}"
    )


def propose_for_recordings(
    like: Path, spec: ModelSpec, *, needs_target: bool = True
) -> "RecordingsProposal":
    """See `propose_recordings`."""
    from gossipfl.data.schema_inference.recordings import propose_recordings

    if spec.horizon or spec.choices().ahead_h:
        raise ConfigError("recordings have one label each, and no future to forecast; give a table")
    target = () if spec.target == UNNAMED else spec.target
    stride = spec.stride or spec.window
    windowing = Windowing(length=spec.window, stride=stride)
    needs_target &= chosen_task(spec.choices()).is_supervised
    return propose_recordings(
        like, target, windowing, spec.choices(), spec.format, needs_target=needs_target
    )


def rescaled(
    manifest: Manifest, examples: Dataset, spec: ModelSpec, cluster: ClusterSpec = DEFAULT_CLUSTER
) -> Manifest:
    """The same new manifest, as if it were made from a file with only these examples."""
    if manifest.schema.pictures and manifest.schema.classes:
        return manifest
    return attrs.evolve(manifest, schema=_with_scales(manifest.schema, examples, spec, cluster))


def _with_scales(
    schema: Schema, examples: Dataset, spec: ModelSpec, cluster: ClusterSpec
) -> Schema:
    """The schema with the scales that training needs: those of the examples' values, if these are
    predicted, and those of their inputs.
    """
    if not (schema.classes or spec.loss_function == "binary"):
        schema = attrs.evolve(schema, target_scale=measure_scale(examples.targets.astype("f4")))
    is_short = schema.scaled_width <= (SCALED_FEATURES if schema.has_features else SCALED)
    is_default = spec.standardise is None and is_short and bool(cluster.privacy)
    is_summed = sums_statistics(spec, cluster)
    if spec.standardise == "example" or is_default or is_summed:
        measured = measure_scale(examples.features.reshape(-1, schema.scaled_width))
        inputs = zip(measured, schema.input_positions, strict=False)
        scale = tuple(public_scale(*each, is_position) for each, is_position in inputs)
        # Groups use it for inputs that one of their members has no readings of.
        if not is_summed or is_short or unsummable(USUAL_ROWS, scale):
            schema = attrs.evolve(schema, input_scale=scale)
    if pieces := default_pieces(schema, spec, cluster) if spec.pieces is None else spec.pieces:
        knots = measure_knots(examples.present, pieces)
        schema = attrs.evolve(schema, knots=knots + ((),) * schema.history_width)
    return schema


def sums_statistics(spec: ModelSpec, cluster: ClusterSpec) -> bool:
    mode = spec.standardise or "feature"
    is_shared = mode not in NO_STATISTICS and not is_local(mode)
    return is_shared and cluster.secure_aggregation and not cluster.privacy


def _standardise(schema: Schema, spec: ModelSpec, cluster: ClusterSpec) -> str:
    """The example gives the scale if masked sums cannot hold an input."""
    if sums_statistics(spec, cluster) and unsummable(USUAL_ROWS, schema.input_scale):
        return "example"
    return spec.standardise or _default_standardise(schema, cluster)


def scale_hints(spec: ModelSpec, made: Manifest) -> list[str]:
    """A warning if the manifest lacks the standardisation that was asked for."""
    if spec.standardise in (None, made.standardise):
        return []
    places = unsummable(USUAL_ROWS, made.schema.input_scale)
    names = first_names([made.schema.names[place] for place in places], 3)
    problem = f"too large or too small for the statistics of secure aggregation: {names}"
    return [f"{problem}; the cluster uses --standardise example instead"] if places else []


def default_pieces(schema: Schema, spec: ModelSpec, cluster: ClusterSpec) -> int:
    """Number of pieces of each column without --pieces."""
    own_layers = spec.linear or (spec.model is not None and spec.model.layers is not None)
    shared_width = schema.present_width - sum(rule.width for rule in schema.recipe if rule.is_local)
    is_table = schema.windowing.length == 1 and not schema.dimensions and shared_width <= PIECED
    is_table = is_table and not schema.extractor
    default = "example" if cluster.privacy else "feature"
    plain = (spec.standardise or default).removeprefix(
        "local:"
    ) == default and spec.basis == "identity"
    suits = is_table and plain and not own_layers and task_of(schema).is_supervised
    return usual_pieces(schema.present_width) if suits else 0


def _default_standardise(schema: Schema, cluster: ClusterSpec) -> str:
    """The standardisation without --standardise.

    In a window, each column has one scale for all rows. Otherwise the model could not see trends.
    In open clusters, nodes share no statistics, because one hostile node could change the scales of
    all.
    """
    if cluster.privacy:
        return "example" if schema.input_scale else "row"
    length = 1 if schema.extractor else schema.windowing.length
    grouping = "feature" if length == 1 else f"channel:{schema.inputs // length}"
    grouping = "channel:3" if _takes_pixels(schema) else grouping
    return f"local:{grouping}" if cluster.trust == "open" else grouping
