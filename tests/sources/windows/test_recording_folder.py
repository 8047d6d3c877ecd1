"""A node on a folder of recordings."""

import os
import shutil
import time
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

from gossipfl.config import NodeConfig
from gossipfl.data.format import PLAIN
from gossipfl.data.schema_inference.extractors import with_extractor
from gossipfl.errors import DataError
from gossipfl.runtime.observer import Observer
from gossipfl.sources.registry import open_source
from gossipfl.sources.training_rows import read_rows
from gossipfl.sources.windows.folder import RecordingFolder
from gossipfl.tasks.anomaly_detection.proposal import window_schema
from gossipfl.tasks.registry import task_of
from tests.sources.windows.signals import SOUND, as_windows, tone, wav


def put(path: Path, content: bytes, age_s: float = 100) -> None:
    """A negative age keeps the file young, however slow the test is."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    os.utime(path, (time.time() - age_s,) * 2)


class Node:
    def __init__(self, folder: Path) -> None:
        config = NodeConfig(state=folder.parent / "state", data=folder, validation=0.25)
        config.state.mkdir(0o700, exist_ok=True)
        self.source, self._count = open_source(config, SOUND), 0
        self.rows = read_rows(self.source, config, b"key", Observer())

    def look(self) -> np.ndarray:
        """The windows that are new for predictions."""
        for name in self.source.fresh():
            if (arrival := self.source.read(name)) is not None:
                self.rows.readings.add(arrival, name)
        parts, self._count = self.source.since(self._count)
        return np.concatenate([each.features for each in parts] or [np.zeros((0, 100))])

    def sides(self) -> list[set[bytes]]:
        both = self.rows.readings.train, self.rows.readings.held_back
        return [{row.tobytes() for row in each.features} for each in both]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for seed in range(16):
        put(tmp_path / f"in/{SOUND.classes[seed % 2]}/{seed}.wav", wav(tone(500, seed=seed)))
    return tmp_path / "in"


def test_whole_recordings_of_each_class_are_held_back_also_after_a_restart(folder):
    node = Node(folder)
    trained, held = node.sides()
    assert np.bincount(node.rows.readings.held_back.targets).tolist() == [10, 10]
    for seed in range(16):
        own = {row.tobytes() for row in as_windows(tone(500, seed=seed))}
        assert own <= trained or own <= held
    assert not len(node.look())
    for path in [*folder.glob("*/*")]:
        path.rename(path.with_name(f"renamed {path.name}"))
    assert Node(folder).sides() == [trained, held]


def test_a_renamed_or_copied_recording_is_trained_on_once(folder):
    node = Node(folder)
    (folder / "hum/0.wav").rename(folder / "hum/other.wav")
    shutil.copy2(folder / "hum/2.wav", folder / "hum/copy.wav")
    put(folder / "hum/more.wav", wav(tone(300, seed=99)))
    node.look()
    assert node.rows.readings.seen == 83


def test_a_growing_file_gives_each_window_once_under_any_name(folder):
    node, content, found = Node(folder), wav(tone(1020), 0x80000000), []
    for size in (0, 20, 145, 701, 1500):
        put(folder / "now.wav", content[:size], -100)
        found.append(node.look())
    (folder / "now.wav").rename(folder / "001.wav")
    put(folder / "001.wav", content)
    found += [node.look(), node.look()]
    assert [len(each) for each in found] == [0, 0, 0, 3, 4, 3, 0]
    np.testing.assert_array_equal(np.concatenate(found), as_windows(tone(1020)))


def test_rotation_and_overwriting_bring_only_new_windows(folder):
    node = Node(folder)
    for seed in range(4):
        (folder / "2.wav").unlink(missing_ok=True)
        if seed:
            (folder / "1.wav").rename(folder / "2.wav")
        put(folder / "1.wav", wav(tone(300, seed=seed)), 100 - seed)
        np.testing.assert_array_equal(node.look(), as_windows(tone(300, seed=seed)))
    put(folder / "1.wav", wav(tone(300, seed=9)))
    np.testing.assert_array_equal(node.look(), as_windows(tone(300, seed=9)))


def test_windows_are_not_newer_after_a_restart(folder):
    node = Node(folder)
    put(folder / "2026-05-01/a.wav", wav(tone(300)))
    put(folder / "new/b.wav", wav(tone(300, seed=1)))
    assert len(node.look()) == 6
    again = Node(folder)
    assert len(again.look()) == 6
    assert again.source.newest_s <= node.source.newest_s


def test_a_long_file_waits_for_the_predictions(folder):
    node = Node(folder)
    put(folder / "long.wav", wav(tone(900_000)))
    counts = [len(node.look()) for _ in range(8)]
    assert sum(counts) == 9000
    assert max(counts) <= node.source.room


def test_a_silent_microphone_is_said_until_it_works(folder):
    node = Node(folder)
    put(folder / "a.wav", wav(np.zeros(500, "<i2")))
    assert not len(node.look())
    assert "is silent" in node.source.problems()[0].problem
    assert node.source.silences((), (), np.inf)[0].column.endswith("other than silence")
    put(folder / "b.wav", wav(tone(500)))
    node.look()
    assert node.source.problems() == ()


def test_a_damaged_file_and_an_unknown_class_are_said_once(folder):
    node = Node(folder)
    put(folder / "a.wav", wav(tone(500))[:30])
    with pytest.raises(DataError, match=r"a\.wav: ends before"):
        node.look()
    put(folder / "bang/a.wav", wav(tone(500)))
    assert not len(node.look())
    assert (node.source.refused, node.source.unknown) == (["a.wav"], {"bang": 5})
    assert "new/" in node.source.problems()[-1].advice
    shutil.rmtree(folder / "bang")
    node.look()
    assert (node.source.unknown, node.source.problems()) == ({}, ())


def test_a_table_can_have_the_labels_and_a_file_name_does_not(tmp_path):
    for seed, name in enumerate(("first.wav", "second.wav", "hum.wav")):
        put(tmp_path / "in" / name, wav(tone(200, seed=seed)))
    put(tmp_path / "in/labels.csv", b"file,label\nfirst.wav,hum\nsecond.wav,whine\n")
    node = Node(tmp_path / "in")
    assert sorted(node.rows.readings.train.targets) == [0, 0, 1, 1]
    np.testing.assert_array_equal(node.look(), as_windows(tone(200, seed=2)))


ANOMALIES = window_schema(
    with_extractor(evolve(SOUND, classes=(), values=1), "small", lambda: as_windows(tone(5000)))
)


def learnt_and_judged(source) -> tuple[list[str], int, set[str]]:
    """The files that are learnt in one look, the windows that were judged so far, and the notes."""
    arrivals = {name: source.read(name) for name in source.fresh()}
    learnt = {name: each.dataset for name, each in arrivals.items() if each is not None}
    return sorted(learnt), source.since(0)[1], {x for each in learnt.values() for x in each.notes}


@pytest.mark.parametrize(
    ("normal", "fault", "label"),
    [
        ("normal/a.wav", "faulty/a.wav", "faulty"),
        ("0/a.wav", "1/a.wav", "1"),
        ("normal_01.wav", "anomaly_01.wav", "anomaly"),
        ("a.wav", "b.wav", "worn"),
    ],
)
def test_anomaly_detection_learns_the_recordings_that_train_takes(tmp_path, normal, fault, label):
    put(tmp_path / normal, wav(tone(500)))
    put(tmp_path / fault, wav(tone(500, hz=200)))
    if label == "worn":
        (tmp_path / "labels.csv").write_text("file,label\na.wav,ok\nb.wav,worn\n")
    note = f"left out, because not normal: {label}"
    source = RecordingFolder(tmp_path, ANOMALIES, PLAIN)
    assert learnt_and_judged(source) == ([normal], 5, {note})
    assert note in task_of(ANOMALIES).builder.read(tmp_path).notes


def test_a_new_recording_is_judged_in_any_folder(tmp_path):
    put(tmp_path / "normal/a.wav", wav(tone(500)))
    put(tmp_path / "new/b.wav", wav(tone(500, seed=1)))
    source = RecordingFolder(tmp_path, ANOMALIES, PLAIN)
    assert learnt_and_judged(source) == (["normal/a.wav"], 10, set())
    put(tmp_path / "faulty/c.wav", wav(tone(500, hz=200)))
    assert learnt_and_judged(source) == ([], 15, set())
    shutil.copy2(tmp_path / "new/b.wav", tmp_path / "normal/b.wav")
    assert learnt_and_judged(source)[0] == ["normal/b.wav"]
