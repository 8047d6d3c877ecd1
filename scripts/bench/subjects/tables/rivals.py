"""The other libraries of `accuracy.py`, which runs this file with a Python that has them.

python rivals.py TRAIN FEW TEST class|value prints the scores of LightGBM and a random forest, with
their default settings.

python rivals.py gossipfl|torch prints the CPU seconds of a training step. Both train the default
model of a table with ten columns, from the same inputs with their pieces.
"""

import json
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import numpy as np

IS_TIMED = len(sys.argv) == 2
if not IS_TIMED:
    import lightgbm
    import pandas
    from sklearn import ensemble

Predict = Callable[["pandas.DataFrame", "pandas.DataFrame"], Any]
ROWS = 2048
INPUTS = 170
UNITS = 32
CLASSES = 4
BATCH = 32
STEPS = 10
RATE = 0.2
ROUNDS = 20
REPEATS = 20
FEATURES: Final = np.random.default_rng(0).uniform(-0.5, 0.5, (ROWS, INPUTS)).astype(np.float32)
TARGETS: Final = FEATURES[:, :CLASSES].argmax(1)
IS_CLASS = sys.argv[-1] == "class"


def boosting(train: pandas.DataFrame, test: pandas.DataFrame) -> Any:
    kind = lightgbm.LGBMClassifier if IS_CLASS else lightgbm.LGBMRegressor
    model = kind(verbose=-1, n_jobs=1, random_state=0)
    return model.fit(inputs(train), train.target).predict(inputs(test))


def forest(train: pandas.DataFrame, test: pandas.DataFrame) -> Any:
    kind = ensemble.RandomForestClassifier if IS_CLASS else ensemble.RandomForestRegressor
    known, asked = (pandas.get_dummies(inputs(each)) for each in (train, test))
    return kind(random_state=0).fit(known, train.target).predict(asked)


def alone(predict: Predict, train: pandas.DataFrame, test: pandas.DataFrame) -> Any:
    """Each node learns from its own rows, and predicts its own test rows."""
    found = np.empty(len(test), object if IS_CLASS else float)
    for device in test.device.unique():
        own = train[train.device == device]
        is_asked = (test.device == device).to_numpy()
        has_choice = own.target.nunique() > 1
        found[is_asked] = predict(own, test[is_asked]) if has_choice else own.target.iloc[0]
    return found


def inputs(table: pandas.DataFrame) -> pandas.DataFrame:
    return table.drop(columns=["target", "device"])


def score(predict: Predict, train: pandas.DataFrame, test: pandas.DataFrame) -> float:
    """The accuracy, or R squared but at least 0."""
    found = predict(train, test)
    truth = test.target
    if IS_CLASS:
        return float((found == truth).mean())
    return float(max(0, 1 - ((found - truth) ** 2).mean() / truth.var(ddof=0)))


def print_scores() -> None:
    train, few, test = tables = [pandas.read_csv(path) for path in sys.argv[1:4]]
    for name in inputs(train).select_dtypes(exclude="number"):
        words = train[name].astype("category").cat.categories
        for table in tables:
            table[name] = pandas.Categorical(table[name].where(table[name].isin(words)), words)
    found = {"pooled": score(boosting, train, test)}
    for rival in (boosting, forest):
        found[f"{rival.__name__} alone"] = score(partial(alone, rival), train, test)
        found[f"{rival.__name__} few"] = score(partial(alone, rival), few, test)
    print(json.dumps(found))


def gossipfl_round() -> Callable[[], object]:
    from gossipfl.data.dataset import Dataset
    from gossipfl.learning.models.sequential import Sequential, perceptron
    from gossipfl.learning.trainer.training import Trainer, TrainingSettings

    spec = Sequential(*perceptron((UNITS, CLASSES))[:-1], shape=(INPUTS,), loss="cross-entropy")
    columns = tuple(map(str, range(INPUTS)))
    rows = Dataset(features=FEATURES, targets=TARGETS, columns=columns, source="steps")
    settings = TrainingSettings(learning_rate=RATE, batch_size=BATCH, local_steps=STEPS)
    trainer = Trainer(spec, rows, None, settings, seed=0, class_prior=True)
    model = spec.initial(0)
    correction = np.zeros(spec.parameters, np.float32)

    def train() -> None:
        model[:] = trainer.fit(model, correction).parameters

    return train


def torch_round() -> Callable[[], object]:
    import torch
    from torch import nn

    torch.set_num_threads(1)
    model = nn.Sequential(nn.Linear(INPUTS, UNITS), nn.ReLU(), nn.Linear(UNITS, CLASSES))
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    features = torch.from_numpy(FEATURES)
    targets = torch.from_numpy(TARGETS)

    def train() -> None:
        for batch in torch.randint(ROWS, (STEPS, BATCH)):
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(features[batch]), targets[batch]).backward()
            optimizer.step()

    return train


def time_step() -> None:
    train = {"gossipfl": gossipfl_round, "torch": torch_round}[sys.argv[1]]()
    least_s = np.inf
    # The shortest time, because other programs can only increase it.
    for _ in range(REPEATS):
        start_s = time.process_time()
        for _ in range(ROUNDS):
            train()
        least_s = min(least_s, time.process_time() - start_s)
    print(least_s / ROUNDS / STEPS)


if __name__ == "__main__":
    (time_step if IS_TIMED else print_scores)()
