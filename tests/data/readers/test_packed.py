"""Compressed files and workbooks give the same examples as the equal text file."""

import bz2
import datetime as dt
import gzip
import io
import lzma
import sys
import zipfile
from compression import zstd

import numpy as np
import openpyxl
import pytest

import gossipfl
from gossipfl.data.format import FileFormat
from gossipfl.data.readers import packed, workbook
from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.errors import ConfigError, DataError
from gossipfl.tasks.reading import infer_schema, propose_schema, read, read_inputs

HEADER = ("time", "temp", "hum", "label")
TEXT = "time,temp,hum,label\n" + "".join(
    f"2026-03-01 {i // 60:02}:{i % 60:02}:00,{20 + i % 7 / 4},{40 + i % 5},{['off', 'on'][i % 2]}\n"
    for i in range(120)
)


def zipped(content, *names):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name in names:
            archive.writestr(name, content)
    return buffer.getvalue()


# A small file whose rows would take 1 GB.
URN = "urn:oasis:names:tc:opendocument:xmlns"
ROW = """<t:table-row t:number-rows-repeated="16000">
  <t:table-cell o:value="1" t:number-columns-repeated="16000"/></t:table-row>"""
REPEATING = f"""<x xmlns:t="{URN}:table:1.0" xmlns:o="{URN}:office:1.0">
  <t:table>{ROW}{ROW}</t:table></x>"""

PACK = {
    "d.csv.gz": gzip.compress,
    "d.csv.bz2": bz2.compress,
    "d.csv.xz": lzma.compress,
    "d.csv.zst": zstd.compress,
    "D.ZIP": lambda content: zipped(content, "folder/", "folder/d.csv", "__MACOSX/d.csv"),
}


@pytest.fixture
def plain(tmp_path):
    path = tmp_path / "d.csv"
    path.write_text(TEXT)
    return path


def save(path, **sheets):
    book = openpyxl.Workbook()
    book.remove(book.active)
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    book.save(path)
    return path


def rows_of(text):
    """The cells with the types that a spreadsheet gives them."""
    header, *lines = (line.split(",") for line in text.splitlines())
    return [
        header,
        *([dt.datetime.fromisoformat(t), float(a), int(b), c] for t, a, b, c in lines),
    ]


def assert_equal_examples(path, plain):
    schema = infer_schema(plain, "label")
    assert infer_schema(path, "label") == schema
    one, other = read(path, schema=schema), read(plain, schema=schema)
    np.testing.assert_array_equal(one.features, other.features)
    np.testing.assert_array_equal(one.targets, other.targets)
    inputs = read_inputs(path, schema, FileFormat(), None)
    assert (inputs.lines[0], len(inputs.values)) == (2, 120)


@pytest.mark.parametrize("name", PACK)
def test_a_compressed_file_is_read_like_its_content(tmp_path, plain, name):
    path = tmp_path / name
    path.write_bytes(PACK[name](TEXT.encode()))
    assert_equal_examples(path, plain)


def test_a_workbook_is_read_like_the_equal_text_file(tmp_path, plain):
    assert_equal_examples(save(tmp_path / "d.xlsx", Log=rows_of(TEXT)), plain)


def test_the_separator_of_the_devices_text_files_does_not_affect_workbooks(tmp_path, plain):
    path = save(tmp_path / "d.xlsx", Log=rows_of(TEXT))
    given = FileFormat(separator=";", encoding="cp1252")
    assert [each.name for each in survey_file(path, given)] == ["time", "temp", "hum", "label"]


def test_the_sheet_that_has_the_target_is_read(tmp_path):
    notes = [["Logger", i] for i in range(300)]
    path = save(tmp_path / "d.xlsx", Info=notes, Log=rows_of(TEXT))
    proposal = propose_schema(path, ("label",))
    assert proposal.schema.classes == ("off", "on")
    assert any("'Log'" in note for note in proposal.examples.dataset.notes)


