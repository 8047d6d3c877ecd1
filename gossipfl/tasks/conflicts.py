"""The table of features that do not combine, from which docs/reference/conflicts.md is made.

A feature is an option whose value differs from its default ("pieces"), an option with one value
("trust=open"), or one of `FACTS`. "no ahead" is the absence of the feature "ahead".
"""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Any, Final, NoReturn

from attrs import frozen

from gossipfl.common.options import flag_of, values_of
from gossipfl.errors import ConflictError, OptionError

ABSENT: Final = "no "
# Features that are no option, and what messages call them.
FACTS: Final = {
    "arrays": "arrays without named columns",
    "plain arrays": "arrays without a feature extractor",
    "file layers": "the layers of a model file",
    "feature extractor": "--front-end full or small",
    "several tasks": "a second task",
    "trained model": "--model",
    "model options": "options of the model",
    "training": "training settings",
    "app": "an app of another framework",
    "other app": "another app",
    "built-in model": "a built-in model",
    "app options": "options of apps",
    "model start": "--start MODEL",
    "balanced": "--class-weights balanced",
    "int8 start": "a model in 8-bit integers",
    "deep model": "other layers than one hidden layer, or --quantise",
    "other model": "hidden layers, --quantise, or the losses binary and huber",
    "mixed inputs": "--quantise, --basis, scales of rows or channels, or a custom first layer",
    "values": "a model that does not predict classes",
    "target model": "a model that predicts a target",
    "other task": "a model other than anomaly detection of rows",
    "shared noise": "--privacy with shared noise",
    "days": "--privacy with per=day",
    "other examples": "windows, signals, pictures or arrays",
    "training run": "a training run",
    "model release": "a release of a model",
    "unclipped layer": "a layer without gradients for single rows",
    "row statistics": "standardisation by statistics of the nodes' rows",
    "summed statistics": "secure aggregation of input statistics",
    "own statistics": "standardisation by a row's or a node's own statistics",
    "compared rows": "a schema that is not `independent`",
    "personal": "personal layers",
    "overlap": "windows that overlap, or a horizon",
    "change log": "a log of changes",
    "data file": "a data file",
    "gradient baseline": "the baselines quasi-global and motef",
    "file options": "options of data files",
    "poisoned rows": "an attack on rows",
    "draft": "a cluster without a data file",
    "robust rule": "a seed's --rule other than mean",
    "codec": "a plug-in's codec",
    "peer rule": "a node's --rule",
    "wide statistics": "shared statistics of more than 15,800 inputs",
    "limits": "limits on bytes",
    "swarm": "`gossipfl swarm`",
    "swarm seed": "--with-seed",
    "own scheme": "a program's own scheme",
    "other algorithm": "--baseline, --rule or an own scheme",
    "other baseline": "a baseline other than seed, a rule or an own scheme",
    "other links": "--renew-s and --repair-s",
    "microcontrollers": "microcontrollers",
    "MicroPython": "MicroPython",
    "chip forecast": "the model of `gossipfl device cluster`",
    "model commands": "predict, evaluate and export",
    "task with own examples": "a task other than classification and regression",
    "sample upload": "--allow-sample-upload",
    "settings release": "a release of settings",
    "graph export": "an export to ONNX, TFLite or NumPy",
    "other export": "an export to C, TFLite, NumPy or Python",
    "picture network": "the pretrained network for pictures",
    "npz export": "an export to NPZ",
    "other operation": "other layers than Dense, ReLU and Dropout, or standardise row or example",
    "defined release": "a release of a model to a cluster with several tasks or no --like",
    "regression release": "a release of a regression model",
}
# Whether a pair contradicts itself or would break a promise, or could work but does not yet.
IMPOSSIBLE: Final = "impossible"
NOT_BUILT: Final = "not built"
# It could work, but a benchmark shows that it would not help.
NO_GAIN: Final = "no gain"
REUSED: Final = "examples use a reading several times, and the noise covers one use"
ALONE_OR_SUMMED: Final = (
    "let each device learn alone, replace --privacy with --secure-aggregation, or predict a column "
    "of the same row with only --target"
)
NO_FIRMWARE: Final = "their firmware lacks it"


