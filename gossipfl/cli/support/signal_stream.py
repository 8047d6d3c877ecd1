"""`gossipfl predict` and `gossipfl data record` on the stream of a fast signal."""

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.trained import UsableModel
from gossipfl.cli.output.plain import check_text_ending, print_note
from gossipfl.common.addresses import BROKERS, STREAMS, Address, Addresses
from gossipfl.common.listing import join_names
from gossipfl.data.cells.content import is_plain
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.recordings.wav import MARKS
from gossipfl.data.records.lines.samples import split_line
from gossipfl.data.table import Column
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.live.unused_security import find_unused
from gossipfl.sources.serial.port import find_port
from gossipfl.sources.standard_input import Start
from gossipfl.sources.windows import ports
from gossipfl.sources.windows.address import StreamAddress, parse_stream
from gossipfl.sources.windows.capture import WAV_ENDINGS, CsvRows, LineCapture, Rows, WavRows
from gossipfl.sources.windows.problems import Problem, Problems
from gossipfl.sources.windows.stream import Stream
from gossipfl.tasks.output import Output
from gossipfl.tasks.predictions import PredictedBatch
from gossipfl.tasks.registry import task_of


def is_table(start: Start) -> bool:
    """Whether the input begins with the header of a table, or is a file of another kind."""
    if start.content.startswith((b"PK\3\4", b"\x1f\x8b", b"\x93NUMPY")):
        return True
    first, second, *_ = *start.content[:65_536].decode(errors="replace").splitlines(), "", ""
    (names, (cells,), *_), others = split_line(first), split_line(second).rows[0]
    if start.content[:4] in MARKS or names or "\0" in first or "\ufffd" in first:
        return False
    is_greeting = " " in first.strip() and not any(sign in first for sign in ",;\t")
    is_text = bool(cells) and not any(map(is_plain, cells)) and not is_greeting
    return is_text and len(others) in (0, len(cells))


def predict_windows(
    model: UsableModel,
    address: Address,
    given: FileFormat,
    output: Output,
    start: Start | None = None,
    seconds: float | None = None,
) -> None:
    """Until the input ends, Ctrl-C, or for these seconds. Raises ConfigError and DataError."""
    schema = model.manifest.schema
    parsed = _parse(address, given)
    told = list[str]()

    def tell(problem: Problem) -> None:
        told[:] = [f"{parsed.place} {problem.text}. {problem.advice}"]
        output.note(told[0])

    if output.whole:
        raise ConfigError("--whole is for files. A stream gets an answer for each window")
    if output.has_range:
        output.note("--range has no effect: the windows of a stream get no prediction intervals")
    if parsed.port is not None:
        find_port(parsed.path)
    task = task_of(schema)
    stream = Stream(parsed, schema, given, Problems(tell))
    count = 0
    check = RangeCheck(model, is_enabled=task.is_supervised)
    _stop_after(seconds, stream.receiver.stop)

    def batches() -> Iterator[PredictedBatch]:
        nonlocal count
        try:
            with suppress(KeyboardInterrupt):
                for each in stream.windows(start):
                    count += len(each.ends)
                    times = Column(name="time", kind="times", values=each.times, utc=True)
                    unusual = check.find(each.features)
                    outputs = model.outputs(each.features)
                    yield PredictedBatch(each.ends, times, outputs, unusual, each.features)
        except DataError as error:
            raise DataError(f"{parsed.place} {error}") from None

    task.printer(model, output).writer().write(batches(), live=True)
    if not count:
        reason = "see above" if told else f"one takes {schema.shape[0]:,} rows without a gap"
        raise DataError(f"{parsed.place} has brought no window that can be used; {reason}")


def _parse(address: Address, given: FileFormat) -> StreamAddress:
    parsed = parse_stream(address, given)
    for sentence in find_unused(address):
        print_note(f"{parsed.place}: {sentence}")
    return parsed


def _stop_after(seconds: float | None, stop: threading.Event) -> None:
    if seconds is not None:
        timer = threading.Timer(seconds, stop.set)
        timer.daemon = True
        timer.start()


def _open_rows(output: Path | None, stack: ExitStack) -> Rows:
    """The ending decides on the format. Raises ConfigError and OSError."""
    if output is None:
        return CsvRows(sys.stdout)
    if output.suffix.lower() not in WAV_ENDINGS:
        check_text_ending(output, others=" or .wav")
        return CsvRows(stack.enter_context(output.open("x", encoding="utf-8")))
    rows = WavRows(stack.enter_context(output.open("xb")))
    stack.callback(rows.finish)
    return rows


def record_lines(addresses: Addresses, output: Path | None, seconds: float | None) -> None:
    """Until the input ends, a signal, or for these seconds. Raises GossipFLError."""
    if len(addresses) != 1 or addresses[0].scheme not in (*STREAMS, *BROKERS):
        raise ConfigError(
            "--every 0 needs one address: serial:///dev/PORT, mqtt://HOST/TOPIC, alsa://, "
            "command://PROGRAM or -"
        )
    address = _parse(addresses[0], PLAIN)
    stop = threading.Event()
    output = None if str(output) in ("-", "/dev/stdout") else output
    if output is not None and output.exists():
        raise ConfigError(f"{output} exists, and a recording is not continued: name a new file")
    try:
        with ExitStack() as stack:
            capture = LineCapture(address, _open_rows(output, stack))
            if output is not None:
                stack.callback(lambda: None if capture.rows else output.unlink())
            stack.callback(capture.flush)
            for number in (signal.SIGINT, signal.SIGTERM):
                stack.callback(signal.signal, number, signal.signal(number, lambda *_: stop.set()))
            _stop_after(seconds, stop)
            for chunk in ports.read_stream(address, stop, capture.pace):
                if isinstance(chunk, bytes):
                    capture.take(chunk)
                elif chunk is not None and chunk.cause == "lost lines":
                    raise DataError(f"{address.place} is faster than this device can record")
            capture.take(b"")
    except OSError as error:
        raise ConfigError(f"cannot write {output or 'the rows'}: {error.strerror}") from None
    if not capture.rows:
        raise DataError(
            f"{address.place} has sent no line with numbers; check it with `gossipfl data show`"
        )
    others = f", and left out {capture.skipped:,} of another form" * bool(capture.skipped)
    print_note(f"recorded {capture.rows:,} lines at {capture.rate_hz:,g} Hz{others}")
    if output is not None and output.suffix.lower() in WAV_ENDINGS and address.pcm is None:
        print_note("a WAV file has neither the names of the columns nor the length of pauses")
    without = f"; not recorded: {join_names([*capture.left_out])}" if capture.left_out else ""
    print_note(f"the columns are {join_names(capture.columns)}{without}")
    if capture.is_wide:
        print_note(
            f"each line or message became one row of {len(capture.columns):,} channels. If it has "
            'successive samples, name its arrays, as in {"sample_rate":2000,"x":[...]}'
        )
