"""Objects that stay from the start are never searched for cycles again, later ones are."""

import gc
import subprocess
import sys
import weakref

import pytest

from gossipfl.runtime.starting import GC_THRESHOLD, lasting_imports, undisturbed_start


class Cycle:
    def __init__(self) -> None:
        self.own = self


def test_only_cycles_created_after_the_start_are_collected() -> None:
    before, thresholds = gc.get_freeze_count(), gc.get_threshold()
    try:
        with undisturbed_start():
            kept = Cycle()
            short = weakref.ref(Cycle())
            many = [[] for _ in range(GC_THRESHOLD + 1)]  # so that new objects are searched
            assert short() is None
        assert gc.get_freeze_count() > before + len(many)
        assert gc.get_threshold() == (GC_THRESHOLD, *thresholds[1:])
        later = weakref.ref(Cycle())
        gc.collect()
        assert later() is None
        assert kept.own is kept
    finally:
        gc.unfreeze()
        gc.set_threshold(*thresholds)


def test_imports_leave_no_cycles_behind_and_their_objects_are_never_searched() -> None:
    thresholds = gc.get_threshold()
    try:
        with lasting_imports():
            garbage = weakref.ref(Cycle())
            lasting = Cycle()
        assert garbage() is None
        assert gc.get_threshold() == thresholds
        kept = weakref.ref(lasting)
        del lasting
        gc.collect()
        assert kept() is not None
    finally:
        gc.unfreeze()


def test_collection_continues_after_a_failed_start() -> None:
    thresholds = gc.get_threshold()
    try:
        with pytest.raises(ValueError, match="no"), undisturbed_start():
            raise ValueError("no")
        assert gc.get_threshold() == (GC_THRESHOLD, *thresholds[1:])
    finally:
        gc.unfreeze()
        gc.set_threshold(*thresholds)


@pytest.mark.smoke
def test_a_node_loads_no_modules_that_few_nodes_need() -> None:
    unneeded = {"numba", "rich", "zipfile", "difflib", "gossipfl.adapters"}
    unneeded |= {"gossipfl.protocol.coordinator.coordinator", "gossipfl.cluster.privacy.course"}
    unneeded |= {"gossipfl.learning.int8.inference", "gossipfl.fleet.status"}
    unneeded |= {"gossipfl.cluster.privacy.learner", "gossipfl.gossip.loop.public_pace"}
    unneeded |= {"gossipfl.protocol.gossip.robust_mixing", "gossipfl.topologies.base"}
    code = (
        "import sys, gossipfl.cli.node, gossipfl.runtime.starting as starting; "
        "starting.look_for_numba(); import gossipfl.node.device; "
        f"print(sorted({unneeded!r} & set(sys.modules)))"
    )
    found = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert found.stdout.strip() == "[]"