@frozen
class Conflict:
    """`first` does not combine with `others`, which is one feature or several.

    remedy: {other} stands for the one of `others` that is present.
    """

    first: str
    others: str | tuple[str, ...]
    kind: str
    reason: str
    remedy: str = "leave {other} out"

    @property
    def seconds(self) -> tuple[str, ...]:
        """`others` as a tuple."""
        return (self.others,) if isinstance(self.others, str) else self.others

    def message(self, second: str, named: str = "") -> str:
        """One line for the user.  named: replaces the label of `second`."""
        other = named or label(second.removeprefix(ABSENT))
        verb = "needs" if second.startswith(ABSENT) else "cannot be combined with"
        remedy = self.remedy.format(other=other)
        return f"{label(self.first)} {verb} {other}: {self.reason}; {remedy}"


# A table is read by rows, so the formatter leaves it alone.
# fmt: off
CONFLICTS: Final = (
    # Data and tasks
    Conflict("like", "features", IMPOSSIBLE, "both describe the readings"),
    Conflict("anomalies", "features", IMPOSSIBLE, "it learns from a file of normal operation",
             "name one with --like"),
    Conflict("ahead", "features", IMPOSSIBLE, "it needs a file with times", "name one with --like"),
    Conflict("history", ("features", "arrays"), IMPOSSIBLE, "running means need rows with times",
             "give a table with a column of times"),
    Conflict("history", ("window", "horizon", "ahead", "anomalies", "plugin", "environment"),
             IMPOSSIBLE, "running means are for a class or a value of the same row"),
    Conflict("history", "mixed inputs", NOT_BUILT, "such a model has no export for single rows",
             "use only one of them"),
    Conflict("plugin", ("features", "draft"), IMPOSSIBLE, "its task derives the schema from a file",
             "name one with --like"),
    Conflict("anomalies", "plain arrays", NOT_BUILT, "it scores named columns, or a fast signal",
             "give a table, or windows [n, rows, channels] of 64 rows or more"),
    Conflict("anomalies", "front_end=full", NOT_BUILT, "it judges the features of the small form",
             "leave --front-end out"),
    Conflict("ahead", "arrays", IMPOSSIBLE, "they have no times", "give a table"),
    Conflict("anomalies", "target", IMPOSSIBLE, "it scores all columns with measurements",
             "leave --target out, and name those that do not matter with --without"),
    Conflict("ahead", "anomalies", IMPOSSIBLE, "a model has one task"),
    Conflict("ahead", ("window", "stride", "horizon", "clock", "column"), IMPOSSIBLE,
             "a forecast chooses its inputs itself"),
    Conflict("known", "no ahead", IMPOSSIBLE, "only forecasts have known covariates",
             "add --ahead 48"),
    Conflict("several tasks", "app", IMPOSSIBLE, "its rows stay in the app",
             "create another cluster for the task"),
    Conflict("environment", ("data file", "features", "file options", "anomalies", "ahead"),
             IMPOSSIBLE, "nodes learn from their own actions, and not from rows",
             "use one of them"),
    Conflict("environment", ("privacy", "secure_aggregation", "standardise", "basis", "front_end",
                             "pieces", "quantise", "loss_function", "class_weights", "private",
                             "private_steps", "fine_tune", "train", "exchange_basis"), NOT_BUILT,
             "Q-learning trains and exchanges one plain network"),
    Conflict("discount", "no environment", IMPOSSIBLE, "only its rewards are discounted",
             "leave --discount out"),
    Conflict("environment", "gradient baseline", NOT_BUILT,
             "they correct gradients, whose targets move in Q-learning", "choose another baseline"),
    Conflict("environment", "swarm", NOT_BUILT, "a swarm divides the rows of a file",
             "use `gossipfl simulate`, or start each node with `gossipfl node`"),
    Conflict("environment", "poisoned rows", NOT_BUILT, "nodes have no rows",
             "choose an attack on messages, such as signflip"),
    Conflict("environment", ("several tasks", "microcontrollers"), NOT_BUILT,
             "only a node with one task runs an environment", "create another cluster"),
    Conflict("environment", "settings release", NOT_BUILT,
             "a trial needs a second copy of the machine", "release a model"),
    # The model
    Conflict("pieces", ("anomalies", "ahead", "window"), NOT_BUILT,
             "piecewise-linear encoding is for examples of one row", "leave --pieces out"),
    Conflict("pieces", ("basis", "standardise=none", "standardise=row"), NOT_BUILT,
             "pieces need inputs that are standardised, and no other transform"),
    Conflict("optimizer=ridge", "other model", IMPOSSIBLE,
             "it solves a linear model with squared errors", "add --linear, or choose sgd"),
    Conflict("feature extractor", ("features", "draft"), IMPOSSIBLE,
             "its scales are measured on a signal", "name a file with --like"),
    Conflict("feature extractor", ("ahead", "pieces", "basis", "exchange_basis"), IMPOSSIBLE,
             "both define the inputs", "use one of them"),
    Conflict("file layers", ("hidden", "linear"), IMPOSSIBLE, "both define the layers"),
    Conflict("balanced", "no like", IMPOSSIBLE, "it counts the classes of a file",
             "give one number a class, or a file with classes"),
    Conflict("epochs", "rounds", IMPOSSIBLE, "both say how long to train"),
    Conflict("models", "deep model", NOT_BUILT,
             "an ensemble is merged into one wider hidden layer", "leave --models out"),
    # Predictions
    Conflict("sure", "values", IMPOSSIBLE, "only a class has a confidence", "leave --sure out"),
    Conflict("sure", "top", IMPOSSIBLE, "one leaves out unsure classes, and the other lists them",
             "use one of them"),
    Conflict("events", "target model", IMPOSSIBLE, "only anomaly detection finds events",
             "leave --events out"),
    Conflict("false_events", "other task", IMPOSSIBLE, "it sets the thresholds of that task",
             "leave --false-events out"),
    Conflict("role", "other task", IMPOSSIBLE, "only that task blames columns", "leave --role out"),
    Conflict("shared", "best", IMPOSSIBLE, "it is for a node's newest model"),
    Conflict("task", "trained model", IMPOSSIBLE, "a model file holds one model",
             "use one of them"),
    Conflict("best", "trained model", IMPOSSIBLE, "a model file holds one model",
             "use one of them"),
    # Messages, pretrained models and apps
    Conflict("trust=open", "scheme=plain", NOT_BUILT, "plain gossip has no protection"),
    Conflict("peer rule", ("privacy", "secure_aggregation"), IMPOSSIBLE,
             "a rule compares and weighs the models of single devices, but the protection is "
             "made for their sum", "leave --rule out"),
    Conflict("peer rule", "no scheme=plain", IMPOSSIBLE, "it merges whole models",
             "give that scheme, for devices to `gossipfl cluster define`, or leave --rule out"),
    Conflict("exchange_basis", "scheme=plain", IMPOSSIBLE,
             "whole models take the same bytes in any exchange basis", "omit one of them"),
    Conflict("train", "no start", IMPOSSIBLE, "layers that do not learn need values",
             "give --start MODEL"),
    Conflict("start", "model options", IMPOSSIBLE, "its model has its own layers and columns"),
    Conflict("start", "int8 start", IMPOSSIBLE, "it cannot be trained",
             "use the model from which it was made"),
    Conflict("app", "other app", IMPOSSIBLE, "a cluster trains one model", "name one app"),
    Conflict("app", "model options", IMPOSSIBLE, "it has a model and data of its own"),
    Conflict("app", "model start", IMPOSSIBLE, "its arrays come from the app",
             "write --start app, and let --arrays name a function that returns the trained model"),
    Conflict("app", "settings release", IMPOSSIBLE, "it has its own settings", "change them there"),
    Conflict("built-in model", "app options", IMPOSSIBLE, "that is for an app, and none is named",
             "give --flower or another"),
    # Differential privacy
    Conflict("privacy", "anomalies", NO_GAIN,
             "with the noise that hides one day, the shared model had 1.3 to 2.4 times the error "
             "of a machine's own (epsilon 3, four kinds of machines)", ALONE_OR_SUMMED),
    Conflict("privacy", "ahead", NO_GAIN,
             "with the noise that hides one hour, the shared model forecast no better than a "
             "home's own (epsilon 3, household power)", ALONE_OR_SUMMED),
    Conflict("privacy", "overlap", IMPOSSIBLE, REUSED,
             "let --stride be at least --window, and leave --horizon out"),
    Conflict("privacy", "change log", IMPOSSIBLE, "one reading fills several rows",
             "give a file with regular rows"),
    Conflict("privacy", "history", IMPOSSIBLE, "a reading would enter the rows after it"),
    Conflict("privacy", "increase", IMPOSSIBLE, "an increase compares two rows"),
    Conflict("privacy", "compared rows", IMPOSSIBLE, "files would be cleaned by comparing rows",
             "let `gossipfl cluster create` make the manifest"),
    Conflict("privacy", "row statistics", IMPOSSIBLE, "one row changes the scale of all others",
             "use --standardise example or row"),
    Conflict("privacy", "show_predictions", IMPOSSIBLE, "predictions reveal what the rows say"),
    Conflict("privacy", "personal", IMPOSSIBLE, "shared gradients would pass through them",
             "leave --private out, and also --fine-tune"),
    Conflict("privacy", "unclipped layer", NOT_BUILT,
             "the gradient of each single row has to be clipped"),
    Conflict("privacy", "quantise", NOT_BUILT, "noised steps do not train for 8-bit integers"),
    Conflict("privacy", "exchange_basis", NOT_BUILT,
             "noise is as large in high frequencies as in low ones"),
    Conflict("privacy", "train", NOT_BUILT, "noised steps train all layers"),
    Conflict("privacy", "training", NOT_BUILT,
             "noised steps have their own learning rate, momentum and batches",
             "leave out all options of training, such as --class-weights or --proximal"),
    Conflict("privacy", "settings release", IMPOSSIBLE,
             "the noise and the learning rate of its steps belong together", "release a model"),
    Conflict("shared noise", "trust=open", IMPOSSIBLE, "honest nodes would look hostile",
             "add `,alone`, or leave --trust open out"),
    Conflict("privacy", "regression release", NOT_BUILT,
             "devices count only right answers, so they cannot test a model that predicts values",
             "create a new cluster with the other model"),
    Conflict("privacy", "defined release", NOT_BUILT,
             "devices would test it on rows whose budget another task has spent",
             "create a cluster with --start and --devices-of"),
    Conflict("days", "other examples", NOT_BUILT,
             "only single rows of a table with dates belong to one day each", "leave per=day out"),
    Conflict("days", "training run", NOT_BUILT, "its shared noise and its budget count rows",
             "let each device learn its days by itself, which needs no command"),
    Conflict("days", "model release", NOT_BUILT, "the votes of the devices count rows",
             "create a cluster with --start and --devices-of"),
    Conflict("days", "trust=open", NOT_BUILT,
             "a device joins only with labelled rows, which shows that it has some",
             "use one of them"),
    # Secure aggregation
    Conflict("secure_aggregation", ("trust=open", "robust rule"), IMPOSSIBLE,
             "a poisoned update cannot be found inside a sum", "use one of them"),
    Conflict("secure_aggregation", "show_predictions", IMPOSSIBLE,
             "predictions reveal what one device's rows say"),
    Conflict("secure_aggregation", "settings release", NOT_BUILT,
             "in stages, the devices of one group would train differently",
             "release a model, or create a cluster with --start and --devices-of"),
    Conflict("secure_aggregation", "regression release", NOT_BUILT,
             "devices report only on right answers, so they cannot test it",
             "create a cluster with --start and --devices-of"),
    Conflict("secure_aggregation", "wide statistics", NOT_BUILT, "they do not fit into a message",
             "use --standardise channel:C, local:feature or row"),
    Conflict("secure_aggregation", "codec", IMPOSSIBLE,
             "masked updates add up only in the groups' own format", "leave --scheme out"),
    Conflict("secure_aggregation", ("topology", "selection"), IMPOSSIBLE,
             "the groups determine the links"),
    Conflict("secure_aggregation", "limits", IMPOSSIBLE,
             "all shares of a group have one size, and each sum needs all of them",
             "leave --bytes-per-day and --max-message-bytes out, and raise --interval-s"),
    # Microcontrollers
    Conflict("microcontrollers", "app", IMPOSSIBLE, "they cannot run other frameworks",
             "create a cluster with layers"),
    Conflict("microcontrollers", ("privacy", "basis", "exchange_basis", "quantise"), NOT_BUILT,
             NO_FIRMWARE, "use a model without {other}"),
    Conflict("microcontrollers", "front_end=full", NOT_BUILT,
             "it is the default for long windows, but has too many features for their memory",
             "run `gossipfl cluster define` with --front-end none for firmware that passes raw "
             "readings, or with --front-end small for C firmware that uses window.h"),
    Conflict("microcontrollers", "picture network", NOT_BUILT, NO_FIRMWARE,
             "run a node on a computer, which can read the cameras of boards"),
    Conflict("MicroPython", "front_end", NOT_BUILT, "only the C library computes its features",
             "run `gossipfl cluster define --front-end none`"),
    Conflict("microcontrollers", "summed statistics", NOT_BUILT,
             "they send no statistics, so a group's sum would show those of its other members",
             "create the cluster with --start MODEL, which fixes them, or run `gossipfl cluster "
             "define --standardise none --pieces 0`"),
    Conflict("microcontrollers", ("scheme=plain", "codec"), NOT_BUILT, NO_FIRMWARE,
             "use --scheme anchored"),
    Conflict("microcontrollers", "history", NOT_BUILT, NO_FIRMWARE,
             "run `gossipfl cluster define --no-history`"),
    Conflict("microcontrollers", "own statistics", NOT_BUILT, NO_FIRMWARE,
             "use --standardise feature"),
    Conflict("microcontrollers", "personal", NOT_BUILT, NO_FIRMWARE,
             "omit --private, --fine-tune and --train"),
    Conflict("microcontrollers", "task with own examples", NOT_BUILT,
             "firmware cannot make the examples of anomaly detection, --ahead or a plug-in",
             "give only --target, or create a cluster with `gossipfl device cluster`"),
    Conflict("chip forecast", "model commands", NOT_BUILT,
             "only chips and running nodes turn its output into a reading",
             "run a node and read `gossipfl status`, or train a model with --ahead"),
    Conflict("sample upload", "values", NOT_BUILT, "an uploaded sample has a class",
             "let the device train, and leave --allow-sample-upload out"),
    # Exports
    Conflict("anomalies", "graph export", NOT_BUILT,
             "only C headers and .model files can say how unusual rows are",
             "name a file that ends with .h"),
    Conflict("picture network", "other export", NOT_BUILT, "only ONNX files can include it",
             "name a file that ends with .onnx, or train with --front-end none"),
    Conflict("npz export", "front_end", IMPOSSIBLE, "the file holds only matrices",
             "export to a .py file, which needs only NumPy too, or train with --front-end none"),
    Conflict("npz export", ("int8 start", "other operation"), IMPOSSIBLE,
             "it holds only matrices in floats, with a ReLU between two", "use --to python"),
    # Simulations
    Conflict("swarm seed", ("topology", "selection"), IMPOSSIBLE,
             "the nodes exchange only with the seed"),
    Conflict("baseline", "rule", IMPOSSIBLE, "all but fedavg merge models in their own way"),
    Conflict("rule", "codec", IMPOSSIBLE, "a rule merges whole models, which no codec compresses"),
    Conflict("own scheme", ("rule", "baseline"), IMPOSSIBLE, "it merges models in its own way"),
    Conflict("other algorithm", "privacy", NOT_BUILT, "private clusters learn only by gossip"),
    Conflict("other algorithm", "limits", NOT_BUILT, "only gossip supports them"),
    Conflict("baseline", "attack", NOT_BUILT, "only gossip, fedavg and rules support attacks"),
    Conflict("secure_aggregation", ("other baseline", "attack", "other links"), NOT_BUILT,
             "simulated hosts are honest, have fixed links, and use gossip or --baseline seed"),
    Conflict("group_size", "no secure_aggregation", IMPOSSIBLE, "only that has groups",
             "add it, or leave --group-size out"),
)
# fmt: on


