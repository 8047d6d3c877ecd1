"""Cells of workbooks mean what their program shows, and what it writes to CSV files."""

import datetime as dt
import re
import zipfile

import openpyxl
import pytest

from gossipfl.data.readers import workbook
from gossipfl.data.readers.shown import formatted
from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.errors import DataError
from gossipfl.tasks.reading import propose_schema
from tests.data.sheets import document_table, write_document

ACCOUNT = r'_($* #,##0.00_);_($* \(#,##0.00\);_($* "-"??_);_(@_)'
COMMENT = "<office:annotation><text:p>checked by Ann</text:p></office:annotation>"
HOUR, MINUTE = dt.timedelta(hours=1), dt.timedelta(minutes=1)


def text_of(path, folder):
    text, note = workbook.write_sheet(path, folder, ())
    assert note == ""
    return text.read_text().splitlines()


@pytest.mark.parametrize(
    ("value", "code", "text"),
    [
        (0.343, "0.0%", "34.3 %"),
        (34.3, '0.0"%"', "34.3 %"),
        (21.34, '0.0" °C"', "21.34 °C"),
        (12, r"0\ \k\m\/\h", "12 km/h"),
        (1234.5, "#,##0.00 [$€-407]", "1234.5 €"),
        (-1234.5, ACCOUNT, "-1234.5 $"),
        (0, ACCOUNT, "0 $"),
        (1_234_567, '0.0,," MW"', "1.234567 MW"),
        (950, '[>=1000]0.0," kW";0" W"', "950 W"),
        (1950, '[>=1000]0.0," kW";0" W"', "1.95 kW"),
        (1, '"open";;"shut"', "open"),
        (0, '"open";;"shut"', "shut"),
        (12345.678, "0.00E+00", "12345.678"),
        (1.5, "# ?/?", "1.5"),
        (5, '0" l/100km"', "5"),
        (0.1 + 0.2, "General", "0.3"),
        (3.0, "0.00", "3"),
        (27 * HOUR + 3 * MINUTE, "[h]:mm:ss", "27:03:00"),
        (127 * HOUR, "[h]:mm", "127:00:00"),
        (90 * MINUTE, "[mm]:ss", "90:00"),
        (dt.time(0, 1, 30, 500_000), "mm:ss.0", "01:30.5"),
        (dt.time(6, 5), "h:mm", "06:05:00"),
        (2 * MINUTE, "[s]", "120"),
        (1.25, "h:mm", "06:00:00"),
        (dt.datetime(2026, 3, 1, 7, 30), "yyyy-mm-dd", "2026-03-01 07:30:00"),
        (dt.datetime(2026, 3, 1), "yyyy-mm-dd", "2026-03-01"),
        (True, "General", "true"),
        ("#DIV/0!", "General", ""),
        ("a\nb", "General", "a b"),
    ],
)
def test_number_formats_give_scale_and_unit_of_excel_cells(tmp_path, value, code, text):
    book = openpyxl.Workbook()
    book.active.append(["x", "y"])
    book.active.append([value, 1])
    book.active["A2"].number_format = code
    book.save(tmp_path / "d.xlsx")
    assert text_of(tmp_path / "d.xlsx", tmp_path) == ["x,y", f"{text},1"]


def cell(shown, kind="", **values):
    attributes = "".join(f' office:{name.replace("_", "-")}="{v}"' for name, v in values.items())
    kind = kind and f' office:value-type="{kind}"'
    return f"<table:table-cell{kind}{attributes}><text:p>{shown}</text:p></table:table-cell>"


@pytest.mark.parametrize(
    ("content", "text"),
    [
        (cell("34.3%", "percentage", value="0.343"), "34.3 %"),
        (cell("21,3 °C", "float", value="21.34"), "21.34 °C"),
        (cell("1.234,50 €", "currency", value="1234.5"), "1234.5 €"),
        (cell("-$1,234.50", "currency", value="-1234.5"), "-1234.5 $"),
        (cell("1.2 MW", "float", value="1234567"), "1.234567 MW"),
        (cell("1.23E+04", "float", value="12345.678"), "12345.678"),
        (cell("open", "float", value="1"), "open"),
        (cell("WAHR", "boolean", boolean_value="true"), "true"),
        (cell("27:03", "time", time_value="PT27H03M00S"), "27:03:00"),
        (cell("01:30", "time", time_value="PT00H01M30S"), "01:30"),
        (cell("07:30", "time", time_value="PT1080007H30M00S"), "2023-03-15 07:30:00"),
        (cell("1.3.26", "date", date_value="2026-03-01T06:59:59.999999714"), "2026-03-01 07:00:00"),
        (cell("a<text:s/><text:span>b</text:span><text:line-break/>c"), "a b c"),
        (
            cell("").replace(
                "<text", "<office:annotation><text:p>Ann</text:p></office:annotation><text"
            ),
            "",
        ),
    ],
)
def test_shown_texts_give_scale_and_unit_of_libreoffice_cells(tmp_path, content, text):
    sheet = f"<table:table><table:table-row>{content}{cell('y')}</table:table-row></table:table>"
    write_document(tmp_path / "d.ods", sheet)
    assert text_of(tmp_path / "d.ods", tmp_path) == [f"{text},y"]