def test_the_option_names_another_sheet(tmp_path):
    path = save(tmp_path / "d.xlsx", Hall=rows_of(TEXT), Bath=rows_of(TEXT)[:9])
    assert propose_schema(path, ("label",)).rows > 8
    bath = propose_schema(path, ("label",), given=FileFormat(sheet="Bath"))
    assert bath.rows == 8
    assert not bath.examples.dataset.notes
    with pytest.raises(DataError, match="no sheet 'Attic' with a table; there are 'Hall', 'Bath'"):
        propose_schema(path, ("label",), given=FileFormat(sheet="Attic"))


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("d.gz", gzip.compress(TEXT.encode())[:-20], "damaged or not complete"),
        ("d.gz", TEXT.encode(), "damaged or not complete"),
        ("d.xz", lzma.compress(TEXT.encode())[:-40], "damaged or not complete"),
        ("d.zip", zipped(TEXT, "a.csv", "b.csv"), "an archive of 2 files; unpack it into a folder"),
        ("d.zip", b"PK\3\4", "damaged or not complete"),
        ("d.gz", gzip.compress(b"SQLite format 3\0"), "a database; export the table as CSV"),
        ("d.gz", gzip.compress(b"time,temp\n"), "d.gz"),
        ("d.xlsx", zipped("<x", "xl/workbook.xml"), "a damaged workbook"),
        ("d.xlsx", b"no workbook", "a damaged workbook"),
        ("d.ods", zipped("<!DOCTYPE x><x/>", "content.xml"), "a damaged workbook"),
        ("d.ods", zipped(" " * 5000 + "<!DOCTYPE x><x/>", "content.xml"), "a damaged workbook"),
        ("d.csv", gzip.compress(TEXT.encode()), "compressed; let its name end in .gz"),
    ],
    ids=range(12),  # compressed content differs by the time
)
def test_errors_name_the_file_and_the_remedy(tmp_path, name, content, message):
    path = tmp_path / name
    path.write_bytes(content)
    with pytest.raises(DataError) as caught:
        infer_schema(path, "label")
    assert message in str(caught.value)
    assert str(path) in str(caught.value)
    assert "gossipfl-" not in str(caught.value)


def test_unpacked_content_is_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(packed, "FILE_BYTES_MAX", 2**20)
    path = tmp_path / "d.gz"
    path.write_bytes(gzip.compress(bytes(2**21)))
    with pytest.raises(DataError, match="above 1 MiB when unpacked"):
        infer_schema(path, "label")
    monkeypatch.setattr(workbook, "FILE_BYTES_MAX", 2**10)
    (tmp_path / "d.ods").write_bytes(zipped(REPEATING, "content.xml"))
    for file in save(tmp_path / "d.xlsx", Log=rows_of(TEXT)), tmp_path / "d.ods":
        with pytest.raises(DataError, match="keep fewer rows"):
            infer_schema(file, "label")


def test_without_openpyxl_the_error_names_the_install_command(tmp_path, monkeypatch):
    path = save(tmp_path / "d.xlsx", Log=rows_of(TEXT))
    monkeypatch.setitem(sys.modules, "openpyxl", None)
    with pytest.raises(DataError, match=r"pip install 'gossipfl\[excel\]'"):
        infer_schema(path, "label")


@pytest.mark.parametrize("method", [zipfile.ZIP_ZSTANDARD, zipfile.ZIP_LZMA, zipfile.ZIP_BZIP2])
@pytest.mark.parametrize(
    ("name", "member"), [("d.zip", "a.csv"), ("d.npz", "X.npy"), ("d.ods", "content.xml")]
)
def test_damage_is_named_for_each_method_of_compression(tmp_path, name, member, method):
    path = tmp_path / name
    with zipfile.ZipFile(path, "w", method) as archive:
        archive.writestr(member, TEXT)
        if name == "d.npz":
            archive.writestr("y.npy", TEXT)
    start = 30 + len(member) + 4 * (method == zipfile.ZIP_LZMA)
    content = path.read_bytes()
    path.write_bytes(content[:start] + b"\xff" * 8 + content[start + 8 :])
    with pytest.raises(DataError, match="damaged"):
        infer_schema(path, "label")
    if name == "d.npz":
        with pytest.raises(ConfigError, match="damaged"):
            gossipfl.load(path)
