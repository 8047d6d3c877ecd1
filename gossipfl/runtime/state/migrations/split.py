"""Recognises a model of release 0.1, which stored no file `split`.

That release drew the same validation rows at each start. The job draws them once more in that way
when it has read its rows, and then stores them as usual.
"""

from collections.abc import Callable

from gossipfl.errors import StateError
from gossipfl.learning.trainer.snapshot import has_steps
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.saved import ModelCheckpoint


def has_trained_without_split(home: Home, read_model: Callable[[], ModelCheckpoint | None]) -> bool:
    if home.split.exists() or not home.database.exists():
        return False
    try:
        model = read_model()
    except StateError:  # opening the database reports or repairs that
        return False
    return model is not None and has_steps(model.trainer)