def label(feature: str) -> str:
    """What messages call a feature."""
    name, _, value = feature.partition("=")
    return FACTS.get(feature) or f"{flag_of(name)} {value}".rstrip()


def features_of(*specs: Any) -> set[str]:
    """The features that the options of these classes of settings select."""
    chosen = [pair for spec in specs for pair in values_of(spec) if pair[1] != pair[0].default]
    names = {field.name for field, value in chosen if value}
    return names | {f"{field.name}={value}" for field, value in chosen if isinstance(value, str)}


def check(features: Collection[str]) -> None:
    """Raises OptionError, with reason and remedy, for the first pair that does not combine."""
    for conflict in (each for each in CONFLICTS if each.first in features):
        for second in conflict.seconds:
            if (second.removeprefix(ABSENT) in features) != second.startswith(ABSENT):
                raise OptionError(conflict.message(second))


def refuse(first: str, second: str, named: str = "") -> NoReturn:
    """Raises OptionError for a pair of the table.  named: replaces the label of `second`."""
    (conflict,) = (each for each in CONFLICTS if each.first == first and second in each.seconds)
    raise OptionError(conflict.message(second, named)) from None


@contextmanager
def explained() -> Iterator[None]:
    """Adds reason and remedy to the conflicts that lower floors find, which lack this table."""
    try:
        yield
    except ConflictError as error:
        refuse(error.first, error.second, error.named)
