"""WAV as sox, ffmpeg and arecord write it, into files and into pipes."""

import shutil
import subprocess

import numpy as np
import pytest

from gossipfl.data.recordings.recording import open_audio
from gossipfl.errors import DataError
from gossipfl.sources.windows.pcm import Block, WavDecoder

# Three channels, so that no row has a power of two as its length.
SAMPLES = (np.sin(np.arange(1800) / 40) * 12_000).astype("<i2")
SOX = "sox -D -t raw -r 8000 -c 3 -e signed -b 16 -"
FFMPEG = "ffmpeg -v error -f s16le -ar 8000 -ac 3 -i -"
ENCODINGS = ("unsigned -b 8", "signed -b 24", "signed -b 32", "float -b 64", "u-law", "a-law")


def written(command, place, content=b""):
    """The bytes that a program writes to a file, or for "-" into a pipe."""
    if not shutil.which(program := command.split()[0]):
        pytest.skip(f"needs {program}")
    done = subprocess.run([*command.split(), place], input=content, capture_output=True, check=True)
    return done.stdout if place == "-" else place.read_bytes()


def streamed(content):
    decoder = WavDecoder()
    parts = (
        x for at in range(0, len(content) + 999, 999) for x in decoder.feed(content[at:][:999])
    )
    return np.concatenate([each.rows for each in parts if isinstance(each, Block)])


def check(content, path, expected, tolerance):
    path.write_bytes(content)
    recording = open_audio(path)
    assert (recording.notes, recording.rate_hz) == ((), 8000)
    for rows in np.concatenate([*recording.blocks()]), streamed(content):
        np.testing.assert_allclose(rows, expected.reshape(-1, 3), atol=tolerance)


@pytest.mark.parametrize("is_piped", [False, True])
@pytest.mark.parametrize(
    "command",
    [
        *(f"{SOX} {order} -e {each} -t wav" for each in ENCODINGS for order in ("-L", "-B")),
        f"{FFMPEG} -c:a pcm_s64le -f wav",
        f"{FFMPEG} -c:a pcm_f32le -rf64 always -f wav",
        f"{FFMPEG} -write_bext 1 -write_peak on -f wav",
    ],
)
def test_a_file_and_a_stream_give_the_samples_that_were_written(command, is_piped, tmp_path):
    content = written(command, "-" if is_piped else tmp_path / "a.wav", SAMPLES.tobytes())
    is_coarse = "-b 8" in command or "-law" in command
    check(content, tmp_path / "b.wav", SAMPLES / 32768, 0.02 if is_coarse else 1e-6)


@pytest.mark.parametrize(
    ("name", "size", "bits"), [("S16_LE", 2, 16), ("S24_3LE", 3, 24), ("S24_LE", 4, 24)]
)
def test_arecord_gives_the_samples_of_its_device(name, size, bits, tmp_path):
    numbers = SAMPLES.astype("<i4") << bits - 16
    raw = numbers.view(np.uint8).reshape(-1, 4)[:, :size].tobytes()
    (tmp_path / "raw").write_bytes(raw + bytes(2**16))
    device = f'pcm.own {{ type file slave.pcm null file "/dev/null" infile "{tmp_path}/raw" }}'
    (tmp_path / "alsa").write_text(f"pcm.null {{ type null }}\n{device}\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ALSA_CONFIG_PATH", str(tmp_path / "alsa"))
        content = written(f"arecord -q -D own -f {name} -r 8000 -c 3 -s 600", "-")
    check(content, tmp_path / "a.wav", SAMPLES / 32768, 1e-6)


def test_a_compressed_stream_names_its_codec_and_a_remedy():
    content = written(f"{SOX} -c 1 -e ima-adpcm -t wav", "-", SAMPLES.tobytes())
    with pytest.raises(DataError, match=r"IMA ADPCM.*ffmpeg"):
        streamed(content)