def test_rows_have_a_cell_for_each_column_even_if_the_last_ones_are_empty(tmp_path):
    book = openpyxl.Workbook()
    for row in (["Station 7"], ["temp", "door", "note"], [20, "open"], [], [21, "shut", "x"], [22]):
        book.active.append(row)
    book.save(tmp_path / "d.xlsx")
    lines = ["Station 7", "temp,door,note", "20,open,", ",,", "21,shut,x", "22,,"]
    assert text_of(tmp_path / "d.xlsx", tmp_path) == lines
    findings = survey_file(tmp_path / "d.xlsx")
    assert [each.column.cell(0) for each in findings] == [20, "open", None]


def test_the_longest_visible_sheet_of_an_open_document_is_read(tmp_path):
    columns = {"temp": [20 + i % 7 / 4 for i in range(40)], "door": ["open", "shut"] * 20}
    few = {name: cells[:5] for name, cells in columns.items()}
    many = {name: cells * 3 for name, cells in columns.items()}
    tables = document_table("Old", few), document_table("Log", columns)
    write_document(tmp_path / "d.ods", *tables, document_table("Cache", many, "hidden"))
    proposal = propose_schema(tmp_path / "d.ods", ("door",))
    assert proposal.rows == 40
    assert proposal.examples.dataset.notes[0].startswith("read from the sheet 'Log'")


def test_the_format_for_texts_is_no_unit():
    assert formatted(1.46, "@") == "1.46"


def write_rows(path, rows):
    """A workbook with this XML for the rows of its sheet."""
    book = openpyxl.Workbook()
    book.active.append([1])
    book.save(path)
    with zipfile.ZipFile(path) as archive:
        members = {name: archive.read(name).decode() for name in archive.namelist()}
    with zipfile.ZipFile(path, "w") as archive:
        for name, text in members.items():
            archive.writestr(name, re.sub("<row .*</row>", rows, text))
    return path


def test_cells_of_other_programs_have_their_places_and_types(tmp_path):
    rows = (
        '<row><c t="inlineStr"><is><r><t>fl</t></r><r><t>ow</t></r><rPh><t>x</t></rPh></is></c>'
        '<c t="str"><f>A1</f><v>id</v></c><c t="inlineStr"><is><t>time</t></is></c></row>'
        '<row r="3"><c r="C3" t="d"><v>2026-03-01T07:30:00</v></c><c r="A3"><v>1E-3</v></c></row>'
        '<row><c s="0"/><c><v>12345678901234567890</v></c></row>'
    )
    assert text_of(write_rows(tmp_path / "d.xlsx", rows), tmp_path) == [
        "flow,id,time",
        ",,",
        "0.001,,2026-03-01 07:30:00",
        ",12345678901234567890,",
    ]


def test_a_long_sheet_needs_no_object_for_each_cell(tmp_path, monkeypatch):
    rows = "".join(f"<row><c><v>{n}</v></c><c><v>{n}.5</v></c></row>" for n in range(5000))
    monkeypatch.delattr("openpyxl.worksheet._reader.WorkSheetParser.parse_cell")
    lines = text_of(write_rows(tmp_path / "d.xlsx", rows), tmp_path)
    assert lines == [f"{n},{n}.5" for n in range(5000)]


@pytest.mark.parametrize(
    ("rows", "reason"),
    [
        ('<row r="1000000000000"><c><v>1</v></c></row>', "keep fewer rows"),
        ("<row><c><v>1</v></row>", "damaged"),
        ('<row><c r="12"><v>1</v></c></row>', "damaged"),
        ('<row><c t="s"><v>7</v></c></row>', "damaged"),
        ('<row><c s="99"><v>7</v></c></row>', "damaged"),
    ],
)
def test_impossible_rows_are_refused(tmp_path, rows, reason):
    with pytest.raises(DataError, match=reason):
        text_of(write_rows(tmp_path / "d.xlsx", rows), tmp_path)
